//! Tests of `src/seasons/mod.rs`.

use rowlock_api_server_app::seasons::share;

#[test]
fn shares_add_up_to_the_price_in_whole_steps() {
    for (price, step, expected) in
        [(10_000, 1, [3_334, 3_333, 3_333]), (500, 100, [200, 200, 100]), (0, 1, [0; 3])]
    {
        assert_eq!([0, 1, 2].map(|at| share(price, step, at, 3)), expected);
    }
}
