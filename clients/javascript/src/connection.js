'use strict';

/**
 * One connection to a node, shared by any number of requests.
 *
 * Every request has an id, and its response is assigned only by this id. A cancelled request is replaced by a tombstone, which
 * drops the response, so that other requests and the connection are not affected. A receiver gets a call of `answer` for each
 * frame of its request and, if the connection ends earlier, one call of `lost`. A payload that cannot be decoded fails only its
 * own request; an invalid frame header ends the connection.
 *
 * A connection keeps the process running while it is being opened and while requests are in flight, but not while it is idle.
 */

const net = require('node:net');
const tls = require('node:tls');
const { Decoder } = require('./msgpack/decoder');
const { FrameReader } = require('./wire/frames');
const { Outbox } = require('./wire/outbox');
const { decompress } = require('./wire/lz4');
const { Type, Flag, ANSWER_FLAGS, MAX_FRAME_BYTES } = require('./wire/protocol');
const { OLDEST_NODE } = require('./wire/messages');
const { ConnectionError, ProtocolError, TooLargeError, NexaError, errorFromAnswer } = require('./errors');
const { formatHost } = require('./address');
const { lookup } = require('./resolver');
const { connectChannel } = require('./diagnostics');

/** Replaces a cancelled request and drops its response. */
class Tombstone {
  constructor() {
    this.chunkCount = 0;
  }

  answer() {}

  lost() {}
}

/** With this many requests without a response, the node counts as failed. */
const PENDING_MAX = 1 << 17;

/**
 * The number of chunks accepted after a stream was cancelled. Two can be in flight; with more than this, the node ignores
 * CANCEL.
 */
const SWALLOWED_MAX = 8;

const isFinal = (type) => type !== Type.STREAM_START && type !== Type.STREAM_CHUNK && type !== Type.CHANGE_EVENT;

class Connection {
  /**
   * @param {{host: string, port: number}} target
   * @param {object} settings the content of CONNECT and the options for TLS, see `configure`
   * @param {(connection: Connection, error: NexaError) => void} onClose called once, before the receivers
   */
  constructor(target, settings, onClose) {
    this.target = target;
    this.address = formatHost(target);
    this.settings = settings;
    this.onClose = onClose;
    this.state = 'new';
    this.info = null;
    this.features = [];
    this.maxFrame = MAX_FRAME_BYTES;
    this.answerFlags = ANSWER_FLAGS;
    this.lastHeard = 0;
    /**
     * Used by `Host.countSilence`: the value of `lastHeard` at its last check, and the number of consecutive checks without new
     * data.
     */
    this.lastLook = 0;
    this.silentLooks = 0;
    this.pending = new Map();
    this.nextID = 1;
    this.outbox = new Outbox();
    this.isFlushPlanned = false;
    this.flushNow = () => {
      this.isFlushPlanned = false;
      if (this.state === 'open' || this.state === 'greeting') this.outbox.flush(this.socket);
    };
    this.decoder = new Decoder({ bigints: settings.bigints, textKeys: true });
    this.reader = new FrameReader((type, flags, buffer, start, end) => this.take(type, flags, buffer, start, end));
    this.socket = null;
    this.failure = null;
    this.closing = null;
    this.fullReceivers = new Set();
    this.frameByteCount = 0;
    this.repetitionMS = Infinity;
  }

  get isOpen() {
    return this.state === 'open';
  }

  /** The number of bytes that were not yet passed to the operating system. */
  get unsentByteCount() {
    return this.outbox.byteCount + this.socket.writableLength;
  }

