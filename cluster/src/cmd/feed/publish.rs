//! `rowctl feed publish` and `rowctl feed republish`.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::usage;
use rowlock_cluster_base::socket::Server;
use rowlock_cluster_base::table::{row, table};
use rowlock_cluster_feeds::publish::kafka::{Kafka, Mechanism, Producer, Topics};
use rowlock_cluster_feeds::publish::{
    self, Access, Broker, DeadLetters, Failover, Login, Nats, PublishSettings, Published, Tls,
    republish, service,
};

use crate::cmd::output::Output;

/// Broker that events are sent to.
#[derive(Clone, Debug, clap::Args)]
struct Target {
    /// Servers of a NATS cluster with JetStream: host:4222,… If one fails, or is silent for five seconds, the next is used.
    #[arg(long, value_delimiter = ',', value_name = "SERVERS", value_parser = nats_server)]
    nats: Vec<Server>,
    /// Servers of a Kafka cluster: host:9092,… They are tried in turn, five seconds each, to learn the others.
    #[arg(long, value_delimiter = ',', value_name = "SERVERS", value_parser = kafka_server)]
    kafka: Vec<Server>,
    /// Kafka's topic; in NATS the first word of the subjects. If there is no topic or stream yet, it is made.
    #[arg(long, default_value = "rowlock", value_parser = topic)]
    topic: String,
    /// Kafka: give each type of event a topic of its name, such as booking.confirmed and seats.released.
    #[arg(long, conflicts_with_all = ["topic", "nats"])]
    topic_per_type: bool,
    /// Text before the names of those topics, such as "staging.".
    #[arg(long, requires = "topic_per_type", conflicts_with_all = ["topic", "nats"], value_name = "PREFIX", value_parser = prefix)]
    topic_prefix: Option<String>,
    /// Kafka: write only the event's data as the value, with names such as booking_id. The rest goes into headers.
    #[arg(long, conflicts_with = "nats")]
    flat: bool,
    /// Name to log in with at the broker.
    #[arg(long, requires = "password_file", group = "login")]
    user: Option<String>,
    /// File with the password.
    #[arg(long, requires = "user", conflicts_with_all = ["token_file", "nkey_file", "credentials_file"], value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// SASL mechanism for the login at Kafka.
    #[arg(long, value_enum, default_value_t, requires = "user", conflicts_with = "token_file")]
    sasl: Mechanism,
    /// File with a token to log in with. For Kafka it is an OAuth access token, sent by OAUTHBEARER.
    #[arg(long, group = "login", value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// NATS: file with the seed of a user's NKey.
    #[arg(long, group = "login", conflicts_with = "kafka", value_name = "FILE")]
    nkey_file: Option<PathBuf>,
    /// NATS: a user's credentials file (.creds), with a JWT and a seed.
    #[arg(long, group = "login", conflicts_with = "kafka", value_name = "FILE")]
    credentials_file: Option<PathBuf>,
    /// Use TLS, with the certificate authorities that this machine trusts.
    #[arg(long)]
    tls: bool,
    /// NATS: use TLS, and begin it before the server's greeting (handshake_first).
    #[arg(long, conflicts_with = "kafka")]
    tls_first: bool,
    /// Use TLS, and trust only the certificate authorities in this PEM file.
    #[arg(long, value_name = "FILE")]
    broker_ca: Option<PathBuf>,
    /// Use TLS, and show the broker the client certificate in this PEM file.
    #[arg(long, requires = "broker_key", value_name = "FILE")]
    broker_cert: Option<PathBuf>,
    /// PEM file with the key of that certificate.
    #[arg(long, requires = "broker_cert", value_name = "FILE")]
    broker_key: Option<PathBuf>,
}

fn server(text: &str, port: u16) -> Result<Server, String> {
    let wrong = "expected HOST:PORT; pass credentials with --user and --password-file";
    Server::parse(text, port).ok_or_else(|| wrong.to_owned())
}

fn nats_server(text: &str) -> Result<Server, String> {
    server(text.strip_prefix("nats://").unwrap_or(text), publish::nats::PORT)
}

fn kafka_server(text: &str) -> Result<Server, String> {
    server(text, publish::kafka::PORT)
}

/// A name that NATS and Kafka both take, and that is one word of a subject.
fn topic(text: &str) -> Result<String, String> {
    let fits = |it: char| it.is_ascii_alphanumeric() || it == '-' || it == '_';
    match (1..=100).contains(&text.len()) && text.chars().all(fits) {
        true => Ok(text.to_owned()),
        false => Err("use 1 to 100 letters, digits, '-' and '_'".to_owned()),
    }
}

fn prefix(text: &str) -> Result<String, String> {
    let wrong = |_| "use 1 to 100 letters, digits, '.', '-' and '_'".to_owned();
    topic(&text.replace('.', "_")).map(|_| text.to_owned()).map_err(wrong)
}

