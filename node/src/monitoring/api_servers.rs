//! Reports whether the cluster should have API servers. As a metric, that reaches `rowctl doctor` under any role, and
//! long after the nodes have forgotten the servers' last announcements.

use rowlock_proto::api_servers::{NAME, NAME_KIND, REMOVED, REVISION};
use rowlock_types::attributes::Holder;

use crate::base::meta::Map;
use crate::group::Groups;

/// Returns false unless this node leads the shard that has the record of API servers.
pub(super) fn are_expected(map: &Map, groups: &Groups) -> bool {
    let holder = Holder::name(NAME_KIND, NAME);
    let group = groups.get(map.shard_of(holder.slot()));
    let Some(group) = group.filter(|group| group.is_leader()) else { return false };

    let record = group.state().read_with(
        None,
        |state| holder.wanted().into_iter().filter_map(|it| state.missing(it)).collect(),
        |state| state.attributes(holder),
    );
    // A replica that can't read raises an alarm of its own.
    record.is_ok_and(|record| record.has(REVISION) && !record.has(REMOVED))
}
