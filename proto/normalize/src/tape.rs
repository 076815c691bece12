//! Replays the headers of one tar stream with the contents of another, to prove that only headers differ.
//!
//! 1. While the published archive is read, a [`Recording`] keeps its headers and padding, and the generated files that
//!    a pass may rewrite.
//! 2. While the rebuilt archive is read, a [`Playback`] hashes the recorded headers with the rebuilt contents.
//!
//! Both archives must have their contents in the same order. Neither is read a second time.

use quorate_proto::Digest;
use sha2::{Digest as _, Sha256};

use crate::fields::len64;
use crate::reading::Summary;

/// Most bytes that a recording keeps. A larger one is given up.
const KEPT_BYTES_MAX: u64 = 16 << 20;

/// Receives the bytes of a stream while it is read.
pub(crate) enum Tape {
    /// Records the published stream.
    Record(Box<Recording>),
    /// Replays a recording with the rebuilt stream.
    Play(Box<Playback>),
}

/// The recorded parts of a stream.
#[derive(Default)]
pub(crate) struct Recording {
    hash: Sha256,
    /// Everything except contents.
    frame: Vec<u8>,
    spans: Vec<Span>,
    /// The content that is being read.
    open: Option<Span>,
    kept_bytes: u64,
    /// Whether the recording was given up, because it became too large.
    is_lost: bool,
}

/// The place of one content that is not empty.
struct Span {
    /// Length of the frame before the content.
    frame_bytes: usize,
    name: Box<[u8]>,
    content: Option<Summary>,
    /// The full content, if a pass may rewrite it.
    kept: Option<Vec<u8>>,
}

/// A recording that is being hashed with the contents of another stream.
pub(crate) struct Playback {
    recording: Recording,
    hash: Sha256,
    /// State of the hash before the content that is being read. It is restored if the recorded content is needed instead.
    before: Option<Sha256>,
    /// Bytes of the frame that are hashed already.
    frame_bytes: usize,
    spans: usize,
    kept_members: u32,
    is_lost: bool,
}

/// The result of a replay. The two digests are equal if only headers differ.
pub(crate) struct Played {
    pub(crate) recorded: Digest,
    pub(crate) replayed: Digest,
    pub(crate) kept_members: u32,
}

impl Tape {
    /// Receives the next bytes of the stream.
    pub(crate) fn pass(&mut self, piece: &[u8]) {
        match self {
            Self::Record(recording) => recording.pass(piece),
            Self::Play(playback) if playback.before.is_some() => playback.hash.update(piece),
            Self::Play(_) => {}
        }
    }

    /// Announces that the next bytes are the content of a member. `is_generated` says whether a pass may rewrite it.
    pub(crate) fn begin_content(&mut self, name: &[u8], is_generated: bool) {
        match self {
            Self::Record(recording) => {
                let kept = is_generated.then(Vec::new);
                recording.open = Some(Span { frame_bytes: recording.frame.len(), name: name.into(), content: None, kept });
            }
            Self::Play(playback) => playback.begin_content(name),
        }
    }

    /// Announces the end of a content.
    pub(crate) fn end_content(&mut self, content: Summary) {
        match self {
            Self::Record(recording) => {
                let span = recording.open.take().map(|span| Span { content: Some(content), ..span });
                recording.spans.extend(span);
            }
            Self::Play(playback) => playback.end_content(content),
        }
    }
}

impl Recording {
    /// Prepares the replay with another stream. Returns `None` if the recording is incomplete.
    pub(crate) fn into_playback(self) -> Option<Playback> {
        let is_whole = !self.is_lost && self.open.is_none();
        let playback = |recording| Playback {
            recording,
            hash: Sha256::new(),
            before: None,
            frame_bytes: 0,
            spans: 0,
            kept_members: 0,
            is_lost: false,
        };
        is_whole.then(|| playback(self))
    }

    fn pass(&mut self, piece: &[u8]) {
        if self.is_lost {
            return;
        }
        self.hash.update(piece);
        let kept = match &mut self.open {
            None => Some(&mut self.frame),
            Some(span) => span.kept.as_mut(),
        };
        if let Some(kept) = kept {
            kept.extend_from_slice(piece);
            self.kept_bytes = self.kept_bytes.saturating_add(len64(piece));
        }
        if self.kept_bytes > KEPT_BYTES_MAX {
            // Replace everything, so that the memory is freed at once.
            *self = Self { is_lost: true, ..Self::default() };
        }
    }
}

impl Playback {
    /// Returns the result, or `None` if the two streams do not have the same contents in the same order.
    pub(crate) fn finish(mut self) -> Option<Played> {
        if self.is_lost || self.spans != self.recording.spans.len() {
            return None;
        }
        self.play_frame(self.recording.frame.len());
        let [recorded, played] = [self.recording.hash, self.hash].map(|hash| Digest::from_bytes(hash.finalize().into()));
        Some(Played { recorded, replayed: played, kept_members: self.kept_members })
    }

    fn begin_content(&mut self, name: &[u8]) {
        let next = self.recording.spans.get(self.spans).filter(|span| *span.name == *name && !self.is_lost);
        match next.map(|span| span.frame_bytes) {
            Some(frame_bytes) => {
                self.play_frame(frame_bytes);
                self.before = Some(self.hash.clone());
            }
            None => self.is_lost = true,
        }
    }

    fn end_content(&mut self, content: Summary) {
        let (Some(before), Some(span)) = (self.before.take(), self.recording.spans.get(self.spans)) else { return };
        self.spans += 1;
        if span.content == Some(content) {
            return;
        }
        let Some(kept) = &span.kept else {
            self.is_lost = true;
            return;
        };
        self.hash = before;
        self.hash.update(kept);
        self.kept_members += 1;
    }

    fn play_frame(&mut self, to: usize) {
        self.hash.update(self.recording.frame.get(self.frame_bytes..to).unwrap_or_default());
        self.frame_bytes = to;
    }
}
