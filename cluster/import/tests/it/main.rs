//! Tests of the crate, in the same folders as its source.
#![cfg(test)]

mod concerts;
mod currency;
mod draft;
mod hall;
mod load;
mod nyphil;
mod sale;
mod sample;
mod spreadsheet;
mod venue_rule;
