//! Tests of `src/limits`.

mod address;
mod overload;
mod proof_of_work;
mod rate_limit;
