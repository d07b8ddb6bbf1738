//! Transcripts of HTTP tests: who sends which request, `=>`, and what the response must be.
//!
//! ```text
//! let held = http!(server, "alice" POST "/bookings" key "k1" {"eventId": event, "seatIds": [seats[0]]}
//!     => 201, .status == "PENDING", .seats len 1, .seats[0].row == "A");
//! http!(server, "bob" GET "/bookings/{held}" => 404 "booking-not-found");
//! http!(browser, POST "/sign-in" from page with "email={email}&password=x" => 401, has "Sign in");
//! check!(held => .totalAmount == 80.0);
//! ```
//!
//! The lines are macros, because most tests also move a clock, inject a fault or read an email between two
//! requests. An unknown word or variable does not compile. A failure names the line, the request, and what was
//! expected and seen.
//!
//! A request has these parts, in this order. Those after the path are optional.
//!
//! | part | forms |
//! |---|---|
//! | caller | a user such as `"alice"` (see `Server::token_of`), `bearer(token)`, `token_in(response)`, or `anyone` |
//! | method | `GET`, `POST` and so on, or `(method)` |
//! | path | `"/events/{event}"` or `("/events/{}", world.event)`, below `/api/v1` unless `root` precedes it |
//! | `Idempotency-Key` | `key "k1"` |
//! | client's address | `peer "192.0.2.1:80"` |
//! | headers | `["accept": "text/html"]` |
//! | body | `{"name": "A"}`, `{..usual_body(), "name": "A"}`, `with json_value`, or `raw bytes` of no content type |
//!
//! A response in a path, such as `{held}` above, stands for its `bookingId` or `id`. A browser has no caller: it
//! keeps cookies, and posts forms with the token of the page after `from`.
//!
//! Expectations are separated by commas. `check!` applies them to an earlier response, a JSON value or a text.
//!
//! | expectation | meaning |
//! |---|---|
//! | `201`, `status code`, `success` | the status; `success` is any 2xx |
//! | `409 "seat-taken"`, `problem(status, code)` | a complete problem document |
//! | `redirects "/orders"` | 303 to this location |
//! | `FIELD == value`, `FIELD != value` | equality as JSON; a missing field is `null` |
//! | `FIELD len 2` | an array of this length |
//! | `FIELD is "object"` | also `"array"`, `"number"`, `"string"` and `"non-empty string"` |
//! | `FIELD has "a"`, `lacks`, `starts`, `ends` | part of a string; `["a", "b"]` checks each |
//! | `FIELD counts {"<li>": 2}` | how often a string has a part |
//! | `FIELD omits "code"` | an object without this member, not even as `null` |
//!
//! `FIELD` is `.seats[0].row`, `.seats[*].row` for the list of all rows, `header["etag"]`, or the whole body as `json`
//! or `text`. Without a field, `has` and `lacks` look at the text.

use std::fmt::{self, Display};

use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::http::{HeaderMap, Method, Request, StatusCode, request, response};
use serde_json::Value;

/// Sends a request with the server's method `send_call`, checks the response, and returns it.
#[macro_export]
macro_rules! http {
    (@text $text:literal) => { &format!($text) };
    (@text ($text:literal, $($argument:tt)+)) => { &format!($text, $($argument)+) };
    (@text $text:expr) => { &$text };
    (@object ..$base:expr, $($members:tt)+) => { $crate::bodies::changed($base, &http!(@object $($members)+)) };
    (@object $($members:tt)*) => { ::serde_json::json!({$($members)*}) };
    (@form) => { "" };
    (@form $fields:tt) => { http!(@text $fields) };
    (@method $method:ident) => { ::axum::http::Method::$method };
    (@method ($method:expr)) => { $method };
    (@route $server:expr, $token:expr, $method:tt root $($rest:tt)+) => {
        http!(@send $server, $token, "", $method $($rest)+)
    };
    (@route $server:expr, $token:expr, $($rest:tt)+) => { http!(@send $server, $token, "/api/v1", $($rest)+) };
    (
        @send $server:expr, $token:expr, $base:literal, $method:tt $path:tt
        $(key $key:tt)? $(peer $peer:tt)? $([$($name:literal: $value:expr),+])?
        $({$($object:tt)*})? $(with $json:expr)? $(=> $($expected:tt)+)?
    ) => {{
        let call = $crate::transcript::Call::new(http!(@method $method), $base, http!(@text $path), $token)
            $(.key(&$key))? $(.peer(http!(@text $peer)))? $($(.header($name, &$value))+)?
            $(.json(&http!(@object $($object)*)))? $(.json(&::serde_json::json!($json)))?;
        check!($server.send_call(call).await => $($($expected)+)?)
    }};
    (
        @send $server:expr, $token:expr, $base:literal, $method:tt $path:tt
        $(key $key:tt)? $(peer $peer:tt)? $([$($name:literal: $value:expr),+])?
        raw $bytes:expr $(=> $($expected:tt)+)?
    ) => {{
        let call = $crate::transcript::Call::new(http!(@method $method), $base, http!(@text $path), $token)
            $(.key(&$key))? $(.peer(http!(@text $peer)))? $($(.header($name, &$value))+)?;
        check!($server.send_call(call.raw($bytes)).await => $($($expected)+)?)
    }};
    ($browser:expr, GET $path:tt $(=> $($expected:tt)+)?) => {
        check!($browser.open(http!(@text $path)).await => $($($expected)+)?)
    };
    ($browser:expr, POST $path:tt from $page:tt $(with $fields:tt)? $(=> $($expected:tt)+)?) => {
        check!($browser.submit(&$page, http!(@text $path), http!(@form $($fields)?)).await => $($($expected)+)?)
    };
    ($server:expr, anyone $($rest:tt)+) => { http!(@route $server, "", $($rest)+) };
    ($server:expr, bearer($token:expr) $($rest:tt)+) => { http!(@route $server, &$token, $($rest)+) };
    ($server:expr, token_in($reply:expr) $($rest:tt)+) => { http!(@route $server, $reply.token(), $($rest)+) };
    ($server:expr, $who:tt $($rest:tt)+) => { http!(@route $server, &$server.token_of(&$who), $($rest)+) };
}

