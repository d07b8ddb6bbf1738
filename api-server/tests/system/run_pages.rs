//! A run of dates in a real browser: put on sale at the desk, and found in the shop.

use api_app::tokens::Role;
use image::ImageFormat;
use serde_json::json;

use crate::brands::choose_picture;
use crate::browser::{Browser, Screen};
use crate::harness::Server;
use crate::mime::Part;
use crate::seat_map_page::until;
use crate::support::brands::halves;
use crate::support::guests::settle;

const PDF: &str = "application/pdf";

/// Counts what the organiser enters: fields filled, choices and buttons.
struct Entries<'a> {
    page: &'a mut Browser,
    count: usize,
}

impl Entries<'_> {
    async fn click(&mut self, words: &str) {
        self.count += 1;
        self.page.click(words).await;
    }

    async fn fill(&mut self, fields: &[(&str, &str)]) {
        for (label, value) in fields {
            self.count += 1;
            self.page.fill(label, value).await;
        }
    }

    async fn choose_picture(&mut self, width: u32, height: u32) {
        self.count += 1;
        choose_picture(self.page, &halves(width, height, ImageFormat::Png)).await;
    }
}

/// Begins without an account, and returns the number of entries.
async fn put_twelve_dates_on_sale(server: &Server, page: &mut Browser) -> usize {
    let mut it = Entries { page, count: 0 };
    it.click("Create an account").await;
    it.fill(&[
        ("First name", "Anna"),
        ("Last name", "Ek"),
        ("Email", "anna@example.org"),
        ("Password", "correct horse battery"),
    ])
    .await;
    it.click("Create account").await;
    it.click("Begin").await;
    it.page.see("rowctl token --role founder").await;
    let command = it.page.run("document.querySelector('.code').innerText").await;
    let code = server.token(command.as_str().unwrap().rsplit(' ').next().unwrap(), Role::Founder);
    it.fill(&[("Name", "Quay Theatre"), ("Code", &code)]).await;
    it.click("Create organisation").await;

    it.page.see("Quay Theatre is ready").await;
    it.page.see("Your organisation (done)").await;
    it.click("Add logo").await;
    it.page.see("Colour of buttons").await;
    it.choose_picture(96, 96).await;
    it.click("Save").await;

    it.click("Describe it").await;
    it.fill(&[
        ("Rows", "8"),
        ("Seats in a row", "12"),
        ("Name", "Main House"),
        ("City", "Graz"),
        ("Country", "Austria"),
        ("Time zone", "Europe/Vienna"),
    ])
    .await;
    it.click("Save hall").await;

    it.click("New event here").await;
    it.page.see("What buyers should know").await;
    it.choose_picture(300, 200).await;
    it.fill(&[
        ("Name", "The Tempest"),
        ("Begins", "2099-03-12T19:30"),
        ("Currency", "EUR"),
        ("Stalls", "24"),
        ("Booking fee per ticket", "1.50"),
    ])
    .await;
    it.click("Save as draft").await;

    it.click("Add dates").await;
    it.fill(&[("Last day", "2099-04-04")]).await;
    for choice in ["Fri", "Sat", "Publish all dates now"] {
        it.click(choice).await;
    }
    it.page.check("add-dates").await;
    it.click("Add 11 dates").await;
    it.page.see("Done for 12 dates.").await;
    it.page.check("dates-added").await;
    it.click("Close").await;
    it.page.see("Report on all dates").await;
    it.page.check("dates").await;
    it.count
}

