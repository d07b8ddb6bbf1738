//! The repository's own rules. These tests read manifests and source text, and compile none of the product.
#![cfg(test)]

mod boundaries;
mod conventions;
mod dependencies;
mod layers;
mod repository;
mod tiers;
