//! A real browser for pages that are made by scripts: Chromium, driven by its DevTools protocol. What a test does here
//! is what people do: it looks for words on the page, and clicks or taps in the middle of them.

use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::{SinkExt as _, StreamExt as _};
use rowlock_testing::Process;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream};

use crate::harness::{Server, TIMEOUT};

/// Value of a script that ended because the browser went on to another page.
const LEFT: &str = "left";
/// Variable with the address of a Chromium that all tests share. `.ci/servers/with-browser` sets it.
const SHARED: &str = "ROWLOCK_BROWSER";
/// Variable that names a folder for pictures of the pages, if somebody wants to look at them.
const PICTURES: &str = "ROWLOCK_PICTURES";
/// Variable that asks for each picture on the other screen, too.
const BOTH_SCREENS: &str = "ROWLOCK_BOTH_SCREENS";
const AXE: &str = include_str!("../fixtures/axe-core/axe.min.js");

/// Finds elements as people do: by words that can be seen or heard, in the embed and in the open dialog if there is one.
const FIND: &str = r#"
(() => {
  const squeeze = (text) => (text ?? "").replace(/\s+/g, " ").trim();
  const root = () => document.querySelector("rowlock-event")?.shadowRoot?.querySelector(".embed") ?? document;
  const scope = () => [...root().querySelectorAll("dialog[open]")].at(-1) ?? root();
  const shown = (element) => element.checkVisibility({ visibilityProperty: true });
  const closest = (all, words, text) =>
    all.find((it) => text(it) === words) ?? all.find((it) => text(it).startsWith(words));
  const control = (words) => {
    const label = closest([...scope().querySelectorAll("label, [aria-label]")].filter(shown), words,
      (it) => squeeze(it.getAttribute("aria-label") ?? it.textContent));
    return label?.control ?? label;
  };
  const target = (words) => {
    const all = [...scope().querySelectorAll("a, button, summary, label")].filter((it) => shown(it) && !it.disabled);
    return closest(all, words, (it) => squeeze(it.getAttribute("aria-label") ?? it.innerText));
  };
  return {
    text: () => (root().body ?? root()).innerText,
    sees: (words) => squeeze((scope().body ?? scope()).innerText).includes(words),
    // The middle of the element, once the page is loaded and nothing else covers it.
    middle(words) {
      const element = target(words);
      if (document.readyState !== "complete" || !element || element.getAttribute("aria-busy")) return null;
      element.scrollIntoView({ block: "center", behavior: "instant" });
      const { left, top, width, height } = element.getBoundingClientRect();
      const [x, y] = [left + width / 2, top + height / 2];
      const there = element.getRootNode().elementFromPoint(x, y);
      return there && (element.contains(there) || there.contains(element)) ? [x, y] : null;
    },
    fill(words, value) {
      const input = control(words);
      if (!input || !("value" in input)) return false;
      input.focus();
      if (input.tagName === "SELECT") {
        const option = [...input.options].find((it) => squeeze(it.textContent).startsWith(value));
        if (!option) return false;
        input.value = option.value;
      } else input.value = value;
      for (const kind of ["input", "change"]) input.dispatchEvent(new Event(kind, { bubbles: true }));
      return true;
    },
  };
})()"#;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Screen {
    Desktop,
    /// With fingers.
    Phone,
}

impl Screen {
    const fn size(self) -> (u32, u32) {
        match self {
            Self::Desktop => (1280, 860),
            Self::Phone => (390, 844),
        }
    }
}

/// A Chromium process, which ends when this is dropped.
struct Chromium {
    address: String,
    _process: Process,
    _profile: tempfile::TempDir,
}

