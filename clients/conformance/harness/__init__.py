"""Tests of any client against real nodes. "The harness" in ../README.md describes a client's part."""
