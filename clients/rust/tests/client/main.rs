//! The tests of the client, in one program to compile and link once. They need the node's binary in
//! `NEXADB_BIN` or `.build/release/nexadb`, `python3` and `openssl`.

mod access;
mod bulk_write;
#[rustfmt::skip]
mod calls;
mod cases;
mod channels;
mod cluster;
mod collation;
mod documents;
mod failures;
mod faults;
mod flattened;
mod foreign;
mod harness;
mod hostile;
mod isolation;
mod keys;
mod moves;
mod options;
mod round_trip;
mod scripted;
mod setters;
mod streams;
mod support;
mod tls_files;
mod tour;
mod transactions;
mod typed;
mod uris;
