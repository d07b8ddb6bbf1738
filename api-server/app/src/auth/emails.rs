//! Account emails: links that verify an address or reset a password, links to orders, invitations and alerts.

use api_base::email::Email;
use api_base::i18n::{Language, t};
use api_base::problem::Problem;
use api_base::query::encode;
use api_base::time;
use api_domain::movements;
use api_domain::owner::buyer_email;
use futures_util::FutureExt as _;
use http::Uri;
use rowlock_client::Error;
use rowlock_client::accounts::{ApiKey, LinkPurpose};
use rowlock_client::organisations::{MemberRole, Organisation};
use rowlock_client::types::{
    Booking, BookingId, BookingState, Event, EventId, OrganisationId, UserEntry, UserId,
};
use rowlock_proto::{ErrorCode, RequestKey};
use serde::{Deserialize, Serialize};

use super::secrets::{EmailToken, hash};
use super::{orders, sessions};
use crate::access::{find, sold_by};
use crate::app::{App, Call};
use crate::brand::{email_body, language};
use crate::delivery::email_budget::seller_of;
use crate::delivery::email_queue::{Priority, Recipient};
use crate::identity::caller::Caller;
use crate::limits::rate_limit::{self, Policy};
use crate::operations::{self, Origin, Run, ShortChange, Subject};
use crate::request::digest;

const RESET_MS: u64 = 60 * 60 * 1_000;
const VERIFY_MS: u64 = 3 * 24 * 60 * 60 * 1_000;
/// Limit of booking links in one email, newest first.
const LINKS_MAX: usize = 20;

tokio::task_local! {
    /// The key of the change whose emails are being written.
    static CHANGE_KEY: RequestKey;
}

/// Sends an email for resetting a forgotten password, if there is such an account. Its duration reveals that, so requests
/// go through `notify::lookups`.
pub(crate) async fn send_reset(app: &App, email: &str, next: &str) -> Result<(), Problem> {
    let Some(user) = find::optional(app.inventory.user_by_email(email).await)? else {
        return Ok(());
    };
    send_link(app, &user.value, (LinkPurpose::Reset, rand::random()), next).await
}

/// Sends the user an email with a link that verifies their address. All runners of an operation send the same link, so
/// a second copy leaves the first valid.
pub(crate) async fn send_verification(run: &Run, user: UserId) -> Result<(), Problem> {
    let parts: [&[u8]; 2] = [&user.to_bytes(), &run.request.seed()];
    let secret = run.app.tokens.derive_secret("verification link", &parts);

    let job = move |app: App| async move {
        let Some(found) = find::optional(app.inventory.user(user).await)? else { return Ok(()) };
        send_link(&app, &found.value, (LinkPurpose::Verify, secret), "/").await
    };
    with_stable_ids(run.key, deliver(&run.app, job)).await
}

/// Like `send_verification`, but at the user's own request, and rate-limited.
pub async fn resend_verification(call: &Call) -> Result<(), Problem> {
    let app = &call.app;
    let user = app.inventory.user(call.caller.user).await?.value;
    require_mailer(app)?;
    rate_limit::check_account(&app.limiter, Policy::MailAccount, &user.user.email).await?;
    operations::perform(app, Origin::of(call), SendConfirmation { user: user.id.0 }).await
}

/// Replaces the link that verifies an address, and sends the new one.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct SendConfirmation {
    user: u128,
}

impl ShortChange for SendConfirmation {
    const NAME: &'static str = "send-confirmation";
    const ANNOUNCES: bool = false;

    fn record(&self) -> Subject {
        UserId(self.user).into()
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        send_verification(run, UserId(self.user)).await
    }
}

/// Derives the Message-IDs of the emails that `sending` writes in this module from `key`. A repeat then has the same
/// ones, so mail programs drop its copies.
pub(crate) fn with_stable_ids<F: Future>(
    key: RequestKey,
    sending: F,
) -> impl Future<Output = F::Output> {
    CHANGE_KEY.scope(key, Box::pin(sending))
}

