//! Script commands for accounts. Each but the last follows `account anna`.
//!
//! ```text
//! registers a@b.c pw        creates the account
//! starts s1 x 60 0          starts a session of 60 seconds with secret x, for password version 0
//! turns s1 x y 60 [keyed]   rotates the session's secret, optionally with an idempotency key
//! ends s1, ends all         ends sessions
//! sets pw2 by 0             changes the password, whose version must be 0
//! sets pw2 with z           resets the password with the link z
//! link reset z 60           issues a link; also `link verify z 60`
//! verifies z                verifies the email address with the link z
//! lends 1 till, revokes 1   creates and revokes an API key
//! texts on, texts off       turns SMS on and off
//! leaves                    deletes the account
//! account? anna             prints the account
//! ```

use rowlock_proto::shard::hash64;
use rowlock_types::AccountCommand;
use rowlock_types::accounts::{ApiKey, Proof, Purpose, SecretHash, SessionView};
use rowlock_types::{CommandKind, User};

use super::{Script, number, seconds, time};

pub(super) fn secret(name: &str) -> SecretHash {
    let mut hash = [0; 32];
    hash[..8].copy_from_slice(&hash64(name.as_bytes()).to_be_bytes());
    hash
}

pub(super) fn api_key(word: &str) -> ApiKey {
    ApiKey {
        secret: secret(word),
        name: word.to_owned(),
        role: "door".to_owned(),
        scopes: vec!["tickets".to_owned()],
        until_ms: 0,
    }
}

/// `s1` is 1.
fn session(name: &str) -> u128 {
    number(name.strip_prefix('s').expect("s<number>")).into()
}

impl Script {
    pub(super) fn account(&mut self, words: &[&str]) {
        let [name, words @ ..] = words else { panic!("whose account?") };
        let user = self.user(name);
        let command = match words {
            ["registers", email, password] => {
                let doc = User {
                    email: (*email).to_owned(),
                    password_hash: (*password).to_owned(),
                    first_name: "A".to_owned(),
                    last_name: String::new(),
                    phone: String::new(),
                    created_ms: 0,
                };
                let kind = CommandKind::RegisterUser { user, doc: Box::new(doc) };
                return self.apply(user, None, kind);
            }
            ["starts", id, word, ttl, passwords] => AccountCommand::StartSession {
                user,
                session: session(id),
                secret: secret(word),
                ttl_ms: seconds(ttl),
                passwords: u32::try_from(number(passwords)).unwrap(),
            },
            ["turns", id, from, to, ttl, keyed @ ..] => AccountCommand::RotateSession {
                user,
                session: session(id),
                from: secret(from),
                to: secret(to),
                ttl_ms: seconds(ttl),
                keyed: keyed == ["keyed"],
            },
            ["ends", "all"] => AccountCommand::EndSessions { user, session: None },
            ["ends", id] => AccountCommand::EndSessions { user, session: Some(session(id)) },
            ["sets", password, how, proof] => {
                let proof = match *how {
                    "by" => Proof::Passwords(u32::try_from(number(proof)).unwrap()),
                    _ => Proof::Link(secret(proof)),
                };
                AccountCommand::SetPassword { user, password_hash: (*password).to_owned(), proof }
            }
            ["link", purpose, word, ttl] => {
                let purpose = match *purpose {
                    "reset" => Purpose::Reset,
                    _ => Purpose::Verify,
                };
                let (secret, ttl_ms) = (secret(word), seconds(ttl));
                AccountCommand::IssueLink { user, purpose, secret, ttl_ms }
            }
            ["verifies", word] => AccountCommand::VerifyEmail { user, secret: secret(word) },
            ["lends", id, word] => {
                let grant = Some(Box::new(api_key(word)));
                AccountCommand::SetApiKey { user, key: number(id).into(), grant }
            }
            ["revokes", id] => {
                AccountCommand::SetApiKey { user, key: number(id).into(), grant: None }
            }
            ["texts", wanted] => AccountCommand::SetTexts { user, wanted: *wanted == "on" },
            ["leaves"] => AccountCommand::DeleteUser { user },
            other => panic!("{other:?} can't be done to an account"),
        };
        self.apply(user, None, CommandKind::Account(command));
    }

    pub(super) fn show_account(&mut self, name: &str) {
        let user = self.user(name);
        let view = self.world.state.account(user);
        let email = self.world.state.user(user).map(|doc| doc.email.clone());
        let mut text = match (view.deleted, email) {
            (true, _) => "gone".to_owned(),
            (false, None) => "nobody".to_owned(),
            (false, Some(email)) => email,
        };
        if view.verified_ms > 0 {
            text.push_str(&format!(", verified at {}", time(view.verified_ms)));
        }
        text.push_str(&format!(", password {}", view.passwords));
        if view.texts {
            text.push_str(", wants texts");
        }
        self.print(text);
        for SessionView { session, started_ms, used_ms, until_ms } in view.sessions {
            let [started, used, until] = [started_ms, used_ms, until_ms].map(time);
            self.print(format!("s{session} from {started}, used at {used}, until {until}"));
        }
        for (id, key) in view.api_keys {
            self.print(format!("key {id} {}: {} {}", key.name, key.role, key.scopes.join(" ")));
        }
    }
}
