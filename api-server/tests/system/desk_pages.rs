//! The organisers' desk, in a real browser, as somebody uses it on their first day.

use api_app::tokens::Role;
use serde_json::json;

use crate::browser::{Browser, Screen};
use crate::harness::Server;
use crate::world::World;

/// Makes an organisation, a hall and an event, sells two tickets for cash, and refunds them.
async fn first_day(screen: Screen) {
    let server = Server::new();
    let url = server.serve().await;
    let mut page = Browser::start(screen).await;
    page.open(&format!("{url}/desk/")).await;
    page.see("Sign in to the desk").await;
    page.check("sign-in").await;
    page.click("Create an account").await;
    page.fill("First name", "Anna").await;
    page.fill("Last name", "Ek").await;
    page.fill("Email", "anna@example.org").await;
    page.fill("Password", "correct horse battery").await;
    page.click("Create account").await;
    page.see("Welcome, Anna").await;
    page.check("welcome").await;

    page.click("Begin").await;
    page.see("rowctl token --role founder").await;
    let command = page.run("document.querySelector('.code').innerText").await;
    let subject = command.as_str().unwrap().rsplit(' ').next().unwrap().to_owned();
    page.fill("Name", "Quay Theatre Company").await;
    page.fill("Code", &server.token(&subject, Role::Founder)).await;
    page.check("organisation").await;
    page.click("Create organisation").await;

    page.click("Describe it").await;
    page.click("Save hall").await;
    page.see("Fill this in.").await;
    page.fill("Name", "Quay Theatre").await;
    page.fill("City", "Graz").await;
    page.fill("Country", "Austria").await;
    page.fill("Time zone", "Europe/Vienna").await;
    page.fill("Rows", "8").await;
    page.fill("Seats in a row", "12").await;
    page.click("Add standing room").await;
    page.fill("People", "40").await;
    page.see("96 seats and 40 standing").await;
    page.check("hall").await;
    page.click("Save hall").await;

    page.click("New event here").await;
    page.see("What buyers should know").await;
    page.fill("Name", "The Tempest").await;
    page.fill("Begins", "2099-06-21T19:30").await;
    page.fill("Currency", "EUR").await;
    page.fill("Stalls", "30").await;
    page.fill("Standing", "12.50").await;
    page.fill("Booking fee per ticket", "1.50").await;
    page.check("event").await;
    page.click("Save as draft").await;
    page.see("Ready to sell?").await;
    // The first form has asked for a contact address. An organisation without one is asked before it publishes.
    let owner = server.token(&subject, Role::Founder);
    let own = http!(server, bearer(owner) GET "/users/me/organisations");
    let organisation = format!("/organisations/{}", own.text_at("/organisations/0/id"));
    http!(server, bearer(owner) GET "{organisation}" => .email == "anna@example.org");
    http!(server, bearer(owner) PATCH "{organisation}" {"email": ""} => 200);
    page.click("Add dates").await;
    page.see("How can buyers reach Quay Theatre Company?").await;
    page.click("Overview").await;
    page.see("Ready to sell?").await;
    page.check("draft").await;
    page.click("Use this address").await;
    page.see("Buyers can reach you now.").await;
    page.click("Publish").await;

    page.click("Sell tickets").await;
    page.click("Reserve the best seats").await;
    page.see("To pay €60.00").await;
    page.fill("Cash received", "70").await;
    page.see("Change: €10.00").await;
    page.check("payment").await;
    page.click("Paid €60.00").await;
    page.see("2 tickets for €60.00").await;
    page.check("sold").await;

    page.click("Orders").await;
    page.see("Download as table").await;
    page.check("orders").await;
    page.click("No name").await;
    page.see("Print tickets New codes").await;
    page.click("Refund").await;
    page.see("2 tickets: €60.00 back").await;
    page.fill("Reason", "Can't attend").await;
    page.check("refund").await;
    page.click("Refund").await;
    page.see("Paid in all €60.00 Left after refunds €0.00").await;
    // Cash that was handed back is not on its way.
    page.see("In cash Paid €60.00").await;
    page.check("refunded").await;

    let id =
        page.run("document.querySelector('a[href^=\"#/events/evt\"]').hash.split('/')[2]").await;
    let id = id.as_str().unwrap();
    http!(server, anyone GET "/events/{id}" => .availableSeats == 136);

    page.run(&format!("location.hash = '#/events/{id}/orders'")).await;
    import_orders(&mut page).await;
    page.run("location.hash = '#/events/import'").await;
    import_a_season(&mut page).await;
}

