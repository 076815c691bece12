//! Comma-separated values: one row for each artifact.

use quorate_report::text::csv_cell;

use super::{operators, path, reasons};
use crate::commands::affected::list::List;

pub(super) fn write(list: &List) -> String {
    let mut text = "package,file,digest,state,path,because,operators\r\n".to_owned();
    for affected in &list.artifacts {
        let artifact = &affected.artifact;
        let joined = |texts: Vec<String>| texts.join("; ");
        let cells = [
            artifact.slot.package.to_string(),
            artifact.slot.file.to_string(),
            artifact.digest.to_string(),
            affected.state.name().to_owned(),
            path(affected).join(" > "),
            joined(reasons(affected).into_iter().collect()),
            joined(operators(affected).into_iter().map(str::to_owned).collect()),
        ];
        text += &(cells.map(|cell| csv_cell(&cell)).join(",") + "\r\n");
    }
    text
}
