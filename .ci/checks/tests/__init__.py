"""Tests of the runner, and of the real table."""
