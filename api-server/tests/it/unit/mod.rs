//! Tests of single modules, in the same folders as their source.

mod config;
mod providers;