async fn choose_file(page: &mut Browser, table: &str) {
    let choose = format!(
        "{{ const files = new DataTransfer(); files.items.add(new File([{}], 'table.csv')); \
         document.querySelector('[type=file]').files = files.files; }}",
        json!(table)
    );
    page.run(&choose).await;
}

/// Imports an order from a table with a header that must be explained, after a barcode is corrected.
async fn import_orders(page: &mut Browser) {
    page.click("Import orders").await;
    page.see("Sold tickets").await;
    let table = "Wisch,Area,Price,Barcode,Name\nK-17,Standing,12.50,4.00638E+12,Bo Lund\n";
    choose_file(page, table).await;
    page.click("Check the file").await;
    page.see("K-17").await;
    page.fill("Wisch", "Order number").await;
    page.click("Check the file").await;
    page.see("D (Barcode)").await;
    page.check("order-import").await;
    choose_file(page, &table.replace("4.00638E+12", "4006381333931")).await;
    page.click("Check the file").await;
    page.click("Import 1 order").await;
    page.see("Buyers get no email.").await;
    page.click("Import now").await;
    page.see("Imported: 1").await;
    page.click("Orders").await;
    page.click("Bo Lund").await;
    page.see("Imported · old order number K-17").await;
    page.check("imported-order").await;
}

