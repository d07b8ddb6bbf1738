//! Accounts: passwords, logins, email links and API keys.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{
    Account, AccountAction, AccountRequest, Link, Login, Model, Proof, Response, UserKind, refuse,
};

const LOGINS_MAX: usize = 16;
const API_KEYS_MAX: usize = 16;
const LINK_KEPT_MS: u64 = 24 * 60 * 60 * 1_000;
const ROTATION_RETRY_MS: u64 = 10_000;

impl Account {
    /// Returns the logins that have not expired.
    pub fn active_logins(&self, now: u64) -> Vec<Login> {
        let mut logins: Vec<Login> =
            self.logins.iter().filter(|it| it.until_ms > now).cloned().collect();
        logins.sort_by_key(|login| login.number);
        logins
    }

    fn revoke(&mut self, which: impl Fn(&Login) -> bool) {
        self.revoked_logins
            .extend(self.logins.iter().filter(|login| which(login)).map(|login| login.number));
        self.logins.retain(|login| !which(login));
    }

    fn log_in(
        &mut self,
        now: u64,
        number: u8,
        secret: u8,
        ttl_ms: u64,
        password_version: u32,
    ) -> Response {
        if password_version != self.password_version {
            return refuse(ErrorCode::CredentialsChanged);
        }
        if self.logins.iter().any(|login| login.number == number) {
            return Response::Done;
        }
        if self.revoked_logins.contains(&number) {
            return refuse(ErrorCode::SessionEnded);
        }
        self.revoke(|login| login.until_ms <= now);
        if self.logins.len() == LOGINS_MAX {
            let idle = |login: &Login| (login.rotated_ms, login.number);
            let oldest = self.logins.iter().map(idle).min().expect("there are sixteen");
            self.revoke(|login| idle(login) == oldest);
        }
        let until_ms = now + ttl_ms;
        let secrets = vec![secret];
        self.logins.push(Login { number, secrets, started_ms: now, rotated_ms: now, until_ms });
        Response::Done
    }

    fn rotate(
        &mut self,
        now: u64,
        number: u8,
        [from, to]: [u8; 2],
        ttl_ms: u64,
        idempotent: bool,
    ) -> Response {
        let Some(at) = self.logins.iter().position(|login| login.number == number) else {
            return Response::LoginAlive(false);
        };
        let login = &mut self.logins[at];
        let last = *login.secrets.last().expect("there is one from the beginning");
        let rotated = login.secrets.len() > 1;
        if login.until_ms > now && last == from {
            login.secrets.push(to);
            (login.rotated_ms, login.until_ms) = (now, now + ttl_ms);
            return Response::LoginAlive(true);
        }
        let is_retry = rotated && login.secrets.ends_with(&[from, to]);
        let soon = now - login.rotated_ms <= ROTATION_RETRY_MS;
        if login.until_ms > now && is_retry && (idempotent || soon) {
            return Response::LoginAlive(true);
        }
        self.revoke(|login| login.number == number);
        Response::LoginAlive(false)
    }

    fn set_password(&mut self, now: u64, password: &str, proof: Proof) -> Response {
        let same = self.password == password;
        match proof {
            Proof::PasswordVersion(seen) if seen == self.password_version => {}
            Proof::PasswordVersion(seen) if seen + 1 == self.password_version && same => {
                return Response::Done;
            }
            Proof::PasswordVersion(_) => return refuse(ErrorCode::CredentialsChanged),
            Proof::Link(secret) => {
                let matches = |it: &&mut Link| it.is_reset && it.secret == secret;
                match self.links.iter_mut().find(matches) {
                    Some(link) if link.used && same => return Response::Done,
                    Some(link) if !link.used && link.until_ms > now => link.used = true,
                    _ => return refuse(ErrorCode::LinkUnknown),
                }
                if self.verified_ms == 0 {
                    self.verified_ms = now;
                }
            }
        }
        password.clone_into(&mut self.password);
        self.password_version += 1;
        self.logins.clear();
        self.revoked_logins.clear();
        Response::Done
    }

    fn verify_email(&mut self, now: u64, secret: u8) -> Response {
        let matches = |it: &&mut Link| !it.is_reset && it.secret == secret;
        match self.links.iter_mut().find(matches) {
            Some(link) if link.used => return Response::Done,
            Some(link) if link.until_ms > now => link.used = true,
            _ => return refuse(ErrorCode::LinkUnknown),
        }
        if self.verified_ms == 0 {
            self.verified_ms = now;
        }
        Response::Done
    }
}

impl Model {
    fn register(&mut self, user: u64, email: u8, password: &str, kind: UserKind) -> Response {
        let has_email = |it: &&Account| !it.deleted && it.email == email;
        if let Some(account) = self.accounts.iter().find(has_email) {
            let same = account.user == user && account.password == password;
            return if same { Response::Done } else { refuse(ErrorCode::EmailTaken) };
        }
        match self.accounts.iter().find(|it| it.user == user) {
            Some(account) if account.deleted => refuse(ErrorCode::IdempotencyKeyReused),
            Some(_) => refuse(ErrorCode::EmailTaken),
            None => {
                let password = password.to_owned();
                self.accounts.push(Account {
                    user,
                    email,
                    password,
                    has_phone: kind == UserKind::Account,
                    kind,
                    ..Account::default()
                });
                Response::Done
            }
        }
    }

