//! Moves a log between a data folder and a shared store.
//!
//! At no moment can both sign: the register's status closes the shared store, and the file `shared` the folder. Each is opened last,
//! so a move that was interrupted is run again.

use std::fs;
use std::io;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use quorate_durable::{found, sync_dir};
use quorate_proto::Digest;
use quorate_tlog::tile::TILE_WIDTH;
use quorate_tlog::{BundlePath, TilePath, TreeHead};
use tokio_postgres::binary_copy::BinaryCopyInWriter;
use tokio_postgres::types::Type;

use super::{CHECKPOINTS, Shared};
use crate::store::embedded::log_files;
use crate::store::files::{Paths, Point, blob_name, rewrite};
use crate::store::index::Order;
use crate::store::state::{ACCESS_LIST, FOLDERS, LOGS_COMPARISONS, POLICY, State, WATCH_CHANGES, WATCH_LIST, WEBHOOK_KEY};
use crate::store::{LogKey, Writer, writer};

/// Time limit for copying the index.
const COPY_MAX: Duration = Duration::from_hours(24);

/// Copies the log of a folder into a shared store, and closes the folder. Returns the log's size and root.
pub(crate) fn to_shared(paths: &Paths, key: LogKey, policy: &Path, shared: &Shared) -> anyhow::Result<TreeHead> {
    let seen = shared.look()?;
    if seen.status != "to-shared" {
        ensure!(!paths.shared().exists(), "the log of `{}` is in a shared store already", paths.root().display());
    }
    ensure!(paths.index().exists(), "`{}` has no log: a new one needs no move", paths.root().display());
    let policy = fs::read(policy).with_context(|| format!("reading `{}`", policy.display()))?;
    let (mut writer, _) = Writer::open_folder(paths.clone(), key)?;
    writer.adopt_blobs()?;
    let (store, head) = (writer.store(), writer.log.head());
    shared.bind(&writer.key.signer.verifier().to_string())?;
    let there = writer.head_of(&shared.newest_note()?).context("the bucket has another log")?;
    ensure!(there.size == 0 || writer.refuse_second_root(there).is_ok(), "the bucket has entries that `{}` lacks", paths.root().display());
    let close = "update quorate_register set status = 'to-shared' where status <> 'live' or (size = 0 and until < clock_timestamp())";
    ensure!(shared.database.execute(close, &[])? == 1, "the shared store has a log already: use an empty database and bucket");

    let blobs = found(fs::read_dir(paths.root().join("blobs")))?.into_iter().flatten().flatten().flat_map(|part| fs::read_dir(part.path()));
    let blobs = blobs.flatten().flatten().filter_map(|file| Digest::from_hex(file.file_name().to_str()?).ok()).map(|it| blob_name(&it));
    let read = |name: String| fs::read(paths.root().join(&name)).map(|bytes| (name, bytes));
    let read_plain = |name: String| store.objects.get_log_file(name.trim_start_matches("log/")).map(|bytes| (name, Vec::from(bytes)));
    shared.bucket.upload(files_of(head.size).map(read_plain).chain(blobs.map(read))).context("copying the log")?;
    shared.bucket.upload(CHECKPOINTS.into_iter().filter_map(|name| found(read(name.to_owned())).transpose()))?;
    copy_rows(&writer, shared).context("copying the index")?;
    copy_state(&store.state(), &shared.state())?;
    shared.state().put(POLICY, &policy)?;

    store.disk.write_durable(Point::Format, &paths.shared(), b"")?;
    let open = "update quorate_register set status = 'live', size = $1, root = $2, census = $3, note = $4, shown = $5, stage = null";
    let (census, shown) = (serde_json::to_vec(&store.census())?, found(fs::read(paths.checkpoint()))?);
    shared.database.execute(open, &[&head.size.cast_signed(), &&head.root.as_bytes()[..], &census, &&writer.note[..], &shown])?;
    Ok(head)
}

fn copy_rows(writer: &Writer, shared: &Shared) -> anyhow::Result<()> {
    let mut failure = None;
    shared.database.with(COPY_MAX, async |client| {
        let transaction = client.transaction().await?;
        transaction.batch_execute("truncate quorate_rows").await?;
        let sink = transaction.copy_in("copy quorate_rows from stdin (format binary, freeze)").await?;
        let mut copy = pin!(BinaryCopyInWriter::new(sink, &[Type::BYTEA, Type::BYTEA]));
        for (key, value) in
            writer.store().index.scan(b"", Order::Ascending).map_while(|row| row.map_err(|error| failure = Some(error)).ok())
        {
            copy.as_mut().write(&[&key, &value]).await?;
        }
        copy.finish().await?;
        transaction.batch_execute("analyze quorate_rows").await?;
        transaction.commit().await
    })?;
    failure.map_or(Ok(()), |error| Err(error.into()))
}