/// Imports a table with a header that must be explained, and a line that is refused.
async fn import_a_season(page: &mut Browser) {
    page.see("Table of events").await;
    let table = "Wann,Name,Price,Price standing\n2099-07-01 19:30,Macbeth,30,12.50\n2099-07-02 19:30,Lear,#REF!,9\n";
    choose_file(page, table).await;
    page.fill("Currency", "EUR").await;
    page.click("Show how it is understood").await;
    page.see("No column was found for the date").await;
    page.fill("Wann", "Date").await;
    page.click("Show how it is understood").await;
    page.see("Stalls €30.00 · Standing €12.50").await;
    page.see("line 3, column C (Price): '#REF!' is not an amount").await;
    page.check("season").await;
    page.click("Import these events").await;
    page.see("Imported: 1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_organiser_sells_and_refunds_on_their_first_day() {
    first_day(Screen::Desktop).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_organiser_sells_and_refunds_on_their_first_day_by_phone() {
    first_day(Screen::Phone).await;
}

/// A seat of 35.00 with taxes of 0.88 and 0.35 costs 36.23, and 36.25 in cash.
#[tokio::test(flavor = "multi_thread")]
async fn an_organiser_adds_two_taxes_rounds_cash_and_refunds_an_amount() {
    let server = Server::new();
    let francs = json!({"currency": "CHF", "prices": {"Balcony": 35, "Floor": 35}});
    let event = server.event_with(&server.venue().await, francs).await;
    http!(server, "organiser" POST "/shifts" {"currency": "CHF", "cashFloat": 100} => 201);
    let desk = format!("{}/desk/", server.serve().await);
    let mut page = Browser::start(Screen::Desktop).await;
    page.open(&format!("{desk}#token={}", server.token("organiser", Role::Organiser))).await;
    page.see("Shifts").await;
    page.run(&format!("location.hash = '#/events/{event}/prices'")).await;
    for (at, percent) in ["2.5", "1"].into_iter().enumerate() {
        page.click("Add a tax").await;
        let fill = format!(
            "{{ const it = document.querySelector('[name=\"taxes[{at}].percent\"]'); it.value = {percent};
            it.dispatchEvent(new Event('input')); document.querySelector('[name=\"taxes[{at}].included\"]:checked')?.click(); }}"
        );
        page.run(&fill).await;
    }
    page.click("Save").await;
    page.see("Saved.").await;
    page.check("two-taxes").await;

    page.click("Sell").await;
    page.fill("How many?", "1").await;
    page.click("Reserve the best seats").await;
    page.see("36.23").await;
    page.see("Rounded for cash").await;
    page.check("cash-rounded").await;
    page.run("document.querySelector('.stays [type=submit]').click()").await;
    page.see("Next sale").await;
    page.run("document.querySelector('a[href^=\"#/orders/\"]').click()").await;
    page.click("Refund an amount").await;
    page.fill("Amount in CHF", "10").await;
    page.fill("Reason", "Pillar").await;
    page.check("refund-amount").await;
    page.click("Refund").await;
    page.see("Left after refunds").await;
    page.check("amount-refunded").await;
    http!(server, "organiser" GET "/shifts" => .shifts[0].expected == 126.25);

    // The page asks for no difference, although the category is dearer now.
    http!(server, "organiser" PUT "/events/{event}/prices" {"prices": {"Balcony": 65, "Floor": 65}} => 200);
    let sold = http!(server, "organiser" GET "/events/{event}/seats?status=SOLD");
    page.click("Change seats").await;
    page.click("Choose from a list").await;
    let choose = format!(
        "{{ const it = document.querySelector('details select'); it.value = '{}';
        it.dispatchEvent(new Event('change')); document.querySelector('.seat-list button:enabled').click(); }}",
        sold.text_at("/seats/0/section")
    );
    page.run(&choose).await;
    page.see("The price stays the same.").await;
    page.check("exchange-at-price-paid").await;
    page.run("document.querySelector('.stays button.main').click()").await;
    page.see("The old tickets stop working").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn opening_an_order_issues_no_receipt() {
    let world = World::of_organisation().await;
    let server = &world.server;
    let event = server.event_by("admin", &world.venue, world.owned(json!({}))).await;
    let sale =
        json!({"seatIds": [server.seats(&event).await[0]], "buyer": {"name": "Clara Wrong"}});
    let held = http!(server, "admin" POST "/events/{event}/bookings" with sale => 201);
    let cash = json!({"tender": "cash", "amount": held.at("/totalAmount"), "reference": "till-1"});
    http!(server, "admin" POST "/bookings/{held}/confirm-direct" with cash => 200);
    let receipts = async || server.app.inventory.papers(held.id().parse().unwrap()).await.unwrap();

    let mut page = Browser::start(Screen::Desktop).await;
    page.open(&format!("{}/desk/#token={}", server.serve().await, server.token_of("admin"))).await;
    page.see("Events").await;
    page.run(&format!("location.hash = '#/orders/{held}'")).await;
    page.see("Clara Wrong").await;
    assert_eq!(receipts().await.value.len(), 0);

    page.click("Show receipts").await;
    page.see("-00001").await;
    page.check("receipts").await;
    assert_eq!(receipts().await.value.len(), 1);
}

/// If the page were started twice, the abandoned start could be the one that ends up on the screen.
#[tokio::test(flavor = "multi_thread")]
async fn a_link_signs_in_and_shows_the_page_once() {
    let server = Server::new();
    let url = server.serve().await;
    let mut page = Browser::start(Screen::Desktop).await;
    page.open(&format!("{url}/desk/#token={}", server.token("olga", Role::Organiser))).await;
    page.see("A few steps").await;
    let asked =
        "performance.getEntriesByType('resource').filter((it) => it.name.includes('/events?'))";
    assert_eq!(page.run(&format!("{asked}.length")).await, 1);

    // Somebody else's link asks first.
    let follow = format!("location.hash = '#token={}'", server.token("eve", Role::Organiser));
    let user = "JSON.parse(localStorage['rowlock.session']).user.id";
    page.run(&follow).await;
    page.see("You are signed in as olga. This link signs you in as eve").await;
    page.check("switch-account").await;
    page.click("Cancel").await;
    assert_eq!(page.run(user).await, "olga");
    page.run(&follow).await;
    page.click("Switch account").await;
    page.see("eve Sign out").await;
    assert_eq!(page.run(user).await, "eve");
}

