//! Formats times and sizes as people say them. JSON has the plain numbers.

use std::time::Duration;

/// Formats a time in the largest unit that it has two of, down to seconds.
pub fn span(seconds: f64) -> String {
    let units = [(86_400.0, "days"), (3_600.0, "hours"), (60.0, "minutes")];
    let (size, unit) =
        units.into_iter().find(|it| seconds >= 2.0 * it.0).unwrap_or((1.0, "seconds"));

    let count = format!("{:.0}", seconds / size);
    if count == "1" { "1 second".to_owned() } else { format!("{count} {unit}") }
}

/// Like [`span`], but a time below two seconds is in milliseconds.
pub fn duration(time: Duration) -> String {
    if time < Duration::from_secs(2) {
        format!("{} ms", time.as_millis())
    } else {
        span(time.as_secs_f64())
    }
}

/// Formats a measured time, in a unit that stays the same so that rows can be compared.
pub fn latency(milliseconds: f64) -> String {
    format!("{milliseconds:.1} ms")
}

/// Formats a number of bytes in the largest unit that it has one of.
pub fn size(bytes: u64) -> String {
    let units = [(40_u32, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    let Some((bits, unit)) = units.into_iter().find(|&(bits, _)| (bytes >> bits) > 0) else {
        return format!("{bytes} B");
    };

    let tenths = (u128::from(bytes) * 10) >> bits;
    format!("{}.{} {unit}", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_sizes_have_the_unit_that_people_would_say() {
        let times = [0, 1_999, 90_000, 7_200_000].map(Duration::from_millis).map(duration);
        assert_eq!(times, ["0 ms", "1999 ms", "90 seconds", "2 hours"]);

        let sizes = [1_023, 1_536, 71 << 20, 69_659 << 20].map(size);
        assert_eq!(sizes, ["1023 B", "1.5 KiB", "71.0 MiB", "68.0 GiB"]);
    }
}
