//! A table of orders that another system has sold.

/// The third barcode passes the check of card numbers, as one in ten of that length does.
pub(crate) const SOLD: &str = "Order,Section,Row,Seat,Area,Price,Barcode,Name,Email
OLD-1,BALCONY,A,1,,70.00,0040063813339,Ann Berg,ann@example.com
OLD-1,BALCONY,A,2,,35.50,aB-77,Ann Berg,ann@example.com
OLD-2,FLOOR,B,1,,200.00,4111111111111111,Bo Ek,bo@example.com
OLD-3,,,,Pit,20.00,P-1,Cy Lund,
OLD-3,,,,Pit,20.00,P-2,Cy Lund,
";