pub fn require_mailer(app: &App) -> Result<(), Problem> {
    if app.mailer.is_configured() {
        return Ok(());
    }
    Err(Problem::new(ErrorCode::Unavailable, "email is not configured on this server"))
}

/// Runs a job that writes the emails of a change. Returns once the mail server has accepted them, or they are stored.
///
/// It fails only with a server error, after which an operation or the caller tries again. A job that is refused, as by a rate limit,
/// counts as a dropped email, since its refusal would claim that the change was not made.
pub(crate) async fn deliver<F>(app: &App, job: impl FnOnce(App) -> F) -> Result<(), Problem>
where
    F: Future<Output = Result<(), Problem>> + Send + 'static,
{
    if !app.mailer.is_configured() || app.is_replay() {
        return Ok(());
    }

    // The job's commands are no steps of the request, since a repeat writes its emails anew. It uses the request's
    // language, since the requester is most likely the recipient.
    let sending = job(app.for_attempt(None)).boxed();
    match Language::current().scope(sending).await {
        Err(problem) if !problem.status().is_server_error() => {
            // Only the code is logged, since the detail may name the recipient.
            app.email_queue.give_up(problem.code().as_str());
            Ok(())
        }
        sent => sent,
    }
}

async fn send_link(
    app: &App,
    user: &UserEntry,
    (purpose, secret): (LinkPurpose, [u8; 32]),
    next: &str,
) -> Result<(), Problem> {
    let token = EmailToken { user: user.id, secret };
    let ttl_ms = match purpose {
        LinkPurpose::Verify => VERIFY_MS,
        LinkPurpose::Reset => RESET_MS,
    };
    app.inventory.issue_link(user.id, purpose, hash(&token.secret), ttl_ms).await?;
    let (base, token) = (&app.public_url, token.text());
    let next = if next == "/" { String::new() } else { format!("&next={}", encode(next)) };
    let (subject, text) = match purpose {
        LinkPurpose::Verify => (
            t!("Confirm your email address"),
            t!(
                "An account at {0} was opened with this address. If that was you, confirm your \
                 address within three days:\n\n{0}/verify-email?token={1}\n\nIf this wasn't you, \
                 reset the password here:\n\n{0}/forgotten-password\n",
                base,
                token
            ),
        ),
        LinkPurpose::Reset => (
            t!("Reset your password"),
            t!(
                "Use this link to set a new password for your account. It works once, within an \
                 hour:\n\n{0}/reset-password?token={1}{2}\n\nIf you didn't ask for it, ignore this \
                 email. Your password stays as it is.\n",
                base,
                token,
                next
            ),
        ),
    };
    send_email(app, user.user.email.clone(), subject, text).await
}

/// A security-relevant change to an account, of which the user is alerted.
#[derive(Clone, Debug)]
pub(crate) enum Change {
    ApiKeyCreated,
    /// The password was changed. Holds the number of API keys that still work.
    PasswordChanged(usize),
    PhoneChanged,
    /// A user of the OpenID Connect issuer has joined the account.
    IdentityLinked,
    /// The tickets of one of the account's orders now go to this address.
    TicketsRedirected(BookingId, String),
}