  /** Connects and sends CONNECT, within `timeoutMS`. */
  open(timeoutMS) {
    const trace = connectChannel.begin({ address: this.address });
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.close(new ConnectionError(`${this.address} did not respond within ${timeoutMS} ms`));
      }, timeoutMS);
      this.settleOpening = (error) => {
        clearTimeout(timer);
        this.settleOpening = null;
        trace.end(error);
        if (error) reject(error);
        else resolve();
      };
      this.state = 'connecting';
      try {
        // `localhost` is ::1 and 127.0.0.1, and a node may listen on only one of them. Without this option, Node 18 tries only
        // the first.
        const target = { ...this.target, autoSelectFamily: true, lookup };
        const { files, ...verification } = this.settings.tls ?? {};
        this.socket = files
          ? tls.connect({ secureContext: files.current(), ...verification, ...target, ...serverName(this.settings, this.target) })
          : net.connect(target);
      } catch (cause) {
        this.state = 'closed';
        this.settleOpening(new ConnectionError(`Cannot connect to ${this.address}: ${cause.message}`, { cause }));
        return;
      }
      this.listen(this.socket);
    });
  }

  listen(socket) {
    socket.setNoDelay(true);
    socket.setKeepAlive(true, 30_000);
    socket.on(this.settings.tls ? 'secureConnect' : 'connect', () => this.greet());
    socket.on('data', (piece) => this.hear(piece));
    socket.on('error', (cause) => {
      this.failure ??= new ConnectionError(
        `${this.state === 'connecting' ? 'Cannot connect to' : 'Lost the connection to'} ${this.address}: ${
          cause.message || cause.code
        }`,
        { cause },
      );
    });
    socket.on('end', () => {
      this.failure ??= new ConnectionError(`${this.address} closed the connection`);
      socket.destroy();
    });
    socket.on('close', () => this.ended());
  }

  greet() {
    if (this.state !== 'connecting') return;
    this.state = 'greeting';
    const encoder = this.outbox.begin(Type.CONNECT, 0, 0);
    encoder.writeValue(this.settings.greeting);
    this.outbox.end(false, this.maxFrame);
    this.outbox.flush(this.socket);
  }

  // Receiving

  hear(piece) {
    if (this.state === 'closed') return;
    this.lastHeard = performance.now();
    this.outbox.expect(this.pending.size);
    try {
      this.reader.push(piece);
    } catch (error) {
      this.close(error instanceof NexaError ? error : new ProtocolError(`Cannot read what ${this.address} sent`, { cause: error }));
    }
  }

  take(type, flags, buffer, start, end) {
    if (this.state === 'closed') return;
    this.pass(type, flags, buffer, start, end);
    if (this.closing !== null && this.pending.size === 0) this.close(this.closing);
  }

  /** Passes a frame to the receiver of its request. */
  pass(type, flags, buffer, start, end) {
    if ((flags & ~this.answerFlags) !== 0) {
      throw new ProtocolError(`${this.address} set flags that were not negotiated: 0x${flags.toString(16)}`);
    }
    const prefix = ((flags & Flag.REQUEST_ID) !== 0 ? 4 : 0) + ((flags & Flag.TOKEN) !== 0 ? 16 : 0) +
      ((flags & Flag.COMPRESSED) !== 0 ? 4 : 0);
    if (prefix > end - start) throw new ProtocolError(`${this.address} sent a frame shorter than its own prefix`);
    if ((flags & Flag.REQUEST_ID) === 0) return this.takeUnnumbered(type, flags, buffer, start, end);
    const id = buffer.readUInt32BE(start);
    const receiver = this.pending.get(id);
    if (receiver === undefined) throw new ProtocolError(`${this.address} responded to a request that was not sent`);
    if (isFinal(type) && !(type === Type.SUCCESS && receiver.lasts)) {
      this.pending.delete(id);
      if (this.pending.size === 0) this.socket.unref();
    }
    if (receiver instanceof Tombstone) return this.swallow(receiver, type);
    this.frameByteCount = end - start;
    let value;
    try {
      value = this.read(flags, buffer, start + prefix, end, type === Type.SUCCESS && receiver.type === Type.CREATE);
    } catch (error) {
      if (!(error instanceof NexaError)) throw error;
      // More frames of the stream may follow, but the result would be incomplete.
      if (!isFinal(type)) this.cancel(id);
      return receiver.lost(error, this);
    }
    const hasToken = (flags & Flag.TOKEN) !== 0;
    receiver.answer(this, type, value, flags, hasToken ? wide(buffer, start + 4) : 0, hasToken ? wide(buffer, start + 12) : 0);
  }

  swallow(tombstone, type) {
    if (isFinal(type) || ++tombstone.chunkCount <= SWALLOWED_MAX) return;
    this.close(new ConnectionError(`${this.address} continued a stream that was cancelled`));
  }

  /**
   * Stops reading from the socket while a receiver is full, which also stops all other receivers. This happens only if the node
   * sends more than it is allowed to.
   */
  setFull(receiver, isFull) {
    if (isFull) this.fullReceivers.add(receiver);
    else if (!this.fullReceivers.delete(receiver)) return;
    if (this.fullReceivers.size > 0) this.socket.pause();
    else if (this.state === 'open') this.socket.resume();
  }

  /** Handles the response to CONNECT, or the error that a node sends before it closes the connection. */
  takeUnnumbered(type, flags, buffer, start, end) {
    const prefix = ((flags & Flag.TOKEN) !== 0 ? 16 : 0) + ((flags & Flag.COMPRESSED) !== 0 ? 4 : 0);
    const value = this.read(flags, buffer, start + prefix, end);
    if (this.state === 'greeting' && type === Type.SUCCESS) return this.greeted(value);
    if (type === Type.ERROR) return this.close(errorFromAnswer(value));
    throw new ProtocolError(`${this.address} sent a frame of type 0x${type.toString(16)} that belongs to no request`);
  }

  greeted(info) {
    checkVersion(this.address, info?.version);
    this.info = info;
    this.features = Array.isArray(info.features) ? info.features : [];
    if (Number.isSafeInteger(info.max_frame) && info.max_frame >= 1024) this.maxFrame = this.reader.maxFrame = info.max_frame;
    // Half the time for which the node remembers a write, because clock changes can shorten that time.
    this.repetitionMS = info.op_id_window_s > 0 ? info.op_id_window_s * 500 : Infinity;
    this.hasLZ4 = this.features.includes('lz4');
    if (this.hasLZ4) this.answerFlags |= Flag.COMPRESSED;
    this.state = 'open';
    this.socket.unref();
    this.settleOpening?.();
  }

  read(flags, buffer, start, end, isCreated = false) {
    if ((flags & Flag.COMPRESSED) === 0) return this.decoder.decode(buffer, start, end, isCreated);
    const rawLength = buffer.readUInt32BE(start - 4);
    if (rawLength > this.maxFrame) {
      throw new ProtocolError(`${this.address} announced ${rawLength} uncompressed bytes for a compressed frame`);
    }
    return this.decoder.decode(decompress(buffer, start, end, rawLength), 0, rawLength, isCreated);
  }

  // Sending

  /**
   * Sends a request; `write(encoder, receiver)` writes its payload. The receiver gets all responses. Returns the id of the
   * request. Throws `TooLargeError` if the frame is larger than the node allows.
   */
  send(receiver, type, flags, write) {
    const id = this.freeID();
    try {
      write(this.outbox.begin(type, flags, id), receiver);
    } catch (error) {
      this.outbox.discard();
      throw error;
    }
    const count = this.outbox.end(this.hasLZ4, this.maxFrame);
    if (count > this.maxFrame) {
      throw new TooLargeError(`The request has ${count} bytes; ${this.address} accepts at most ${this.maxFrame}`, {
        details: { limit: this.maxFrame },
      });
    }
    this.pending.set(id, receiver);
    if (this.pending.size === 1) this.socket.ref();
    this.planFlush();
    return id;
  }

  freeID() {
    if (this.pending.size >= PENDING_MAX) {
      const error = new ConnectionError(`${this.address} has not responded to ${PENDING_MAX} requests`);
      this.close(error);
      throw error;
    }
    let id = this.nextID;
    while (this.pending.has(id)) id = id === 0xffff_ffff ? 1 : id + 1;
    this.nextID = id === 0xffff_ffff ? 1 : id + 1;
    return id;
  }

  /** Cancels a request: the node is told, and the response will be dropped. */
  cancel(id) {
    if (this.state !== 'open' || !this.pending.has(id)) return;
    this.pending.set(id, new Tombstone());
    // A node with this many open requests does not react to CANCEL either. The next request closes the connection.
    if (this.pending.size >= PENDING_MAX) return;
    this.send(new Tombstone(), Type.CANCEL, 0, (encoder) => encoder.writeValue({ request_id: id }));
  }

  /** Allows the node to send `count` more chunks of a stream. */
  credit(stream, count) {
    if (this.state !== 'open') return;
    const encoder = this.outbox.begin(Type.CURSOR_CREDIT, 0, 0);
    encoder.writeValue({ stream, credit: count });
    this.outbox.end(false, this.maxFrame);
    this.planFlush();
  }

  planFlush() {
    if (this.outbox.isWorthSending) this.outbox.flush(this.socket);
    if (this.isFlushPlanned) return;
    this.isFlushPlanned = true;
    process.nextTick(this.flushNow);
  }

  // The end

  /** Closes the connection when all requests are answered. */
  closeWhenIdle(error) {
    this.closing = error;
    if (this.pending.size === 0) this.close(error);
  }

  /** Closes the connection at once and tells all receivers. */
  close(error) {
    if (this.state === 'closed') return;
    this.failure = error;
    this.socket?.destroy();
    this.ended();
  }

  ended() {
    if (this.state === 'closed') return;
    this.state = 'closed';
    const error = this.failure ?? new ConnectionError(`The connection to ${this.address} was closed`);
    const receivers = [...this.pending.values()];
    this.pending.clear();
    this.onClose(this, error);
    this.settleOpening?.(error);
    for (const receiver of receivers) receiver.lost(error, this);
  }
}

