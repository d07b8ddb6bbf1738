"""Unit tests. They need no built programs."""
