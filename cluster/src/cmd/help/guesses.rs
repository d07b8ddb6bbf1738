//! Commands that a newcomer may try, often from the habits of other tools, and what `rowctl` does about them.
//!
//! Invariants:
//! - A guess counts only if the parser refuses the line, so it never hides a real command.
//! - A guess runs only a command that changes nothing. All others get advice.

use std::ffi::OsString;

use clap::{ArgMatches, Command};
use rowlock_cluster_admin::diagnosis::facts::quoted;

use self::Answer::{Advises, Runs};

#[derive(Clone, Copy, Debug)]
pub enum Answer {
    /// These words take the place of the guess.
    Runs(&'static str),
    /// Each command comes with its purpose. Words in capitals are for the user to fill in.
    Advises(&'static [(&'static str, &'static str)]),
}

const EDIT_MACHINES: (&str, &str) = (
    "To add, remove or replace machines, edit `machines` in the cluster file, and run",
    "rowctl cluster apply",
);
const RESTART: (&str, &str) =
    ("To restart a machine's services safely", "rowctl cluster apply --restart MACHINE");
const BACK_UP: (&str, &str) = ("To make a backup now", "rowctl backup create");
const LIST_BACKUPS: (&str, &str) = ("To list the backups", "rowctl backup list");

/// The guesses are separated by commas. The longest one with which a line begins counts.
const GUESSES: &[(&str, Answer)] = &[
    ("version", Runs("--version")),
    (
        "info, cluster status, cluster info, cluster-info, cluster display, cluster show, endpoint status, \
      playground status",
        Runs("status"),
    ),
    (
        "health, check, cluster health, cluster check, cluster doctor, endpoint health, alarm list, alarms",
        Runs("doctor"),
    ),
    (
        "nodes, get nodes, get node, list nodes, node status, node ls, nodes list, member list, members",
        Runs("node list"),
    ),
    ("shards, get shards, list shards, shard status, shard ls, shards list", Runs("shard list")),
    ("certs, cert status, cert ls, certs list, get certs", Runs("cert list")),
    ("key list, keys status, keys ls, get keys", Runs("keys list")),
    ("backups, backup ls, backups list, get backups", Runs("backup list")),
    ("contexts, context ls, cluster list, get contexts, config get-contexts", Runs("context list")),
    ("config current-context", Runs("context current")),
    (
        "use, switch, config, context switch",
        Advises(&[
            ("To choose the cluster that commands work on", "rowctl context use NAME"),
            ("To see a node's settings", "rowctl node config NODE"),
            ("To change settings, edit the cluster file, and run", "rowctl cluster apply"),
        ]),
    ),
    (
        "init, setup, install, deploy, bootstrap, cluster create, cluster deploy, cluster install",
        Advises(&[
            ("To print a cluster file to begin with", "rowctl cluster init --example"),
            ("To set up its machines", "rowctl cluster init cluster.toml"),
            ("To try Rowlock on this computer", "rowctl playground --sample"),
        ]),
    ),
    (
        "apply, diff, plan, reload, cluster diff, cluster plan, cluster reload, cluster update, cluster edit-config",
        Advises(&[
            ("To see how the cluster differs from its file", "rowctl cluster apply --dry-run"),
            ("To make it match", "rowctl cluster apply"),
        ]),
    ),
    (
        "start, up, demo, start-single-node, cluster start, node start, playground start, playground up",
        Advises(&[
            ("To start a cluster on this computer", "rowctl playground"),
            ("To start the stopped services of an installed cluster", "rowctl cluster apply"),
        ]),
    ),
    (
        "stop, down, cluster stop, node stop, playground down",
        Advises(&[
            ("To stop a playground", "rowctl playground stop"),
            (
                "Before you stop a node's service, move its leaders away",
                "rowctl node drain NODE --leaders-only",
            ),
        ]),
    ),
    (
        "restart, rollout, cluster restart, node restart",
        Advises(&[
            RESTART,
            ("To start a playground's node again", "rowctl playground restart-node --node NODE"),
        ]),
    ),
    (
        "scale, join, cluster scale, cluster scale-out, cluster scale-in, member add, member remove, node delete, \
      node decommission",
        Advises(&[
            EDIT_MACHINES,
            ("Without a cluster file, add a node with", "rowctl node add ADDRESS"),
            ("Or move a node's replicas away, before you remove it", "rowctl node drain NODE"),
        ]),
    ),
    (
        "drain, cordon, uncordon, node cordon, node uncordon",
        Advises(&[
            ("Before maintenance", "rowctl node drain NODE --leaders-only"),
            ("After it", "rowctl node drain NODE --leaders-only --undo"),
        ]),
    ),
    (
        "upgrade, update, cluster upgrade, upgrade start, upgrade apply",
        Advises(&[
            ("To install a release on all machines", "rowctl cluster apply --package FILE.deb"),
            ("To see how far an upgrade is", "rowctl upgrade status"),
            ("To turn on its features, with no way back", "rowctl upgrade finalize"),
        ]),
    ),
    (
        "rebalance, shard rebalance, node rebalance",
        Advises(&[("To spread replicas and leaders evenly", "rowctl cluster rebalance")]),
    ),
    (
        "move-leader",
        Advises(&[("To choose a shard's leader", "rowctl shard transfer-leader SHARD --to NODE")]),
    ),
    ("defrag, compact", Advises(&[("To free a node's disk space", "rowctl node compact NODE")])),
    (
        "restore, recover, cluster restore, snapshot restore, backup rehearse",
        Advises(&[
            (
                "To recover a cluster on new machines",
                "rowctl cluster init cluster.toml --restore --identity backup.key",
            ),
            (
                "To try that while it sells",
                "rowctl cluster init rehearsal.toml --restore --rehearsal --identity backup.key",
            ),
            (
                "To restore into empty nodes that run already",
                "rowctl backup restore LOCATION --identity backup.key",
            ),
        ]),
    ),
    (
        "backup status, backup info, backup show, backup check, snapshot status",
        Advises(&[
            ("To see how much a restore would lose", "rowctl doctor"),
            LIST_BACKUPS,
            ("To check their files", "rowctl backup verify"),
        ]),
    ),
    ("snapshot, dump, backup now, backup save, backup start", Advises(&[BACK_UP, LIST_BACKUPS])),
    (
        "rotate, rotate-keys, key, keys renew, keys rotation, keys roll, keys create, token rotate",
        Advises(&[
            (
                "To replace the token, ticket, webhook or backup key, name it as in",
                "rowctl keys rotate ticket",
            ),
            ("To list the keys", "rowctl keys list"),
        ]),
    ),
    (
        "renew, cert rotate, certs renew, certs rotate",
        Advises(&[
            (
                "To renew and distribute the certificates",
                "rowctl cluster apply --renew-certificates",
            ),
            ("Without a cluster file", "rowctl cert renew --all"),
        ]),
    ),
    (
        "logs, log, log tail, node logs, node log, cluster logs",
        Advises(&[
            (
                "A server logs to the journal of its machine",
                "journalctl -u rowlock-node -u rowlock-api",
            ),
            ("A playground logs to files", "tail data/playground/*.log"),
            ("To collect the nodes' recent log lines", "rowctl debug bundle"),
            ("To make nodes log more", "rowctl log-level debug --for 10m"),
            ("To see the entries of a shard's Raft log", "rowctl log show SHARD"),
        ]),
    ),
    ("debug zip, bundle", Advises(&[("To collect data for a bug report", "rowctl debug bundle")])),
    ("events, event ls, events list, get events, list events", Runs("event list")),
    ("event unpause", Advises(&[("To end a pause", "rowctl event resume EVENT")])),
    (
        "orders, bookings, order list, order show, ticket",
        Advises(&[
            ("To list the orders of an event", "rowctl booking list EVENT"),
            ("To show one, by its reference or a ticket's id", "rowctl booking show REFERENCE"),
        ]),
    ),
    (
        "get, list, describe",
        Advises(&[
            ("To see nodes, shards and API servers", "rowctl status"),
            ("To look for faults", "rowctl doctor"),
        ]),
    ),
];

#[derive(Debug)]
pub enum Refusal {
    /// The parser's error, or its help or version.
    Parser(clap::Error),
    Advice(String),
}

/// Parses a command line, which begins with the program's name.
pub fn parse(arguments: &[OsString]) -> Result<ArgMatches, Refusal> {
    let rowctl = super::command();
    let error = match rowctl.clone().try_get_matches_from(arguments) {
        Err(error) if error.use_stderr() => error,
        parsed => return parsed.map_err(Refusal::Parser),
    };

    let line = Line::read(&rowctl, arguments);
    let Some((guess, answer)) = line.guess(&rowctl) else { return Err(Refusal::Parser(error)) };
    match answer {
        Advises(steps) => Err(line.advice(guess, steps)),
        Runs(command) => {
            match rowctl.try_get_matches_from(line.replaced(arguments, guess, command)) {
                Err(error) if error.use_stderr() => {
                    Err(line
                        .advice(guess, &[("You may mean", format!("rowctl {command}").as_str())]))
                }
                parsed => parsed.map_err(Refusal::Parser),
            }
        }
    }
}

/// The start of a command line, up to its first flag that is not global.
#[derive(Default)]
struct Line {
    words: Vec<String>,
    /// The position of each word among the arguments.
    positions: Vec<usize>,
    /// The global flags with their values, each after a space, quoted for a shell.
    flags: String,
}

impl Line {
    fn read(rowctl: &Command, arguments: &[OsString]) -> Self {
        let is_global = |name: &str| rowctl.get_arguments().any(|it| it.get_long() == Some(name));
        let mut texts = arguments.iter().map(|it| it.to_string_lossy()).enumerate().skip(1);

        let mut line = Self::default();
        while let Some((position, text)) = texts.next() {
            if !text.starts_with('-') {
                line.words.push(text.into_owned());
                line.positions.push(position);
                continue;
            }

            // Every global flag takes a value.
            let flag = text.strip_prefix("--").unwrap_or_default();
            let (name, value) = match flag.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (flag, texts.next().map(|(_, value)| value.into_owned())),
            };
            let Some(value) = value.filter(|_| is_global(name)) else { break };
            line.flags += &format!(" --{name} {}", quoted(&value));
        }
        line
    }

    fn guess(&self, rowctl: &Command) -> Option<(&'static str, Answer)> {
        let (mut command, mut known_words) = (rowctl, 0);
        for word in &self.words {
            let Some(below) = command.find_subcommand(word) else { break };
            (command, known_words) = (below, known_words + 1);
        }

        // A real command with more words has another fault, which the parser explains better.
        let fits = |guess: &str| {
            let count = word_count(guess);
            let is_start = guess.split(' ').eq(self.words.iter().take(count).map(String::as_str));
            is_start && (count > known_words || count == self.words.len())
        };
        all().filter(|(guess, _)| fits(guess)).max_by_key(|(guess, _)| word_count(guess))
    }

    /// Returns the arguments with `command` in place of `guess`.
    fn replaced(&self, arguments: &[OsString], guess: &str, command: &str) -> Vec<OsString> {
        let positions = &self.positions[..word_count(guess)];

        let mut replaced = Vec::new();
        for (position, argument) in arguments.iter().enumerate() {
            if positions.first() == Some(&position) {
                replaced.extend(command.split(' ').map(OsString::from));
            } else if !positions.contains(&position) {
                replaced.push(argument.clone());
            }
        }
        replaced
    }

    fn advice(&self, guess: &str, steps: &[(&str, &str)]) -> Refusal {
        let mut text = format!("rowctl: unknown or incomplete command `{guess}`\n");
        for (purpose, command) in steps {
            let flags = if command.starts_with("rowctl ") { self.flags.as_str() } else { "" };
            text += &format!("\n{purpose}:\n  {command}{flags}");
        }
        Refusal::Advice(text + "\n\n`rowctl --help` lists all commands.")
    }
}

/// Returns each guess with its answer.
pub fn all() -> impl Iterator<Item = (&'static str, Answer)> {
    GUESSES.iter().flat_map(|&(guesses, answer)| guesses.split(", ").map(move |it| (it, answer)))
}

fn word_count(guess: &str) -> usize {
    guess.split(' ').count()
}