async fn paste_dates_and_change_all(server: &Server, page: &mut Browser, dates: &[String]) {
    let lines = json!([
        "2099-04-05T15:00",
        "Sun 5 April, 3 pm",
        "April 5th 2099 3:00pm",
        "So, 5.4.99 15 Uhr",
        "05/04/2099\t15:00:00",
        "5. Apr. 2099 15.00",
        "5 Apr",
        "31.4.2099",
        "5 Apr 25:00",
        "5 Apr 7"
    ]);
    let read = format!(
        "import('/web/desk/date-list.js').then(({{readDate}}) => {lines}.map((it) => readDate(it, '15:00', '2099-03-01')))"
    );
    let mut expected = vec![json!("2099-04-05T15:00"); 7];
    expected.resize(10, json!(null));
    assert_eq!(page.run(&read).await, json!(expected));
    page.click("Or paste a list").await;
    page.fill("Dates, one on each line", "Sun 5 April, 3 pm\n4.4.2099\nEaster").await;
    page.see("Add 1 date").await;
    page.see("Left out, as past or already there: 1 date. Not understood: Easter").await;

    page.click("Details").await;
    page.fill("Doors open", "2099-03-12T19:00").await;
    page.click("Save").await;
    page.see("Done for 11 dates.").await;
    page.run("document.querySelector('main h1').dataset.old = 'yes'").await;
    page.click("Close").await;
    http!(server, anyone GET ("/events/{}", dates[11]) => .doorsDate == "2099-04-04T17:00:00Z");

    page.see("Saved.").await;
    // A click is lost if the page is replaced between press and release.
    page.until("the new page", "!!document.querySelector('main h1:not([data-old])')").await;
    page.click("Codes").await;
    page.fill("Discount", "10").await;
    page.fill("Code", "PRESS").await;
    page.check("codes").await;
    page.click("Create code").await;
    page.see("Done for 11 dates.").await;
    page.click("Close").await;
    http!(server, "admin" GET ("/events/{}/terms", dates[11]) => .promotions[0].code == "PRESS");
    page.see("Stop").await;
}

/// Sends the emails that are due, and returns those whose subject begins with these words.
async fn emails(server: &Server, subject: &str) -> Vec<Part> {
    settle(server).await;
    let all = server.emails().into_iter().map(|it| Part::parse(&it));
    all.filter(|it| it.header("Subject").starts_with(subject)).collect()
}

/// Swaps the numbers of the first and the third seat, so that labels and indexes no longer agree with other dates.
async fn renumber(server: &Server, date: &str) {
    let hall = http!(server, anyone GET "/events/{date}/seats");
    let cells = |at: usize| {
        ["section", "row", "seatNumber"].map(|it| hall.text_at(&format!("/seats/{at}/{it}")))
    };
    let map = http!(server, anyone GET "/events/{date}/seat-map" => .categories len 1);
    let line = |at| format!("{},{}", cells(at).join(","), map.text_at("/categories/0/name"));
    let lines = Vec::from_iter((0..hall.list("/seats").len()).map(line));
    let renames = [(0, 2), (2, 0)].map(|(old, new)| json!({"old": cells(old), "new": cells(new)}));
    let list = format!("section,row,seat,category\n{}", lines.join("\n"));
    http!(server, "admin" PUT "/events/{date}/seat-map" {"seatList": list, "renames": renames} => 204);
}

async fn move_a_visitor(server: &Server, page: &mut Browser, dates: &[String]) {
    let event = http!(server, anyone GET ("/events/{}", dates[0]));
    http!(server, "admin" PATCH ("/organisations/{}", event.text_at("/organisationId")) {"language": "en"} => 200);
    server.add_user("alice").await;
    server.buy(&dates[0], "alice").await;
    renumber(server, &dates[10]).await;
    page.click("Sell").await;
    page.click("Choose from a list").await;
    page.click("Seat 1,").await;
    page.click("Move to another date").await;
    page.click("Fri, Apr 3").await;
    page.see("Reserve the same seats").await;
    page.check("move").await;
    page.click("Reserve the same seats").await;
    page.see("New tickets €51.00 Already paid -€51.00 To pay €0.00").await;
    page.check("move-amounts").await;
    page.click("Move the tickets").await;
    page.see("Moved from").await;
    page.see("Apr 3, 2099").await;
    page.see("Paid online · €51.00").await;
    page.check("moved").await;
    let sold = http!(server, "admin" GET ("/events/{}/seats?status=SOLD", dates[10]));
    assert_eq!(sold.texts("/seats/*/seatNumber"), ["2", "1"]);
    let available = async |at: usize| http!(server, "alice" GET ("/events/{}", dates[at]));
    assert!(
        available(0).await.at("/availableSeats") == 96
            && available(10).await.at("/availableSeats") == 94
    );
    let sent = emails(server, "Your tickets").await;
    assert!(
        sent.iter()
            .any(|it| it.text("text/plain").contains("3 April 2099") && it.all(PDF).len() == 1)
    );
    let moved = emails(server, "Your tickets for the new date").await;
    check!(moved[0].text("text/plain") => has "€51.00 was set against");

    page.click("Change seats").await;
    page.click("Choose from a list").await;
    for seat in ["Seat 5,", "Seat 6,"] {
        page.click(seat).await;
    }
    page.see("Current seats").await;
    page.click("Change seats").await;
    page.see("the new ones go to alice@example.com").await;
    assert_eq!(emails(server, "Your seats have changed").await[0].all(PDF).len(), 1);
}

