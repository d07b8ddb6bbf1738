//! Tests of `src/money/sales.rs`.

use api_base::money::signed;
use rowlock_api_server_app::money::sales::Sums;

#[test]
fn net_revenue_can_be_negative() {
    let sums = Sums { refunded: 100, charged_back: 50, ..Sums::default() };
    assert_eq!(signed(sums.net(), "EUR"), "-1.50");
    assert_eq!(signed(150, "JPY"), "150");
}
