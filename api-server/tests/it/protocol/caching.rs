//! A cacheable answer has the same `Vary` and `ETag` with and without gzip, to HEAD, and as a 304.

use axum::http::{Method, StatusCode};
use image::ImageFormat;

use super::compression::arena;
use crate::harness::{Reply, Server};
use crate::support::brands::halves;

const OF_API: Option<&str> = Some("authorization, accept, accept-encoding");
const OF_FILE: Option<&str> = Some("accept-encoding");

async fn ask(server: &Server, method: Method, path: &str, encoding: &str, tag: &str) -> Reply {
    http!(server, anyone (method) root path ["accept-encoding": encoding, "if-none-match": tag])
}

fn header<'a>(reply: &'a Reply, name: &str) -> Option<&'a str> {
    assert!(reply.headers.get_all(name).iter().count() <= 1, "{}: {name}", reply.request);
    reply.headers.get(name).map(|value| value.to_str().unwrap())
}

fn cache_headers(reply: &Reply) -> [Option<&str>; 3] {
    ["vary", "etag", "cache-control"].map(|name| header(reply, name))
}

/// Asks for `path` in every way, and returns true if it was compressed for a caller that accepts gzip.
async fn check_path(server: &Server, path: &str, vary: Option<&str>) -> bool {
    let other_tag = "\"other\"";
    let plain = ask(server, Method::GET, path, "identity", other_tag).await;
    assert_eq!(plain.status, StatusCode::OK, "{path}");
    assert_eq!(header(&plain, "vary"), vary, "{path}");

    // `If-None-Match` compares weakly, so the strong form of the tag matches too.
    let tag = plain.header("etag");
    let strong_tag = tag.strip_prefix("W/").expect(path);

    let mut is_compressed = false;
    for encoding in ["identity", "gzip"] {
        let get = ask(server, Method::GET, path, encoding, other_tag).await;
        let head = ask(server, Method::HEAD, path, encoding, other_tag).await;
        assert_eq!(cache_headers(&get), cache_headers(&plain), "{path} {encoding}");
        assert_eq!(cache_headers(&head), cache_headers(&plain), "HEAD {path} {encoding}");
        for name in ["content-encoding", "content-length"] {
            assert_eq!(header(&head, name), header(&get, name), "HEAD {path} {encoding}");
        }
        is_compressed = header(&get, "content-encoding") == Some("gzip");

        for known in [tag, strong_tag] {
            let unchanged = ask(server, Method::GET, path, encoding, known).await;
            assert_eq!(unchanged.status, StatusCode::NOT_MODIFIED, "{path} {encoding} {known}");
            assert_eq!(cache_headers(&unchanged), cache_headers(&plain), "304 {path} {encoding}");
            assert_eq!(header(&unchanged, "content-encoding"), None, "304 {path} {encoding}");
        }
    }
    is_compressed
}

#[tokio::test]
async fn answers_about_events_have_the_same_cache_headers_in_every_form() {
    let server = Server::new();
    let event = arena(&server, 1).await;
    http!(server, "organiser" POST "/events/{event}/queue" {} => 201);
    let details = http!(server, anyone GET "/events/{event}" => 200);
    let state = http!(server, "organiser" GET "/events/{event}/seats/state" => 200);
    let (venue, map) = (details.text_at("/venue/id"), state.text_at("/seatMapHash"));

    for (path, vary, is_compressed) in [
        ("/api/v1/events/search?q=nothing".to_owned(), OF_API, false),
        (format!("/api/v1/events/{event}"), OF_API, false),
        (format!("/api/v1/events/{event}/queue"), OF_API, false),
        (format!("/api/v1/events/{event}/seat-map?map={map}"), OF_API, true),
        (format!("/api/v1/venues/{venue}"), OF_API, false),
        (format!("/api/v1/venues/{venue}/seat-map"), OF_API, true),
        (format!("/api/v1/venues/{venue}/seat-map?format=svg"), OF_API, false),
        (format!("/events/{event}/hall/{map}"), OF_FILE, true),
    ] {
        assert_eq!(check_path(&server, &path, vary).await, is_compressed, "{path}");
    }
}

#[tokio::test]
async fn files_have_the_same_cache_headers_in_every_form() {
    let server = Server::new();
    for path in ["/desk/", "/embed.js", "/tickets-worker.js", "/web/shared/rowlock.css"] {
        assert!(check_path(&server, path, OF_FILE).await, "{path}");
    }

    let poster = halves(64, 32, ImageFormat::Jpeg);
    let uploaded = http!(server, "organiser" POST "/pictures" raw poster);
    let picture = uploaded.text_at("/url").strip_prefix("https://shop.example").unwrap();
    for path in [picture, "/web/door/icon-180.png"] {
        assert!(!check_path(&server, path, None).await, "{path}");
    }
}
