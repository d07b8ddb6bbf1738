//! Decoders of data from a disk, the network or a file, as functions that must survive any input.
//!
//! - [`store`]: what the log, the state, the feed and snapshots hold
//! - [`wire`]: what clients and nodes send one another
//! - [`http`]: bodies of requests, webhooks of payment providers
//! - [`files`]: seating plans, tickets, tokens, archives, histories
//! - [`backups`]: the manifest of a backup
//! - [`tables`]: lists of orders, guests, subscribers and events; workbooks
//! - [`text`]: settings, query strings, headers, ids, secrets, values of fields
//! - [`replies`]: what brokers and nodes answer to `rowctl`
//!
//! Invariants:
//! - A target takes any input without a panic, and says if it was valid.
//! - A valid input is encoded to the same bytes if its format has one form, and to an equal value if it has several.

mod backups;
mod files;
mod http;
mod replies;
mod store;
mod tables;
mod text;
mod wire;

use super::mutate::Form;

/// Result of a check: true if the input was sound; an error if the decoder is wrong.
pub(super) type Checked = Result<bool, String>;

/// A decoder.
#[derive(Clone, Copy, Debug)]
pub(super) struct Target {
    pub(super) name: &'static str,
    pub(super) form: Form,
    /// Inputs to begin with. Invalid ones are left out.
    pub(super) seeds: fn() -> Vec<Vec<u8>>,
    pub(super) check: fn(&[u8]) -> Checked,
}

const fn bytes(
    name: &'static str,
    seeds: fn() -> Vec<Vec<u8>>,
    check: fn(&[u8]) -> Checked,
) -> Target {
    Target { name, form: Form::Bytes, seeds, check }
}

/// `scripts/system/libfuzzer` takes each string in this list for the name of a target.
pub(super) const ALL: &[Target] = &[
    bytes("entry", store::entries, store::entry),
    bytes("raft-values", store::raft_values, store::raft_value),
    bytes("commands", store::batches, store::batch),
    bytes("changes", store::feeds, store::changes),
    bytes("state", store::states, store::state),
    bytes("snapshot", store::chunks, store::chunk),
    bytes("seat-map", store::maps, store::map),
    bytes("wal", store::logs, store::log),
    bytes("command-call", wire::commands, wire::command),
    bytes("query-call", wire::queries, wire::query),
    bytes("feed-messages", wire::changes, wire::change),
    bytes("raft-messages", wire::frames, wire::frame),
    Target { name: "http-body", form: Form::Json, seeds: http::bodies, check: http::body },
    Target {
        name: "notice",
        form: Form::Json,
        seeds: http::provider_webhooks,
        check: http::notice,
    },
    bytes("signature", http::signatures, http::signed),
    Target { name: "plan", form: Form::Json, seeds: files::plans, check: files::plan },
    Target {
        name: "companion",
        form: Form::Json,
        seeds: files::companions,
        check: files::companion,
    },
    bytes("seat-list", files::lists, files::list),
    bytes("ticket", files::tickets, files::ticket),
    bytes("token", files::tokens, files::token),
    bytes("archive", files::archives, files::archive),
    Target {
        name: "history",
        form: Form::JsonLines,
        seeds: files::histories,
        check: files::history,
    },
    Target {
        name: "manifest",
        form: Form::Json,
        seeds: backups::manifests,
        check: backups::manifest,
    },
    bytes("table-encoding", tables::encoded_tables, tables::encoded_table),
    bytes("cell", tables::cells, tables::cell),
    bytes("order-list", tables::order_lists, tables::order_list),
    bytes("people-list", tables::people_lists, tables::people_list),
    bytes("schedule", tables::schedules, tables::schedule),
    bytes("workbook", tables::sheets, tables::sheet),
    bytes("setting", text::settings, text::setting),
    bytes("join-token", text::join_tokens, text::join_token),
    bytes("query-string", text::query_strings, text::query_string),
    bytes("headers", text::header_lists, text::header_list),
    bytes("id", text::ids, text::id),
    bytes("secret", text::secrets, text::secret),
    bytes("field", text::fields, text::field),
    bytes("scram", replies::logins, replies::login),
    bytes("metrics", replies::metric_pages, replies::metric_page),
];

/// Returns an error if a property does not hold.
fn must(holds: bool, what: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(what.to_owned()) }
}

/// A parser of text, which returns true if it accepts the text.
type Parser = fn(&str) -> bool;

/// Gives the input to all parsers, also after one has accepted it.
fn any_accepts(parsers: &[Parser], input: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(input) else { return false };
    let mut is_accepted = false;
    for parser in parsers {
        is_accepted |= parser(text);
    }
    is_accepted
}

fn texts(seeds: &[&str]) -> Vec<Vec<u8>> {
    seeds.iter().map(|seed| seed.as_bytes().to_vec()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_target_has_sound_inputs_to_begin_with() {
        for Target { name, seeds, check, .. } in ALL {
            let sound = seeds().iter().filter(|seed| check(seed) == Ok(true)).count();
            assert!(sound > 0, "{name}");
        }
    }
}
