"""Unit tests, which `.ci/tests/release-check` runs."""
