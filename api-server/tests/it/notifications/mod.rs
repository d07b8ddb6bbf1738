//! Emails and SMS: when they are sent, and how.

mod messages;
mod notify;
mod one_email;
mod queue;
mod smtp;
mod starttls;
pub(crate) mod twilio;
mod wording;
