"""Unit tests, which `.ci/tests/python` runs."""
