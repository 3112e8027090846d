'use strict';

/**
 * The buffer for outgoing requests. Frames are written one after the other, and all frames of one turn of the event loop are
 * sent with one write. If there are many (`isWorthSending`), they are sent in several writes, so that the node can start with
 * the first. While the socket still uses one buffer, the next one is filled.
 */

const { Encoder } = require('../msgpack/encoder');
const { compress } = require('./lz4');
const { Flag, HEADER_BYTES } = require('./protocol');

const BUFFER_BYTES = 64 << 10;
/** The smallest number of frames for which a separate write is made. */
const FRAMES_AT_ONCE = 32;
/** Smaller payloads are not compressed. The compressed form is used only if it is at least one eighth smaller. */
const COMPRESS_FROM = 1024;

class Outbox {
  constructor() {
    this.encoder = new Encoder(BUFFER_BYTES);
    this.spare = [];
    this.frameCount = 0;
    this.framesAtOnce = FRAMES_AT_ONCE;
    this.start = 0;
    this.flags = 0;
  }

  get byteCount() {
    return this.encoder.position;
  }

  get isWorthSending() {
    return this.frameCount >= this.framesAtOnce || this.encoder.position >= BUFFER_BYTES;
  }

  /**
   * Adapts the size of a write to the `count` requests in flight. With half of them in one write, the client and the node both
   * always have work; smaller writes would only be more of them.
   */
  expect(count) {
    this.framesAtOnce = Math.max(FRAMES_AT_ONCE, count >> 1);
  }

  /** Starts a frame and returns the encoder for its payload. The id 0 means that the frame has none. */
  begin(type, flags, id) {
    const encoder = this.encoder;
    encoder.reserve(HEADER_BYTES + 4);
    const buffer = encoder.buffer;
    const at = encoder.position;
    this.start = at;
    this.flags = id === 0 ? flags : flags | Flag.REQUEST_ID;
    buffer[at] = 0x4e;
    buffer[at + 1] = 0x45;
    buffer[at + 2] = 0x58;
    buffer[at + 3] = 0x41;
    buffer[at + 4] = 1;
    buffer[at + 5] = type;
    encoder.position = at + HEADER_BYTES;
    if (id !== 0) {
      buffer.writeUInt32BE(id, at + HEADER_BYTES);
      encoder.position += 4;
    }
    return encoder;
  }

  /** Ends the frame and returns the length of its payload. If that is above `maxFrame`, the frame is removed. */
  end(mayCompress, maxFrame) {
    const encoder = this.encoder;
    const first = this.start + HEADER_BYTES;
    if (encoder.position - first > maxFrame) {
      const count = encoder.position - first;
      encoder.position = this.start;
      return count;
    }
    if (mayCompress && encoder.position - first >= COMPRESS_FROM) {
      this.compress(first + ((this.flags & Flag.REQUEST_ID) === 0 ? 0 : 4));
    }
    const count = encoder.position - first;
    this.frameCount++;
    encoder.buffer[this.start + 6] = this.flags >> 8;
    encoder.buffer[this.start + 7] = this.flags;
    encoder.buffer.writeUInt32BE(count, this.start + 8);
    return count;
  }

  /** Removes the frame that was started. */
  discard() {
    this.encoder.position = this.start;
  }

  compress(from) {
    const encoder = this.encoder;
    const raw = encoder.position - from;
    const block = compress(encoder.buffer, from, encoder.position, raw - (raw >> 3) - 4);
    if (block === null) return;
    this.flags |= Flag.COMPRESSED;
    encoder.buffer.writeUInt32BE(raw, from);
    block.copy(encoder.buffer, from + 4);
    encoder.position = from + 4 + block.length;
  }

  /** Passes all frames to the socket in one write. */
  flush(socket) {
    const full = this.encoder;
    if (full.position === 0) return;
    this.frameCount = 0;
    this.encoder = this.spare.pop() ?? new Encoder(BUFFER_BYTES);
    socket.write(full.buffer.subarray(0, full.position), () => {
      full.position = 0;
      if (this.spare.length < 2 && full.buffer.length <= 16 * BUFFER_BYTES) this.spare.push(full);
    });
  }
}

module.exports = { Outbox };
