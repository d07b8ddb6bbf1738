//! Setting the capacities of days at the desk, in a browser.

use api_app::tokens::Role;
use serde_json::json;

use crate::browser;
use crate::browser::Screen;
use crate::support::multi_day_events::Festival;

/// Fills the line of a new capacity.
const FILL: &str = r#"
    const cards = [...document.querySelectorAll("section.card")];
    const card = cards.find((it) => it.querySelector("h2").textContent === "Capacities");
    const line = [...card.querySelectorAll("fieldset")].at(-1);
    const say = (input) => input.dispatchEvent(new Event("input", { bubbles: true }));
    for (const [key, value] of [["name", "Camping"], ["places", "2"]]) {
        const input = line.querySelector(`[name$=".${key}"]`);
        input.value = value;
        say(input);
    }
    const pass = [...line.querySelectorAll("label.check")].find((it) => it.textContent === "Weekend pass");
    pass.click();
"#;

#[tokio::test(flavor = "multi_thread")]
async fn an_organiser_sets_capacities_at_the_desk() {
    let festival = Festival::new().await;
    let server = &festival.server;
    let url = server.serve().await;
    let mut page = browser::Browser::start(Screen::Desktop).await;
    let token = server.token("organiser", Role::Organiser);
    page.open(&format!("{url}/desk/#token={token}")).await;
    page.see("Dvořák: New World").await;
    page.run(&format!("location.hash = '#/events/{}/prices'", festival.event)).await;
    page.click("Add a capacity").await;
    page.run(FILL).await;
    page.check("capacities").await;
    page.click("Save").await;
    page.see("Saved.").await;
    let terms = server.get(&format!("/events/{}/terms", festival.event), "organiser").await;
    let camping =
        json!({"name": "Camping", "places": 2, "available": 2, "ticketTypes": ["Weekend pass"]});
    assert_eq!(terms.at("/capacities/2"), &camping, "{}", terms.text);
    assert!(terms.at("/capacities/0/date").is_string(), "{}", terms.text);
}
