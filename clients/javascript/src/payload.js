'use strict';

/** Writes the payload of one attempt: the encoded arguments, and the fields that depend on the time and the node. */

const { copyBytes } = require('./request');
const { STRICT } = require('./wire/messages');

/** The part of the time limit that is reserved for the response, if the node works until its own time limit. */
const ANSWER_MS_MAX = 1_000;
/** The same after MOVED: a target holds a request until its limit, and then refuses it. */
const MOVED_ANSWER_MS = 50;

/** One function for all operations, because a closure for each would be another object for the garbage collector. */
function writePayload(encoder, operation) {
  const { settings, clientID, positions: { latest, required } } = operation.dispatcher;
  const hasID = operation.takesID;
  const hasTime = (operation.deadline !== 0 || operation.partMS !== 0) && operation.stream === null;
  // The node that returned the position has the write, as long as it leads. As a follower, it may have had to remove it.
  const hasIt = latest.host === operation.host && operation.host.role !== 'follower';
  const follows = settings.readYourWrites && !operation.isWrite && latest.lsn !== 0 && !hasIt &&
    !STRICT.has(operation.type) && operation.attempt === null;
  const isBounded = operation.maxStalenessMS > 0 && operation.host.role === 'follower' && !STRICT.has(operation.type);
  const isTraced = operation.traceparent !== null;
  encoder.writeMapHeader(
    operation.entryCount + (hasID ? 1 : 0) + (hasTime ? 1 : 0) + (follows ? 1 : 0) + (isBounded ? 1 : 0) + (isTraced ? 1 : 0),
  );
  const { bodyStart, bodyEnd } = operation;
  encoder.reserve(bodyEnd - bodyStart);
  copyBytes(operation.body, bodyStart, bodyEnd, encoder.buffer, encoder.position);
  encoder.position += bodyEnd - bodyStart;
  if (hasTime) {
    encoder.writeString('timeout_ms');
    encoder.writeNumber(operation.partMS === 0 ? timeLeft(operation) : partOf(operation));
  }
  if (hasID) {
    encoder.writeString('op_id');
    writeOperationID(encoder, clientID, operation.counter);
  }
  if (follows) {
    operation.followsRead = latest !== required;
    operation.after = latest;
    encoder.writeString('after');
    encoder.writeArrayHeader(2);
    encoder.writeNumber(latest.epoch);
    encoder.writeNumber(latest.lsn);
  }
  if (isBounded) {
    encoder.writeString('max_staleness_ms');
    encoder.writeNumber(operation.maxStalenessMS);
  }
  if (isTraced) {
    encoder.writeString('traceparent');
    encoder.writeString(operation.traceparent);
  }
}

/** 24 bytes: the id of the client and the number of the operation. */
function writeOperationID(encoder, clientID, counter) {
  encoder.reserve(26);
  const { buffer, position } = encoder;
  buffer[position] = 0xc4;
  buffer[position + 1] = 24;
  copyBytes(clientID, 0, 16, buffer, position + 2);
  buffer.writeUInt32BE(Math.floor(counter / 0x1_0000_0000), position + 18);
  buffer.writeUInt32BE(counter >>> 0, position + 22);
  encoder.position = position + 26;
}

function timeLeft(operation) {
  if (!operation.hasWaited) return operation.timeoutMS;
  const left = Math.max(1, Math.ceil(operation.deadline - performance.now()));
  return operation.moved === null ? left : left - Math.min(left >> 2, MOVED_ANSWER_MS);
}

/** The time limit for a node that returns how far it came. Part of the remaining time is reserved for its response. */
function partOf(operation) {
  if (operation.deadline === 0) return operation.partMS;
  const left = timeLeft(operation);
  return Math.min(operation.partMS, left - Math.min(left >> 2, ANSWER_MS_MAX));
}

module.exports = { writePayload, MOVED_ANSWER_MS };