/// Checks a response, a JSON value or a text. A variable is borrowed; any other expression is returned.
#[macro_export]
macro_rules! check {
    // Takes the next expectation.
    (@next $it:ident) => {};
    (@next $it:ident $status:literal $code:literal $(, $($rest:tt)+)?) => {
        check!(@next $it problem($status, $code) $(, $($rest)+)?)
    };
    (@next $it:ident $status:literal $(, $($rest:tt)+)?) => { check!(@next $it status $status $(, $($rest)+)?) };
    (@next $it:ident problem($status:expr, $code:expr) $(, $($rest:tt)+)?) => {
        $it.problem($status, $code);
        check!(@next $it $($($rest)+)?)
    };
    (@next $it:ident status $status:expr $(, $($rest:tt)+)?) => {
        $it.expect_status($it.status == $status, &$status);
        check!(@next $it $($($rest)+)?)
    };
    (@next $it:ident success $(, $($rest:tt)+)?) => {
        $it.expect_status($it.status.is_success(), &"2xx");
        check!(@next $it $($($rest)+)?)
    };
    (@next $it:ident redirects $($rest:tt)+) => { check!(@next $it 303, header["location"] == $($rest)+) };
    (@next $it:ident has $($rest:tt)+) => { check!(@test $it (whole_text()) has $($rest)+) };
    (@next $it:ident lacks $($rest:tt)+) => { check!(@test $it (whole_text()) lacks $($rest)+) };
    (@next $it:ident text $($rest:tt)+) => { check!(@test $it (whole_text()) $($rest)+) };
    (@next $it:ident json $($rest:tt)+) => { check!(@test $it (field("")) $($rest)+) };
    (@next $it:ident header[$name:expr] $($rest:tt)+) => { check!(@test $it (header_field($name)) $($rest)+) };
    (@next $it:ident $(.$name:ident $([$index:tt])*)+ $word:ident $($rest:tt)+) => {
        check!(@test $it (field(concat!($("/", stringify!($name), $("/", stringify!($index),)*)+))) $word $($rest)+)
    };
    (@next $it:ident $(.$name:ident $([$index:tt])*)+ == $($rest:tt)+) => {
        check!(@next $it $(.$name $([$index])*)+ equals $($rest)+)
    };
    (@next $it:ident $(.$name:ident $([$index:tt])*)+ != $($rest:tt)+) => {
        check!(@next $it $(.$name $([$index])*)+ differs $($rest)+)
    };
    // Calls the method of `Field` that the word names.
    (@test $it:ident $field:tt == $($rest:tt)+) => { check!(@test $it $field equals $($rest)+) };
    (@test $it:ident $field:tt != $($rest:tt)+) => { check!(@test $it $field differs $($rest)+) };
    (@test $it:ident ($($field:tt)+) $word:ident $value:tt $(, $($rest:tt)+)?) => {
        {
            use $crate::transcript::Subject as _;
            $it.$($field)+.$word(&::serde_json::json!($value));
        }
        check!(@next $it $($($rest)+)?)
    };
    (@test $it:ident $field:tt $word:ident $value:expr $(, $($rest:tt)+)?) => {
        check!(@test $it $field $word $value $(, $($rest)+)?)
    };
    ($it:ident => $($expected:tt)+) => {{ check!(@next $it $($expected)+); }};
    ($it:expr =>) => { $it };
    ($it:expr => $($expected:tt)+) => {
        // Unlike `let`, this keeps the expression's temporaries alive.
        match $it {
            it => {
                check!(@next it $($expected)+);
                it
            }
        }
    };
}

