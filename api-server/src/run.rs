//! Builds the server, runs it, and stops it in order.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use api_app::app::supervisor::supervise;
use api_app::app::{App, Options};
use api_app::delivery::webhook_sender::Sender;
use api_app::limits::rate_limit::{Quotas, StoreConfig};
use api_app::notify::{FINISH_TIME_MAX, Transport};
use api_app::telemetry::traces::Traces;
use api_app::telemetry::visits::Visits;
use api_app::tokens::Tokens;
use api_app::tokens::code_flow::{CodeFlow, Parameters};
use api_app::tokens::oidc::Issuers;
use api_base::email::smtp::Smtp;
use api_base::email::{Mailer, NullMailer, Spool};
use api_base::outbound::Outbound;
use api_base::secret::Secret;
use api_base::sms::SmsSender;
use api_base::sms::twilio::{self, Twilio};
use api_base::time;
use api_documents::tickets::Signer;
use api_documents::tickets::apple::AppleWallet;
use api_documents::tickets::wallet::Wallet;
use api_http::serve::{Limits, serve};
use api_payments::paypal::OrderLimits;
use api_search::{Identity, Index};
use api_shop::web;
use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;
use rowlock_client::Client;
use rowlock_client::tls::{Files, Tls};
use rowlock_location::{Location, Retry};
use rowlock_registry::{Kind, Secrets};
use tokio::net::TcpListener;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::background::{self, Loops, Registrant};
use crate::config::{Config, PaymentProvider};
use crate::router::{monitoring_router, router};
use crate::version_gate::{OldShard, VersionGate};
use crate::{providers, registration};

/// Timeout of calls to the cluster: shorter than that of a route, so that the call fails first.
const CALL_TIME_MAX: Duration = Duration::from_secs(6);
const CONNECT_TIME_MAX: Duration = Duration::from_secs(30);

/// Name of the search index's folder in the data directory.
const SEARCH_DIR: &str = "search";
/// Name of the folder with the emails that wait for a retry.
const EMAIL_QUEUE_DIR: &str = "email-queue";
const COMMIT_TIME_MAX: Duration = Duration::from_secs(5);

/// Limit of open connections to the monitoring address.
const MONITORING_CONNECTIONS_MAX: u32 = 100;

/// File descriptors that clients' connections leave to the index, the cluster, providers and monitoring.
const RESERVED_FILES_MAX: u64 = 512;

const INDEX_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Timeout for sending the last traces.
const TRACES_TIME_MAX: Duration = Duration::from_secs(2);

/// Timeout for giving back the leases of consumers, and for handing over emails.
const YIELD_TIME_MAX: Duration = Duration::from_secs(3);

/// Serves until `stop`, then accepts no more requests and finishes those that have begun.
pub fn run(config: Config, stop: CancellationToken) -> LocalBoxFuture<'static, anyhow::Result<()>> {
    // An `async fn` is compiled in the crate that polls it, together with everything that it awaits. Boxing the future
    // makes it compile in this crate instead.
    Box::pin(serve_until(config, stop))
}

