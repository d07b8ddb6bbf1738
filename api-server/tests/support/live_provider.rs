//! A provider that puts a server in live mode.

use api_payments::provider::{Answer, Error, Intent, IntentState, NewIntent, NewRefund, Provider};

/// A provider of real money, which knows every payment.
#[derive(Debug)]
pub(crate) struct Live;

fn never<T: Send + 'static>() -> Answer<'static, T> {
    Box::pin(async { Err(Error::Refused("not here".to_owned())) })
}

impl Provider for Live {
    fn name(&self) -> &'static str {
        "live"
    }
    fn is_test(&self) -> bool {
        false
    }
    fn supports_method(&self, _: &str) -> bool {
        false
    }
    fn offered_methods(&self) -> &[(&'static str, &'static str)] {
        &[]
    }
    fn create(&self, _: NewIntent) -> Answer<'_, Intent> {
        never()
    }
    fn confirm<'a>(&'a self, _: &'a str) -> Answer<'a, Intent> {
        never()
    }
    fn cancel<'a>(&'a self, _: &'a str) -> Answer<'a, Intent> {
        never()
    }
    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        let intent = Intent {
            id: intent.to_owned(),
            state: IntentState::Succeeded,
            booking: "bkg-of-somebody".to_owned(),
            event: String::new(),
            amount: 1,
            currency: "USD".to_owned(),
            method: String::new(),
            request: String::new(),
            fingerprint: String::new(),
        };
        Box::pin(async { Ok(intent) })
    }
    fn find_intents<'a>(&'a self, _: &'a str, _: &'a str) -> Answer<'a, Vec<Intent>> {
        never()
    }
    fn refund(&self, _: NewRefund) -> Answer<'_, String> {
        never()
    }
}
