//! Tests of `src/packets.rs`.

use rowlock_jepsen_real::packets::{BEGIN, Packets, Share, rules, taken};

#[test]
fn each_port_is_named_once_and_on_its_side() {
    let packets = [Packets::To(7), Packets::From(9), Packets::To(7), Packets::To(8)];
    let rules = rules(&packets, Share::All);
    assert!(rules.starts_with(BEGIN));
    assert!(rules.contains("lost tcp dport { 7, 8 } counter drop; "), "{rules}");
    assert!(rules.contains("lost tcp sport { 9 } counter drop; "), "{rules}");
}

#[test]
fn packets_of_all_rules_are_counted() {
    let listed = "tcp dport { 7, 8 } counter packets 12 bytes 60 drop\n\
            tcp sport 9 numgen random mod 10 < 3 counter packets 30 bytes 0 drop\n";
    assert_eq!(taken(listed), 42);
    assert_eq!(taken(""), 0);
}