async fn serve_until(config: Config, stop: CancellationToken) -> anyhow::Result<()> {
    web::check()?;
    let rate_limit_store = build_rate_limit_store(&config)?;
    let (secrets, setup) = registration::read_keys(&config)?;
    let (first, older) = secrets.of(Kind::Token).split_first().context("read --token-key")?;
    let tokens = Tokens::with_older(first, older);
    let (first, older) = secrets.of(Kind::Ticket).split_first().context("read --ticket-key")?;
    let tickets = Signer::with_older(first.clone(), older);
    let mailer = build_mailer(&config)?;
    let sms_sender = build_sms_sender(&config)?;
    let mut transports = Vec::new();
    if mailer.is_configured() {
        transports.push(Transport::Email);
    }
    transports.extend(sms_sender.clone().map(Transport::Sms));
    let public_url =
        config.public_url.clone().unwrap_or_else(|| format!("http://{}", config.listen));
    let public_url = public_url.trim_end_matches('/').to_owned();
    // Without a public URL, responses use plain paths: the listen address may be reachable only from this machine.
    let links = config.public_url.as_ref().map_or_else(String::new, |_| public_url.clone());
    let files = config.tls_ca.clone().zip(config.tls_cert.clone()).zip(config.tls_key.clone());
    let tls = files.map(|((ca, cert), key)| Tls::open(Files { ca, cert, key })).transpose();
    let tls = tls.context("read the certificates for the cluster")?;
    let provider = providers::provider(&config, &public_url)?;
    let issuers = if config.oidc_issuer.is_empty() {
        None
    } else {
        let documents = Outbound::new(true).context("read the machine's TLS roots")?;
        let (issuers, audiences) = (&config.oidc_issuer, config.oidc_audience.clone());
        Some(Issuers::new(issuers, audiences, Arc::new(documents)).context("read --oidc-issuer")?)
    };
    let code_flow = build_code_flow(&config)?;
    let wallet = build_google_wallet(&config, &public_url)?;
    let apple_wallet = build_apple_wallet(&config)?;
    let traces = build_traces(&config)?;
    let sender = build_webhook_sender(&config, &secrets)?;
    let email_limits = config.email_limits();
    let visits = config.visits_dir.map(Visits::open).transpose().context("open --visits-dir")?;
    let visits = visits.map(Arc::new);
    let pictures =
        config.pictures.as_deref().map(|it| Location::create_with(it, Retry::BRIEF)).transpose();
    let email_queue_dir = config.data.as_ref().filter(|_| mailer.is_configured());
    let options = Options {
        rate_limit: config.rate_limit.then_some(config.trusted_proxies),
        quotas: Quotas::new(&config.quota),
        rate_limit_store,
        guest_places_max: config.guest_places_max,
        paypal_limits: OrderLimits {
            dates_max: config.paypal_dates_max,
            days_max: config.paypal_days_max,
        },
        verified_buyers: config.verified_buyers,
        proof_of_work_from: config.proof_of_work_from,
        mailer,
        email_queue_dir: email_queue_dir.map(|dir| dir.join(EMAIL_QUEUE_DIR)),
        email_limits,
        sms_sender,
        public_url,
        other_hosts: config.other_hosts,
        pictures: pictures.context("open --pictures")?,
        link_prefix: links,
        issuers,
        code_flow,
        wallet,
        apple_wallet,
        has_metrics_listener: config.metrics_listen.is_some(),
        traces,
        webhooks: sender,
        visits,
        seller: config.seller,
    };
    // The socket is opened before the cluster connection, so that early clients wait in the backlog instead of being
    // refused.
    let listener = TcpListener::bind(config.listen).await.context("listen")?;
    let monitoring = match (config.metrics_listen, config.extra_metrics_listen) {
        (Some(address), _) => {
            Some(TcpListener::bind(address).await.context("listen on --metrics-listen")?)
        }
        // `rowctl cluster init` chooses this port unasked, so another program may have had it all along.
        (None, Some(address)) => TcpListener::bind(address)
            .await
            .inspect_err(
                |error| tracing::warn!(%address, %error, "can't listen on --extra-metrics-listen"),
            )
            .ok(),
        (None, None) => None,
    };
    rowlock_process::systemd::report_started();

    let cluster = rowlock_client::Config {
        endpoints: config.cluster_endpoints,
        call_timeout: CALL_TIME_MAX,
        connect_timeout: CONNECT_TIME_MAX,
    };
    let connecting = Box::pin(Client::connect_checked(cluster, tls));
    let Some(client) = stop.run_until_cancelled(connecting).await else { return Ok(()) };
    let client = client.context("connect to the cluster")?;

    let mut gate = VersionGate::new(&client);
    let listeners: Vec<_> = std::iter::once(&listener).chain(&monitoring).collect();
    let waiting = Box::pin(gate.wait(&listeners));
    let Some(waited) = stop.run_until_cancelled(waiting).await else { return Ok(()) };
    waited.context("answer probes before the start")?;

    let (stop, close) = (stop.child_token(), CancellationToken::new());
    let silent_shards = tokio::spawn(stop_at_old_shard(gate, stop.clone(), close.clone()));

    let identity = Identity { cluster: client.map().cluster, shards: client.shard_count() };
    let index = match &config.data {
        Some(dir) => Index::in_directory(&dir.join(SEARCH_DIR), identity)?,
        None => Index::in_memory(identity)?,
    };
    let app = App::new(client, provider, index, tokens, tickets, options);

    let background = stop.child_token();
    let listen = listener.local_addr().context("get the listening address")?;
    let registrant = Registrant::on_this_host(listen, setup, &app.inventory);
    let settings = background::Config {
        payment_quota: config.payment_quota,
        keep_buyers_days: config.keep_buyers_days,
    };
    let Loops { webhook_calls, leases, searches } =
        background::start(app.clone(), settings, transports, registrant, background.clone()).await;

    let measured = app.clone();
    let watch_load = move |_| measured.clone().watch_load().boxed();
    tokio::spawn(supervise(app.clone(), "overload", watch_load));

    if config.public_url.is_none() && !config.listen.ip().is_loopback() {
        tracing::warn!("links in emails use the --listen address; set --public-url");
    }
    let is_trial = config.payment == [PaymentProvider::Sandbox]
        || (config.payment == [PaymentProvider::None] && config.listen.ip().is_loopback());
    if !config.rate_limit && !is_trial {
        tracing::warn!("requests are not limited by user and address: --rate-limit is false");
    }
    tracing::info!(
        %listen,
        payment = ?config.payment,
        "serves"
    );
    // The listener closes only after `--stop-delay`, so that load balancers first see that this server is not ready.
    let shutdown = {
        let (app, stop, close) = (app.clone(), stop.clone(), close.clone());
        let wait = Duration::from_secs(config.stop_delay);
        async move {
            let has_lost_index =
                stop.run_until_cancelled(until_index_is_lost(&app)).await.is_some();
            app.stop();
            close.run_until_cancelled(tokio::time::sleep(wait)).await;
            close.cancel();
            (has_lost_index, Instant::now())
        }
    };
    let serving = serve(listener, router(app.clone()), public_limits(), close.clone());
    let watched = async {
        if let Some(monitoring) = monitoring {
            let limits = Limits { connections: MONITORING_CONNECTIONS_MAX, ..Limits::default() };
            serve(monitoring, monitoring_router(app.clone()), limits, close.clone()).await;
        }
    };
    let ((), (), (has_lost_index, closed_at)) = tokio::join!(serving, watched, shutdown);
    // The loops give back their leases, so that other servers don't have to wait until they expire.
    background.cancel();

    // Requests whose callers have left may still run. Ending them would leave their changes half done, so this wait has no
    // limit of its own: each of their calls has a timeout.
    let _no_further_requests = app.finish_requests().await;
    app.request_log.report_left_out();

    // The time for open webhooks and emails runs since the listener closed, so the waits don't add up. Webhooks come
    // first, since an endpoint's answer can cause an email.
    let deadline = closed_at + FINISH_TIME_MAX;
    if tokio::time::timeout_at(deadline, webhook_calls).await.is_err() {
        tracing::warn!("not all webhook calls are recorded; they may be repeated");
    }

    let open_emails = app.email_queue.until_finished();
    if tokio::time::timeout_at(deadline, open_emails).await.is_err() {
        tracing::warn!("the mail server has not confirmed all emails; they may be sent twice");
    }
    if tokio::time::timeout(YIELD_TIME_MAX, leases).await.is_err() {
        tracing::warn!("releasing the leases timed out");
    }
    if tokio::time::timeout(COMMIT_TIME_MAX, searches).await.is_err() {
        tracing::warn!("the last commit of the search index timed out");
    }
    if let Some(traces) = &app.traces {
        traces.stop(TRACES_TIME_MAX).await;
    }
    anyhow::ensure!(
        !has_lost_index,
        "the search index is lost: start the server again, which rebuilds it"
    );
    silent_shards.await.context("check the versions of the shards")??;
    tracing::info!("stopped");
    Ok(())
}