/// The seat is sold on one of the other dates.
async fn hold_back_a_seat_on_all_dates(server: &Server, page: &mut Browser, event: &str) {
    let seat = json!({"seatIds": [server.seats(event).await[4]], "reason": "Camera"});
    http!(server, "admin" POST "/events/{event}/block-seats" with seat => 204);
    page.run(&format!("location.hash = '#/events/{event}/dates'")).await;
    page.click("Apply settings to all dates").await;
    page.click("Seats that are held back").await;
    page.check("apply-settings").await;
    page.click("Apply to 11 dates").await;
    page.see("1 of 11 failed").await;
    page.check("date-failed").await;
    page.click("Close").await;
}

async fn add_guests_and_write_to_all(page: &mut Browser, event: &str) {
    page.run(&format!("location.hash = '#/events/{event}/guests'")).await;
    page.click("Paste a list").await;
    page.fill("Guests, one on each line", "Name;Tickets;Night\nUma Roy;2;Friday").await;
    page.click("Add all").await;
    page.see("Column C (Night) is not read").await;
    page.fill("Guests, one on each line", "Bo Lund <bo@example.org>, 2\nCoach party\t97\nEk, Ida")
        .await;
    page.click("Add all").await;
    page.see("3 tickets for 2 guests").await;
    page.see("These were not added. Coach party").await;
    page.check("guests").await;

    page.click("Email buyers").await;
    page.click("All 12 dates").await;
    page.fill("Subject", "A new Prospero").await;
    page.fill("Text", "The cast has changed.").await;
    page.click("Preview").await;
    page.see("Send to 2 orders").await;
    page.check("email-all-dates").await;
}

