//! Tests of `src/health/integrity`.

mod check;
mod compare;
mod kept_stores;
mod repair;
mod starts;
mod witness;