impl Target {
    fn access(&self) -> Access {
        let password = self.user.clone().zip(self.password_file.clone());
        let login = password
            .map(|(user, file)| Login::Password { user, file })
            .or_else(|| self.token_file.clone().map(Login::Token))
            .or_else(|| self.nkey_file.clone().map(Login::NKey))
            .or_else(|| self.credentials_file.clone().map(Login::Credentials));
        let identity = self.broker_cert.clone().zip(self.broker_key.clone());
        let has_tls = self.tls || self.tls_first || self.broker_ca.is_some() || identity.is_some();
        Access { login, tls: has_tls.then(|| Tls { ca: self.broker_ca.clone(), identity }) }
    }

    /// Returns a function that makes connections.
    fn broker(&self) -> anyhow::Result<impl Fn() -> Box<dyn Broker> + use<>> {
        if self.nats.is_empty() == self.kafka.is_empty() {
            usage!("exactly one of --nats and --kafka is required");
        }
        let (target, access) = (self.clone(), self.access());
        access.check()?;
        Ok(move || -> Box<dyn Broker> {
            let Self { nats, kafka, topic, topic_prefix, sasl, flat, tls_first, .. } =
                target.clone();
            let access = access.clone();
            if kafka.is_empty() {
                return Box::new(Failover::new(Nats { access, tls_first, topic }, nats));
            }
            let topics = match target.topic_per_type {
                true => Topics::PerType { prefix: topic_prefix.unwrap_or_default() },
                false => Topics::One(topic),
            };
            Box::new(Producer::new(Kafka { access, mechanism: sasl, topics, flat }, kafka))
        })
    }

    /// Name of the consumer: each broker has its own.
    fn name(&self) -> String {
        if self.kafka.is_empty() { "events-nats" } else { "events-kafka" }.to_owned()
    }
}

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    #[command(flatten)]
    target: Target,
    /// Consumer name. Shards keep their feeds until the events are published. Each broker, or topic, needs its own.
    /// By default events-nats or events-kafka.
    #[arg(long)]
    name: Option<String>,
    /// Stop once all events from before the start are published, instead of running until Ctrl-C.
    #[arg(long)]
    pub(super) once: bool,
    /// File for events that the broker rejects permanently, such as those that are too long for it.
    #[arg(long, value_name = "FILE", default_value = "dead-letters.jsonl")]
    dead_letters: PathBuf,
    /// Serve /metrics and /healthz at this address, such as 127.0.0.1:9200.
    #[arg(long, value_name = "ADDRESS")]
    metrics_listen: Option<SocketAddr>,
}

pub(super) async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let Args { target, name, once, dead_letters, metrics_listen } = args;
    let connect = target.broker()?;
    let settings = PublishSettings {
        name: name.unwrap_or_else(|| target.name()),
        once,
        dead_letters: DeadLetters::new(dead_letters),
        metrics: Arc::default(),
    };
    let published = service::run(context, &settings, connect, metrics_listen).await?;
    output.show(&published, |published| text(published))?;
    Ok(true)
}

fn text(published: &[Published]) -> String {
    let row = |it: &Published| row![it.shard, it.events, it.revision];
    table(&["SHARD", "EVENTS", "REVISION"], published.iter().map(row))
}

/// Selection of events to send again: dead letters, or those of some changes.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct AgainArgs {
    #[command(flatten)]
    target: Target,
    /// Send the events of this file, and remove from it those that the broker has stored.
    #[arg(long, value_name = "FILE", conflicts_with = "shard", required_unless_present = "shard")]
    dead_letters: Option<PathBuf>,
    /// Send events of this shard.
    #[arg(long, requires = "from", requires = "to")]
    shard: Option<u32>,
    /// Revision of the first change: the number in the event's `sequence`.
    #[arg(long, value_name = "REVISION", value_parser = clap::value_parser!(u64).range(1..))]
    from: Option<u64>,
    /// Revision of the last change.
    #[arg(long, value_name = "REVISION")]
    to: Option<u64>,
    /// Read the changes from an archive, as `rowctl feed archive` keeps it, and not from the cluster.
    #[arg(long, value_name = "DIR", requires = "shard")]
    archive: Option<PathBuf>,
}

pub(super) async fn again(
    args: AgainArgs,
    context: &Context,
    output: Output,
) -> anyhow::Result<bool> {
    let mut broker = args.target.broker()?();
    let done = match (args.dead_letters, args.shard, args.from, args.to) {
        (Some(file), ..) => republish::dead_letters(&mut *broker, &DeadLetters::new(file)).await?,
        (None, Some(shard), Some(from), Some(to)) if from <= to => {
            republish::range(context, &mut *broker, args.archive.as_deref(), shard, from, to)
                .await?
        }
        _ => usage!("--from must not be greater than --to"),
    };
    output.show(&done, |it| {
        format!("{} events published again, {} refused", it.published, it.refused)
    })?;
    Ok(done.refused == 0)
}
