//! Emails and SMS: when they are sent, and how.

mod mailings;
mod message_operations;
mod messages;
mod notify;
mod one_email;
mod promised;
mod queue;
mod slow_server;
mod smtp;
mod starttls;
mod stop;
pub(crate) mod twilio;
mod wording;
