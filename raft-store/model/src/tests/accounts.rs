//! Requests about accounts, sent to both the inventory and the model.

use rowlock_types::access::UserKind as RealUserKind;
use rowlock_types::accounts::{
    ApiKey as RealApiKey, Proof as RealProof, Purpose as LinkPurpose, SecretHash, SessionView,
};
use rowlock_types::{AccountCommand, AccountView, User};

use super::ops::{op, with_time_steps};
use super::*;

/// There are few users, so that requests often collide.
const USERS: u64 = 4;

fn action() -> impl Strategy<Value = AccountAction> {
    let password = || prop_oneof![Just("oak".to_owned()), Just("ash".to_owned())];
    let secret = || 0_u8..4;
    let number = || prop_oneof![3 => 0_u8..3, 1 => 0_u8..24];
    let ttl_ms = || prop_oneof![Just(60_000_u64), Just(400_000)];
    let password_version = || prop_oneof![3 => Just(0_u32), 2 => Just(1), 1 => 2_u32..4];
    let proof = prop_oneof![
        2 => password_version().prop_map(Proof::PasswordVersion),
        2 => secret().prop_map(Proof::Link),
    ];
    prop_oneof![
        4 => (0_u8..3, password())
            .prop_map(|(email, password)| AccountAction::Register { email, password }),
        8 => (number(), secret(), ttl_ms(), password_version())
            .prop_map(|(number, secret, ttl_ms, password_version)| {
                AccountAction::LogIn { number, secret, ttl_ms, password_version }
            }),
        16 => (0_u8..3, secret(), 1_u8..4, ttl_ms(), any::<bool>()).prop_map(
            |(number, from, by, ttl_ms, idempotent)| {
                AccountAction::Rotate { number, from, to: (from + by) % 4, ttl_ms, idempotent }
            }
        ),
        2 => prop_oneof![number().prop_map(Some), Just(None)]
            .prop_map(|number| AccountAction::LogOut { number }),
        4 => (password(), proof)
            .prop_map(|(password, proof)| AccountAction::SetPassword { password, proof }),
        4 => (any::<bool>(), secret(), ttl_ms())
            .prop_map(|(is_reset, secret, ttl_ms)| {
                AccountAction::IssueLink { is_reset, secret, ttl_ms }
            }),
        3 => secret().prop_map(|secret| AccountAction::VerifyEmail { secret }),
        1 => Just(AccountAction::Delete),
        4 => (1..USERS).prop_map(|other| AccountAction::Collect { other }),
        2 => any::<bool>().prop_map(AccountAction::SetSms),
        4 => (0_u8..24, prop_oneof![3 => (0_u8..4, 0_u64..2).prop_map(Some), 1 => Just(None)])
            .prop_map(|(number, grant)| AccountAction::SetApiKey { number, grant }),
    ]
}

pub(super) fn request() -> impl Strategy<Value = AccountRequest> {
    let user = prop_oneof![3 => Just(1_u64), 1 => 2..USERS];
    let by = prop_oneof![6 => Just(None), 6 => Just(Some(0_u64)), 1 => Just(Some(77))];
    (user, by, action()).prop_map(|(user, by, action)| AccountRequest {
        user,
        by: by.unwrap_or(user),
        action,
    })
}

/// Histories of accounts, mixed with other operations.
pub(super) fn account_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    let history = with_time_steps(prop_oneof![
        8 => request().prop_map(|request| Op::Request(Request::Account(request))),
        1 => op(),
    ]);
    // The longest step becomes a day, so that links grow old enough to be collected.
    let stretch = |(ms, op): (i64, Op)| (if ms > 600_000 { 86_400_000 } else { ms }, op);
    history.prop_map(move |steps| steps.into_iter().map(stretch).collect()).boxed()
}

/// Histories in which guests and friends compete with accounts for IDs and names.
pub(super) fn guest_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    let kind = prop_oneof![
        Just(UserKind::Guest),
        (1..USERS).prop_map(|sender| UserKind::Friend { sender })
    ];
    let add = (1..USERS, 0_u8..3, kind).prop_map(|(user, name, kind)| AccountRequest {
        user,
        by: 0,
        action: AccountAction::Add { name, kind },
    });
    let any = prop_oneof![1 => add, 8 => request()];
    with_time_steps(prop_oneof![
        20 => any.prop_map(|request| Op::Request(Request::Account(request))),
        1 => Just(Op::Restart),
    ])
}

fn real_kind(kind: UserKind) -> RealUserKind {
    match kind {
        UserKind::Account => RealUserKind::Account,
        UserKind::Guest => RealUserKind::Guest,
        UserKind::Friend { sender } => {
            RealUserKind::Friend { sender: UserId(sender.into()), address: address(9) }
        }
    }
}

pub(super) fn address(number: u8) -> String {
    format!("{number}@example.org")
}