impl Chromium {
    async fn start(options: &[&str]) -> Self {
        let profile = tempfile::tempdir().unwrap();
        let mut process = Process::start(
            Command::new("../.ci/servers/browser").arg(profile.path()).args(options),
        );
        let address_in = |log: &str| {
            Some(log.split_once("DevTools listening on ")?.1.split_once('\n')?.0.to_owned())
        };
        let output = process.until(async |it| address_in(&it.stderr).is_some()).await;
        let address = address_in(&output.stderr).unwrap();
        Self { address, _process: process, _profile: profile }
    }
}

/// A tab with cookies and storage of its own. It closes when this is dropped.
pub(crate) struct Browser {
    screen: Screen,
    socket: WebSocketStream<MaybeTlsStream<TcpStream>>,
    /// The id of the browser context, which separates this tab from those of other tests.
    context: Value,
    session: Option<String>,
    /// The session of a second tab with the same cookies.
    other_tab: Option<String>,
    calls: u64,
    /// Errors of the page's scripts.
    complaints: Vec<String>,
    pictures: u32,
    _chromium: Option<Chromium>,
}

impl Browser {
    /// Opens a tab in the shared Chromium, or in a new one if there is none.
    pub(crate) async fn start(screen: Screen) -> Self {
        match std::env::var(SHARED) {
            Ok(address) => Self::connect(screen, &address).await,
            Err(_) => Self::with(screen, &[]).await,
        }
    }

    /// Opens the server's desk as the organiser.
    pub(crate) async fn at_desk(server: &Server, screen: Screen) -> Self {
        let mut page = Self::start(screen).await;
        let token = server.token_of("organiser");
        page.open(&format!("{}/desk/#token={token}", server.serve().await)).await;
        page
    }

    /// Opens a page of the desk, such as `/events`, as a member of an organisation.
    pub(crate) async fn at_desk_as(server: &Server, who: &str, path: &str) -> Self {
        let mut page = Self::start(Screen::Desktop).await;
        let token = server.token_of(who);
        page.open(&format!("{}/desk/#token={token}", server.serve().await)).await;
        page.see("Shifts").await;
        page.run(&format!("location.hash = '#{path}'")).await;
        page
    }

    /// Opens a tab in a new Chromium with these options.
    pub(crate) async fn with(screen: Screen, options: &[&str]) -> Self {
        let chromium = Chromium::start(options).await;
        let browser = Self::connect(screen, &chromium.address).await;
        Self { _chromium: Some(chromium), ..browser }
    }

    async fn connect(screen: Screen, address: &str) -> Self {
        let (socket, _) = tokio_tungstenite::connect_async(address).await.expect(address);
        let mut browser = Self {
            screen,
            socket,
            context: Value::Null,
            session: None,
            other_tab: None,
            calls: 0,
            complaints: Vec::new(),
            pictures: 0,
            _chromium: None,
        };
        browser.begin().await;
        browser
    }

    /// Sends a command to the browser context instead of the tab.
    async fn call_context(&mut self, method: &str, mut params: Value) -> Value {
        params["browserContextId"] = self.context.clone();
        let session = self.session.take();
        let result = self.call(method, params).await;
        self.session = session;
        result
    }

    /// Returns the cookies of all sites.
    pub(crate) async fn cookies(&mut self) -> Value {
        self.call_context("Storage.getCookies", json!({})).await["cookies"].take()
    }

    async fn begin(&mut self) {
        let context = self.call("Target.createBrowserContext", json!({"disposeOnDetach": true}));
        self.context = context.await["browserContextId"].take();
        self.open_tab().await;
    }

    /// Goes to the second tab, or back from it.
    pub(crate) async fn switch_tab(&mut self) {
        std::mem::swap(&mut self.session, &mut self.other_tab);
        if self.session.is_none() {
            self.open_tab().await;
        }
        self.call("Page.bringToFront", json!({})).await;
    }

