//! Configuration of the server: by flags, by the environment, or by a file.

pub mod file;

use std::net::SocketAddr;
use std::path::PathBuf;

use api_app::delivery::email_budget::EmailLimits;
use api_app::limits::address::Network;
use api_app::limits::rate_limit::{QuotaSetting, Quotas};
use api_base::email::smtp::{self, Smtp};
use api_base::secret::Secret;
use api_base::sms::twilio::TWILIO_URL;
use api_payments::paypal::PAYPAL_URL;
use api_payments::stripe::STRIPE_URL;

/// The HTTP server of a Rowlock cluster.
#[derive(Clone, Debug, clap::Parser)]
#[command(name = "rowlock-api", version = rowlock_proto::build::text())]
pub struct Config {
    /// TOML file with settings, named like these flags. Flags override the environment, which
    /// overrides the file.
    #[arg(long, env = "ROWLOCK_API_CONFIG")]
    pub config: Option<PathBuf>,
    /// Check the names and values of the settings, and exit. The files and servers that they name are not opened.
    #[arg(long)]
    pub check_config: bool,
    /// Address to listen on.
    #[arg(long, env = "ROWLOCK_API_LISTEN", default_value = "127.0.0.1:8080")]
    pub listen: SocketAddr,
    /// Separate address for /metrics. Without it, /metrics is at the shop's address and answers
    /// this machine only.
    #[arg(long, env = "ROWLOCK_API_METRICS_LISTEN")]
    pub metrics_listen: Option<SocketAddr>,
    /// Further address for /metrics, which also stays at the shop's address for this machine. If it can't be opened, the
    /// server only warns. --metrics-listen takes its place.
    #[arg(long, env = "ROWLOCK_EXTRA_METRICS_LISTEN")]
    pub extra_metrics_listen: Option<SocketAddr>,
    /// Address to send traces to, by OTLP over HTTP, such as http://collector:4318/v1/traces. Without it, tracing is
    /// off.
    #[arg(long, env = "ROWLOCK_API_OTLP_URL")]
    pub otlp_url: Option<String>,
    /// Percentage of requests to trace.
    #[arg(long, env = "ROWLOCK_API_OTLP_PERCENT", default_value = "100",
        value_parser = clap::value_parser!(u8).range(0..=100))]
    pub otlp_percent: u8,
    /// Addresses of some cluster nodes. The server discovers the other nodes through them.
    #[arg(long, env = "ROWLOCK_API_CLUSTER_ENDPOINTS", value_delimiter = ',', required = true)]
    pub cluster_endpoints: Vec<String>,
    /// PEM file with the certificate of the CA that signed the nodes' certificates, for TLS between this server and
    /// the nodes. `rowctl cert` creates this file and those for --tls-cert and --tls-key. All three are reloaded when
    /// they change. TLS for browsers and shops is left to a proxy.
    #[arg(long, env = "ROWLOCK_API_TLS_CA", requires_all = ["tls_cert", "tls_key"])]
    pub tls_ca: Option<PathBuf>,
    /// PEM file with the certificate that this server presents to nodes.
    #[arg(long, env = "ROWLOCK_API_TLS_CERT", requires = "tls_ca")]
    pub tls_cert: Option<PathBuf>,
    /// PEM file with the key of that certificate.
    #[arg(long, env = "ROWLOCK_API_TLS_KEY", requires = "tls_ca")]
    pub tls_key: Option<PathBuf>,
    /// File with the Ed25519 seed that signs tokens, in hexadecimal. If given more than once,
    /// the first signs and all are accepted, so that a key can be replaced.
    #[arg(long, env = "ROWLOCK_API_TOKEN_KEY", value_delimiter = ',', required = true)]
    pub token_key: Vec<PathBuf>,
    /// OpenID Connect issuers whose tokens are accepted for customers: the value of `iss`.
    #[arg(
        long,
        env = "ROWLOCK_API_OIDC_ISSUER",
        value_delimiter = ',',
        requires = "oidc_audience"
    )]
    pub oidc_issuer: Vec<String>,
    /// Audience that those tokens must be for: the value of `aud`.
    #[arg(long, env = "ROWLOCK_API_OIDC_AUDIENCE", value_delimiter = ',')]
    pub oidc_audience: Vec<String>,
    /// OpenID Connect issuer at which the shop's customers can sign in. Register /sign-in/oidc/callback of the shop
    /// there as a redirect URI.
    #[arg(long, env = "ROWLOCK_API_OIDC_SIGN_IN_ISSUER", requires = "oidc_client_id")]
    pub oidc_sign_in_issuer: Option<String>,
    /// Name of that issuer on the sign-in page. By default, its host.
    #[arg(long, env = "ROWLOCK_API_OIDC_SIGN_IN_NAME", requires = "oidc_sign_in_issuer")]
    pub oidc_sign_in_name: Option<String>,
    /// The shop's client id at that issuer.
    #[arg(long, env = "ROWLOCK_API_OIDC_CLIENT_ID", requires = "oidc_sign_in_issuer")]
    pub oidc_client_id: Option<String>,
    /// File with the client's secret. A public client has none.
    #[arg(long, env = "ROWLOCK_API_OIDC_CLIENT_SECRET_FILE", requires = "oidc_sign_in_issuer")]
    pub oidc_client_secret_file: Option<PathBuf>,
    /// Scopes that a sign-in asks for besides `openid`. Apple refuses `profile`.
    #[arg(
        long,
        env = "ROWLOCK_API_OIDC_SCOPES",
        value_delimiter = ',',
        default_value = "email,profile"
    )]
    pub oidc_scopes: Vec<String>,
    /// Method by which the issuer answers at the redirect URI. Apple needs `form_post`.
    #[arg(long, env = "ROWLOCK_API_OIDC_RESPONSE_MODE", value_parser = ["query", "form_post"], default_value = "query")]
    pub oidc_response_mode: String,
    /// The `prompt` that is sent after a sign-out, so that the issuer does not sign the same person in unasked.
    #[arg(long, env = "ROWLOCK_API_OIDC_PROMPT", value_parser = ["login", "select_account", "consent"], default_value = "login")]
    pub oidc_prompt: String,
    /// File with the Ed25519 seed that signs tickets, in hexadecimal. If given more than once,
    /// the first signs and tickets signed by any of them are admitted, so that a key can be
    /// replaced.
    #[arg(long, env = "ROWLOCK_API_TICKET_KEY", value_delimiter = ',', required = true)]
    pub ticket_key: Vec<PathBuf>,
    /// Public key of the backups, or a file with it, as for `rowctl backup create --recipient`. The token, ticket and
    /// webhook keys are stored in the cluster, encrypted for it, so that backups made on other machines contain them.
    #[arg(
        long,
        env = "ROWLOCK_API_BACKUP_RECIPIENT",
        value_delimiter = ',',
        value_name = "KEY|FILE"
    )]
    pub backup_recipient: Vec<String>,
    /// Payment providers. If there are several, customers choose. There is no default, so that a shop never runs in
    /// test mode by accident.
    #[arg(long, env = "ROWLOCK_API_PAYMENT", value_enum, value_delimiter = ',', required = true)]
    pub payment: Vec<PaymentProvider>,
    /// Former payment providers. They accept no new payments, but finish their open payments and pay refunds.
    #[arg(long, env = "ROWLOCK_API_PAYMENT_FORMER", value_enum, value_delimiter = ',')]
    pub payment_former: Vec<PaymentProvider>,
    /// File with the sandbox's ledger, shared by all servers of a playground.
    #[arg(
        long,
        env = "ROWLOCK_API_SANDBOX_LEDGER",
        required_if_eq_any([("payment", "sandbox"), ("payment_former", "sandbox")])
    )]
    pub sandbox_ledger: Option<PathBuf>,
    /// Milliseconds that each call to the sandbox takes, for load tests.
    #[arg(long, env = "ROWLOCK_API_SANDBOX_DELAY_MS", default_value_t = 0,
        value_parser = clap::value_parser!(u64).range(..=5_000))]
    pub sandbox_delay_ms: u64,
    /// File with Stripe's secret key.
    #[arg(
        long,
        env = "ROWLOCK_API_STRIPE_KEY_FILE",
        required_if_eq_any([("payment", "stripe"), ("payment_former", "stripe")])
    )]
    pub stripe_key_file: Option<PathBuf>,
    /// Stripe's publishable key. With it, the shop's page accepts cards in Stripe's own form.
    #[arg(long, env = "ROWLOCK_API_STRIPE_PUBLISHABLE_KEY")]
    pub stripe_publishable_key: Option<String>,
    /// Address of Stripe's API.
    #[arg(long, env = "ROWLOCK_API_STRIPE_URL", default_value = STRIPE_URL)]
    pub stripe_url: String,
    /// Authorise first and capture once the seats are committed, or charge at once.
    #[arg(long, env = "ROWLOCK_API_STRIPE_CAPTURE", value_enum, default_value = "apart")]
    pub stripe_capture: StripeCapture,
    /// Payments and refunds a second that the payment provider allows, for all servers together. Each counts as four
    /// calls. Refunds and other background work use what sales leave of it, and at least a fifth.
    #[arg(long, env = "ROWLOCK_API_PAYMENT_QUOTA", default_value_t = api_app::money::payment::quota::PER_SECOND_DEFAULT,
        value_parser = clap::value_parser!(u16).range(1..=1_000))]
    pub payment_quota: u16,
    /// Address to which the bank redirects a customer after 3-D Secure; the shop's own page for this is /paid. Without
    /// it, Stripe's scripts handle 3-D Secure in the page.
    #[arg(long, env = "ROWLOCK_API_STRIPE_RETURN_URL", default_value = "")]
    pub stripe_return_url: String,
    /// File with the signing secrets of Stripe's webhook endpoint, one per line, so that the old and the new secret
    /// both work during a rotation. Without it webhooks are refused.
    #[arg(long, env = "ROWLOCK_API_STRIPE_WEBHOOK_SECRET_FILE")]
    pub stripe_webhook_secret_file: Option<PathBuf>,
    /// PayPal's client id for this shop.
    #[arg(
        long,
        env = "ROWLOCK_API_PAYPAL_CLIENT_ID",
        required_if_eq_any([("payment", "paypal"), ("payment_former", "paypal")])
    )]
    pub paypal_client_id: Option<String>,
    /// File with the secret that belongs to the client id.
    #[arg(
        long,
        env = "ROWLOCK_API_PAYPAL_SECRET_FILE",
        required_if_eq_any([("payment", "paypal"), ("payment_former", "paypal")])
    )]
    pub paypal_secret_file: Option<PathBuf>,
    /// Address that PayPal sends customers to afterwards, with the booking's id as `booking`. Without it they come to
    /// the shop's own page, which completes the payment and shows the tickets.
    #[arg(long, env = "ROWLOCK_API_PAYPAL_RETURN_URL")]
    pub paypal_return_url: Option<String>,
    /// PayPal's id of the webhook that calls this server. With it, only messages that PayPal has
    /// signed are accepted.
    #[arg(long, env = "ROWLOCK_API_PAYPAL_WEBHOOK_ID")]
    pub paypal_webhook_id: Option<String>,
    /// Offer PayPal only for orders of up to this many dates, since PayPal limits the refunds of one payment.
    #[arg(long, env = "ROWLOCK_API_PAYPAL_DATES_MAX", value_parser = clap::value_parser!(u16).range(1..))]
    pub paypal_dates_max: Option<u16>,
    /// Offer PayPal only for orders whose last date is at most this many days away, since PayPal refunds nothing after
    /// 180 days. Without it, season tickets have a limit of 180 days, and other orders have none.
    #[arg(long, env = "ROWLOCK_API_PAYPAL_DAYS_MAX", value_parser = clap::value_parser!(u16).range(1..))]
    pub paypal_days_max: Option<u16>,
    /// Address of PayPal's API.
    #[arg(long, env = "ROWLOCK_API_PAYPAL_URL", default_value = PAYPAL_URL)]
    pub paypal_url: String,
    /// Directory for the search index; a separate one for each server. Without it the index is in memory, and a restart
    /// reads all events again. Queued emails that an earlier release left here are moved to the cluster.
    #[arg(long, env = "ROWLOCK_API_DATA")]
    pub data: Option<PathBuf>,
    /// Limit each user, and each address that is not signed in, to 100 requests a minute, own shops to more, and sign-ins
    /// to fewer (see --quota). With false, for tests and playgrounds, only the per-account limits on guesses and emails
    /// apply.
    #[arg(long, env = "ROWLOCK_API_RATE_LIMIT", action = clap::ArgAction::Set,
        num_args = 0..=1, require_equals = true, default_value = "true",
        default_missing_value = "true")]
    pub rate_limit: bool,
    #[arg(long, env = "ROWLOCK_API_QUOTA", value_delimiter = ',', value_name = "NAME=REQUESTS/PERIOD",
        help = format!("Changes the quotas of rate limits. A period is given in s, m, h or d. The defaults are {}",
            Quotas::default()))]
    pub quota: Vec<QuotaSetting>,
    /// Valkey or Redis in which all API servers share their rate limits, such as redis://host:6379, or
    /// rediss://user@host for TLS. Without it, and while it is down, each server counts on its own.
    #[arg(long, env = "ROWLOCK_API_RATE_LIMIT_STORE", value_name = "URL", hide_env_values = true,
        value_parser = parse_secret)]
    pub rate_limit_store: Option<Secret>,
    /// File with the password of that store.
    #[arg(long, env = "ROWLOCK_API_RATE_LIMIT_STORE_PASSWORD_FILE", requires = "rate_limit_store")]
    pub rate_limit_store_password_file: Option<PathBuf>,
    /// PEM file with the CA of a rediss:// store, instead of this machine's roots.
    #[arg(long, env = "ROWLOCK_API_RATE_LIMIT_STORE_CA", requires = "rate_limit_store")]
    pub rate_limit_store_ca: Option<PathBuf>,
    /// PEM file with a client certificate for a rediss:// store. It is read again for each connection.
    #[arg(long, env = "ROWLOCK_API_RATE_LIMIT_STORE_CERT", requires_all = ["rate_limit_store", "rate_limit_store_key"])]
    pub rate_limit_store_cert: Option<PathBuf>,
    /// PEM file with the key of that certificate.
    #[arg(long, env = "ROWLOCK_API_RATE_LIMIT_STORE_KEY", requires = "rate_limit_store_cert")]
    pub rate_limit_store_key: Option<PathBuf>,
    /// Limit of places that guests can hold for one event from one IP address (a /64 with IPv6). It is off with
    /// `none`, or with --rate-limit=false.
    #[arg(long, env = "ROWLOCK_API_GUEST_PLACES_MAX", default_value_t = api_app::app::GUEST_PLACES_DEFAULT,
        value_parser = parse_limit::<1>)]
    pub guest_places_max: u32,
    /// Deletes the names and addresses of guests and desk buyers this many days after their last date. Without this
    /// setting, they are kept until somebody deletes them.
    #[arg(long, env = "ROWLOCK_API_KEEP_BUYERS_DAYS", value_parser = clap::value_parser!(u32).range(1..))]
    pub keep_buyers_days: Option<u32>,
    /// Only users with a confirmed email address can hold seats, enter waiting rooms and join waitlists, so that one
    /// person can't easily use many accounts.
    #[arg(long, env = "ROWLOCK_API_VERIFIED_BUYERS")]
    pub verified_buyers: bool,
    /// Once more users than this enter waiting rooms on this server within a minute, each has to solve a proof of work
    /// first, which costs bots more than people. With 0, a proof is always required. Without this setting, it never
    /// is.
    #[arg(long, env = "ROWLOCK_API_PROOF_OF_WORK_FROM")]
    pub proof_of_work_from: Option<u32>,
    /// Proxies in front of this server, as addresses or networks, whose X-Forwarded-For is
    /// trusted. Required with an https:// --public-url, unless --rate-limit is false.
    #[arg(long, env = "ROWLOCK_API_TRUSTED_PROXIES", value_delimiter = ',')]
    pub trusted_proxies: Vec<Network>,
    /// File with the key of the Google service account that signs links for saving tickets in Google Wallet. Without
    /// it, Google Wallet is not offered.
    #[arg(long, env = "ROWLOCK_API_GOOGLE_WALLET_KEY_FILE", requires = "google_wallet_issuer")]
    pub google_wallet_key_file: Option<PathBuf>,
    /// The organiser's issuer number at Google Wallet.
    #[arg(long, env = "ROWLOCK_API_GOOGLE_WALLET_ISSUER", requires = "google_wallet_key_file")]
    pub google_wallet_issuer: Option<String>,
    /// File with the certificate that signs passes for Apple Wallet, followed by Apple's intermediate certificate, in
    /// PEM. Without it, Apple Wallet is not offered.
    #[arg(
        long,
        env = "ROWLOCK_API_APPLE_WALLET_CERTIFICATE_FILE",
        requires = "apple_wallet_key_file"
    )]
    pub apple_wallet_certificate_file: Option<PathBuf>,
    /// File with the key of that certificate, in PEM without a password.
    #[arg(
        long,
        env = "ROWLOCK_API_APPLE_WALLET_KEY_FILE",
        requires = "apple_wallet_certificate_file"
    )]
    pub apple_wallet_key_file: Option<PathBuf>,
    /// Directory where emails to users are written, one file each, instead of being sent.
    #[arg(long, env = "ROWLOCK_API_MAIL_DIR")]
    pub mail_dir: Option<PathBuf>,
    /// Mail server that sends emails to users, such as smtps://user@host or
    /// smtp://host?tls=required. The user may be left out.
    #[arg(long, env = "ROWLOCK_API_SMTP_URL", conflicts_with = "mail_dir")]
    pub smtp_url: Option<String>,
    /// File with the password of the mail server's user.
    #[arg(long, env = "ROWLOCK_API_SMTP_PASSWORD_FILE", requires = "smtp_url")]
    pub smtp_password_file: Option<PathBuf>,
    /// Connections to the mail server at most. One sends five emails a second if the server takes 200 ms for each.
    #[arg(long, env = "ROWLOCK_API_SMTP_CONNECTIONS", default_value_t = api_base::email::smtp::CONNECTIONS_DEFAULT,
        value_parser = clap::value_parser!(u16).range(1..=256))]
    pub smtp_connections: u16,
    /// Sender of emails.
    #[arg(long, env = "ROWLOCK_API_MAIL_FROM", default_value = "Rowlock <noreply@localhost>")]
    pub mail_from: String,
    /// Most emails a day that one organisation's staff may cause, or `none` for no limit. Beyond it, messages and resent
    /// tickets are refused, and other emails wait for the next day.
    #[arg(long, env = "ROWLOCK_API_ORGANISER_EMAILS_PER_DAY",
        default_value_t = EmailLimits::DEFAULT.seller_emails, value_parser = parse_limit::<0>)]
    pub organiser_emails_per_day: u32,
    /// Most different messages a day to the ticket holders of one event, and most reminders to all subscribers of one
    /// season, or `none` for no limit.
    #[arg(long, env = "ROWLOCK_API_EVENT_MESSAGES_PER_DAY",
        default_value_t = EmailLimits::DEFAULT.event_messages, value_parser = parse_limit::<0>)]
    pub event_messages_per_day: u32,
    /// Most different messages a day from one organisation, or `none` for no limit.
    #[arg(long, env = "ROWLOCK_API_ORGANISER_MESSAGES_PER_DAY",
        default_value_t = EmailLimits::DEFAULT.seller_messages, value_parser = parse_limit::<0>)]
    pub organiser_messages_per_day: u32,
    /// Most times a day that staff may send one booking's tickets or renewal again, or `none` for no limit.
    #[arg(long, env = "ROWLOCK_API_BOOKING_EMAILS_PER_DAY",
        default_value_t = EmailLimits::DEFAULT.booking_emails, value_parser = parse_limit::<0>)]
    pub booking_emails_per_day: u32,
    /// Most new email addresses a day for one booking, or `none` for no limit.
    #[arg(long, env = "ROWLOCK_API_BOOKING_ADDRESSES_PER_DAY",
        default_value_t = EmailLimits::DEFAULT.booking_addresses, value_parser = parse_limit::<0>)]
    pub booking_addresses_per_day: u32,
    /// Twilio account that sends text messages to users who want them. Without it none are
    /// sent.
    #[arg(long, env = "ROWLOCK_API_SMS_ACCOUNT", requires_all = ["sms_token_file", "sms_from"])]
    pub sms_account: Option<String>,
    /// File with the token of that account.
    #[arg(long, env = "ROWLOCK_API_SMS_TOKEN_FILE")]
    pub sms_token_file: Option<PathBuf>,
    /// Sender of text messages: a number such as +46701234567, a name, or a messaging service
    /// (MG…).
    #[arg(long, env = "ROWLOCK_API_SMS_FROM")]
    pub sms_from: Option<String>,
    /// Prefixes of the phone numbers that may get text messages, such as +46,+49. Without it, all numbers may.
    #[arg(
        long,
        env = "ROWLOCK_API_SMS_COUNTRIES",
        value_delimiter = ',',
        value_parser = parse_country_prefix
    )]
    pub sms_countries: Vec<String>,
    /// Address of Twilio's API, or of a service with the same API.
    #[arg(long, env = "ROWLOCK_API_SMS_URL", default_value = TWILIO_URL)]
    pub sms_url: String,
    /// Public address of this server, for links in emails and in responses. By default, emails link to http:// and the
    /// value of --listen, and responses contain only paths.
    #[arg(long, env = "ROWLOCK_API_PUBLIC_URL", value_parser = parse_web_address)]
    pub public_url: Option<String>,
    /// Host names other than that of --public-url under which this installation is reached. No organisation can take
    /// them as its own.
    #[arg(long, env = "ROWLOCK_API_OTHER_HOSTS", value_delimiter = ',')]
    pub other_hosts: Vec<String>,
    /// Directory or s3://bucket/prefix for uploaded logos and posters. All servers need the same one. Without it,
    /// uploads are refused.
    #[arg(long, env = "ROWLOCK_API_PICTURES")]
    pub pictures: Option<PathBuf>,
    /// Name, address and tax number on receipts for events that belong to no organisation, as lines. Without it those
    /// events have no receipts.
    #[arg(long, env = "ROWLOCK_API_SELLER", default_value = "")]
    pub seller: String,
    /// File with 64 hexadecimal digits from which the secrets of organisations' webhooks are derived. If given more
    /// than once, new secrets come from the first key and messages are signed with all, so that a key can be replaced.
    /// Without it there are no webhooks.
    #[arg(long, env = "ROWLOCK_API_WEBHOOK_KEY", value_delimiter = ',')]
    pub webhook_key: Vec<PathBuf>,
    /// Also call webhooks at http:// URLs and at private network addresses, for tests and playgrounds.
    #[arg(long, env = "ROWLOCK_API_WEBHOOK_ANYWHERE", requires = "webhook_key")]
    pub webhook_anywhere: bool,
    /// Write webhook messages to files in this directory, and call no endpoint. This is for a copy of a real cluster.
    #[arg(long, env = "ROWLOCK_API_WEBHOOK_DIR", requires = "webhook_key")]
    pub webhook_dir: Option<PathBuf>,
    /// Directory where searches and page views of events are counted by hour, without any data about the visitors.
    /// Servers may share it. `rowctl feed export --visits` reads it.
    #[arg(long, env = "ROWLOCK_API_VISITS_DIR")]
    pub visits_dir: Option<PathBuf>,
    /// Seconds from the stop signal until the server stops accepting connections. Meanwhile /readyz returns 503, so
    /// set this to more than the load balancer's health check interval.
    #[arg(long, env = "ROWLOCK_API_STOP_DELAY", default_value = "0",
        value_parser = clap::value_parser!(u64).range(0..=300))]
    pub stop_delay: u64,
}

