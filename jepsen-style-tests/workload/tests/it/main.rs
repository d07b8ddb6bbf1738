//! Tests of the crate, in the same folders as its source.
#![cfg(test)]

mod shop;
mod stage;
mod web;
