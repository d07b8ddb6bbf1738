//! CPU time, memory and files of this process, under the names that Prometheus' own client libraries use.

use std::fs;

/// The kernel reports times to programs in ticks of this frequency, whatever its own.
const TICKS_PER_SECOND: f64 = 100.0;
const KIB: f64 = 1024.0;

/// Returns the metrics in the OpenMetrics text format, without the final `# EOF`. A value that can't be read is left out.
pub fn text() -> String {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let (stat, status) = (read("/proc/self/stat"), read("/proc/self/status"));
    let seconds = |field| Some(stat_field(&stat, field)? / TICKS_PER_SECOND);
    let bytes = |name| Some(number_after(&status, name)? * KIB);
    let cpu = seconds(14).zip(seconds(15)).map(|(user, system)| user + system);
    let boot = number_after(&read("/proc/stat"), "btime");
    let start = boot.zip(seconds(22)).map(|(boot, since_boot)| boot + since_boot);
    let open = fs::read_dir("/proc/self/fd").ok().and_then(|all| u32::try_from(all.count()).ok());
    let open_max = number_after(&read("/proc/self/limits"), "Max open files");
    let dropped = Some(crate::stderr::dropped_lines() as f64);
    let counter = |name, help, value| metric(name, "counter", "_total", help, value);
    let gauge = |name, help, value| metric(name, "gauge", "", help, value);
    [
        counter("cpu_seconds", "CPU time of all threads, in user and kernel mode", cpu),
        gauge("resident_memory_bytes", "Memory that the process has in RAM", bytes("VmRSS:")),
        gauge("virtual_memory_bytes", "Size of its address space", bytes("VmSize:")),
        gauge("start_time_seconds", "Start of the process, in seconds since 1970", start),
        gauge("threads", "Threads of the process", number_after(&status, "Threads:")),
        gauge("open_fds", "Open file descriptors", open.map(f64::from)),
        gauge("max_fds", "Limit of open file descriptors", open_max),
        counter("log_lines_dropped", "Log lines that standard error did not take", dropped),
    ]
    .concat()
}

fn metric(name: &str, kind: &str, suffix: &str, help: &str, value: Option<f64>) -> String {
    let Some(value) = value else { return String::new() };
    let name = format!("process_{name}");
    format!("# HELP {name} {help}.\n# TYPE {name} {kind}\n{name}{suffix} {value}\n")
}

/// Returns a field of `/proc/PID/stat` by its number in proc(5).
fn stat_field(stat: &str, number: usize) -> Option<f64> {
    // The second field is the program's name in parentheses, which may contain spaces and parentheses itself.
    let (_, from_third) = stat.rsplit_once(')')?;
    from_third.split_ascii_whitespace().nth(number - 3)?.parse().ok()
}

/// Returns the first number of the line that begins with `name`.
fn number_after(text: &str, name: &str) -> Option<f64> {
    let rest = text.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split_ascii_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn stat_fields_are_counted_from_the_end_of_the_name() {
        let stat = "7 (a (b) c) S 3 7 7 0 -1 4 9 9 0 0 150 25 300 4000 20 0 5 0 99 0";
        let fields = [14, 15, 22, 40].map(|number| stat_field(stat, number));
        assert_eq!(fields, [Some(150.0), Some(25.0), Some(99.0), None]);
    }

    #[test]
    fn metrics_describe_this_process() {
        let value = |name: &str| number_after(&text(), name).unwrap();
        let cpu = value("process_cpu_seconds_total");
        while value("process_cpu_seconds_total") <= cpu {}
        let resident = value("process_resident_memory_bytes");
        assert!(resident > 1e6 && resident < value("process_virtual_memory_bytes"));
        assert!(value("process_open_fds") < value("process_max_fds"));
        assert!(value("process_threads") >= 1.0);
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs_f64();
        assert!((now - value("process_start_time_seconds")).abs() < 3600.0);
    }
}
