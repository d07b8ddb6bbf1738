//! Halls at the desk, in a real browser: drawn, copied and uploaded.

use serde_json::{Value, json};

use crate::browser::{Browser, Screen};
use crate::harness::plan;
use crate::support::door_links::House;

/// A floor plan as an organiser might have it.
const PICTURE: &str = "<svg xmlns='http://www.w3.org/2000/svg' width='400' height='300'>\
    <rect x='8' y='8' width='384' height='284' rx='60' fill='#fe8' stroke='#000' stroke-width='4'/></svg>";
/// True once the map shows the picture's yellow.
const SHOWS_PICTURE: &str = "new Promise((done) => { const canvas = document.querySelector('.editor canvas'); \
    const look = () => canvas.getContext('2d').getImageData(0, canvas.height / 2, canvas.width, 1).data \
    .some((red, at, all) => at % 4 === 0 && red > 245 && all[at + 1] > 225 && all[at + 2] < 160) \
    ? done(true) : requestAnimationFrame(look); look(); })";

async fn choose_file(page: &mut Browser, within: &str, name: &str, kind: &str, text: &str) {
    let choose = format!(
        "{{ const files = new DataTransfer(); files.items.add(new File([{}], '{name}', {{type: '{kind}'}})); \
         const input = document.querySelector('{within} [type=file]'); input.files = files.files; \
         input.dispatchEvent(new Event('change', {{bubbles: true}})); }}",
        json!(text)
    );
    page.run(&choose).await;
}

/// Returns left, top, right and bottom of an element.
async fn edges(page: &mut Browser, selector: &str) -> [f64; 4] {
    let script = format!(
        "{{ const it = document.querySelector('{selector}').getBoundingClientRect(); \
         [it.left, it.top, it.right, it.bottom] }}"
    );
    serde_json::from_value(page.run(&script).await).unwrap()
}

/// Returns the seat map of the hall whose page is open.
async fn saved_map(page: &mut Browser) -> Value {
    page.see("New event here").await;
    page.run(
        "fetch(`/api/v1/venues/${location.hash.split('/')[2]}/seat-map`).then((it) => it.json())",
    )
    .await
}

async fn drag(page: &mut Browser, from: (f64, f64), to: (f64, f64)) {
    for (kind, (x, y)) in [("mousePressed", from), ("mouseMoved", to), ("mouseReleased", to)] {
        let event = json!({"type": kind, "x": x, "y": y, "button": "left", "clickCount": 1});
        page.call("Input.dispatchMouseEvent", event).await;
    }
}

