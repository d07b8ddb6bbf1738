//! The generated pages of the manual's reference are up to date. The page of `rowctl` is checked in its own crate.

mod grpc;
mod limits;
pub(crate) mod metrics;
mod page;

use clap::{Command, CommandFactory as _};
use rowlock_proto::ErrorCode;

/// Returns the lines of a source file that are not comments, each with the comment directly above it.
fn commented_lines(source: &str, marker: &str) -> Vec<(String, String)> {
    let mut lines = Vec::new();
    let mut comment = String::new();
    for line in source.lines().map(str::trim) {
        match line.strip_prefix(marker) {
            Some(text) => comment += text,
            None => lines.push((line.to_owned(), std::mem::take(&mut comment))),
        }
    }
    lines
}

#[test]
fn settings_page_matches_command_lines() {
    let flags = |mut command: Command| {
        command.build();
        page::arguments(command.get_arguments())
    };
    let node = flags(rowlock_node::args::Args::command());
    let api = flags(rowlock_api_server::config::Config::command());
    page::check("settings.md", &[("rowlock-node", node), ("rowlock-api", api)]);
}

#[test]
fn errors_page_matches_error_codes() {
    let lines = commented_lines(&page::read("proto/src/error_code.rs"), "///");
    let mut codes = ErrorCode::ALL.to_vec();
    codes.sort_by_key(|code| code.as_str());
    let rows = codes.into_iter().map(|code| {
        let start = format!("{code:?} = ");
        let (_, comment) = lines.iter().find(|(line, _)| line.starts_with(&start)).unwrap();
        let meaning = format!("{}.{comment}", code.title());
        [format!("`{code}`"), code.http_status().to_string(), code.number().to_string(), meaning]
    });
    page::check(
        "errors.md",
        &[("codes", page::table(["code", "HTTP", "number", "meaning"], rows))],
    );
}

#[test]
fn openapi_file_matches_routes() {
    page::check_file("openapi.json", &format!("{:#}\n", api_routes::openapi::openapi()));
}

#[test]
fn engine_document_file_matches_routes() {
    page::check_file(
        "openapi-engine.json",
        &format!("{:#}\n", api_routes::openapi::engine_document()),
    );
}
