//! PostgreSQL with a standby, and a bucket. They hold the queue of one node, and for a while the coordinator's log.

use std::{fs, io};

use quorate_tests::services::{Postgres, S3, shared};

const LOG: &str = "quorate";
const QUEUE: &str = "queue";

pub(crate) struct Services {
    primary: Postgres,
    standby: Postgres,
    bucket: S3,
}

impl Services {
    pub(crate) fn start() -> Self {
        let primary = Postgres::start();
        primary.database(LOG);
        primary.database(QUEUE);
        Self { standby: primary.standby(), primary, bucket: S3::start("http") }
    }

    /// The section for a coordinator's configuration.
    pub(crate) fn log_section(&self) -> String {
        shared(&self.settings(LOG), &self.bucket.settings("log", self.bucket.port))
    }

    /// The section for a node's configuration.
    pub(crate) fn queue_section(&self) -> String {
        format!("[queue.postgres]\n{}", self.settings(QUEUE))
    }

    fn settings(&self, database: &str) -> String {
        let both = format!(":{},127.0.0.1:{}/", self.primary.port, self.standby.port);
        self.primary.settings(database, self.primary.port).replacen(&format!(":{}/", self.primary.port), &both, 1)
    }

    pub(crate) fn back_up(&self) -> io::Result<()> {
        for database in [LOG, QUEUE] {
            self.primary.back_up(database);
            fs::rename(self.primary.path("backup"), self.primary.path(database))?;
        }
        Ok(())
    }

    pub(crate) fn restore(&self) -> io::Result<()> {
        for database in [LOG, QUEUE] {
            fs::rename(self.primary.path(database), self.primary.path("backup"))?;
            self.primary.restore(database);
        }
        Ok(())
    }

    /// Ends the primary for good, and promotes the standby.
    pub(crate) fn fail_over(&mut self) {
        self.primary.end();
        self.standby.promote();
    }
}