/// Accepts any text. It is checked later, because clap would print an invalid one.
fn parse_secret(text: &str) -> Result<Secret, std::convert::Infallible> {
    Ok(Secret::new(text))
}

/// Parses a number of at least `MIN`, or `none`, which gives a limit that is never reached.
fn parse_limit<const MIN: u32>(text: &str) -> Result<u32, String> {
    let limit = if text == "none" { Some(u32::MAX) } else { text.parse().ok() };
    limit
        .filter(|&limit| limit >= MIN)
        .ok_or_else(|| format!("must be a whole number of at least {MIN}, or `none`"))
}

/// Parses an HTTP or HTTPS URL without a query, such as `https://tickets.example`.
pub fn parse_web_address(text: &str) -> Result<String, String> {
    let wrong = || "must be an address such as https://tickets.example".to_owned();
    let address: axum::http::Uri = text.parse().map_err(|_| wrong())?;
    let is_web = matches!(address.scheme_str(), Some("https" | "http"));
    let has_host = address.host().is_some_and(|host| !host.is_empty());
    if is_web && has_host && address.query().is_none() { Ok(text.to_owned()) } else { Err(wrong()) }
}

/// Parses a phone number prefix: `+` and digits.
fn parse_country_prefix(text: &str) -> Result<String, String> {
    let digits = text.strip_prefix('+').unwrap_or("");
    let fits = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    if fits { Ok(text.to_owned()) } else { Err("must be a country code such as +46".to_owned()) }
}

