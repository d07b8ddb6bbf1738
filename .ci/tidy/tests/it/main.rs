//! The repository's own rules. These tests read manifests and source text, and compile none of the product.
#![cfg(test)]

mod boundaries;
mod layers;
mod tidy;
mod tiers;
