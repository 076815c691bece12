//! Reads the times of the entries in wheels and jars.

/// Converts a zip timestamp, which has no time zone, to Unix seconds. UTC is assumed, because builds that set `SOURCE_DATE_EPOCH` write
/// UTC.
pub(super) fn unix_seconds(time: zip::DateTime) -> Option<i64> {
    let [month, day, hour, minute, second] = [time.month(), time.day(), time.hour(), time.minute(), time.second()].map(u8::cast_signed);
    let civil = jiff::civil::DateTime::new(time.year().cast_signed(), month, day, hour, minute, second, 0).ok()?;
    Some(jiff::tz::Offset::UTC.to_timestamp(civil).ok()?.as_second())
}
