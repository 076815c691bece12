//! A network whose coordinator has a shared store and witnesses: judges accept the log as another client finds it in the bucket.

use std::fs;

use quorate_tests::services::{Postgres, S3, shared};

use crate::bench::Judge;
use crate::network::{Network, ORIGIN, Release, text};

#[test]
#[ignore = "foreign: PostgreSQL and MinIO"]
fn judges_accept_the_log_in_the_bucket() {
    let [Some(aics), Some(scales), Some(sumdb)] = [Judge::AicsTlog, Judge::TlogScales, Judge::Sumdb].map(Judge::summon) else { return };
    let (postgres, s3, mut network) = (Postgres::start(), S3::start("http"), Network::new(2));
    network.more = shared(&postgres.database("quorate"), &s3.settings("judged", s3.port));
    network.start_nodes();
    let witnesses = network.cosigners();
    network.start_coordinator(&witnesses, 2);
    let [old, new] = ["old", "new"].map(|name| {
        let release = Release::new(name);
        network.release(&release);
        network.bundle(&release);
        s3.download("judged/log", &network.path(name));
        network.path(name)
    });
    let (log, old, key) = (text(&new), old.join("checkpoint"), network.vkey.as_str());
    let cosigned = ["--witness-key", &witnesses[0].vkey, "--witness-key", &witnesses[1].vkey, "--quorum", "2"];
    let of_aics = ["verify-consistency", "--log-key", key, "--origin", ORIGIN, "--tiles", log, "--old-checkpoint", text(&old)];
    let questions = [
        (aics, [&of_aics[..], &cosigned].concat()),
        (scales, vec!["tiles", log, key, text(&old)]),
        (sumdb, vec!["tiles", log, key, text(&old)]),
    ];
    for (judge, arguments) in &questions {
        judge.accepts(arguments);
    }
    for tile in fs::read_dir(new.join("tile/0/000.p")).unwrap().map(|entry| entry.unwrap().path()) {
        fs::write(&tile, fs::read(&tile).unwrap().iter().map(|byte| byte ^ 1).collect::<Vec<_>>()).unwrap();
    }
    for (judge, arguments) in &questions {
        judge.refuses(arguments);
    }
}