    async fn open_tab(&mut self) {
        let tab = self.call_context("Target.createTarget", json!({"url": "about:blank"})).await;
        let attach = json!({"targetId": tab["targetId"], "flatten": true});
        let attached = self.call("Target.attachToTarget", attach).await;
        self.session = attached["sessionId"].as_str().map(str::to_owned);
        for domain in ["Page", "Runtime", "Log"] {
            self.call(&format!("{domain}.enable"), json!({})).await;
        }
        self.emulate(self.screen).await;
        let phone = self.screen == Screen::Phone;
        self.call("Emulation.setTouchEmulationEnabled", json!({"enabled": phone})).await;
        self.call("Emulation.setLocaleOverride", json!({"locale": "en-GB"})).await;
        // The window of another test must not take the focus.
        self.call("Emulation.setFocusEmulationEnabled", json!({"enabled": true})).await;
    }

    /// Sends a command of the protocol.
    async fn send(&mut self, method: &str, params: Value) {
        self.calls += 1;
        let mut call = json!({"id": self.calls, "method": method, "params": params});
        if let Some(session) = &self.session {
            call["sessionId"] = json!(session);
        }
        self.socket.send(Message::text(call.to_string())).await.unwrap();
    }

    /// Sends a command and returns its result.
    pub(crate) async fn call(&mut self, method: &str, params: Value) -> Value {
        self.send(method, params).await;
        let answer = async {
            loop {
                let message = self.socket.next().await.expect("the browser lives").unwrap();
                let Ok(text) = message.to_text() else { continue };
                let mut told: Value = serde_json::from_str(text).unwrap_or_default();
                if told["id"] == self.calls {
                    if told["error"]["message"] == "Inspected target navigated or closed" {
                        return json!({"result": {"value": LEFT}});
                    }
                    assert!(told["error"].is_null(), "{method}: {}", told["error"]);
                    return told["result"].take();
                }
                self.complaints.extend(complaint(&told));
            }
        };
        tokio::time::timeout(TIMEOUT, answer).await.expect(method)
    }

    pub(crate) async fn open(&mut self, url: &str) {
        self.call("Page.navigate", json!({"url": url})).await;
    }

    /// Loads the page again, and waits until the old one is gone, so that its words are not taken for the new one's.
    pub(crate) async fn reload(&mut self) {
        self.run("window.isReplaced = true; location.reload()").await;
        self.until("the reloaded page", "!window.isReplaced").await;
    }

    /// Runs a script, awaits its promise, and returns the value.
    pub(crate) async fn run(&mut self, script: &str) -> Value {
        let params = json!({"expression": script, "awaitPromise": true, "returnByValue": true});
        let mut done = self.call("Runtime.evaluate", params).await;
        assert!(done["exceptionDetails"].is_null(), "{script}: {}", done["exceptionDetails"]);
        done["result"]["value"].take()
    }

    /// Waits until `script` returns a value that is not empty, and returns that.
    pub(crate) async fn until(&mut self, what: &str, script: &str) -> Value {
        let wait = format!(
            "new Promise((done) => {{ const end = Date.now() + {}; const look = () => {{ \
             const page = {FIND}; const found = (() => {script})(); \
             found || Date.now() > end ? done(found || null) : setTimeout(look, 30); }}; look(); }})",
            TIMEOUT.as_millis() / 4
        );
        let mut found = json!(LEFT);
        while found == LEFT {
            found = self.run(&wait).await;
        }
        if found.is_null() {
            let text = self.run(&format!("{FIND}.text()")).await;
            panic!("{what}: not found in\n{}\n{:?}", text.as_str().unwrap_or(""), self.complaints);
        }
        found
    }

    /// Waits until these words are on the page.
    pub(crate) async fn see(&mut self, words: &str) {
        let sees = format!("page.sees({})", json!(words));
        self.until(words, &sees).await;
    }

