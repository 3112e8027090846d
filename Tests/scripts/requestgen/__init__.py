"""Generates code and documentation from the request table in Sources/Protocol/NexaWire/Table.

`load` validates the TOML files and returns a `model.Table`. Each module of `emit` is a pure function
from that table to the contents of files. To add a language, add a module there and list it in
`outputs`.
"""