/// Stops the loops and closes the listeners, without `--stop-delay`, if a shard that was silent at the start turns out to
/// be below the minimum version. The service manager restarts the server, which then waits at the gate.
async fn stop_at_old_shard(
    gate: VersionGate,
    stop: CancellationToken,
    close: CancellationToken,
) -> Result<(), OldShard> {
    let checked = stop.run_until_cancelled(gate.check_silent_shards()).await.unwrap_or(Ok(()));
    if checked.is_err() {
        stop.cancel();
        close.cancel();
    }
    checked
}

/// A server whose commit has panicked is never ready again, and service managers restart only one that exits.
async fn until_index_is_lost(app: &App) {
    while !app.index.has_failed() {
        tokio::time::sleep(INDEX_CHECK_INTERVAL).await;
    }
    tracing::error!("the search index is lost: stopping, so that the next start rebuilds it");
}

/// Returns the limits of the public address. With few file descriptors, it accepts fewer connections, so that the
/// server can still open what it needs to answer them.
fn public_limits() -> Limits {
    let files = rowlock_process::open_files::limit().unwrap_or(u64::MAX);
    let reserved = RESERVED_FILES_MAX.min(files / 4);
    let for_clients = u32::try_from(files - reserved).unwrap_or(u32::MAX);

    let usual = Limits::default();
    Limits { connections: usual.connections.min(for_clients), ..usual }
}