pub(super) fn hash(secret: u8) -> SecretHash {
    [secret; 32]
}

pub(super) fn command(request: AccountRequest) -> (UserId, u64, CommandKind) {
    let AccountRequest { user, by, action } = request;
    let by = if let AccountAction::Collect { .. } = action { SYSTEM } else { UserId(by.into()) };
    (by, 0, command_for(UserId(user.into()), action))
}

pub(super) fn command_for(user: UserId, action: AccountAction) -> CommandKind {
    let command = match action {
        AccountAction::Register { email, password } => {
            let doc = User {
                email: address(email),
                password_hash: password,
                first_name: String::new(),
                last_name: String::new(),
                phone: "+49".to_owned(),
                created_ms: 0,
            };
            return CommandKind::RegisterUser { user, doc: Box::new(doc) };
        }
        AccountAction::Add { name, kind } => {
            return CommandKind::AddUser {
                user,
                name: address(name),
                kind: Box::new(real_kind(kind)),
            };
        }
        AccountAction::Collect { other } => {
            let users = vec![user, UserId(other.into())];
            return CommandKind::CollectAccounts { users };
        }
        AccountAction::LogIn { number, secret, ttl_ms, password_version: passwords } => {
            let (session, secret) = (number.into(), hash(secret));
            AccountCommand::StartSession { user, session, secret, ttl_ms, passwords }
        }
        AccountAction::Rotate { number, from, to, ttl_ms, idempotent: keyed } => {
            let (session, from, to) = (number.into(), hash(from), hash(to));
            AccountCommand::RotateSession { user, session, from, to, ttl_ms, keyed }
        }
        AccountAction::LogOut { number } => {
            AccountCommand::EndSessions { user, session: number.map(u128::from) }
        }
        AccountAction::SetPassword { password: password_hash, proof } => {
            let proof = match proof {
                Proof::PasswordVersion(number) => RealProof::Passwords(number),
                Proof::Link(secret) => RealProof::Link(hash(secret)),
            };
            AccountCommand::SetPassword { user, password_hash, proof }
        }
        AccountAction::IssueLink { is_reset, secret, ttl_ms } => {
            let purpose = if is_reset { LinkPurpose::Reset } else { LinkPurpose::Verify };
            AccountCommand::IssueLink { user, purpose, secret: hash(secret), ttl_ms }
        }
        AccountAction::VerifyEmail { secret } => {
            AccountCommand::VerifyEmail { user, secret: hash(secret) }
        }
        AccountAction::Delete => AccountCommand::DeleteUser { user },
        AccountAction::SetSms(wanted) => AccountCommand::SetTexts { user, wanted },
        AccountAction::SetApiKey { number, grant } => {
            let grant = grant.map(|grant| Box::new(real_api_key(grant)));
            AccountCommand::SetApiKey { user, key: number.into(), grant }
        }
    };
    let kind = CommandKind::Account(command);
    assert_eq!(kind.check(), Ok(()));
    kind
}

pub(super) fn real_api_key((secret, until_ms): (u8, u64)) -> RealApiKey {
    RealApiKey {
        secret: hash(secret),
        name: "till".to_owned(),
        role: "door".to_owned(),
        scopes: vec!["tickets".to_owned()],
        until_ms,
    }
}

fn session(login: Login) -> SessionView {
    SessionView {
        session: login.number.into(),
        started_ms: login.started_ms,
        used_ms: login.rotated_ms,
        until_ms: login.until_ms,
    }
}

pub(super) fn compare(model: &Model, state: &State) {
    for number in 1..USERS {
        let user = UserId(number.into());
        let nobody = Account::default();
        let account = model.accounts.iter().find(|it| it.user == number);
        let (exists, it) = (account.is_some_and(|it| !it.deleted), account.unwrap_or(&nobody));
        let logins = it.active_logins(model.clock_ms).into_iter();
        let api_keys = model.api_keys.iter().filter(|api_key| api_key.0 == number);
        let mut api_keys: Vec<_> = api_keys.copied().collect();
        api_keys.sort_unstable();
        let expected = AccountView {
            passwords: it.password_version,
            verified_ms: it.verified_ms,
            deleted: it.deleted,
            sessions: logins.map(session).collect(),
            texts: it.sms_enabled,
            api_keys: api_keys
                .into_iter()
                .map(|(_, id, to)| (id.into(), real_api_key(to)))
                .collect(),
        };
        assert_eq!(state.account(user), expected);
        let doc = state.user(user);
        let doc = doc.map(|doc| (doc.password_hash.clone(), !doc.phone.is_empty()));
        assert_eq!(doc, exists.then(|| (it.password.clone(), it.has_phone)));
        if exists {
            assert_eq!(state.user_with_kind(user).unwrap().2, real_kind(it.kind));
            let email = address(it.email);
            assert_eq!(state.user_by_email(&email).map(|(id, _)| id), Some(user));
        }
    }
}