    /// Clicks or taps the element with these words, once it stands still. A tap lands on what was last drawn, so a
    /// frame has to come between finding the element and tapping it.
    pub(crate) async fn click(&mut self, words: &str) {
        const LOOKS_MAX: usize = 100;
        let drawn =
            "new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))";
        let find = format!("page.middle({})", json!(words));
        let mut middle = self.until(words, &find).await;
        for _ in 0..LOOKS_MAX {
            self.run(drawn).await;
            let before = std::mem::replace(&mut middle, self.until(words, &find).await);
            if middle == before {
                return self.press(middle[0].as_f64().unwrap(), middle[1].as_f64().unwrap()).await;
            }
        }
        panic!("{words} does not stand still");
    }

    /// Waits until the page is drawn as it is now. Works without scripts, too.
    pub(crate) async fn draw(&mut self) {
        self.call("Page.captureScreenshot", json!({"format": "jpeg", "quality": 1})).await;
    }

    /// Clicks or taps a place on the screen.
    pub(crate) async fn press(&mut self, x: f64, y: f64) {
        if self.screen == Screen::Phone {
            let finger = json!({"type": "touchStart", "touchPoints": [{"x": x, "y": y}]});
            // Waiting for the answer could make it a long press.
            self.send("Input.dispatchTouchEvent", finger).await;
            let lifted = json!({"type": "touchEnd", "touchPoints": []});
            self.call("Input.dispatchTouchEvent", lifted).await;
            return;
        }
        for kind in ["mousePressed", "mouseReleased"] {
            let event = json!({"type": kind, "x": x, "y": y, "button": "left", "clickCount": 1});
            self.call("Input.dispatchMouseEvent", event).await;
        }
    }

    /// Fills the field with this label, or chooses what begins with `value` from its list.
    pub(crate) async fn fill(&mut self, label: &str, value: &str) {
        let fill = format!("page.fill({}, {})", json!(label), json!(value));
        self.until(label, &fill).await;
    }

    /// Grants a permission, such as `videoCapture`, before a page asks for it.
    pub(crate) async fn allow(&mut self, what: &str) {
        self.call_context("Browser.grantPermissions", json!({"permissions": [what]})).await;
    }

    /// Goes from one control to the next until the focus is on the one with these words.
    pub(crate) async fn tab_to(&mut self, words: &str) {
        const STOPS_MAX: usize = 100;
        let focus = "(document.activeElement?.innerText ?? '').trim()";
        for _ in 0..STOPS_MAX {
            self.key("Tab", "", 9).await;
            if self.run(focus).await == words {
                return;
            }
        }
        panic!("the keyboard does not reach {words}");
    }

    /// Types wherever the focus is. All keys bear the same time, so the page sees no pause on a busy computer.
    pub(crate) async fn type_keys(&mut self, text: &str) {
        let typed_at = SystemTime::now();
        for message in text.chars() {
            let (key, code) = match message {
                '\r' => ("Enter".to_owned(), 13),
                message => (message.to_string(), 0),
            };
            self.key_at(&key, &message.to_string(), code, typed_at).await;
        }
    }

    /// Presses a key, which may write `text`.
    pub(crate) async fn key(&mut self, key: &str, text: &str, code: u32) {
        self.key_at(key, text, code, SystemTime::now()).await;
    }

    async fn key_at(&mut self, key: &str, text: &str, code: u32, time: SystemTime) {
        let seconds = time.duration_since(UNIX_EPOCH).unwrap().as_secs_f64();
        for (kind, text) in [("keyDown", text), ("keyUp", "")] {
            let event = json!({
                "type": kind, "key": key, "text": text, "windowsVirtualKeyCode": code, "timestamp": seconds,
            });
            self.call("Input.dispatchKeyEvent", event).await;
        }
    }

