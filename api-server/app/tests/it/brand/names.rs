//! Tests of `src/brand/names.rs`.

use rowlock_api_server_app::brand::names::normal_host;

#[test]
fn each_host_name_has_one_spelling() {
    assert_eq!(normal_host("Tickets.Example.ORG.").unwrap(), "tickets.example.org");
    assert_eq!(normal_host("bühne.example").unwrap(), "xn--bhne-0ra.example");
    let wrong = ["", "localhost", "127.0.0.1", "0x7f.0x1", "[::1]", "a..example", "-a.example"];
    let urls = ["https://a.example", "a.example/", "a.example:80", "*.a.example", "a b.example"];
    for text in wrong.into_iter().chain(urls) {
        assert_eq!(normal_host(text), None, "{text}");
    }
}