/// Emails the user about a security-relevant change to their account.
pub(crate) async fn send_change_alert(
    app: &App,
    user: UserId,
    change: Change,
) -> Result<(), Problem> {
    let job = move |app: App| async move {
        let user = match app.inventory.user(user).await {
            Ok(found) => found.value.user,
            // Users of external OIDC issuers have no stored email address.
            Err(Error::Refused(_)) => return Ok(()),
            Err(error) => return Err(error.into()),
        };
        rate_limit::check_account(&app.limiter, Policy::ChangeAccount, &user.email).await?;
        let base = &app.public_url;
        let what = match change {
            Change::ApiKeyCreated => t!(
                "An API key was created for your account. Programs that have it act in your name."
            )
            .to_owned(),
            Change::PasswordChanged(0) => {
                t!("The password of your account was changed.").to_owned()
            }
            Change::PasswordChanged(keys) => {
                t!("The password of your account was changed. API keys that still work: {0}.", keys)
            }
            Change::IdentityLinked => t!(
                "A sign-in at {0} was linked to your account, and now opens it without a password. You can unlink it at {1}/account",
                app.code_flow.as_ref().map_or("", |flow| &flow.name),
                base
            ),
            Change::PhoneChanged => t!("The phone number of your account was changed.").to_owned(),
            Change::TicketsRedirected(order, address) => t!(
                "The tickets of your order {0} now go to {1}. The organiser can correct that address.",
                order.reference(),
                address
            ),
        };
        let text = t!(
            "{0}\n\nIf it was not you, set a new password by email. That ends all sessions and revokes all \
             API keys:\n\n{1}/forgotten-password\n",
            what,
            base
        );
        let sent = send_email(&app, user.email.clone(), t!("Your account has changed"), text).await;

        // Otherwise the retries of this alert would use up the limit, and it would be dropped.
        if sent.is_err() {
            rate_limit::refund(&app.limiter, Policy::ChangeAccount, &user.email);
        }
        sent
    };
    deliver(app, job).await
}

#[derive(Clone, Copy, Debug)]
pub struct AddressChange {
    pub by_staff: bool,
    pub keeps_codes: bool,
    /// True if further dates of the purchase have changed with the booking.
    pub has_other_dates: bool,
}

/// Tells the previous address of a booking's buyer, `before`, that it was replaced or deleted.
pub(crate) async fn send_address_change(
    app: &App,
    booking: &Booking,
    before: &str,
    AddressChange { by_staff, keeps_codes, has_other_dates }: AddressChange,
) -> Result<(), Problem> {
    let (booking, to) = (booking.clone(), before.to_owned());
    let job = move |app: App| async move {
        if !sold_by::notifies(&app, &booking).await? {
            return Ok(());
        }
        let event = app.cached_event(booking.event).await?;
        let (name, reference) = (&event.spec.name, booking.id.reference());
        let season = &booking.extras.channel;
        let is_renewal = !booking.state.was_sold() && !season.is_empty() && {
            let order = app.inventory.order(booking.id).await?.value;
            order.ledger.season.as_ref().is_some_and(|date| date.renewal)
        };
        let brand = app.brand(event.spec.organisation).await;
        let email = language::order_language(&app, &event, &booking, None).await.sync_scope(|| {
            let (subject, mut text) = if is_renewal && buyer_email(&booking).is_some() {
                let text = t!(
                    "Your renewal of {0}, order {1}, now goes to another address. Your link no longer works. \
                     If that is a mistake, contact the organiser.\n",
                    season,
                    reference
                );
                (t!("Another address"), text)
            } else if is_renewal {
                let text = t!(
                    "Your email address was removed from your renewal of {0}, order {1}. Your link no longer \
                     works. If that is a mistake, contact the organiser.\n",
                    season,
                    reference
                );
                (t!("Your address was removed"), text)
            } else if keeps_codes && buyer_email(&booking).is_some() {
                let text = t!(
                    "The tickets for {0}, order {1}, now go to another address. Your link no longer works. If that \
                     is a mistake, contact the organiser.\n",
                    name,
                    reference
                );
                (t!("Another address"), text)
            } else if buyer_email(&booking).is_some() {
                let text = t!(
                    "The tickets for {0}, order {1}, now go to another address. Your link and your codes no longer \
                     work. If that is a mistake, contact the organiser.\n",
                    name,
                    reference
                );
                (t!("Another address"), text)
            } else {
                let text = t!(
                    "Your email address was removed from the tickets for {0}, order {1}. Your link no longer works. \
                     If another address is entered, the tickets go there, and yours stop working. If that is a \
                     mistake, contact the organiser.\n",
                    name,
                    reference
                );
                (t!("Your address was removed"), text)
            };
            if has_other_dates {
                text += &format!("\n{}\n", t!("This applies to all dates of your order."));
            }
            let email = plain_email(to, subject, text);
            email_body::with_html(email, &brand, &app.public_url)
        });
        app.email_queue.submit_for(&app.inventory, by_staff.then(|| seller_of(&event)), email).await
    };
    deliver(app, job).await
}