    /// Asserts that the page has no serious fault for people who use it by keyboard, by ear or enlarged, and that it is
    /// not wider than the screen. Takes a picture of it, if pictures are wanted.
    pub(crate) async fn check(&mut self, name: &str) {
        // The first words of a page can be seen while the rest is still being parsed.
        self.until("the whole page", "document.readyState !== 'loading'").await;
        if self.run("typeof axe").await == "undefined" {
            self.run(&format!("{AXE}; 0")).await;
        }
        let faults = "axe.run(document, {resultTypes: ['violations']}).then(({violations}) => violations \
                      .filter(({impact}) => ['serious', 'critical'].includes(impact)) \
                      .map(({id, nodes}) => `${id}: ${nodes.map(({html}) => html).join(' ')}`))";
        assert_eq!(self.run(faults).await, json!([]), "{name}");
        let spare = self.run("innerWidth - document.documentElement.scrollWidth").await;
        assert!(spare.as_f64().unwrap() >= 0.0, "{name} is wider than the screen");
        self.picture(name).await;
        assert!(self.complaints.is_empty(), "{name}: {:?}", self.complaints);
    }

    /// Writes down a figure beside the pictures, if they are wanted.
    pub(crate) fn note(&self, text: &str) {
        let Some(folder) = std::env::var_os(PICTURES).map(std::path::PathBuf::from) else { return };
        std::fs::create_dir_all(&folder).unwrap();
        let file = folder.join("figures.txt");
        let before = std::fs::read_to_string(&file).unwrap_or_default();
        std::fs::write(file, format!("{before}{text}\n")).unwrap();
    }

    /// Saves a download of the page's server beside the pictures, if they are wanted.
    pub(crate) async fn keep_download(&mut self, name: &str, path: &str, token: &str) {
        let Some(folder) = std::env::var_os(PICTURES).map(std::path::PathBuf::from) else { return };
        let fetch = format!(
            "fetch({}, {{headers: {{authorization: 'Bearer {token}'}}}}).then((it) => it.arrayBuffer()) \
             .then((it) => [...new Uint8Array(it)])",
            json!(path)
        );
        let bytes: Vec<u8> = serde_json::from_value(self.run(&fetch).await).unwrap();
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join(name), bytes).unwrap();
    }

    async fn picture(&mut self, name: &str) {
        let Some(folder) = std::env::var_os(PICTURES).map(std::path::PathBuf::from) else { return };
        std::fs::create_dir_all(&folder).unwrap();
        self.pictures += 1;
        let file = format!("{:?}-{:02}-{name}", self.screen, self.pictures).to_lowercase();
        self.save_screen(&folder.join(format!("{file}.png"))).await;
        if std::env::var_os(BOTH_SCREENS).is_some() {
            let other = if self.screen == Screen::Phone { Screen::Desktop } else { Screen::Phone };
            self.resize_to(other).await;
            self.save_screen(&folder.join(format!("{file}-on-{other:?}.png").to_lowercase())).await;
            self.resize_to(self.screen).await;
        }
    }

    async fn resize_to(&mut self, screen: Screen) {
        self.emulate(screen).await;
        self.draw().await;
    }

    async fn emulate(&mut self, screen: Screen) {
        let ((width, height), phone) = (screen.size(), self.screen == Screen::Phone);
        let size =
            json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": phone});
        self.call("Emulation.setDeviceMetricsOverride", size).await;
    }

    async fn save_screen(&mut self, file: &std::path::Path) {
        let taken =
            self.call("Page.captureScreenshot", json!({"captureBeyondViewport": false})).await;
        std::fs::write(file, STANDARD.decode(taken["data"].as_str().unwrap()).unwrap()).unwrap();
    }
}

/// Returns the error that an event of the browser reports. Refusals of the API are the page's own business.
fn complaint(told: &Value) -> Option<String> {
    let params = &told["params"];
    match told["method"].as_str()? {
        "Runtime.exceptionThrown" => Some(params["exceptionDetails"].to_string()),
        "Runtime.consoleAPICalled" if params["type"] == "error" => Some(params["args"].to_string()),
        "Log.entryAdded" if params["entry"]["source"] == "security" => {
            Some(params["entry"]["text"].to_string())
        }
        _ => None,
    }
}
