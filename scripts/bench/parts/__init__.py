"""The parts of those benchmarks that are too large for one file."""
