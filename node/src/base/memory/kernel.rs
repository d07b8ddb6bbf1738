//! The kernel's figure for this process's memory. It includes RocksDB's, which does not come from Rust's allocator.

/// Returns the number that follows `name` at the start of a line.
pub(super) fn field(text: &str, name: &str) -> Option<u64> {
    let rest = text.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split_whitespace().next()?.parse().ok()
}

/// Returns the memory that this process occupies, or `None` if the system does not tell.
pub(crate) fn resident_bytes() -> Option<u64> {
    resident_bytes_in(&std::fs::read_to_string("/proc/self/status").ok()?)
}

/// Returns the memory that a process occupies, from the text of its `status` file.
pub fn resident_bytes_in(status: &str) -> Option<u64> {
    // Pages of files are left out, since the kernel can drop them. Some sandboxes report only the sum.
    let resident_kib = field(status, "RssAnon:").or_else(|| field(status, "VmRSS:"))?;
    let swapped_kib = field(status, "VmSwap:").unwrap_or_default();
    Some((resident_kib + swapped_kib) << 10)
}

/// Turns transparent huge pages off for this process. The kernel makes a huge page of any range that has one page in
/// use, and would so fill the gaps again that the allocator has returned.
pub(crate) fn stop_huge_pages() {
    #[cfg(target_os = "linux")]
    if let Err(error) = nix::sys::prctl::set_thp_disable(true) {
        tracing::debug!(%error, "can't turn off transparent huge pages");
    }
}
