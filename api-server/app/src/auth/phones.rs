//! Phone number verification. A code sent by SMS must be confirmed before the number gets any other SMS.
//!
//! Codes are not stored. A code is derived from a secret that all our servers have, the user, the number and the
//! minute, so every server can check it, and it is valid for no other number. A code has forty bits, and few attempts
//! are allowed.
//!
//! This module handles these races:
//! - The number changes while SMS is enabled: SMS is disabled until the new number is verified.
//! - A server dies during a change: the next change finishes that one first, so that it can't be overwritten.
//! - The number changes while SMS is being enabled: the request that finishes last reads the number again, and disables
//!   SMS.

use api_base::problem::Problem;
use api_base::sms::{self, Sms, to_e164};
use api_base::time;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::types::{UserId, UserPatch};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::emails::{self, Change};
use super::person::{check_name, check_phone};
use crate::app::{App, Call};
use crate::limits::rate_limit::{self, Policy};
use crate::operations::{self, Goal, Next, Origin, Run, Subject};

const MINUTE_MS: u64 = 60_000;
/// Lifetime of a code.
const CODE_TTL_MINUTES: u64 = 15;
pub const CODE_CHARS: usize = 8;
/// The characters of a code. Omits I, L, O and U, which are easily misread.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

fn derive_code(app: &App, user: UserId, number: &str, minute: u64) -> String {
    let parts: [&[u8]; 3] = [&user.to_bytes(), number.as_bytes(), &minute.to_be_bytes()];
    let secret = app.tokens.derive_secret("telephone", &parts);
    let characters = secret.iter().take(CODE_CHARS).map(|byte| ALPHABET[usize::from(byte % 32)]);
    characters.map(char::from).collect()
}

/// Normalises a typed code: case, separators and look-alike characters.
pub fn normalise_code(code: &str) -> String {
    let characters = code.chars().filter(char::is_ascii_alphanumeric).take(CODE_CHARS + 1);
    let characters = characters.map(|character| match character.to_ascii_uppercase() {
        'O' => '0',
        'I' | 'L' => '1',
        character => character,
    });
    characters.collect()
}

fn sms_number(phone: &str) -> Result<String, Problem> {
    to_e164(phone).ok_or_else(|| {
        let what = "must begin with + and the country code to get text messages";
        Problem::field("phone", what)
    })
}

/// Sends a code to the user's number.
pub async fn send_code(Call { app, caller, .. }: &Call) -> Result<(), Problem> {
    let user = app.inventory.user(caller.user).await?.value;
    let Some(sms_sender) = &app.sms_sender else {
        return Err(Problem::new(ErrorCode::NotFound, "SMS is not configured on this server"));
    };
    let number = sms_number(&user.user.phone)?;
    rate_limit::check_account(&app.limiter, Policy::MailAccount, &user.user.email).await?;
    rate_limit::check_account(&app.limiter, Policy::MailAccount, &number).await?;
    rate_limit::check_account(&app.limiter, Policy::PhoneCode, "").await.inspect_err(|_| {
        tracing::error!("the daily limit of SMS codes is reached");
    })?;
    let link = derive_code(app, user.id, &number, time::now_ms() / MINUTE_MS);
    let text = format!("Your code for text messages from {}:", app.public_url);
    sms_sender.send(Sms { to: number, text, link }).await.map_err(|error| match error {
        sms::Error::Refused(_) => Problem::field("phone", "can't receive text messages"),
        sms::Error::DailyLimit => {
            Problem::new(ErrorCode::RateLimited, error.to_string()).retry_after(60 * 60)
        }
        sms::Error::Temporary(_) => {
            tracing::warn!(%error, "sending an SMS code failed");
            Problem::new(ErrorCode::Unavailable, "the SMS provider is unavailable; try again later")
        }
    })
}

async fn check_code(app: &App, user: UserId, number: &str, given: &str) -> Result<(), Problem> {
    rate_limit::check_account(&app.limiter, Policy::CodeAccount, &user.to_string()).await?;
    let (now, given) = (time::now_ms() / MINUTE_MS, normalise_code(given));
    let is_valid =
        (0..=CODE_TTL_MINUTES).any(|ago| derive_code(app, user, number, now - ago) == given);
    let what = "must be the code that POST /users/me/phone-code has sent to the phone number in the last \
                15 minutes";
    if is_valid { Ok(()) } else { Err(Problem::field("phoneCode", what)) }
}

