//! Forms of the desk that stay open while a colleague changes the same object, in a real browser.

use serde_json::json;

use crate::browser::Browser;
use crate::support::box_office::BoxOffice;

const NEW_DATE: &str = "2099-12-22T19:00:00Z";

#[tokio::test(flavor = "multi_thread")]
async fn details_keep_a_colleagues_new_date_and_ask_before_replacing_their_name() {
    let office = BoxOffice::open().await;
    let (server, path) = (office.server(), format!("/events/{}", office.event));
    http!(server, "olga" PUT "{path}/times" {"doorsDate": "2099-12-15T18:00:00Z"} => 200);
    let mut page = Browser::at_desk_as(server, "max", &format!("{path}/details")).await;

    page.fill("What buyers should know", "With an interval").await;
    http!(server, "olga" PATCH path {"date": NEW_DATE} => 200);
    page.click("Save").await;
    page.see("Saved.").await;
    http!(server, "olga" GET path
        => .description == "With an interval", .date == NEW_DATE, .doorsDate == "2099-12-22T18:00:00Z");

    page.see("Dec 22").await;
    page.fill("Name", "Ours").await;
    http!(server, "olga" PATCH path {"name": "Theirs"} => 200);
    page.click("Save").await;
    page.see("Name: Theirs").await;
    page.check("changed-meanwhile").await;
    page.click("Keep theirs").await;
    page.see("Somebody else's value stays").await;
    http!(server, "olga" GET path => .name == "Theirs");

    page.click("Save").await;
    page.click("Replace with mine").await;
    page.until("the new name", "document.querySelector('h1').innerText.startsWith('Ours')").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn prices_keep_a_colleagues_price_and_do_not_copy_it_to_other_dates() {
    let office = BoxOffice::open().await;
    let (server, path) = (office.server(), format!("/events/{}", office.event));
    let added = http!(server, "olga" POST "{path}/dates" {"dates": [NEW_DATE]} => 200);
    let mut page = Browser::at_desk_as(server, "max", &format!("{path}/prices")).await;

    page.fill("Balcony", "30").await;
    page.fill("Tickets per order", "6").await;
    http!(server, "olga" PUT "{path}/prices" {"prices": {"Balcony": 26, "Floor": 12}} => 200);
    http!(server, "olga" PUT "{path}/limits" {"noSingleSeats": true} => 200);
    page.click("Save").await;
    page.see("Done for 1 date.").await;
    page.click("Close").await;
    page.see("Saved. It applies to new orders.").await;
    http!(server, "olga" GET path => .prices == json!({"Balcony": 30.0, "Floor": 12.0}));
    http!(server, "olga" GET "{path}/terms" => .limits.maxPlacesPerOrder == 6, .limits.noSingleSeats == true);
    http!(server, "olga" GET ("/events/{}", added.text_at("/dates/0/eventId"))
        => .prices == json!({"Balcony": 30.0, "Floor": 10.0}));

    page.fill("Floor", "11").await;
    page.click("Save").await;
    page.see("Floor: $12.00").await;
    page.click("Keep theirs").await;
    page.see("Not saved: Prices.").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hall_organisation_and_buyer_keep_what_a_colleague_has_changed() {
    let office = BoxOffice::open().await;
    let server = office.server();
    let venue = &office.world.venue;
    let mut page = Browser::at_desk_as(server, "olga", &format!("/halls/{venue}")).await;
    page.fill("Address", "2 Quay Street").await;
    http!(server, "max" PATCH "/venues/{venue}" {"name": "New Hall"} => 200);
    page.click("Save").await;
    page.see("Saved.").await;
    http!(server, "max" GET "/venues/{venue}" => .name == "New Hall", .address == "2 Quay Street");

    let sold = office.sell("sam", &office.seats[..1], "cash", json!({"name": "Bo"})).await;
    page.run(&format!("location.hash = '#/orders/{sold}'")).await;
    page.click("Edit").await;
    page.fill("Name", "Bo Lund").await;
    http!(server, "sam" PUT "/bookings/{sold}/buyer" {"name": "Bo", "email": "bo@example.org"} => 200);
    page.click("Save").await;
    page.see("Name Bo Lund Email bo@example.org").await;

    let organisation = format!("/organisations/{}", office.world.organisation);
    page.run(&format!("location.hash = '#{organisation}/brand'")).await;
    page.fill("Website", "https://example.org").await;
    http!(server, "admin" PATCH "{organisation}/brand" {"about": "Plays"} => 200);
    page.click("Save").await;
    page.until("the colleague's text", "document.querySelector('[name=about]')?.value === 'Plays'")
        .await;
    http!(server, anyone GET "{organisation}/brand" => .about == "Plays", .website == "https://example.org");
}

#[tokio::test(flavor = "multi_thread")]
async fn team_page_keeps_a_new_name_and_asks_about_a_role_that_has_changed() {
    let office = BoxOffice::open().await;
    let (server, path) = (office.server(), format!("/organisations/{}", office.world.organisation));
    let mut page = Browser::at_desk_as(server, "olga", "/events").await;
    page.click("Organisation").await;

    page.fill("Tax number", "AT1").await;
    http!(server, "admin" PATCH path {"name": "New Apex"} => 200);
    page.run("document.querySelector('[name=taxId]').form.requestSubmit()").await;
    page.see("New Apex").await;
    http!(server, "admin" GET path => .name == "New Apex", .taxId == "AT1");

    http!(server, "admin" PUT "{path}/members/dora" {"role": "manager"} => success);
    let promote = "{ const it = [...document.querySelectorAll('td select')].find((it) => it.value === 'door');
        it.value = 'seller'; it.dispatchEvent(new Event('change')); }";
    page.run(promote).await;
    page.see("Role: Manager").await;
    page.click("Replace with mine").await;
    page.see("is now Seller.").await;
}
