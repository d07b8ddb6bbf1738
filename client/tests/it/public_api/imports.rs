//! Imports of orders from another system. Only the types that callers build are closed.

use plan::orders;
use rowlock_client::imports;

use super::*;

structs! {
    imports::ImportedOrder: [Data] {
        number: String, buyer: Option<Buyer>, tickets: Vec<imports::ImportedTicket>,
    }
    imports::ImportedTicket: [Data, Ord] {
        standing: bool, index: u32, price: u64, barcode: Option<imports::BarcodeHash>,
        ticket_type: String,
    }
}

implements! {
    imports::Counts: [Data, Copy, Default];
    imports::EarlierImport: [Data];
    imports::Import: [Plain];
    imports::Outcome: [Data];
    orders::Column: [Data];
    orders::Order: [Data];
    orders::OrderList: [Data];
    orders::Place: [Data, Copy];
    orders::Problem: [Data, Display];
    orders::Ticket: [Data];
}

public_fields! {
    imports::Counts {
        orders: usize, tickets: usize, barcodes: usize, total: u64, already_imported: usize,
        imported: usize
    }
    imports::EarlierImport {
        booking: BookingId, number: String, tickets: Vec<imports::ImportedTicket>, buyer_digest: u64,
        ended: Vec<u32>
    }
    imports::Import { list: orders::OrderList, counts: imports::Counts }
    orders::Column { field: &'static str, letter: String, header: String }
    orders::Order {
        number: String, line: u64, buyer: [String; 4], tickets: Vec<orders::Ticket>, has_problem: bool
    }
    orders::Order { reference: String }
    orders::OrderList {
        columns: Vec<orders::Column>, unused: Vec<String>, orders: Vec<orders::Order>,
        cancelled: usize, problems: Vec<orders::Problem>, problem_count: usize, notes: Vec<String>
    }
    orders::Place { standing: bool, index: u32, category: u8 }
    orders::Problem { line: u64, column: Option<orders::Column>, code: ErrorCode, reason: String }
    orders::Ticket {
        line: u64, place: orders::Place, price: u64, barcode: String, ticket_type: String
    }
}

constants! {
    imports::BATCH_ORDERS_MAX: usize;
    imports::BATCH_TICKETS_MAX: usize;
    imports::COMMAND: &str;
    imports::IMPORTED: UserId;
    orders::BUYER_FIELDS: [&str; 4];
    orders::BYTES_MAX: usize;
    orders::FIELDS: &[&str];
    orders::ORDER_TICKETS_MAX: usize;
    orders::PROBLEMS_MAX: usize;
    orders::TICKETS_MAX: usize;
}

functions! { imports:
    fn barcode_hash(event: EventId, barcode: &str) -> imports::BarcodeHash;
}

functions! { imports::Counts:
    fn remaining(it: &imports::Counts) -> usize;
}

functions! { imports::Import:
    fn read(
        text: &str, mapping: &plan::table::Mapping, event: &Event, map: &seat_map::SeatMap,
    ) -> Result<imports::Import, plan::PlanErrors>;
}

functions! { orders:
    fn read(
        text: &str, mapping: &plan::table::Mapping, map: &seat_map::SeatMap, currency: &str,
    ) -> Result<orders::OrderList, plan::PlanErrors>;
}

functions! { orders::OrderList:
    fn column(it: &'static orders::OrderList, field: &str) -> Option<&'static orders::Column>;
    fn field_of(it: &orders::OrderList, place: orders::Place) -> &'static str;
    fn refuse(
        it: &mut orders::OrderList, line: u64, field: &str, code: ErrorCode, reason: String,
    ) -> ();
}

functions! { Booking:
    fn old_order_number(it: &Booking) -> Option<&str>;
}

functions! { Client:
    async check_import(it: &Client, import: &mut imports::Import) -> Result<(), Error>;
    async import_next(
        it: &Client, import: &mut imports::Import, orders_max: usize, principal: Principal,
    ) -> Result<bool, Error>;
    async import_orders(
        it: &Client, event: EventId, orders: Vec<imports::ImportedOrder>, principal: Principal,
        key: RequestKey,
    ) -> Answer<Vec<imports::Outcome>>;
    async imported_orders(
        it: &Client, event: EventId, after_seq: u32, until_seq: u32,
    ) -> Result<Vec<imports::EarlierImport>, Error>;
    async orders_with_barcodes(
        it: &Client, event: EventId, barcodes: Vec<imports::BarcodeHash>,
    ) -> Answer<Vec<imports::EarlierImport>>;
    async event_money_with_imports(it: &Client, event: EventId) -> Answer<(money::EventMoney, u64)>;
}

implements! {
    orders::Column: [Display];
    orders::Target: [Plain, Clone];
}

public_fields! {
    orders::Column { is_inferred: bool }
    orders::OrderList { left_out: usize, warnings: Vec<String> }
}

functions! { orders:
    fn read_for(
        text: &str, mapping: &plan::table::Mapping, map: &seat_map::SeatMap, currency: &str,
        target: Option<&orders::Target>,
    ) -> Result<orders::OrderList, plan::PlanErrors>;
}

functions! { orders::Target:
    fn new(name: &str, date_ms: u64, time_zone: &str, prices: &[u64]) -> orders::Target;
}

functions! { orders::OrderList:
    fn is_inferred(it: &orders::OrderList, field: &str) -> bool;
    fn warn(it: &mut orders::OrderList, text: String) -> ();
}

constants! {
    orders::subscribers::FIELDS: &[&str];
}

functions! { orders::subscribers:
    fn read(text: &str, mapping: &plan::table::Mapping, map: &seat_map::SeatMap) -> Result<orders::OrderList, plan::PlanErrors>;
}

functions! { orders::Target:
    fn with_period(it: orders::Target, from_ms: u64, until_ms: u64) -> orders::Target;
}

functions! { imports::Import:
    fn read_with_days(
        text: &str, mapping: &plan::table::Mapping, event: &Event, map: &seat_map::SeatMap, days: &[terms::Day],
    ) -> Result<imports::Import, plan::PlanErrors>;
}

constants! {
    orders::guests::FIELDS: &[&str];
}

implements! {
    orders::guests::Guest: [Data];
    orders::guests::GuestList: [Data, Default];
}

public_fields! {
    orders::guests::Guest { name: String, email: String, quantity: usize }
    orders::guests::GuestList {
        headers: Vec<String>, columns: Vec<orders::Column>, guests: Vec<orders::guests::Guest>,
        warnings: Vec<String>
    }
}

functions! { orders::guests:
    fn read(text: &str, mapping: &plan::table::Mapping) -> Result<orders::guests::GuestList, plan::PlanErrors>;
}
