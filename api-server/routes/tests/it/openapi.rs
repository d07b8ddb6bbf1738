use rowlock_api_server_routes::openapi::{EXAMPLES, IDEMPOTENCY_KEY, NON_HTTP_CODES, openapi};
use rowlock_proto::ErrorCode;
use serde_json::{Map, Value};

#[test]
fn every_error_is_a_problem_document_and_every_example_is_used() {
    let document = openapi();
    let (text, mut operations) = (document.to_string(), Vec::new());
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            for (status, response) in operation["responses"].as_object().unwrap() {
                let is_problem = response["content"].get("application/problem+json").is_some();
                assert_eq!(is_problem, status.as_str() >= "400", "{method} {path} {status}");
            }
            operations.push(format!("{} {path}", method.to_uppercase()));
        }
    }
    let examples: Map<String, Value> = serde_json::from_str(EXAMPLES).unwrap();
    for name in examples.keys() {
        let part = name.trim_matches(['{', '}']);
        let is_part = part != name && text.contains(&format!("\"name\":\"{part}\""));
        let is_response = text.contains(&format!("#/components/schemas/{name}\""));
        assert!(is_part || is_response || operations.contains(name), "{name} is of nothing");
    }
}

/// Finds error codes among the hyphenated words of each response's description.
#[test]
fn every_error_code_is_listed_and_documented_under_its_status() {
    let document = openapi();
    let codes = &document["components"]["schemas"]["ProblemDocument"]["properties"]["code"];
    let codes = codes["x-codes"].as_object().unwrap();
    assert_eq!(codes.len(), ErrorCode::ALL.len() - NON_HTTP_CODES.len());
    let is_part = |it: char| it.is_ascii_lowercase() || it == '-';
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            for (status, response) in operation["responses"].as_object().unwrap() {
                let description = response["description"].as_str().unwrap();
                for word in description.split(|it| !is_part(it)).filter(|it| it.contains('-')) {
                    let Some(code) = codes.get(word) else { continue };
                    let detail = format!("{method} {path} has {word} at {status}");
                    assert_eq!(code["status"].to_string(), *status, "{detail}");
                }
            }
        }
    }
}

#[test]
fn idempotency_key_documents_what_a_repeat_answers_and_how_long_it_lasts() {
    for path in ["/bookings", "/events/{eventId}/scans"] {
        let parameters = openapi()["paths"][path]["post"]["parameters"].as_array().unwrap();
        let key = parameters.iter().find(|it| it["name"] == IDEMPOTENCY_KEY).unwrap();
        let text = key["description"].as_str().unwrap();
        assert!(text.contains("as that is now") && text.contains("24 hours"), "{text}");
    }
    let scans = &openapi()["paths"]["/events/{eventId}/scans"]["post"]["description"];
    assert!(scans.as_str().unwrap().contains("`admitted: 0`"), "{scans}");
}

#[test]
fn status_503_documents_unknown_outcome_only_for_writes() {
    let description = |method: &str, path: &str| {
        let response = &openapi()["paths"][path][method]["responses"]["503"];
        response["description"].as_str().unwrap().to_owned()
    };
    let of_read = description("get", "/bookings/{bookingId}");
    assert!(!of_read.contains("unknown-outcome"), "{of_read}");
    let of_write = description("post", "/bookings");
    assert!(of_write.contains("unknown-outcome") && of_write.contains("same Idempotency-Key"));
    assert!(
        description("post", "/bookings/{bookingId}/payment").starts_with("payment-provider-down")
    );
    for item in openapi()["paths"].as_object().unwrap().values() {
        for operation in item.as_object().unwrap().values() {
            assert!(operation["responses"].get("504").is_none());
        }
    }
}
