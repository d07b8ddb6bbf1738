"""Checks of the TypeScript and Python libraries."""
