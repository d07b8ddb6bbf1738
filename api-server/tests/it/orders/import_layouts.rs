//! Order lists in the layouts of other systems. The headers follow real exports, and the lines are made up.

use serde_json::json;

use crate::harness::{Reply, Server, changed, venue_with_floor};

const EVENTBRITE: &str = "Order #,Order Date,First Name,Last Name,Email,Quantity,Ticket Type,Attendee #,Barcode #,\
    Order Type,Total Paid,Fees Paid,Attendee Status,Area
51,10/30/99 08:15,Ann,Berg,ann@example.org,1,Adult,1,511,Eventbrite Completed,18.50,0.50,Attending,Pit
";
const PRETIX: &str = "Event slug,Order code,Status,Email,Order date,Date,Start date,Product,Price,Attendee name,Address,\
    Ticket secret,Seat name,Seat zone,Seat row,Seat number,Invoice address name,Address
gala,K9XQ2,paid,ann@example.org,2099-10-30,Gala,2099-12-15 20:00:00,Child,30.00,Ida Berg,,s1,A 1,BALCONY,A,1,Ann Berg,2 Quay
gala,M4TT7,paid,bo@example.org,2099-10-30,Gala,2099-12-16 20:00:00,Adult,60.00,Bo Ek,,s2,A 2,BALCONY,A,2,,
";

/// An event on 15 December 2099 at 20:00 in Berlin.
struct Gala {
    server: Server,
    event: String,
}

impl Gala {
    async fn new() -> Self {
        let server = Server::new().without_search();
        let venue = changed(venue_with_floor(), &json!({"timeZone": "Europe/Berlin"}));
        let venue = http!(server, "organiser" POST "/venues" with venue => 201);
        let event = server
            .event_with(venue.text_at("/id"), json!({"prices": {"Balcony": 80, "Floor": 40}}))
            .await;
        http!(server, "organiser" PUT "/events/{event}/ticket-types" {"ticketTypes": [{"name": "Adult"}, {"name": "Child"}]} => 200);
        Self { server, event }
    }

    async fn import(&self, query: &str, file: &str) -> Reply {
        let path = format!("/events/{}/bookings/import?{}", self.event, query.replace(' ', "%20"));
        http!(self.server, "organiser" POST path {"orderList": file})
    }

    async fn admits(&self, code: &str) -> bool {
        let scan = json!({"code": code, "eventId": self.event, "door": "North"});
        http!(self.server, "door" POST "/tickets/redeem" with scan).status.is_success()
    }

    async fn orders(&self) -> Reply {
        http!(self.server, "organiser" GET ("/events/{}/bookings", self.event) => 200)
    }
}

#[tokio::test]
async fn attendee_who_is_not_attending_is_not_admitted() {
    let file = format!(
        "{EVENTBRITE}52,,Bo,Ek,,1,Adult,2,522,,18.50,0.50,Not Attending,Pit\n53,,Cy,Lund,,1,Adult,3,533,,18.50,0.50,Checked In,Pit"
    );
    for query in ["columns=price=Total Paid", "columns=status=Attendee Status", ""] {
        let it = Gala::new().await;
        check!(it.import(query, &file).await => 200, .tickets == 2, .totalAmount == 37.0, .cancelledLines == 1);
        assert!(it.admits("511").await && !it.admits("522").await);
    }
}

#[tokio::test]
async fn first_of_several_attendees_is_the_buyer() {
    let it = Gala::new().await;
    let file =
        format!("{EVENTBRITE}51,,Bo,Ek,bo@example.org,1,Adult,2,512,,18.50,0.50,Attending,Pit");
    check!(it.import("columns=price=Total Paid", &file).await => 200, .totalAmount == 37.0, .notes[0] has "buyer");
    check!(it.orders().await => .bookings[*].buyer.name == ["Ann Berg"]);
}

#[tokio::test]
async fn tickets_for_other_dates_of_a_series_are_left_out() {
    let it = Gala::new().await;
    check!(it.import("columns=section=Seat zone,row=Seat row,address=-", PRETIX).await
        => 200, .tickets == 1, .leftOutLines == 1, .warnings[0] has ["Start date", "2099-12-16"]);
    assert!(it.admits("s1").await && !it.admits("s2").await);
}

#[tokio::test]
async fn pretix_export_needs_no_mapping() {
    let it = Gala::new().await;
    check!(it.import("dryRun=true", &PRETIX.replace("Child", "Early bird")).await
        => 200, .problemCount == 0, .warnings[1] has ["Product", "Early bird", "Adult"]);
    check!(it.import("", PRETIX).await => 200, .imported == 1);
    check!(it.orders().await => .bookings[0].buyer.name == "Ann Berg", has "Child");
}

#[tokio::test]
async fn order_imported_without_its_name_and_product_is_recognised() {
    let it = Gala::new().await;
    check!(it.import("columns=name=-,type=-,address=-", PRETIX).await => 200, .imported == 1);
    check!(it.import("", PRETIX).await => 200, .alreadyImported == 1);
}

#[tokio::test]
async fn file_of_another_evening_is_refused() {
    let it = Gala::new().await;
    let file = "Order,Event,Event date,Area,Price,Barcode\n1,Tosca,2099-11-01 20:00,Pit,40,X1";
    check!(it.import("", file).await => 422 "invalid", .problems[0].header == "Event date");
}

#[tokio::test]
async fn line_for_a_whole_order_gives_all_its_tickets() {
    let it = Gala::new().await;
    let file = "Order #,Section,# of Seats,Row,Total Price,Performance Date\nT1,Pit,3,GA,50.00,2099-12-15 8:00 PM";
    check!(it.import("columns=barcode=-,price=Total Price", file).await => 200, .tickets == 3, .totalAmount == 50.0);
}

#[tokio::test]
async fn amount_paid_for_several_tickets_is_imported_once() {
    let it = Gala::new().await;
    let file = "Order,Area,Quantity,Amount paid\n1,Pit,4,100.00";
    for query in ["columns=barcode=-&dryRun=true", "columns=barcode=-"] {
        check!(it.import(query, file).await => 200, .tickets == 4, .totalAmount == 100.0);
    }
    check!(it.orders().await => .bookings[*].totalAmount == [100.0]);
}

#[tokio::test]
async fn mapped_price_with_a_booking_fee_is_stored_for_each_ticket() {
    let gala = Gala::new().await;
    let file =
        "Order,Section,Row,Seat,Amount incl. booking fee\n1,BALCONY,A,1,42.00\n1,BALCONY,A,2,42.00";
    check!(gala.import("columns=barcode=-,price=Amount incl. booking fee", file).await => 200);
    check!(gala.orders().await => .bookings[*].totalAmount == [84.0]);
}

#[tokio::test]
async fn tickets_for_each_day_are_imported_whether_an_end_or_a_capacity_names_it() {
    let file = "Order,Area,Price,Barcode,Event date\n1,Pit,40,a,2099-12-15\n2,Pit,40,b,2099-12-16\n3,Pit,40,c,2099-12-17";
    let second_day = json!({"name": "Day 2", "places": 5, "ticketTypes": ["Adult"],
        "date": "2099-12-16"});
    for (part, body) in [
        ("times", json!({"endDate": "2099-12-17T01:00:00Z"})),
        ("capacities", json!({"capacities": [second_day]})),
    ] {
        let gala = Gala::new().await;
        http!(gala.server, "organiser" PUT ("/events/{}/{part}", gala.event) with body => 200);
        check!(gala.import("", file).await => 200, .tickets == 2, .leftOutLines == 1);
    }
}
