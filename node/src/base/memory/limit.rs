//! Finds the limit that the system sets for this process's memory.

use std::fs::read_to_string;
use std::path::Path;

use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit};

use super::kernel::field;

/// Address space that the stacks of a node's threads take, with a margin.
const STACKS_BYTES: u64 = 96 << 20;

/// A limit on memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
    pub bytes: u64,
    /// Names the origin of the limit for an operator.
    pub source: &'static str,
}

/// Returns the lowest limit on this process.
pub(crate) fn detect() -> Option<Limit> {
    lowest(Path::new("/"), data_limit())
}

/// Returns `RLIMIT_DATA`, if there is one.
pub fn data_limit() -> Option<u64> {
    let (soft, _) = getrlimit(Resource::RLIMIT_DATA).ok()?;
    (soft != RLIM_INFINITY).then_some(soft)
}

/// Returns the lowest of the cgroups' limits, the machine's memory and `data_limit`. `root` contains `proc` and `sys`.
pub fn lowest(root: &Path, data_limit: Option<u64>) -> Option<Limit> {
    let meminfo = read_to_string(root.join("proc/meminfo")).unwrap_or_default();
    let machine = field(&meminfo, "MemTotal:").map(|kib| kib << 10);

    // This limit counts address space, including stacks and the allocator's pages that are no longer in use.
    let usable_data =
        data_limit.map(|bytes| (bytes.saturating_sub(STACKS_BYTES) / 4 * 3).max(bytes / 4));

    let limits = [
        (machine, "the machine's memory"),
        (of_cgroups(root), "the cgroup's limit"),
        (usable_data, "the usable part of RLIMIT_DATA"),
    ];
    let limits =
        limits.into_iter().filter_map(|(bytes, source)| Some(Limit { bytes: bytes?, source }));
    limits.min_by_key(|limit| limit.bytes)
}

/// Returns the lowest limit of the process's cgroups and their ancestors, in either version of the hierarchy.
fn of_cgroups(root: &Path) -> Option<u64> {
    let memberships = read_to_string(root.join("proc/self/cgroup")).ok()?;
    let mounts = read_to_string(root.join("proc/self/mountinfo")).ok()?;
    mounts.lines().filter_map(|mount| of_mount(root, mount, &memberships)).min()
}

/// Returns the limit in the hierarchy that a line of `mountinfo` describes, if that controls memory.
fn of_mount(root: &Path, mount: &str, memberships: &str) -> Option<u64> {
    let has_memory = |list: &str| list.split(',').any(|name| name == "memory");

    let (place, file_system) = mount.split_once(" - ")?;
    let mut place = place.split(' ').skip(3);
    let (mounted_cgroup, mount_point) = (place.next()?, place.next()?);
    let mut file_system = file_system.split(' ');
    let is_v2 = match (file_system.next()?, file_system.nth(1)?) {
        ("cgroup2", _) => true,
        ("cgroup", options) if has_memory(options) => false,
        _ => return None,
    };

    let own_cgroup = memberships.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        let is_wanted = if is_v2 { controllers.is_empty() } else { has_memory(controllers) };
        is_wanted.then_some(Path::new(path))
    })?;

    // A container sees only a part of the hierarchy, whose top is mounted in place of the real root.
    let below_top = own_cgroup.strip_prefix(mounted_cgroup).ok()?;
    let top = root.join(mount_point.trim_start_matches('/'));
    below_top.ancestors().filter_map(|cgroup| of_cgroup(&top.join(cgroup))).min()
}

/// Returns the lowest limit in a cgroup's directory. No limit is written as `max`, or in version 1 as a huge number.
fn of_cgroup(dir: &Path) -> Option<u64> {
    let read = |name: &str| read_to_string(dir.join(name)).unwrap_or_default();

    // Above `memory.high`, the kernel throttles a process so much that it is as good as dead.
    let own = ["memory.max", "memory.high", "memory.limit_in_bytes"];
    let own = own.into_iter().filter_map(|name| read(name).trim().parse::<u64>().ok());

    // Version 1 also tells the limit of the ancestors that a container can't see.
    own.chain(field(&read("memory.stat"), "hierarchical_memory_limit")).min()
}
