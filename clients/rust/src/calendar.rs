//! Times in ISO 8601, in the proleptic Gregorian calendar. The dates are Howard Hinnant's
//! `civil_from_days` and `days_from_civil`, whose years begin in March.

use std::ops::RangeInclusive;

use crate::Timestamp;

/// The days from 0000-03-01 to 1970-01-01, and those of 400 years.
const EPOCH_DAYS: i64 = 719_468;
const ERA_DAYS: i64 = 146_097;

/// The year, month and day of a count of days since 1970.
pub fn civil_from_days(days: i64) -> (i64, i64, i64) {
    let days = days + EPOCH_DAYS;
    let (era, day) = (days.div_euclid(ERA_DAYS), days.rem_euclid(ERA_DAYS));
    let year = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let month = (5 * day + 2) / 153;
    (400 * era + year + month / 10, (month + 2) % 12 + 1, day - (153 * month + 2) / 5 + 1)
}

pub fn days_from_civil(year: i64, month: i64, day: i64) -> i64 {
    let (year, month) = (year - i64::from(month < 3), (month + 9) % 12);
    let (era, year) = (year.div_euclid(400), year.rem_euclid(400));
    let day = (153 * month + 2) / 5 + day - 1;
    era * ERA_DAYS + 365 * year + year / 4 - year / 100 + day - EPOCH_DAYS
}

fn number(digits: &str, range: RangeInclusive<i64>) -> Option<i64> {
    let is_plain = digits.bytes().all(|byte| byte.is_ascii_digit());
    digits.parse().ok().filter(|number| is_plain && range.contains(number))
}

/// The days since 1970 of `2026-11-22` or `+012026-11-22`.
fn parse_date(text: &str) -> Option<i64> {
    let mut parts = text.rsplitn(3, '-');
    let (day, month) = (number(parts.next()?, 1..=31)?, number(parts.next()?, 1..=12)?);
    let year = i64::from(parts.next()?.parse::<i32>().ok()?);
    let days = days_from_civil(year, month, day);
    (civil_from_days(days) == (year, month, day)).then_some(days)
}

/// The seconds of `14:22` or `14:22:46`. A leap second has no timestamp.
fn parse_clock(text: &str) -> Option<i64> {
    let mut parts = text.splitn(3, ':');
    let (hour, minute) = (number(parts.next()?, 0..=23)?, number(parts.next()?, 0..=59)?);
    Some(hour * 3600 + minute * 60 + number(parts.next().unwrap_or("0"), 0..=59)?)
}

impl Timestamp {
    pub(crate) fn text(self) -> String {
        let (seconds, nanos) = self.parts();
        let (year, month, day) = civil_from_days(seconds.div_euclid(86_400));
        let year = match year {
            0..=9999 => format!("{year:04}"),
            _ => format!("{year:+07}"),
        };
        let second = seconds.rem_euclid(86_400);
        let (hour, minute, second) = (second / 3600, second / 60 % 60, second % 60);
        let fraction = format!(".{nanos:09}");
        let fraction = fraction.trim_end_matches(['0', '.']);
        format!("{year}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}{fraction}Z")
    }

    /// Reads RFC 3339. A date alone is midnight, and a time without an offset is in UTC.
    pub(crate) fn from_text(text: &str) -> Option<Self> {
        let (date, time) = text.split_once(['T', ' ']).unwrap_or((text, "00:00"));
        let (time, zone) = time.split_at(time.find(['Z', '+', '-']).unwrap_or(time.len()));
        let offset = match zone.split_at_checked(1) {
            None | Some(("Z", "")) => 0,
            Some(("+", offset)) => parse_clock(offset)?,
            Some(("-", offset)) => -parse_clock(offset)?,
            _ => return None,
        };
        let (clock, fraction) = time.split_once('.').unwrap_or((time, "0"));
        let scale = 10_i64.pow(9_u32.checked_sub(fraction.len().try_into().ok()?)?);
        let nanos = number(fraction, 0..=999_999_999)? * scale;
        Self::from_parts(parse_date(date)? * 86_400 + parse_clock(clock)? - offset, nanos as u32)
    }
}
