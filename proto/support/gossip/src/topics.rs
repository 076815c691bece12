//! The gossip topics, and the ids of messages.
//!
//! Gossipsub drops a message as a duplicate if it has seen the id before, even if that message was never checked. So the
//! id includes the topic. Otherwise an attacker could send an item on the wrong topic first, and the real message would be
//! dropped. Messages and subscriptions of other topics are refused before gossipsub stores them.

use std::io;

use libp2p::gossipsub::{DataTransform, IdentTopic, Message, MessageId, RawMessage, TopicHash, WhitelistSubscriptionFilter};
use quorate_proto::Digest;
use quorate_proto::wire::{FEED_TOPIC, NOTICE_TOPIC};

/// The gossip topic of comparison attestations. Earlier releases do not subscribe to it, so no peer sends them a comparison.
pub const COMPARISON_TOPIC: &str = "quorate/v1/comparison";

const TOPICS: [&str; 3] = [FEED_TOPIC, NOTICE_TOPIC, COMPARISON_TOPIC];

/// Returns the topic of feed items.
pub(crate) fn feed_topic() -> IdentTopic {
    IdentTopic::new(FEED_TOPIC)
}

/// Returns the topic of notices: checkpoints of logs, and proofs of equivocation.
pub(crate) fn notice_topic() -> IdentTopic {
    IdentTopic::new(NOTICE_TOPIC)
}

/// Returns the topic of comparison attestations.
pub(crate) fn comparison_topic() -> IdentTopic {
    IdentTopic::new(COMPARISON_TOPIC)
}

/// Returns the id of a message: the SHA-256 of topic, a zero byte and data.
pub(crate) fn message_id(message: &Message) -> MessageId {
    let named = [message.topic.as_str().as_bytes(), b"\0", &message.data].concat();
    MessageId::from(Digest::of(&named).as_bytes().to_vec())
}

/// Returns the filter that accepts only subscriptions to our topics.
pub(crate) fn subscriptions() -> WhitelistSubscriptionFilter {
    WhitelistSubscriptionFilter(TOPICS.map(TopicHash::from_raw).into())
}

/// Accepts only messages of our topics, and does not change them.
pub(crate) struct OurTopics;

impl DataTransform for OurTopics {
    fn inbound_transform(&self, raw: RawMessage) -> io::Result<Message> {
        if !TOPICS.contains(&raw.topic.as_str()) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "message has an unknown topic"));
        }
        Ok(Message { source: raw.source, data: raw.data, sequence_number: raw.sequence_number, topic: raw.topic })
    }

    fn outbound_transform(&self, _: &TopicHash, data: Vec<u8>) -> io::Result<Vec<u8>> {
        Ok(data)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn raw(topic: &str) -> RawMessage {
        let topic = TopicHash::from_raw(topic);
        RawMessage { source: None, data: b"x".to_vec(), sequence_number: None, topic, signature: None, key: None, validated: false }
    }

    #[test]
    fn messages_of_other_topics_are_refused() {
        for (topic, ours) in [(FEED_TOPIC, true), (NOTICE_TOPIC, true), (COMPARISON_TOPIC, true), ("quorate/v2/feed", false), ("", false)] {
            assert_eq!(OurTopics.inbound_transform(raw(topic)).is_ok(), ours, "{topic}");
        }
    }

    #[test]
    fn the_same_data_on_two_topics_has_two_ids() {
        let id = |topic| OurTopics.inbound_transform(raw(topic)).map(|message| message_id(&message)).ok();
        assert_ne!(id(FEED_TOPIC), id(NOTICE_TOPIC));
        assert_eq!(id(FEED_TOPIC), id(FEED_TOPIC));
    }
}
