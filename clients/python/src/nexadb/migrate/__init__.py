"""`nexadb-migrate`: live migration from MongoDB (docs/start/migration.md). A command, not a library.

The target converges on the source; it does not replay its history. Three rules make every step
safe to repeat, so a run can be killed anywhere:

- Every write is the put or delete of a whole document. An update event only names a document,
  which is then read from the source. No read is older than an event that was applied before it, and
  a change after the read has an event of its own, so the last write of a key is its final state.
- A collection is known by its UUID, and has a channel of that name on the target. The channel
  follows renames, commits the checkpoint with the documents, and fences other runs.
- A DDL event only triggers a comparison of the two catalogs.

Documents may thus be of different ages until writes stop. Whatever rejects or deletes documents
(unique indexes, validators, TTLs) therefore takes effect only then.
"""
