//! Saves the buyer's name and postal address for the receipt, which guests and account holders can give at checkout.

use api_app::app::App;
use api_base::problem::Problem;
use api_routes::buyers;
use axum::extract::State;
use axum::response::Response;
use rowlock_client::types::BookingState;

use crate::extractors::BookingForm;

pub(crate) async fn set(State(app): State<App>, order: BookingForm) -> Result<Response, Problem> {
    let BookingForm { booking, form_data, .. } = &order;
    let updated = async {
        if booking.state != BookingState::Held {
            return Err(Problem::invalid("the address can only be changed before the payment"));
        }
        let buyer = buyers::with_address(booking, form_data.get("name"), form_data.get("address"))?;
        Ok(app.inventory.set_buyer(booking.id, Some(buyer), booking.user).await?)
    };
    order.respond(&app, updated.await).await
}