/// Tells a friend without an account that the sender has taken their ticket back.
pub async fn send_taken_back(
    app: &App,
    to: String,
    event: &Event,
    by_staff: bool,
) -> Result<(), Problem> {
    let (seller, event) = (by_staff.then(|| seller_of(event)), event.spec.name.clone());
    let job = move |app: App| async move {
        let text = t!(
            "The person who sent you a ticket for {0} has taken it back. Its code no longer works.\n",
            event
        );
        let subject = t!("Your ticket was taken back: {0}", event);
        send_email_for(&app, seller, to, &subject, text).await
    };
    deliver(app, job).await
}

/// Tells a former holder that the organiser has recalled their tickets for these dates.
pub(crate) async fn send_recalled(
    app: &App,
    dates: Vec<Booking>,
    to: String,
) -> Result<(), Problem> {
    let job = move |app: App| async move {
        let Some(first) = dates.first() else { return Ok(()) };
        if !sold_by::notifies(&app, first).await? {
            return Ok(());
        }

        let mut events = Vec::new();
        for date in &dates {
            events.push(app.cached_event(date.event).await?);
        }
        let event = &events[0];
        let brand = app.brand(event.spec.organisation).await;

        let email = language::order_language(&app, event, first, None).await.sync_scope(|| {
            let name = &event.spec.name;
            let subject = t!("Your ticket was taken back: {0}", name);
            let mut text = t!(
                "The organiser has returned a ticket for {0} that was sent to you to its buyer. Its code no longer \
                 works. If that is a mistake, contact the organiser.\n",
                name
            );
            if events.len() > 1 {
                text += &format!("\n{}\n", t!("This applies to your tickets for these dates:"));
                for Event { spec, .. } in events.iter().map(|event| &**event) {
                    let date = time::display_at_venue(spec.date_ms, &spec.time_zone);
                    text += &format!("{date} · {}\n", spec.name);
                }
            }

            let email = plain_email(to, &subject, text);
            email_body::with_html(email, &brand, &app.public_url)
        });
        app.email_queue.submit_for(&app.inventory, Some(seller_of(event)), email).await
    };
    deliver(app, job).await
}

/// Sends the links of all guest bookings with this address, if there are any. Its duration reveals that, so requests go
/// through `notify::lookups`.
pub(crate) async fn send_booking_links(app: &App, email: String) -> Result<(), Problem> {
    let found = orders::bookings_of_address(app, &email, LINKS_MAX).await?;
    let mut lines = String::new();
    let bought = found.into_iter().filter(|(_, it)| {
        let is_owed_money = movements::refunds(it).any(|refund| refund.is_owed());
        it.state == BookingState::Confirmed || it.state == BookingState::Held || is_owed_money
    });
    for (listing, order) in bought {
        if !sold_by::notifies(app, &order).await? {
            continue;
        }
        let event = app.cached_event(listing.event).await?;
        let (name, date) = (&event.spec.name, event.spec.date_ms);
        let date = time::display_long(date, &event.spec.time_zone);
        let link = orders::link(app, &order).unwrap_or_default();
        lines += &if order.state == BookingState::Held {
            format!("{}: {}\n{link}\n\n", t!("Renew your season ticket"), order.extras.channel)
        } else {
            format!("{name}, {date}\n{link}\n\n")
        };
    }
    if lines.is_empty() {
        return Ok(());
    }
    let text = t!(
        "Here are your orders and their tickets:\n\n{0}Don't forward this email: anyone who has it can use the tickets.\n",
        lines
    );
    let links = write_email(app, email.clone(), t!("Your orders"), text).await;
    app.email_queue
        .submit_to(&app.inventory, Recipient::Guest(email), links, Priority::Personal)
        .await
}