/// The request of a transcript line.
#[derive(Debug)]
pub struct Call {
    head: Box<request::Builder>,
    body: Body,
    /// The JSON body, for the message of a failure.
    shown: String,
}

impl Call {
    /// An empty token is left out.
    pub fn new(method: Method, base: &str, path: &str, token: &str) -> Self {
        let head = Box::new(Request::builder().method(method).uri(format!("{base}{path}")));
        let call = Self { head, body: Body::empty(), shown: String::new() };
        if token.is_empty() {
            call
        } else {
            call.header("authorization", &format!("Bearer {token}"))
        }
    }

    /// An empty key is left out.
    pub fn key(self, key: &str) -> Self {
        if key.is_empty() { self } else { self.header("idempotency-key", key) }
    }

    pub fn peer(mut self, address: &str) -> Self {
        *self.head =
            self.head.extension(ConnectInfo(address.parse::<std::net::SocketAddr>().unwrap()));
        self
    }

    pub fn header(mut self, name: &str, value: &str) -> Self {
        *self.head = self.head.header(name, value);
        self
    }

    pub fn json(self, body: &Value) -> Self {
        self.json_text(body.to_string())
    }

    pub fn json_text(mut self, body: String) -> Self {
        self.shown = format!(" {body:.500}");
        self.header("content-type", "application/json").raw(body)
    }

    pub fn raw(self, body: impl Into<Body>) -> Self {
        Self { body: body.into(), ..self }
    }

    /// Returns the request, and its description for the message of a failure.
    pub fn into_request(self) -> (Request<Body>, String) {
        let request = self.head.body(self.body).unwrap();
        let line = format!("{} {}{}", request.method(), request.uri(), self.shown);
        (request, line)
    }
}

/// A value that `check!` can examine.
pub trait Subject {
    fn whole_text(&self) -> Field;

    fn header_field(&self, name: &str) -> Field {
        panic!("only a response can have the header {name}")
    }

    fn field(&self, pointer: &str) -> Field {
        panic!("a text has no field {pointer}")
    }
}

/// Follows a JSON pointer, in which `*` stands for each item of an array.
fn select(value: &Value, pointer: &str) -> Value {
    let Some((list, rest)) = pointer.split_once("/*") else {
        return value.pointer(pointer).cloned().unwrap_or_default();
    };
    let items = value.pointer(list).and_then(Value::as_array);
    items.map_or(Value::Null, |items| items.iter().map(|item| select(item, rest)).collect())
}

impl Subject for str {
    fn whole_text(&self) -> Field {
        Field { name: "text".to_owned(), seen: self.into(), context: String::new() }
    }
}

impl Subject for Value {
    fn whole_text(&self) -> Field {
        self.field("")
    }

    fn field(&self, pointer: &str) -> Field {
        let seen = select(self, pointer);
        Field { name: format!("json{pointer}"), seen, context: self.to_string() }
    }
}

impl Subject for Reply {
    fn header_field(&self, name: &str) -> Field {
        let seen = self.headers.get(name).map(|value| value.to_str().unwrap()).into();
        Field { name: format!("header {name}"), seen, context: self.exchange() }
    }

    fn whole_text(&self) -> Field {
        Field { context: format!("{} => {}", self.request, self.status), ..self.text.whole_text() }
    }

    fn field(&self, pointer: &str) -> Field {
        Field {
            name: format!("json{pointer}"),
            seen: select(&self.json, pointer),
            context: self.exchange(),
        }
    }
}

/// Response to a request.
#[derive(Debug)]
pub struct Reply {
    /// The request, for the message of a failure.
    pub request: String,
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub text: String,
    pub json: Value,
}

impl Reply {
    pub fn new(request: String, head: response::Parts, body: &[u8]) -> Self {
        let text = crate::pdf::readable(body);
        let json = serde_json::from_str(&text).unwrap_or(Value::Null);
        Self { request, status: head.status, headers: head.headers, text, json }
    }

    pub fn header(&self, name: &str) -> &str {
        self.headers[name].to_str().unwrap()
    }
    pub fn at(&self, pointer: &str) -> &Value {
        self.json.pointer(pointer).unwrap_or(&Value::Null)
    }
    pub fn text_at(&self, pointer: &str) -> &str {
        self.at(pointer).as_str().unwrap_or("")
    }
    #[track_caller]
    pub fn list(&self, pointer: &str) -> &[Value] {
        self.at(pointer).as_array().expect(&self.text)
    }

