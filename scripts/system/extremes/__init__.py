"""Checks that no single request can take a server down.

Each probe is a valid request of an entitled caller, in which one value is replaced by an extreme one. The values are
found in the OpenAPI documents, the shop's forms and the .proto files, so that a new field is probed without being
listed. A probe must be answered without an internal error, and add at most 200 MB to the peak memory of each server.
"""