async fn find_the_run_in_the_shop(server: &Server, url: &str) {
    let venue = server.venue().await;
    for (name, date) in
        [("Dvořák: New World", "2099-03-14T19:00:00Z"), ("Late Jazz", "2099-05-02T21:00:00Z")]
    {
        server.event_with(&venue, json!({"name": name, "date": date})).await;
    }
    server.until_found("", 14).await;
    let mut page = Browser::start(Screen::Phone).await;
    page.open(&format!("{url}/")).await;
    page.see("The Tempest 12 dates · 12 Mar – 4 Apr 2099 Main House, Graz €25.50").await;
    let poster =
        "{ const it = document.querySelector('img.art'); it.decode().then(() => it.width) }";
    assert!(page.run(poster).await.as_u64().unwrap() > 340);
    page.check("home").await;
    page.click("This weekend").await;
    page.see("match your search").await;
    page.check("home-empty").await;
    page.click("Any date").await;
    page.see("Late Jazz").await;
    page.draw().await;
    page.run("new Promise((done) => document.readyState === 'complete' ? done() : addEventListener('load', done))").await;
    page.run("window.stayed = true; document.querySelector('[name=q]').focus()").await;
    page.call("Input.insertText", json!({"text": "temp"})).await;
    page.see("1 event").await;
    let found = "[window.stayed, location.search, document.querySelectorAll('.show').length]";
    assert_eq!(page.run(found).await, json!([true, "?q=temp", 1]));
    page.click("The Tempest").await;
    page.click("Fri 3 Apr").await;
    page.see("Fri 3 Apr 2099").await;
    page.see("Best seats").await;
    let shows_current = "((it) => it.left >= 0 && it.right <= innerWidth)\
                         (document.querySelector('.dates [aria-current]').getBoundingClientRect())";
    until(&mut page, shows_current).await;
    page.check("choice-of-dates").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn theatre_puts_twelve_dates_on_sale_in_at_most_forty_entries() {
    let server = Server::new();
    let url = server.serve().await;
    let mut page = Browser::start(Screen::Desktop).await;
    page.open(&format!("{url}/desk/")).await;
    let entries = put_twelve_dates_on_sale(&server, &mut page).await;
    page.note(&format!("twelve dates on sale: {entries} entries"));
    assert!(entries <= 40, "{entries}");

    let found = server.until("/events/search", |it| it.at("/pagination/total") == 12).await;
    let mut dates = Vec::new();
    for hit in found.list("/events") {
        let event = http!(server, anyone GET ("/events/{}", hit["id"].as_str().unwrap())
            => .status == "ON_SALE", .localDate has "T19:30", .imageUrl has "/pictures/");
        dates.push(event.id());
    }
    paste_dates_and_change_all(&server, &mut page, &dates).await;
    move_a_visitor(&server, &mut page, &dates).await;
    hold_back_a_seat_on_all_dates(&server, &mut page, &dates[0]).await;
    add_guests_and_write_to_all(&mut page, &dates[0]).await;
    find_the_run_in_the_shop(&server, &url).await;
    page.open(&format!("{url}/")).await;
    page.see("Late Jazz").await;
    page.check("home").await;
    page.click("The Tempest").await;
    page.see("By Quay Theatre").await;
    page.check("choice-of-dates").await;
}

#[tokio::test]
async fn desk_applies_only_the_changed_field_and_asks_about_a_date_that_differs() {
    let (server, event) = Server::with_event().await;
    let added = http!(server, "organiser" POST "/events/{event}/dates" {"dates": ["2099-12-16T19:00", "2099-12-17T19:00"]});
    let gala = format!("/events/{}", added.text_at("/dates/0/eventId"));
    http!(server, "organiser" PATCH gala {"name": "Gala night, captioned", "prices": {"Balcony": 80, "Floor": 400}} => 200);
    server.until_found("", 3).await;
    let mut page = Browser::at_desk(&server, Screen::Desktop).await;
    page.see("3 dates, until").await;
    assert_eq!(page.run("document.querySelectorAll('.row.event').length").await, 1);
    page.check("run-in-the-list").await;
    page.run(&format!("location.hash = '#/events/{event}'")).await;
    page.see("Address of all dates").await;
    check!(page.run("document.querySelector('textarea.code').value").await => has format!("run=\"{event}\""));
    let finish = async |page: &mut Browser| {
        page.see("Done for 2 dates.").await;
        page.click("Close").await;
        page.see("Saved.").await;
    };

    page.click("Prices").await;
    page.fill("Balcony", "81").await;
    page.click("Save").await;
    finish(&mut page).await;
    for (price, overwrites, expected) in [("260", false, 400.0), ("270", true, 270.0)] {
        page.fill("Floor", price).await;
        page.click("Save").await;
        page.see("400.00, would become").await;
        if overwrites {
            page.click("Overwrite Wed").await;
            page.check("date-differs").await;
        }
        page.click("Continue").await;
        finish(&mut page).await;
        http!(server, "organiser" GET gala => .prices == {"Balcony": 81.0, "Floor": expected});
    }

    page.click("Dates").await;
    page.click("Apply settings to all dates").await;
    page.click("Name, description and poster").await;
    page.click("Apply to 2 dates").await;
    page.see("Name: Gala night, captioned, would become").await;
    page.click("Continue").await;
    page.see("Skipped").await;
    page.run("window.heading = document.querySelector('h1'); 0").await;
    page.click("Close").await;
    page.until("the reloaded page", "!heading.isConnected").await;

    page.click("Details").await;
    page.fill("What buyers should know", "With an interval").await;
    page.fill("Begins", "2099-12-16T19:00").await;
    page.click("Save").await;
    page.click("Move it").await;
    page.see("This run already has a performance on").await;
    page.fill("Begins", "2099-12-15T19:00").await;
    page.click("Save").await;
    finish(&mut page).await;
    http!(server, "organiser" GET gala => .name == "Gala night, captioned", .description == "With an interval");
    page.see("Each date keeps its own beginning.").await;
    page.switch_tab().await;
    page.open(&format!("{}/runs/{event}", server.serve().await)).await;
    page.see("Gala night, captioned").await;
    page.check("dates-with-labels").await;
}
