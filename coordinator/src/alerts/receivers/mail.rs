//! E-mail through the machine's own `sendmail`.

use std::io;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::time::timeout;

use super::Refusal;
use super::message::lines;
use crate::alerts::news::News;
use crate::config::MailSection;

/// Time that the mail program may take.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Longest part of the program's complaint in the process log, in bytes.
const COMPLAINT_BYTES_MAX: usize = 500;

pub(super) struct Mail {
    to: Vec<String>,
    from: Option<String>,
    program: PathBuf,
}

impl Mail {
    pub(super) fn new(section: &MailSection) -> anyhow::Result<Self> {
        let MailSection { to, from, sendmail, .. } = section.clone();
        anyhow::ensure!(!to.is_empty(), "`to` has no address");
        for address in to.iter().chain(&from) {
            // It becomes an argument and a header.
            let valid = address.contains('@') && !address.starts_with('-') && address.chars().all(|c| c.is_ascii_graphic() && c != ',');
            anyhow::ensure!(valid, "`{address}` is not a valid address: write one such as `team@quorate.example`");
        }
        Ok(Self { to, from, program: sendmail })
    }

    pub(super) async fn send(&self, news: &News, address: Option<&str>) -> Result<(), Refusal> {
        let mut command = Command::new(&self.program);
        // Otherwise a line with one dot would end the message.
        command.arg("-i").args(&self.to).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true);
        let letter = self.letter(news, address);
        let run = async {
            let mut child = command.spawn()?;
            if let Some(mut stdin) = child.stdin.take() {
                stdin.write_all(letter.as_bytes()).await?;
            }
            child.wait_with_output().await
        };
        let ended = timeout(TIMEOUT, run).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())).map_err(Refusal::Program)?;
        if ended.status.success() {
            return Ok(());
        }
        let complaint = &ended.stderr[..ended.stderr.len().min(COMPLAINT_BYTES_MAX)];
        Err(Refusal::Mail(format!("{}: {}", ended.status, String::from_utf8_lossy(complaint).trim())))
    }

    fn letter(&self, news: &News, address: Option<&str>) -> String {
        let lines = lines(news, address);
        // Headers are ASCII. The body repeats the line with all of its characters.
        let subject: String = lines[0].chars().map(|c| if c.is_ascii() { c } else { '?' }).collect();
        let from = self.from.as_ref().map_or_default(|from| format!("From: {from}\n"));
        format!(
            "{from}To: {}\nSubject: {subject}\nAuto-Submitted: auto-generated\nMIME-Version: 1.0\n\
             Content-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: 8bit\n\n{}\n",
            self.to.join(", "),
            lines.join("\n")
        )
    }
}
