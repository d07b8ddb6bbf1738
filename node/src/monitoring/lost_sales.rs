//! Counts the lost sales that are not settled. As a metric, the count reaches alerts, and `rowctl doctor` under any
//! role.

use rowlock_proto::lost_sales::{LostSale, PER_PAGE, page_name};
use rowlock_types::attributes::Holder;

use crate::group::Group;

/// Returns 0 unless this replica leads the first shard.
pub(super) fn unsettled(group: &Group) -> usize {
    if group.shard().0 != 0 || !group.is_leader() {
        return 0;
    }
    let mut count = 0;
    for holder in (0..).map(page_name).map(Holder::Name) {
        let page = group.state().read_with(
            None,
            |state| holder.wanted().into_iter().filter_map(|it| state.missing(it)).collect(),
            |state| state.attributes(holder),
        );
        // A replica that can't read raises an alarm of its own.
        let page = page.unwrap_or_default();
        let sales = page.iter().filter_map(|(key, value)| LostSale::decode(key, value));
        count += sales.filter(|it| !it.state.is_settled()).count();
        if page.iter().count() < PER_PAGE as usize {
            break;
        }
    }
    count
}
