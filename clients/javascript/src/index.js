'use strict';

/**
 * nexaclient: the official JavaScript client of NexaDB. `require('nexaclient')` returns the class `NexaClient`, which has all
 * other exports as properties.
 */

const { NexaClient } = require('./client');
const { Collection } = require('./collection');
const { Cursor } = require('./cursor');
const { BulkWriter } = require('./bulk');
const { ChangeStream } = require('./watch');
const { parseAddress } = require('./address');
const { encode, decode, Extension, Timestamp, bigintsAsText } = require('./msgpack');
const { Decimal128, ObjectId, UUID } = require('./msgpack/typed');
const { fromBytes } = require('./vector');
const { errorFromAnswer, ...errors } = require('./errors');

module.exports = Object.assign(NexaClient, {
  NexaClient,
  Collection,
  Cursor,
  BulkWriter,
  ChangeStream,
  parseAddress,
  encode,
  decode,
  Extension,
  Timestamp,
  Decimal128,
  ObjectId,
  UUID,
  bigintsAsText,
  vectorFromBytes: fromBytes,
  ...errors,
});
