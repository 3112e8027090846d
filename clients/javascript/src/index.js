'use strict';

/**
 * nexaclient: the official JavaScript client of NexaDB. `require('nexaclient')` returns the class `NexaClient`, which has all
 * other exports as properties.
 */

const { NexaClient } = require('./client');
const { Collection } = require('./collection');
const { Db } = require('./database');
const { Cursor } = require('./cursor');
const { BulkWriter } = require('./bulk');
const { ChannelWriter } = require('./channel');
const { ChangeStream } = require('./watch');
const { parseAddress } = require('./address');
const { encode, decode, Extension, Timestamp, bigintsAsText } = require('./msgpack');
const { Decimal128, ObjectId, UUID } = require('./msgpack/typed');
const { fromBytes } = require('./vector');
const { limited } = require('./arguments');
const { errorFromAnswer, ...errors } = require('./errors');

module.exports = Object.assign(NexaClient, {
  NexaClient,
  Db,
  Collection,
  Cursor,
  BulkWriter,
  ChannelWriter,
  ChangeStream,
  parseAddress: limited('parseAddress', parseAddress, 1),
  encode: limited('encode', encode, 1),
  decode: limited('decode', decode, 2),
  Extension,
  Timestamp,
  Decimal128,
  ObjectId,
  UUID,
  bigintsAsText: limited('bigintsAsText', bigintsAsText, 2),
  vectorFromBytes: limited('vectorFromBytes', fromBytes, 1),
  ...errors,
});
