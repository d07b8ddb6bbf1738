//! Tests of `src/base/memory`.

use std::fs;

use rowlock_node::base::memory::kernel::resident_bytes_in;
use rowlock_node::base::memory::limit::{Limit, lowest};
use rowlock_node::base::memory::meter::{Meter, Reading, Sample};
use rowlock_node::base::memory::{Budget, Size};
use rowlock_raft_store::engine::Memory;

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

/// Returns the limit on a machine of 16 GiB that has these files.
fn limit_with(files: &[(&str, &str)], data_limit: Option<u64>) -> u64 {
    let root = tempfile::tempdir().unwrap();
    for (path, text) in files.iter().chain(&[("proc/meminfo", "MemTotal:       16777216 kB\n")]) {
        let path = root.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    lowest(root.path(), data_limit).unwrap().bytes
}

#[test]
fn lowest_limit_of_nested_cgroups_applies() {
    let check = |slice_max: &str, own_max: &str, own_high: &str| {
        let files = [
            ("proc/self/cgroup", "0::/shop.slice/node.service\n"),
            ("proc/self/mountinfo", "30 24 0:26 / /sys/fs/cgroup rw shared:4 - cgroup2 none rw\n"),
            ("sys/fs/cgroup/shop.slice/memory.max", slice_max),
            ("sys/fs/cgroup/shop.slice/node.service/memory.max", own_max),
            ("sys/fs/cgroup/shop.slice/node.service/memory.high", own_high),
            ("sys/fs/cgroup/shop.slice/other.service/memory.max", "1048576\n"),
        ];
        limit_with(&files, None)
    };
    assert_eq!(check("max\n", "max\n", "max\n"), 16 * GIB);
    assert_eq!(check("1073741824\n", "2147483648\n", "max\n"), GIB);
    assert_eq!(check("max\n", "2147483648\n", "max\n"), 2 * GIB);
    assert_eq!(check("max\n", "2147483648\n", "536870912\n"), 512 * MIB);
    assert_eq!(check("max\n", "68719476736\n", "max\n"), 16 * GIB, "the machine has less");
}

#[test]
fn container_under_cgroup_v1_finds_its_limit_at_the_top_of_the_mount() {
    const NONE: &str = "9223372036854771712";
    let mounts = "40 30 0:33 /docker/a /sys/fs/cgroup/cpu ro - cgroup cgroup rw,cpu\n\
                  41 30 0:34 /docker/a /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n";
    let check = |own: &str, inherited: &str| {
        let stat = format!("cache 0\nhierarchical_memory_limit {inherited}\n");
        let files = [
            ("proc/self/cgroup", "5:cpu:/docker/a\n4:memory:/docker/a\n0::/\n"),
            ("proc/self/mountinfo", mounts),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", own),
            ("sys/fs/cgroup/memory/memory.stat", stat.as_str()),
        ];
        limit_with(&files, None)
    };
    assert_eq!(check(NONE, NONE), 16 * GIB);
    assert_eq!(check("536870912", NONE), 512 * MIB);
    assert_eq!(check(NONE, "1073741824"), GIB, "a parent that the container can't see");
}

#[test]
fn data_limit_leaves_room_for_unused_address_space() {
    assert_eq!(limit_with(&[], Some(512 * MIB)), 312 * MIB);
    assert_eq!(limit_with(&[], Some(64 * MIB)), 16 * MIB);
}

#[test]
fn resident_memory_includes_swap_but_not_files() {
    let status = "VmRSS:\t  900 kB\nRssAnon:\t  500 kB\nRssFile:\t  400 kB\nVmSwap:\t   12 kB\n";
    assert_eq!(resident_bytes_in(status), Some(512 << 10));
    assert_eq!(resident_bytes_in("VmRSS:\t  900 kB\n"), Some(900 << 10));
}

#[test]
fn size_takes_common_units_and_refuses_too_little() {
    for text in ["2GiB", "2Gi", "2g", "2048 MiB", "2048M", "2147483648"] {
        assert_eq!(text.parse(), Ok(Size(2 * GIB)), "{text}");
    }
    assert_eq!("2GB".parse(), Ok(Size(2_000_000_000)));

    for (text, fault) in [
        ("191MiB", "at least 192MiB"),
        ("512", "in bytes"),
        ("1.5GiB", "whole number"),
        ("-1GiB", "whole number"),
        ("", "whole number"),
        ("18446744073709551615TiB", "maximum"),
    ] {
        assert!(text.parse::<Size>().unwrap_err().contains(fault), "{text}");
    }
}

#[test]
fn caches_follow_the_budget_and_exceed_their_released_sizes_only_on_request() {
    let budget = |asked: Option<u64>, limit: u64| {
        Budget::new(asked.map(Size), Some(Limit { bytes: limit, source: "a limit" }))
    };
    let caches_mib = |budget: Budget| (budget.event_cache_mib(), budget.row_cache_bytes() / MIB);

    for limit in [8 * GIB, 256 * GIB] {
        assert_eq!(caches_mib(budget(None, limit)), (2_048, 128));
        assert_eq!(budget(None, limit).engine(), Memory::default());
    }
    assert_eq!(caches_mib(budget(Some(32 * GIB), 256 * GIB)), (8_192, 512));

    let small = budget(Some(32 * GIB), 512 * MIB);
    assert_eq!((small.bytes, caches_mib(small)), (512 * MIB, (128, 32)));
    assert_eq!(small.engine(), Memory { block_cache_bytes: 32 << 20, write_buffer_bytes: 8 << 20 });
}

/// Returns a meter that takes resident and cached memory in percent of its budget.
pub(crate) fn meter() -> impl FnMut(u64, u64) -> Reading {
    let mut meter = Meter::new(Budget::new(Some(Size(100 * GIB)), None));
    move |resident, cached| meter.read(Sample { resident: resident * GIB, cached: cached * GIB })
}

#[test]
fn eviction_begins_before_the_alarm_and_the_alarm_does_not_flap() {
    let mut read = meter();
    let mut check = |resident| {
        let reading = read(resident, 20);
        (reading.spare_bytes < 0, reading.is_low)
    };
    assert_eq!([69, 71, 84].map(&mut check), [(false, false), (true, false), (true, false)]);
    assert_eq!([85, 84, 76].map(&mut check), [(true, true); 3]);
    assert_eq!([74, 84].map(&mut check), [(true, false); 2]);
}

#[test]
fn smallest_budget_has_room_for_a_mass_expiry_at_the_alarm() {
    let mut meter = Meter::new(Budget::new(Some(Size(192 * MIB)), None));
    assert!(meter.read(Sample { resident: (192 - 45) * MIB, cached: 0 }).is_low);
}

#[test]
fn alarm_and_eviction_end_although_the_allocator_keeps_the_freed_memory() {
    let mut read = meter();
    assert!(read(86, 40).is_low);

    let after_expiry = read(86, 10);
    assert!(!after_expiry.is_low && after_expiry.spare_bytes > 0);
    assert_eq!(after_expiry.used_bytes, 56 * GIB);

    // Memory that the kernel gets back later is not counted twice.
    assert_eq!(read(70, 10).used_bytes, 56 * GIB);
    assert_eq!(read(40, 10).used_bytes, 40 * GIB);
}

#[test]
fn alarm_returns_when_the_freed_memory_is_used_again_or_proves_useless() {
    for (resident, cached) in [(86, 40), (93, 10)] {
        let mut read = meter();
        read(86, 40);
        assert!(!read(86, 10).is_low);
        assert!(read(resident, cached).is_low, "{resident} {cached}");
    }
}
