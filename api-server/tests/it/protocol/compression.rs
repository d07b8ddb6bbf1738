//! Large answers are compressed, except pages whose size could reveal a form token.

use std::io::Read as _;

use serde_json::json;

use crate::harness::Server;

/// Returns an event in a hall whose sections have 1,000 seats each.
pub(super) async fn arena(server: &Server, sections: u32) -> String {
    let seat = |id: String, number: u32| {
        let position = json!({"x": number * 30, "y": 0});
        json!({"seat_guid": id, "seat_number": (number + 1).to_string(), "category": "Balcony", "position": position})
    };
    let row = |zone: u32, row: u32| {
        let seats = Vec::from_iter((0..50).map(|it| seat(format!("{zone}-{row}-{it}"), it)));
        json!({"position": {"x": 0, "y": row * 30}, "row_number": (row + 1).to_string(), "seats": seats})
    };
    let zone = |zone: u32| {
        let rows = Vec::from_iter((0..20).map(|it| row(zone, it)));
        json!({"name": format!("Block {zone}"), "position": {"x": 0, "y": zone * 700}, "rows": rows})
    };
    let plan = json!({
        "name": "Arena", "categories": [{"name": "Balcony", "color": "#2196F3"}],
        "zones": Vec::from_iter((0..sections).map(zone)), "size": {"width": 1_600, "height": 14_000},
    });
    let venue = http!(server, "organiser" POST "/venues"
        {"name": "Arena", "city": "New York", "country": "US", "seatMap": plan} => 201);
    server.event_with(&venue.id(), json!({"prices": {"Balcony": 80}})).await
}

/// Returns the answer's body as it is sent, if it is compressed.
async fn compressed(url: String, headers: &[(&str, &str)]) -> Option<axum::body::Bytes> {
    let request =
        crate::support::http().build().unwrap().get(url).header("accept-encoding", "gzip");
    let request =
        headers.iter().fold(request, |request, &(name, value)| request.header(name, value));
    let answer = request.send().await.unwrap().error_for_status().unwrap();
    answer.headers().get("content-encoding").filter(|it| *it == "gzip")?;
    assert!(answer.headers()["vary"].to_str().unwrap().ends_with("accept-encoding"));
    Some(answer.bytes().await.unwrap())
}

#[tokio::test]
async fn large_lists_are_compressed_but_small_answers_are_not() {
    let server = Server::new();
    let (event, origin) = (arena(&server, 20).await, server.serve().await);
    for (query, bytes_max) in [("", 200_000), ("?section=Block%203", 20_000)] {
        let path = format!("/events/{event}/seats{query}");
        let sent = compressed(format!("{origin}/api/v1{path}"), &[]).await.unwrap();
        assert!(sent.len() < bytes_max, "{} bytes", sent.len());
        let mut text = String::new();
        flate2::bufread::GzDecoder::new(&sent[..]).read_to_string(&mut text).unwrap();
        let plain = http!(server, anyone GET path => 200, header["content-encoding"] == null);
        assert!(text == plain.text, "{path} differs when it is compressed");
    }
    assert_eq!(compressed(format!("{origin}/api/v1/events/{event}"), &[]).await, None);
    let page = http!(server, anyone GET root "/events/{event}" => 200, has "1,000 available");
    assert!(page.text.len() < 20_000, "{} bytes", page.text.len());
}

#[tokio::test]
async fn large_page_is_compressed_unless_another_site_could_probe_its_secrets() {
    let server = Server::new();
    let (event, origin) = (arena(&server, 1).await, server.serve().await);
    let (cookie, from) = (("cookie", "a=b"), |site| ("sec-fetch-site", site));
    for (query, headers, is_compressed) in [
        ("?code=guess", vec![from("cross-site")], true),
        ("", vec![cookie, from("same-origin")], true),
        ("", vec![cookie, from("none")], true),
        ("?code=guess", vec![cookie, from("same-origin")], false),
        ("", vec![cookie, from("same-site")], false),
        ("", vec![cookie, from("cross-site")], false),
        ("", vec![cookie], false),
    ] {
        let sent = compressed(format!("{origin}/events/{event}{query}"), &headers).await;
        assert_eq!(sent.is_some(), is_compressed, "{query} {headers:?}");
        assert!(sent.is_none_or(|sent| sent.len() < 40_000));
    }
}