/// Notifies the owners of an organisation that one of its webhooks is disabled. Names only the host, since the URL may
/// contain a secret.
pub(crate) async fn send_webhook_disabled(
    app: &App,
    organisation: &Organisation,
    url: &str,
) -> Result<(), Problem> {
    let host = url.parse::<Uri>().ok().and_then(|uri| uri.host().map(str::to_owned));
    let (host, name) = (host.unwrap_or_default(), organisation.name.clone());
    send_to_owners(app, organisation, move |_| async move {
        let text = t!(
            "The webhook of {0} at {1} is disabled: it took no messages for five days, or answered that \
             it is gone (410). Your program no longer hears of sales and tickets.\n\nOnce it works \
             again, enable the webhook. It gets what happens from then on.\n",
            format!("{name:?}"),
            host
        );
        (t!("A webhook is disabled").to_owned(), text)
    })
    .await
}

/// Alerts the owners of an organisation to a new API key, which is a door link if it has an `event`.
pub(crate) async fn send_key_created(
    app: &App,
    organisation: &Organisation,
    creator: UserId,
    key: &ApiKey,
    event: Option<EventId>,
) -> Result<(), Problem> {
    let (name, key) = (format!("{:?}", organisation.name), key.clone());
    send_to_owners(app, organisation, move |app| async move {
        // The alert matters more than its details, so ids stand in for names that can't be read.
        let found = app.inventory.user(creator).await;
        let creator = found.map_or_else(|_| creator.to_string(), |it| it.value.user.email);
        let rights = match event {
            Some(id) => {
                let found = app.cached_event(id).await;
                let event =
                    found.map_or_else(|_| id.to_string(), |it| format!("{:?}", it.spec.name));
                t!(
                    "It is a door link: whoever has it admits visitors to {0}, and sees their names.",
                    event
                )
            }
            None => t!(
                "Programs that have it act with the role {0}: {1}.",
                key.role,
                key.scopes.join(", ")
            ),
        };
        let text = t!(
            "{0} created the API key {1} for {2}. {3}\n\nIf you did not expect this, end the key in the desk, \
             under Organisation:\n\n{4}/desk/\n",
            creator,
            format!("{:?}", key.name),
            name,
            rights,
            app.public_url
        );
        (t!("A new API key for your organisation").to_owned(), text)
    })
    .await
}

/// Asks the owners to review the API keys, and the webhooks at `hosts`, of a member who has lost their role.
pub(crate) async fn send_review_request(
    app: &App,
    organisation: &Organisation,
    member: String,
    keys: Vec<String>,
    hosts: Vec<String>,
) -> Result<(), Problem> {
    let name = format!("{:?}", organisation.name);
    send_to_owners(app, organisation, move |app| async move {
        let keys = keys.iter().map(|key| t!("API key {0}", format!("{key:?}")));
        let lines: Vec<_> =
            keys.chain(hosts.iter().map(|host| t!("Webhook at {0}", host))).collect();
        let text = t!(
            "{0} has left {1}, or has another role now. They created the following, or may have, and can still use \
             them:\n\n{2}\n\nReplace what they should no longer have. Keys are in the desk, under Organisation:\n\n{3}/desk/\n",
            member,
            name,
            lines.join("\n"),
            app.public_url
        );
        (t!("Review your organisation's keys").to_owned(), text)
    })
    .await
}

/// Emails all owners of an organisation, in its language. `write` returns subject and text. A failure keeps none of the
/// others back.
async fn send_to_owners<F>(
    app: &App,
    organisation: &Organisation,
    write: impl FnOnce(App) -> F + Clone + Send + 'static,
) -> Result<(), Problem>
where
    F: Future<Output = (String, String)> + Send + 'static,
{
    let language = Language::parse(&organisation.language).unwrap_or_else(Language::current);

    let mut all_sent = Ok(());
    for &(owner, role) in &organisation.members {
        if role != MemberRole::Owner {
            continue;
        }

        let write = write.clone();
        let job = move |app: App| async move {
            let to = match app.inventory.user(owner).await {
                Ok(found) => found.value.user.email,
                // Users of external OIDC issuers have no stored email address.
                Err(Error::Refused(_)) => return Ok(()),
                Err(error) => return Err(error.into()),
            };
            let (subject, text) = write(app.clone()).await;
            send_email(&app, to, &subject, text).await
        };
        let sent = language.scope(deliver(app, job)).await;
        all_sent = all_sent.and(sent);
    }
    all_sent
}