/// The variable in which the manual keeps a shop's API key. The shop may share a shell or an environment file with us.
const SHOP_KEY_VARIABLE: &str = "ROWLOCK_API_KEY";

/// Returns the environment variables that have this server's prefix but are not settings, most likely typos.
pub fn unknown_env_names(variables: impl Iterator<Item = (String, String)>) -> Vec<String> {
    let command = <Config as clap::CommandFactory>::command();
    let known: Vec<_> = command.get_arguments().filter_map(clap::Arg::get_env).collect();
    variables
        .filter(|(name, value)| name.starts_with("ROWLOCK_API_") && !is_service_link(name, value))
        .map(|(name, _)| name)
        .filter(|name| {
            name != SHOP_KEY_VARIABLE && !known.iter().any(|known| *known == name.as_str())
        })
        .collect()
}

/// Kubernetes gives each pod variables for all services of its namespace. Those of a service named `rowlock-api` or
/// `rowlock-api-…` have this server's prefix.
fn is_service_link(name: &str, value: &str) -> bool {
    let is_protocol = |word: &str| ["TCP", "UDP", "SCTP"].contains(&&*word.to_ascii_uppercase());
    let words: Vec<&str> = name.split('_').collect();
    (0..words.len()).any(|from| match words[from..] {
        ["SERVICE", "HOST"] | ["SERVICE", "PORT", ..] => true,
        ["PORT"] => value.split_once("://").is_some_and(|(scheme, _)| is_protocol(scheme)),
        ["PORT", port, protocol, ..] => port.parse::<u16>().is_ok() && is_protocol(protocol),
        _ => false,
    })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum PaymentProvider {
    /// Built-in test provider, which moves no real money.
    Sandbox,
    Stripe,
    Paypal,
    /// No online payments, for shops that bring their own provider.
    None,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum StripeCapture {
    /// Authorise, commit the seats, capture.
    Apart,
    /// Charge at once.
    AtOnce,
}

impl Config {
    pub const fn email_limits(&self) -> EmailLimits {
        EmailLimits {
            event_messages: self.event_messages_per_day,
            seller_messages: self.organiser_messages_per_day,
            booking_emails: self.booking_emails_per_day,
            booking_addresses: self.booking_addresses_per_day,
            seller_emails: self.organiser_emails_per_day,
        }
    }

    /// Refuses settings that are valid alone, but unsafe together.
    pub fn check(&self) -> anyhow::Result<()> {
        // The server speaks no TLS, so such an address means that a proxy is in front of it.
        let is_https = |url: &String| url.to_ascii_lowercase().starts_with("https://");
        let has_proxy = self.public_url.as_ref().is_some_and(is_https);
        anyhow::ensure!(
            !(has_proxy && self.rate_limit && self.trusted_proxies.is_empty()),
            "an https:// --public-url needs --trusted-proxies: name the proxy's address or network, so that rate \
             limits can tell its clients apart"
        );

        // The password's file is not opened, since it may be on another machine.
        let password = self.smtp_password_file.as_ref().map(|_| Secret::new("unread"));
        if let Some(url) = &self.smtp_url
            && let Err(error @ smtp::Error::PlaintextPassword) =
                Smtp::new(url, password.as_ref(), &self.mail_from)
        {
            anyhow::bail!("--smtp-url: {error}");
        }
        Ok(())
    }

    /// Reads the configuration from the arguments, the environment and the configuration file. On an error, prints it
    /// and exits the process.
    pub fn read() -> Self {
        let text = |it: std::ffi::OsString| it.to_string_lossy().into_owned();
        let variables = std::env::vars_os().map(|(name, value)| (text(name), text(value)));
        if let Some(name) = unknown_env_names(variables).first() {
            let what = format!("unknown environment variable {name}; correct or unset it\n");
            <Self as clap::CommandFactory>::command()
                .error(clap::error::ErrorKind::UnknownArgument, what)
                .exit()
        }
        match file::append_file_settings(std::env::args_os().collect(), |name| {
            std::env::var_os(name)
        }) {
            Ok(arguments) => {
                let config = <Self as clap::Parser>::parse_from(arguments);
                if let Err(error) = config.check() {
                    let kind = clap::error::ErrorKind::ArgumentConflict;
                    <Self as clap::CommandFactory>::command().error(kind, error).exit()
                }
                config
            }
            Err(error) => {
                let source = std::error::Error::source(&error);
                let cause = source.map(|it| format!(": {it}")).unwrap_or_default();
                let kind = clap::error::ErrorKind::InvalidValue;
                <Self as clap::CommandFactory>::command()
                    .error(kind, format!("{error}{cause}"))
                    .exit()
            }
        }
    }
}