/// Returns the address and password of the store in which servers share their rate limits.
fn build_rate_limit_store(config: &Config) -> anyhow::Result<Option<StoreConfig>> {
    let Some(url) = &config.rate_limit_store else { return Ok(None) };
    let file = config.rate_limit_store_password_file.as_ref();
    let text = file.map(std::fs::read_to_string).transpose();
    let password =
        text.context("read --rate-limit-store-password-file")?.map(|it| Secret::new(it.trim()));
    anyhow::ensure!(
        !password.as_ref().is_some_and(Secret::is_empty),
        "--rate-limit-store-password-file has no password"
    );
    let store = StoreConfig::new(url, password.as_ref()).context("read --rate-limit-store")?;
    let identity = config.rate_limit_store_cert.clone().zip(config.rate_limit_store_key.clone());
    let store = store.with_tls(config.rate_limit_store_ca.clone(), identity);
    Ok(Some(store.context("read the certificates for --rate-limit-store")?))
}

/// Returns the exporter of traces.
fn build_traces(config: &Config) -> anyhow::Result<Option<Traces>> {
    let Some(url) = &config.otlp_url else { return Ok(None) };
    let outbound =
        Outbound::new(url.starts_with("https:")).context("read the machine's TLS roots")?;
    Ok(Some(Traces::new(url, config.otlp_percent, outbound).context("read --otlp-url")?))
}

/// Returns the client that calls the webhooks of organisations.
fn build_webhook_sender(config: &Config, secrets: &Secrets) -> anyhow::Result<Option<Arc<Sender>>> {
    let keys = secrets.of(Kind::Webhook);
    if keys.is_empty() {
        return Ok(None);
    }
    let anywhere = config.webhook_anywhere;
    // A playground also runs on machines without root certificates.
    let outbound = if anywhere {
        Outbound::new(true).or_else(|_| Outbound::new(false))
    } else {
        Outbound::public_only(true)
    };
    let outbound = outbound.context("read the machine's TLS roots")?;
    let mut sender = Sender::new(keys, outbound, anywhere);
    if let Some(directory) = &config.webhook_dir {
        sender = sender.writing_to(directory.clone()).context("open --webhook-dir")?;
    }
    Ok(Some(Arc::new(sender)))
}