/// Invites somebody to an organisation. To join, the recipient must be signed in with the invited address.
pub(crate) async fn send_invitation(
    app: &App,
    email: String,
    (seller, organisation): (OrganisationId, &str),
    role: &str,
    token: &str,
) -> Result<(), Problem> {
    let base = &app.public_url;
    let role = match role {
        "owner" => t!("owner"),
        "manager" => t!("manager"),
        "seller" => t!("seller"),
        "door" => t!("door"),
        other => other,
    };
    let text = t!(
        "You are invited to join the team of {0}, with the role {1}. To accept, sign in with this \
         address and open this link within a week:\n\n{2}/join?token={3}\n\nIf you don't want to join, \
         ignore this email.\n",
        format!("{organisation:?}"),
        role,
        base,
        token
    );
    let job = move |app: App| async move {
        send_email_for(&app, Some(seller), email, t!("An invitation"), text).await
    };
    deliver(app, job).await
}

async fn send_email(app: &App, to: String, subject: &str, text: String) -> Result<(), Problem> {
    send_email_for(app, None, to, subject, text).await
}

/// Sends an email within the budget of the `seller` whose staff have caused it.
async fn send_email_for(
    app: &App,
    seller: Option<OrganisationId>,
    to: String,
    subject: &str,
    text: String,
) -> Result<(), Problem> {
    app.email_queue
        .submit_for(&app.inventory, seller, write_email(app, to, subject, text).await)
        .await
}

async fn write_email(app: &App, to: String, subject: &str, text: String) -> Email {
    email_body::with_html(plain_email(to, subject, text), &app.brand(None).await, &app.public_url)
}

/// Returns an email without HTML. Within [`with_stable_ids`], its Message-ID follows from its content.
fn plain_email(to: String, subject: &str, text: String) -> Email {
    let dedup_key = CHANGE_KEY.try_with(|key| {
        let hash = digest(&[&key.to_string(), &to, subject, &text]);
        format!("notice-{}", hex::encode(&hash[..16]))
    });

    let (dedup_key, subject) = (dedup_key.ok(), subject.to_owned());
    Email { dedup_key, to, subject, text, ..Email::default() }
}

pub(super) fn invalid_link_problem() -> Problem {
    Problem::new(
        ErrorCode::LinkUnknown,
        "the link was used already, has expired, or was replaced by a newer one",
    )
}

/// Verifies the address for a caller who is signed in to the account or gives its password. The emailed token alone
/// only proves who owns the address: somebody else may have opened the account with that address, and would then get
/// the tickets that are transferred to it.
pub async fn verify_as_holder(
    app: &App,
    token: &str,
    caller: Option<&Caller>,
    password: String,
) -> Result<(), Problem> {
    let user = user_of_token(token).ok_or_else(invalid_link_problem)?;
    let is_signed_in = match caller.filter(|caller| caller.user == user) {
        Some(caller) => sessions::is_active(app, caller).await?,
        None => false,
    };
    if !is_signed_in {
        let found = find::optional(app.inventory.user(user).await)?;
        let entry = found.ok_or_else(invalid_link_problem)?.value;
        sessions::check_password(app, &entry, password).await?;
    }
    verify(app, token).await
}

/// Returns the user that an emailed token names, without checking the token's secret.
pub fn user_of_token(token: &str) -> Option<UserId> {
    EmailToken::parse(token.trim()).map(|token| token.user)
}

/// Marks the address as verified.
pub async fn verify(app: &App, token: &str) -> Result<(), Problem> {
    let token = EmailToken::parse(token.trim()).ok_or_else(invalid_link_problem)?;
    let verified = app.inventory.verify_email(token.user, hash(&token.secret)).await;
    find::optional(verified)?.map(drop).ok_or_else(invalid_link_problem)
}