    fn set_api_key(&mut self, user: u64, number: u8, grant: Option<(u8, u64)>) -> Response {
        if self.accounts.iter().any(|it| it.user == user && it.deleted) {
            return refuse(ErrorCode::UserNotFound);
        }
        let existing =
            self.api_keys.iter().find(|it| (it.0, it.1) == (user, number)).map(|it| it.2);
        match (existing, grant) {
            (None, Some(_)) if self.revoked_api_keys.contains(&(user, number)) => {
                return refuse(ErrorCode::IdempotencyKeyReused);
            }
            (None, Some(grant)) => {
                if self.api_keys.iter().filter(|it| it.0 == user).count() == API_KEYS_MAX {
                    return Response::Refused(ErrorCode::ApiKeyLimitReached, Vec::new(), 16);
                }
                self.api_keys.push((user, number, grant));
            }
            (Some(existing), Some(grant)) if existing != grant => {
                return refuse(ErrorCode::IdempotencyKeyReused);
            }
            (Some(_), None) => {
                self.api_keys.retain(|it| (it.0, it.1) != (user, number));
                self.revoked_api_keys.push((user, number));
            }
            (Some(_), Some(_)) | (None, None) => {}
        }
        Response::Done
    }

    fn collect_accounts(&mut self, users: [u64; 2]) -> Response {
        let (now, mut dropped) = (self.clock_ms, 0);
        for account in self.accounts.iter_mut().filter(|it| users.contains(&it.user)) {
            let before = account.logins.len() + account.links.len();
            account.revoke(|login| login.until_ms <= now);
            account.links.retain(|link| link.until_ms + LINK_KEPT_MS > now);
            dropped += before - account.logins.len() - account.links.len();
        }
        Response::Processed(u32::try_from(dropped).expect("an account has few"), false)
    }

    pub(super) fn apply_account(&mut self, request: &AccountRequest) -> Response {
        let (now, user) = (self.clock_ms, request.user);
        if let AccountAction::Register { email, password } = &request.action {
            return self.register(user, *email, password, UserKind::Account);
        }
        if let AccountAction::Add { name, kind } = request.action {
            return self.register(user, name, "", kind);
        }
        if let AccountAction::Collect { other } = request.action {
            return self.collect_accounts([user, other]);
        }
        if request.by != user && request.by != 0 {
            return refuse(ErrorCode::NotAllowed);
        }
        if let AccountAction::SetApiKey { number, grant } = &request.action {
            return self.set_api_key(user, *number, *grant);
        }
        let account = self.accounts.iter_mut().find(|it| it.user == user);
        let existed = account.is_some();
        let Some(account) = account.filter(|it| !it.deleted) else {
            return match request.action {
                AccountAction::Rotate { .. } => Response::LoginAlive(false),
                AccountAction::LogOut { .. } => Response::Done,
                AccountAction::VerifyEmail { .. } => refuse(ErrorCode::LinkUnknown),
                AccountAction::Delete if existed => Response::Done,
                _ => refuse(ErrorCode::UserNotFound),
            };
        };
        match &request.action {
            AccountAction::Register { .. }
            | AccountAction::Add { .. }
            | AccountAction::Collect { .. }
            | AccountAction::SetApiKey { .. } => {
                unreachable!("was answered above")
            }
            AccountAction::LogIn { number, secret, ttl_ms, password_version } => {
                account.log_in(now, *number, *secret, *ttl_ms, *password_version)
            }
            AccountAction::Rotate { number, from, to, ttl_ms, idempotent } => {
                account.rotate(now, *number, [*from, *to], *ttl_ms, *idempotent)
            }
            AccountAction::LogOut { number } => {
                account.revoke(|login| number.is_none_or(|number| login.number == number));
                Response::Done
            }
            AccountAction::SetPassword { password, proof } => {
                let password_version = account.password_version;
                let response = account.set_password(now, password, *proof);
                // A password reset may recover a stolen account, so it removes the phone number and the API keys.
                if account.password_version > password_version && matches!(proof, Proof::Link(_)) {
                    (account.has_phone, account.sms_enabled) = (false, false);
                    let existing = self.api_keys.iter().filter(|it| it.0 == user);
                    self.revoked_api_keys.extend(existing.map(|it| (it.0, it.1)));
                    self.api_keys.retain(|it| it.0 != user);
                }
                response
            }
            AccountAction::IssueLink { is_reset, secret, ttl_ms } => {
                let known = |it: &Link| it.is_reset == *is_reset && it.secret == *secret;
                if !account.links.iter().any(known) {
                    account.links.retain(|it| it.is_reset != *is_reset);
                    let (is_reset, secret, until_ms) = (*is_reset, *secret, now + ttl_ms);
                    account.links.push(Link { is_reset, secret, until_ms, used: false });
                }
                Response::Done
            }
            AccountAction::VerifyEmail { secret } => account.verify_email(now, *secret),
            AccountAction::SetSms(wanted) => {
                account.sms_enabled = *wanted;
                Response::Done
            }
            AccountAction::Delete => {
                self.api_keys.retain(|(of, ..)| *of != user);
                self.memberships.retain(|(of, ..)| *of != user);
                *account = Account { user, deleted: true, ..Account::default() };
                Response::Done
            }
        }
    }
}
