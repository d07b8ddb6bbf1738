//! The table of commands.

use std::collections::BTreeSet;

use rowlock_types::CommandCode;

#[test]
fn every_command_has_a_number_and_a_name_of_its_own() {
    let numbers: BTreeSet<_> = CommandCode::ALL.iter().collect();
    let names: BTreeSet<_> = CommandCode::ALL.iter().map(|code| code.name()).collect();
    assert_eq!((numbers.len(), names.len()), (CommandCode::ALL.len(), CommandCode::ALL.len()));
    assert!(!numbers.contains(&CommandCode(0)) && !names.contains(""));
    assert_eq!(CommandCode(0).name(), "");
}
