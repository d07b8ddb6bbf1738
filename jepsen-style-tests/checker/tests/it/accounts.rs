//! Tests of `src/accounts.rs`.

use rowlock_jepsen_checker::accounts::{Answer, Ask, Line, Profile, REGISTERED, check, refused};
use rowlock_jepsen_checker::record::{Call, End};
use rowlock_proto::ErrorCode;

const DONE: End<Answer> = End::Done(Answer::Done);

/// Returns true if the history is accepted.
fn accepts(calls: &[(Ask, End<Answer>)]) -> bool {
    let line = |(ask, end): &(Ask, End<Answer>)| {
        Line::Call(Call::new("anna@example.com", *ask, end.clone()))
    };
    check(&calls.iter().map(line).collect::<Vec<_>>()).is_empty()
}

#[test]
fn address_that_is_registered_twice_is_found() {
    let taken = refused(ErrorCode::EmailTaken);
    assert!(accepts(&[(Ask::Race(0), taken.clone()), (Ask::Race(1), DONE)]));
    assert!(accepts(&[(Ask::Register(0), DONE), (Ask::Register(1), taken)]));
    assert!(!accepts(&[(Ask::Race(0), DONE), (Ask::Race(1), DONE)]));
    assert!(!accepts(&[(Ask::Register(0), DONE), (Ask::Register(1), DONE)]));
}

#[test]
fn ended_session_that_is_alive_is_found() {
    for end in [Ask::EndSession(0), Ask::ChangePassword] {
        let history = |is_alive| {
            let rotated = (Ask::RotateSession(0), End::Done(Answer::Alive(is_alive)));
            [(Ask::Register(0), DONE), (Ask::StartSession(0), DONE), (end, DONE), rotated]
        };
        assert!(accepts(&history(false)) && !accepts(&history(true)));
    }
}

#[test]
fn acknowledged_change_that_is_gone_is_found() {
    let history = |has_last_name| {
        let password_hash = REGISTERED.to_owned();
        let profile = Profile { has_last_name, password_hash, ..Profile::default() };
        [
            (Ask::Register(0), DONE),
            (Ask::SetLastName, End::Unknown),
            (Ask::SetLastName, DONE),
            (Ask::FindEmail, End::Done(Answer::Profile(profile))),
        ]
    };
    assert!(accepts(&history(true)) && !accepts(&history(false)));
}

#[test]
fn deleted_user_who_comes_back_is_found() {
    let after = |last| [(Ask::Register(0), DONE), (Ask::Delete, DONE), (last, DONE)];
    assert!(accepts(&after(Ask::Register(1))) && !accepts(&after(Ask::Register(0))));
}