/// Updates a user and their SMS setting. Enabling SMS requires `given` to be the code that was sent to the number.
pub async fn update_user(
    call: &Call,
    patch: UserPatch,
    wants_sms: Option<bool>,
    given: &str,
) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    check_name("firstName", patch.first_name.as_deref().unwrap_or(""))?;
    check_name("lastName", patch.last_name.as_deref().unwrap_or(""))?;
    check_phone(patch.phone.as_deref().unwrap_or(""))?;

    operations::settle(app, caller.user.into()).await?;
    let user = app.inventory.user(caller.user).await?.value;
    let before = to_e164(&user.user.phone);
    let after = patch.phone.as_deref().map_or_else(|| before.clone(), to_e164);
    let number_changed = before != after;
    let is_on = app.inventory.account(user.id).await?.value.texts && !number_changed;
    let switch_on = wants_sms == Some(true) && !is_on;
    if switch_on {
        let number = sms_number(patch.phone.as_deref().unwrap_or(&user.user.phone))?;
        check_code(app, user.id, &number, given).await?;
    }

    // A change of names is one command.
    if patch.phone.is_none() && wants_sms.is_none() {
        app.inventory.update_user(user.id, patch, user.id, request.step_key()).await?;
        return Ok(());
    }

    let sms = match after {
        Some(number) if switch_on => SmsSetting::OnFor(number),
        _ if wants_sms == Some(false) => SmsSetting::Off,
        _ => SmsSetting::Unchanged,
    };
    let UserPatch { first_name, last_name, phone, .. } = patch;
    let goal = UpdateProfile { user: user.id.0, first_name, last_name, phone, sms };
    operations::perform(app, Origin::of(call), goal).await
}

#[derive(Deserialize, Serialize)]
pub(crate) struct UpdateProfile {
    user: u128,
    first_name: Option<String>,
    last_name: Option<String>,
    phone: Option<String>,
    sms: SmsSetting,
}

#[derive(Deserialize, Serialize)]
enum SmsSetting {
    Unchanged,
    Off,
    /// The user has given the code of this number.
    OnFor(String),
}

#[derive(Clone, Copy, Default, Deserialize, Serialize)]
pub(crate) enum Phase {
    #[default]
    Checking,
    Changing {
        number_changed: bool,
    },
}

impl Goal for UpdateProfile {
    const KIND: &'static str = "update-profile";
    type State = Phase;
    type Outcome = ();

    fn subject(&self) -> Subject {
        UserId(self.user).into()
    }

    fn waits_for_upgrade(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        phase: &'a mut Phase,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        let step = async move {
            let Phase::Changing { number_changed } = *phase else {
                return Box::pin(self.check(phase, run)).await;
            };
            let changed = Box::pin(self.change(run, number_changed)).await;
            changed.map(Next::Finished).or_else(Next::refused_unless_outage)
        };
        step.boxed()
    }
}

impl UpdateProfile {
    /// Compares the number with the one that the user has now, and alerts them if it differs.
    async fn check(&self, phase: &mut Phase, run: &Run) -> Result<Next<()>, Problem> {
        let (app, user) = (&run.app, UserId(self.user));
        let before = match app.inventory.user(user).await {
            Ok(found) => to_e164(&found.value.user.phone),
            Err(error) => return Next::refused_unless_outage(error.into()),
        };
        let number_changed = self.phone.as_deref().is_some_and(|phone| to_e164(phone) != before);

        // The alert goes first: before the upgrade is finalised, a repeat after the change would tell nobody. If it can't
        // be queued, waiting would hold up the user's other changes.
        if number_changed {
            let alert = emails::send_change_alert(app, user, Change::PhoneChanged);
            if let Err(problem) = emails::with_stable_ids(run.key, alert).await {
                return Ok(Next::Refused(problem));
            }
        }

        *phase = Phase::Changing { number_changed };
        Ok(Next::Continue { done: 1, total: 2 })
    }

    async fn change(&self, run: &Run, number_changed: bool) -> Result<(), Problem> {
        let (Run { app, request, .. }, user) = (run, UserId(self.user));

        // SMS is disabled before the number changes, so that no message ever goes to an unverified number. This is done
        // even if SMS was off, since another request may have enabled it meanwhile.
        if number_changed {
            app.inventory.set_texts(user, false).await?;
        }

        let patch = UserPatch {
            first_name: self.first_name.clone(),
            last_name: self.last_name.clone(),
            phone: self.phone.clone(),
            password_hash: None,
        };
        app.inventory.update_user(user, patch, user, request.step_key()).await?;

        // The journal would take a second switch to off for a repeat of the first, and skip it.
        let unrecorded = app.without_record_unless_replay();
        let stays_on = match &self.sms {
            SmsSetting::Unchanged => !number_changed,
            SmsSetting::Off => false,
            SmsSetting::OnFor(number) => {
                app.inventory.set_texts(user, true).await?;
                let now = app.inventory.user(user).await?.value;
                to_e164(&now.user.phone).as_ref() == Some(number)
            }
        };
        if !stays_on {
            unrecorded.inventory.set_texts(user, false).await?;
        }
        Ok(())
    }
}