/// Returns the transport for emails.
fn build_mailer(config: &Config) -> anyhow::Result<Arc<dyn Mailer>> {
    let from = &config.mail_from;
    if let Some(url) = &config.smtp_url {
        let password = match &config.smtp_password_file {
            Some(file) => {
                let text = std::fs::read_to_string(file).context("read --smtp-password-file")?;
                Some(Secret::new(text.trim()))
            }
            None => None,
        };
        let smtp = Smtp::new(url, password.as_ref(), from).context("read --smtp-url")?;
        return Ok(Arc::new(smtp.with_connections(config.smtp_connections.into())));
    }
    Ok(match &config.mail_dir {
        Some(directory) => {
            Arc::new(Spool::open(directory.clone(), from.clone()).context("open --mail-dir")?)
        }
        None => Arc::new(NullMailer),
    })
}

/// Returns the client of the issuer at which users can sign in.
fn build_code_flow(config: &Config) -> anyhow::Result<Option<CodeFlow>> {
    let Some((issuer, id)) = config.oidc_sign_in_issuer.as_ref().zip(config.oidc_client_id.clone())
    else {
        return Ok(None);
    };
    let secret = config.oidc_client_secret_file.as_ref().map(std::fs::read_to_string).transpose();
    let secret = secret.context("read --oidc-client-secret-file")?.map(|it| Secret::new(it.trim()));
    let outbound = Outbound::new(true).context("read the machine's TLS roots")?;
    let flow = CodeFlow::new(issuer, config.oidc_sign_in_name.clone(), id, secret, outbound);
    let mut flow = flow.context("read --oidc-sign-in-issuer")?;
    flow.parameters = Parameters {
        scopes: config
            .oidc_scopes
            .iter()
            .flat_map(|it| it.split_whitespace())
            .map(str::to_owned)
            .collect(),
        is_form_post: config.oidc_response_mode == "form_post",
        prompt: config.oidc_prompt.clone(),
    };
    Ok(Some(flow))
}

/// Returns the generator of links that save tickets in Google Wallet.
fn build_google_wallet(config: &Config, public_url: &str) -> anyhow::Result<Option<Wallet>> {
    let (Some(file), Some(issuer)) = (&config.google_wallet_key_file, &config.google_wallet_issuer)
    else {
        return Ok(None);
    };
    let wallet = Wallet::open(file, issuer, public_url);
    Ok(Some(wallet.context("read --google-wallet-key-file")?))
}

/// Returns the generator of passes for Apple Wallet.
fn build_apple_wallet(config: &Config) -> anyhow::Result<Option<AppleWallet>> {
    let files = (&config.apple_wallet_certificate_file, &config.apple_wallet_key_file);
    let (Some(certificates), Some(key)) = files else { return Ok(None) };
    let wallet = AppleWallet::open(certificates, key, Duration::from_millis(time::now_ms()));
    Ok(Some(wallet.context("read --apple-wallet-certificate-file")?))
}

/// Returns the transport for SMS messages.
fn build_sms_sender(config: &Config) -> anyhow::Result<Option<Arc<dyn SmsSender>>> {
    let Some(account) = &config.sms_account else { return Ok(None) };
    let file = config.sms_token_file.as_ref().context("read --sms-token-file")?;
    let token = std::fs::read_to_string(file).context("read --sms-token-file")?;
    let token = Secret::new(token.trim());
    anyhow::ensure!(!token.is_empty(), "{} has no token", file.display());
    let from = config.sms_from.clone().context("read --sms-from")?;
    let (url, account) = (config.sms_url.clone(), account.clone());
    let twilio = Twilio::new(twilio::Config { url, account, token, from });
    let twilio = twilio.context("prepare calls to --sms-url")?;
    Ok(Some(Arc::new(twilio.with_countries(config.sms_countries.clone()))))
}
