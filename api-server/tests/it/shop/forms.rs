//! Presses a page's buttons as a browser does: only the fields that belong to the button's form are sent.

use api_base::query::encode;

use crate::harness::Reply;
use crate::shop::pages::{Browser, location};

/// An opening tag, with the text that follows it.
struct Tag<'a> {
    head: &'a str,
    text: &'a str,
    /// The position of the form around it.
    around: Option<usize>,
}

impl<'a> Tag<'a> {
    fn is(&self, name: &str) -> bool {
        self.head.split(' ').next() == Some(name)
    }

    fn get(&self, name: &str) -> Option<&'a str> {
        self.head.split_once(&format!(" {name}=\""))?.1.split('"').next()
    }

    fn is_checked(&self) -> bool {
        self.head.split(' ').any(|word| word == "checked")
    }

    fn form(&self, all: &[Self]) -> Option<usize> {
        match self.get("form") {
            Some(id) => all.iter().position(|tag| tag.get("id") == Some(id)),
            None => self.around,
        }
    }
}

fn tags(html: &str) -> Vec<Tag<'_>> {
    let (mut all, mut around) = (Vec::new(), None);
    for (head, text) in html.split('<').filter_map(|part| part.split_once('>')) {
        if head == "/form" {
            around = None;
        } else if head.starts_with("form ") {
            around = Some(all.len());
        }
        all.push(Tag { head, text, around });
    }
    all
}

impl Browser<'_> {
    /// Types or ticks the `entries`, presses the first button that begins with `words`, and returns the next page.
    pub(crate) async fn press(
        &mut self,
        page: &Reply,
        words: &str,
        entries: &[(&str, &str)],
    ) -> Reply {
        let all = tags(&page.text);
        let button = all.iter().find(|tag| tag.is("button") && tag.text.starts_with(words));
        let button = button.unwrap_or_else(|| panic!("no button {words:?} in {}", page.text));
        let form = button.form(&all).unwrap();

        let mut fields = Vec::from_iter(button.get("name").zip(button.get("value")));
        let controls = all.iter().filter(|tag| tag.is("input") || tag.is("textarea"));
        for control in controls.filter(|control| control.form(&all) == Some(form)) {
            let (name, value) = (control.get("name").unwrap(), control.get("value").unwrap_or(""));
            if matches!(control.get("type"), Some("checkbox" | "radio")) {
                let is_entered = entries.iter().any(|entry| entry.0 == name);
                let is_on =
                    entries.contains(&(name, value)) || (control.is_checked() && !is_entered);
                fields.extend(is_on.then_some((name, value)));
            } else {
                let entered = entries.iter().find(|entry| entry.0 == name);
                fields.push((name, entered.map_or(value, |entry| entry.1)));
            }
        }

        let pairs = fields.iter().map(|(name, value)| format!("{name}={}", encode(value)));
        let action = button.get("formaction").or(all[form].get("action")).unwrap();
        let reply = self.post(action, Vec::from_iter(pairs).join("&")).await;
        if reply.status == 303 { self.open(&location(&reply)).await } else { reply }
    }
}