/** Refuses an older node, which would ignore fields that it does not know. @param {string} address @param {unknown} version */
function checkVersion(address, version) {
  const text = typeof version === 'string' ? version : '';
  const [major, minor] = /^(\d+)\.(\d+)/.exec(text)?.slice(1).map(Number) ?? [0, 0];
  if (major > OLDEST_NODE.major || (major === OLDEST_NODE.major && minor >= OLDEST_NODE.minor)) return;
  const needed = `${OLDEST_NODE.major}.${OLDEST_NODE.minor}.0`;
  throw new ProtocolError(`${address} has version '${text}', and this client needs ${needed} or newer: upgrade the nodes first`);
}

function wide(buffer, at) {
  return buffer.readUInt32BE(at) * 0x1_0000_0000 + buffer.readUInt32BE(at + 4);
}

/** SNI allows only names, not addresses. A certificate contains an address without the zone, which is local to this machine. */
function serverName(settings, target) {
  if (target.host.includes('%')) {
    const [address] = target.host.split('%');
    return { checkServerIdentity: (_, certificate) => tls.checkServerIdentity(settings.tls.servername ?? address, certificate) };
  }
  const servername = settings.tls.servername ?? (net.isIP(target.host) === 0 ? target.host : undefined);
  return servername === undefined ? {} : { servername };
}

module.exports = { Connection };