    /// Returns the strings at a pointer such as `/seats/*/id`.
    #[track_caller]
    pub fn texts(&self, pointer: &str) -> Vec<String> {
        serde_json::from_value(select(&self.json, pointer)).expect(&self.text)
    }

    /// Returns the id of the booking or other resource that the response describes.
    #[track_caller]
    pub fn id(&self) -> String {
        self.only_one_of(&["/bookingId", "/id"]).to_owned()
    }

    /// Returns the token of a session, of a guest's order, or of an API key.
    #[track_caller]
    pub fn token(&self) -> &str {
        self.only_one_of(&["/accessToken", "/orderToken", "/key"])
    }

    #[track_caller]
    fn only_one_of(&self, pointers: &[&str]) -> &str {
        let found: Vec<_> = pointers.iter().filter_map(|it| self.at(it).as_str()).collect();
        assert!(found.len() == 1, "expected one of {pointers:?}\n{}", self.exchange());
        found[0]
    }

    fn exchange(&self) -> String {
        format!("{} => {} {}", self.request, self.status, self.text)
    }

    #[track_caller]
    pub fn expect_status(&self, holds: bool, expected: &dyn Display) {
        assert!(holds, "expected status {expected}, saw {}\n{}", self.status, self.exchange());
    }

    /// Asserts a problem document of this status and code.
    #[track_caller]
    pub fn problem(&self, status: u16, code: &str) {
        check!(self => status status, header["content-type"] == "application/problem+json");
        check!(self => .code == code, .status == status);
        check!(self => .type is "non-empty string", .title is "non-empty string", .detail is "non-empty string");
    }
}

/// Writes the id, for use in a path.
impl Display for Reply {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.id())
    }
}

/// A value that was seen. Each public method is a word of the format.
#[derive(Debug)]
pub struct Field {
    name: String,
    seen: Value,
    context: String,
}

impl Field {
    #[track_caller]
    pub fn equals(&self, expected: &Value) {
        self.require(self.seen == *expected, "==", expected);
    }

    #[track_caller]
    pub fn differs(&self, expected: &Value) {
        self.require(self.seen != *expected, "!=", expected);
    }

    #[track_caller]
    pub fn len(&self, expected: &Value) {
        self.require(self.seen.as_array().is_some_and(|it| *expected == it.len()), "len", expected);
    }

    #[track_caller]
    pub fn is(&self, expected: &Value) {
        let holds = match expected.as_str() {
            Some("object") => self.seen.is_object(),
            Some("array") => self.seen.is_array(),
            Some("number") => self.seen.is_number(),
            Some("string") => self.seen.is_string(),
            Some("non-empty string") => self.seen.as_str().is_some_and(|it| !it.is_empty()),
            _ => panic!("unknown type {expected}"),
        };
        self.require(holds, "is", expected);
    }

    #[track_caller]
    pub fn has(&self, expected: &Value) {
        self.require_each("has", expected, |text, part| text.contains(part));
    }

    #[track_caller]
    pub fn lacks(&self, expected: &Value) {
        self.require_each("lacks", expected, |text, part| !text.contains(part));
    }

    #[track_caller]
    pub fn starts(&self, expected: &Value) {
        self.require_each("starts", expected, |text, part| text.starts_with(part));
    }

    #[track_caller]
    pub fn ends(&self, expected: &Value) {
        self.require_each("ends", expected, |text, part| text.ends_with(part));
    }

    #[track_caller]
    pub fn omits(&self, name: &Value) {
        self.require(
            self.seen.as_object().is_some_and(|it| it.keys().all(|key| name != key)),
            "omits",
            name,
        );
    }

    #[track_caller]
    pub fn counts(&self, expected: &Value) {
        for (part, count) in expected.as_object().expect("parts and their counts") {
            let holds = self.seen.as_str().is_some_and(|it| *count == it.matches(part).count());
            self.require(holds, "counts", expected);
        }
    }

    #[track_caller]
    fn require_each(&self, word: &str, parts: &Value, test: fn(&str, &str) -> bool) {
        for part in parts.as_array().map_or(std::slice::from_ref(parts), Vec::as_slice) {
            let texts = self.seen.as_str().zip(part.as_str());
            self.require(texts.is_some_and(|(text, part)| test(text, part)), word, part);
        }
    }

    #[track_caller]
    fn require(&self, holds: bool, word: &str, expected: &Value) {
        let Self { name, seen, context } = self;
        assert!(holds, "expected {name} {word} {expected}, saw {seen}\n{context}");
    }
}
