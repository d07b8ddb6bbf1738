//! Tests of `src/tools.rs`.

use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_real::tools::Tools;

#[test]
fn missing_tool_is_reported_with_its_reason() {
    let tools = Tools::none();
    assert_eq!(tools.why_not(Kind::PowerCut), Some("not asked for"));
    assert_eq!(tools.why_not(Kind::KillLeader), None);
    assert_eq!(tools.faketime(), None);
}
