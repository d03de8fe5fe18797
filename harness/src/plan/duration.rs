//! Durations as users write them on a command line: `500ms`, `20s`, `2m`, `1h`, `7d`.

use std::time::Duration;

/// Ten years. Longer durations are cut to this, so that times in nanoseconds cannot overflow.
const MAX: Duration = Duration::from_hours(10 * 365 * 24);

/// Parses a duration. A plain number means seconds, as in Jepsen and Maelstrom.
pub fn parse(text: &str) -> Result<Duration, String> {
    let error =
        || format!("{text:?} is not a valid duration; use a form such as 500ms, 20s, 2m or 1h");
    let text = text.trim();
    let split = text.find(|c: char| c.is_ascii_alphabetic()).unwrap_or(text.len());
    let (number, unit) = text.split_at(split);
    let number: f64 = number.trim().parse().map_err(|_| error())?;
    let seconds = match unit {
        "ms" => number / 1e3,
        "s" | "" => number,
        "m" | "min" => number * 60.0,
        "h" => number * 3600.0,
        "d" => number * 86_400.0,
        _ => return Err(error()),
    };
    let exact = Duration::try_from_secs_f64(seconds).map_err(|_| error())?.min(MAX);
    // A plan stores milliseconds, and must repeat the same run.
    Ok(Duration::from_millis(exact.as_micros().div_ceil(1000) as u64))
}

/// Formats a duration so that [`parse`] can read it, with a precision of 1 ms.
pub fn format(duration: Duration) -> String {
    let ms = duration.as_millis();
    match ms {
        0 => "0s".into(),
        _ if ms.is_multiple_of(3_600_000) => format!("{}h", ms / 3_600_000),
        _ if ms.is_multiple_of(60_000) => format!("{}m", ms / 60_000),
        _ if ms.is_multiple_of(1000) => format!("{}s", ms / 1000),
        _ => format!("{ms}ms"),
    }
}

/// Serializes durations as milliseconds, for fields named `..._ms`.
pub mod as_ms {
    use serde::{Deserialize, Deserializer, Serializer};
    use std::time::Duration;

    /// Implements `#[serde(with)]`.
    pub fn serialize<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(duration.as_millis() as u64)
    }

    /// Implements `#[serde(with)]`.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
        u64::deserialize(deserializer).map(|ms| Duration::from_millis(ms).min(super::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_parsed_and_formatted() {
        for (text, ms) in [
            ("500ms", 500),
            ("20s", 20_000),
            ("1.5s", 1500),
            ("1.0009s", 1001),
            ("2m", 120_000),
            ("1h", 3_600_000),
            ("20", 20_000),
            ("9999999999999999999", MAX.as_millis()),
        ] {
            let duration = parse(text).unwrap();
            assert_eq!(duration.as_millis(), ms, "{text}");
            assert_eq!(parse(&format(duration)), Ok(duration));
        }
        for text in ["", "s", "-1s", "20 parsecs", "1e400s", "nans"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