/// | | in the drawer |
/// |---|---:|
/// | at the beginning | 100.00 |
/// | a seat for 80.00 in cash, another one by card | 180.00 |
/// | counted | 175.50 |
#[tokio::test(flavor = "multi_thread")]
async fn a_clerk_counts_a_shift_and_managers_see_it() {
    let world = World::of_organisation().await;
    let server = &world.server;
    server.add_user("sam").await;
    let desk = format!("{}/desk/", server.serve().await);
    let enter = |who| format!("{desk}#token={}", server.token(who, Role::Customer));
    let mut page = Browser::start(Screen::Phone).await;
    page.open(&enter("sam")).await;
    page.click("Shifts").await;
    page.see("No shifts yet").await;
    page.fill("Currency", "USD").await;
    page.fill("Cash in the drawer", "100").await;
    page.check("shift-begins").await;
    page.click("Open shift").await;
    page.see("Must be in the drawer $100.00").await;

    for (seat, tender) in world.seats.iter().zip(["cash", "card"]) {
        let held =
            http!(server, "sam" POST ("/events/{}/bookings", world.event) {"seatIds": [seat]});
        let sale = format!("/bookings/{held}/confirm-direct");
        http!(server, "sam" POST sale {"tender": tender, "amount": 80, "reference": "till-1"} => 200);
    }
    // The page was loaded before the sales, so a count of what it shows does not add up.
    page.fill("Cash counted", "100").await;
    page.click("Close shift").await;
    page.see("$80.00 missing").await;
    page.check("shift-difference").await;
    page.click("Count again").await;
    page.fill("Cash counted", "175.50").await;
    page.click("Close shift").await;
    page.see("$4.50 missing").await;
    page.click("Close it all the same").await;
    page.see("Your shift is closed").await;
    page.see("taken in cash $80.00 taken by card $80.00").await;
    page.see("Must be in the drawer $180.00 Counted $175.50 Difference $4.50 missing").await;
    page.check("shift-closed").await;

    let mut page = Browser::start(Screen::Desktop).await;
    // A clerk went home without closing the shift.
    let begin = world.owned(json!({"currency": "USD", "cashFloat": 50}));
    http!(server, "sam" POST "/shifts" with begin => 201);
    page.open(&enter("max")).await;
    page.click("Shifts").await;
    page.see("sam@example.com 1 closed shift $4.50 missing").await;
    page.check("shifts").await;
    page.click("Close").await;
    // The clerk comes back and begins another one: the count is compared with that.
    let count = world.owned(json!({"currency": "USD", "counted": 50}));
    http!(server, "sam" POST "/shifts/close" with count => 200);
    let begin = world.owned(json!({"currency": "USD", "cashFloat": 70}));
    http!(server, "sam" POST "/shifts" with begin => 201);
    page.fill("Cash counted", "70").await;
    page.click("Close shift").await;
    page.see("sam@example.com 3 closed shifts $4.50 missing").await;
    page.click("Download as table").await;
    let asked =
        "performance.getEntriesByType('resource').some((it) => it.name.includes('format=csv'))";
    let wait = format!(
        "new Promise((done) => {{ const look = () => {asked} ? done(1) : setTimeout(look, 30); look(); }})"
    );
    assert_eq!(page.run(&wait).await, 1);
    page.click("Deutsch").await;
    page.see("Alle Schichten").await;
    page.see("Es fehlen 4,50").await;
    page.check("shifts-in-german").await;
}