/// Copies the log of a shared store into a folder, and closes the shared store. Returns the log's size and root.
pub(crate) fn to_folder(
    paths: &Paths,
    key: impl Fn() -> anyhow::Result<LogKey>,
    policy: &Path,
    shared: &Arc<Shared>,
) -> anyhow::Result<TreeHead> {
    if shared.look()?.status != "to-folder" {
        let mut writer = Writer::open_shared(paths.clone(), key()?, shared)?;
        ensure!(writer.take_over(shared, None)?, "a front end still sequences: stop all of them, and wait five seconds");
        let close = "update quorate_register set status = 'to-folder', epoch = epoch + 1 where holder = $1";
        ensure!(shared.database.execute(close, &[&shared.name])? == 1, "a front end has started meanwhile: stop all of them");
    }
    ensure!(paths.shared().exists(), "the log is being moved into another directory: run the command there again");
    let (seen, note) = (shared.look()?, shared.newest_note()?);
    let (disk, lock) = writer::prepare(paths)?;
    for old in [paths.log(), paths.stage(), paths.index()] {
        found(fs::remove_dir_all(old))?;
    }
    found(fs::remove_file(paths.waiting_checkpoint()))?;
    let blobs = shared.bucket.list("blobs")?.into_iter().filter_map(|name| Digest::from_hex(&name).ok()).map(|it| blob_name(&it));
    let notes = CHECKPOINTS.map(|name| shared.bucket.get(name).map(|note| note.map(|_| name.to_owned())));
    let names = files_of(seen.size).chain(blobs).chain(notes.into_iter().collect::<io::Result<Vec<_>>>()?.into_iter().flatten());
    let write = |name: &str, bytes: &[u8]| match name.strip_prefix("log/") {
        Some(name) => log_files::write(&disk, paths, name, bytes).map(drop),
        None => disk.write_atomic(Point::Publish, &paths.root().join(name), bytes),
    };
    shared.bucket.download(names, write).context("copying the log")?;
    rustix::fs::syncfs(&lock)?;
    copy_state(&shared.state(), &State::Files(paths.root().to_owned()))?;
    if let Some(in_force) = shared.state().get(POLICY)?.filter(|in_force| fs::read(policy).ok().as_ref() != Some(in_force)) {
        let written = if policy.exists() { rewrite(policy, &in_force) } else { fs::write(policy, &in_force) };
        written.with_context(|| format!("writing the policy in force to `{}`", policy.display()))?;
    }
    drop(lock);

    let (mut writer, _) = Writer::open_folder(paths.clone(), key()?)?;
    writer.adopt_blobs()?;
    writer.settle()?;
    let head = writer.log.head();
    ensure!(head == writer.head_of(&note)? && head.size == seen.size, "the copy has {} entries, but the log has {}", head.size, seen.size);
    fs::remove_file(paths.shared()).and_then(|()| sync_dir(paths.root()))?;
    shared.database.execute("update quorate_register set status = 'gone'", &[])?;
    Ok(head)
}

/// Makes `to` hold what `from` holds, and nothing else.
fn copy_state(from: &State, to: &State) -> io::Result<()> {
    let mut names = vec![WATCH_LIST.to_owned(), WATCH_CHANGES.to_owned(), WEBHOOK_KEY.to_owned(), LOGS_COMPARISONS.to_owned()];
    names.push(ACCESS_LIST.to_owned());
    for folder in FOLDERS {
        names.extend(from.list(folder)?.into_iter().chain(to.list(folder)?).map(|(name, _)| name));
    }
    names.iter().try_for_each(|name| from.get(name)?.map_or_else(|| to.remove(name), |bytes| to.put(name, &bytes)))
}

/// The names of the entry bundles and tiles of a log.
fn files_of(size: u64) -> impl Iterator<Item = String> {
    let bundles = (0..size.div_ceil(TILE_WIDTH.into())).filter_map(move |index| BundlePath::in_tree(index, size)).map(|path| path.path());
    let tiles = (0..8).flat_map(move |level| (0..).map_while(move |index| TilePath::in_tree(level, index, size))).map(|path| path.path());
    bundles.chain(tiles).map(|name| format!("log/{name}"))
}
