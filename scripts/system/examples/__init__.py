"""Runs the examples of the manual. README.md in this folder says how to write one."""