async fn resize(page: &mut Browser, width: u32, height: u32) {
    let size = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
    page.call("Emulation.setDeviceMetricsOverride", size).await;
    page.draw().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hall_is_traced_in_the_whole_window_copied_and_uploaded() {
    let house = House::new().await;
    let url = house.server.serve().await;
    let mut page = Browser::start(Screen::Desktop).await;
    page.open(&format!("{url}/desk/#token={}", house.token)).await;
    page.click("Halls").await;
    page.click("New hall").await;
    page.fill("Name", "Studio").await;
    page.fill("City", "Graz").await;
    page.fill("Country", "Austria").await;
    page.click("Draw it").await;
    page.see("Hall editor").await;
    assert_eq!(edges(&mut page, ".editor").await, [0.0, 0.0, 1280.0, 860.0]);
    let map = edges(&mut page, ".editor canvas").await;
    let settings = edges(&mut page, ".editor .pairs").await;
    assert!(
        map[2] > 900.0 && settings[0] >= map[2] && settings[3] <= 860.0,
        "{map:?} {settings:?}"
    );
    page.fill("Seats in a row", "18").await;
    page.fill("Aisles", "One").await;
    page.fill("Curve", "20").await;
    page.click("+ Tables").await;
    page.fill("Rows of tables", "1").await;
    page.see("176 seats").await;
    page.check("hall-editor").await;

    // The tables are dragged onto the stalls, which is warned of and undone.
    drag(&mut page, (385.0, 720.0), (385.0, 420.0)).await;
    page.see("Seats of “Tables” lie on others.").await;
    page.click("Save hall").await;
    page.check("hall-editor-warning").await;
    page.click("Undo").await;

    page.click("Picture").await;
    choose_file(&mut page, ".editor", "plan.png", "image/png", "no picture").await;
    page.see("This picture can't be read.").await;
    choose_file(&mut page, ".editor", "plan.svg", "image/svg+xml", PICTURE).await;
    page.fill("Width (m)", "26").await;
    assert_eq!(page.run(SHOWS_PICTURE).await, true);
    page.check("hall-editor-picture").await;

    // Leaving the name's field moves nothing, so one click saves.
    let button = edges(&mut page, ".editor .main").await;
    page.click("+ Standing room").await;
    page.type_keys("Pit").await;
    assert_eq!(edges(&mut page, ".editor .main").await, button);
    page.click("Save hall").await;
    let first = check!(saved_map(&mut page).await => .areas[0].name == "Pit");
    page.check("hall-page").await;

    // The copy's blocks have their numbers again.
    page.click("Copy and change").await;
    page.see("Hall editor").await;
    page.see("176 seats and 100 standing").await;
    page.fill("Block", "Tables").await;
    page.fill("Tables in a row", "3").await;
    page.fill("Block", "Stalls").await;
    page.fill("Rows", "7").await;
    resize(&mut page, 390, 844).await;
    page.check("hall-editor-phone").await;
    resize(&mut page, 1280, 860).await;
    page.click("Single seats").await;
    let [left, top, right, bottom] = edges(&mut page, ".editor canvas").await;
    let middle = (top + bottom) / 2.0;
    drag(&mut page, (left + 5.0, top + 5.0), (right - 5.0, middle - 100.0)).await;
    page.fill("Category", "Front").await;
    page.check("hall-editor-seats").await;
    page.click("Set category").await;
    page.click("Save hall").await;
    let copy = saved_map(&mut page).await;
    page.see("Studio (copy)").await;
    page.see("150 seats and 100 standing").await;
    let row = |map: &Value| map["sections"][0]["rows"][0]["seats"].clone();
    check!(&row(&copy)[0] => .y == row(&first)[0]["y"], .category == "Front");

    // A list without categories gets one for each section.
    page.run("location.hash = '#/halls/new'").await;
    page.click("Upload a plan").await;
    let seats = ["North", "South"].into_iter().flat_map(|section| {
        (0..60).map(move |seat| format!("{section},{},{}\n", seat / 12 + 1, seat % 12 + 1))
    });
    let list = format!("section,row,seat\n{}", seats.collect::<String>());
    choose_file(&mut page, "main", "seats.csv", "text/csv", &list).await;
    page.see("North: 60 · South: 60").await;
    page.check("hall-upload").await;
    page.fill("Categories", "One for all").await;
    page.see(": 120").await;

    // Unknown headers get their meanings by hand.
    let unknown = "Qq1,Qq2,Qq3,Qq4\nEast,A,1,Gold\nWest,A,1,Gold\nWest,A,2,Tin\n";
    choose_file(&mut page, "main", "unknown.csv", "text/csv", unknown).await;
    for (header, meaning) in [("Qq1", "Section"), ("Qq2", "Row"), ("Qq3", "Seat")] {
        page.fill(header, meaning).await;
    }
    page.see("East: 1 · West: 2").await;
    page.fill("Qq4", "Category").await;
    page.see("Gold: 2 · Tin: 1").await;

    // A refused file takes the previous drawing away.
    let mut twice = plan();
    let seats = &mut twice["zones"][0]["rows"][0]["seats"];
    seats[1] = seats[0].clone();
    choose_file(&mut page, "main", "plan.json", "application/json", &twice.to_string()).await;
    page.see("Some seats have the same name, such as ").await;
    assert_eq!(page.run("document.querySelectorAll('main canvas').length").await, 0);
    page.check("hall-upload-refused").await;

    choose_file(&mut page, "main", "seats.csv", "text/csv", &list).await;
    page.fill("Name", "Ground").await;
    page.fill("City", "Graz").await;
    page.fill("Country", "Austria").await;
    page.see("North: 60").await;
    page.click("Save hall").await;
    assert_eq!(saved_map(&mut page).await["categories"][1]["name"], "South");

    // Longer words leave the editor's title on one line.
    page.click("Deutsch").await;
    page.click("Kopieren und").await;
    page.see("Saaleditor").await;
    resize(&mut page, 390, 844).await;
    let [_, top, _, bottom] = edges(&mut page, ".editor .head h2").await;
    assert!(bottom - top < 40.0, "{top} {bottom}");
}
