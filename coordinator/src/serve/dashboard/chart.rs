//! Draws the new releases of each of the last 30 days, with the parts that were compared and rebuilt.

use maud::{Html, html};

use super::words;
use crate::store::DayCoverage;

/// The size of the drawing, and the width of one day, in its own units.
const HEIGHT: u64 = 100;
const DAY_WIDTH: usize = 10;

pub(super) fn render(days: &[DayCoverage]) -> Html {
    let total = |count: fn(&DayCoverage) -> u64| days.iter().map(count).sum::<u64>();
    let (reported, compared, rebuilt) = (total(|day| day.reported), total(|day| day.compared), total(|day| day.rebuilt));
    let most = days.iter().map(|day| day.reported).max().unwrap_or_default();
    html! {
        section aria-labelledby="days" {
            h2 id="days" { "The last " (days.len()) " days" }
            @if reported == 0 { p { "No operator has reported a new release." } } @else {
                p {
                    "Operators have reported " span class="key reported" { (words::number(reported)) } " new releases. Within a day of the upload, a quorum has compared "
                    span class="key compared" { (words::number(compared)) } " of them (" (words::percent(compared, reported)) "), and has rebuilt "
                    span class="key rebuilt" { (words::number(rebuilt)) } " (" (words::percent(rebuilt, reported)) ")."
                }
                svg class="chart" viewBox={ "0 0 " (days.len() * DAY_WIDTH) " " (HEIGHT) } preserveAspectRatio="none" role="img" aria-label="New releases on each day" {
                    @for (at, day) in days.iter().enumerate() { (column(day, at * DAY_WIDTH, most)) }
                }
                p class="axis" { span { (days.first().map_or_default(date)) } span { "at most " (words::number(most)) " a day" } span { "today" } }
            }
        }
    }
}

fn column(day: &DayCoverage, left: usize, most: u64) -> Html {
    html! {
        g {
            title { (date(day)) ": of " (day.reported) " releases, " (day.compared) " compared and " (day.rebuilt) " rebuilt" }
            @for (part, count) in [("reported", day.reported), ("compared", day.compared), ("rebuilt", day.rebuilt)] {
                @let height = (count * HEIGHT).div_ceil(most);
                @if height > 0 { rect class=(part) x=(left + 1) y=(HEIGHT - height) width=(DAY_WIDTH - 2) height=(height) {} }
            }
        }
    }
}

fn date(day: &DayCoverage) -> String {
    words::time(day.start).chars().take_while(|character| *character != ' ').collect()
}
