'use strict';

/**
 * The client: connecting and disconnecting, and a method for each request. The administrative ones are generated, in its base
 * class. Collections, cursors and change streams use these methods.
 */

const { formatHost } = require('./address');
const { Administration, PARAMETER_COUNTS } = require('./administration');
const { inapplicable, limitArguments, refuseOptions, refuseSurplus } = require('./arguments');
const { runTransaction, TRANSACTION_OPTIONS } = require('./attempt');
const { toOperation, checkBatch } = require('./batch');
const { ByFilter } = require('./byfilter');
const { areTogether } = require('./calls');
const { Collection } = require('./collection');
const { withKeyAsID } = require('./created');
const { Db } = require('./database');
const { ValidationError } = require('./errors');
const { checkUpdate } = require('./filter');
const { createIndex } = require('./indexes');
const { checkName, checkKey, checkMap } = require('./names');
const { checkConcerns } = require('./options');
const queries = require('./queries');
const { none, noOptions, checkObject, checkOptions, checkRevision } = require('./request');
const { asDocument, asList } = require('./results');
const { Sender, checkSignal } = require('./sender');
const { configure } = require('./settings');
const { TextSearch } = require('./textsearch');
const { Transaction, TransactionCollection } = require('./transaction');
const { VectorSearch } = require('./vectorsearch');
const { ChangeStream } = require('./watch');
const { Type } = require('./wire/protocol');
const { openBulkWriter, openChannel } = require('./writers');

const asCreated = (answer) => withKeyAsID(asDocument(answer));
const toDocument = (document) => checkMap(document, 'A document');

class NexaClient extends Administration {
  #sender;
  #streams = new Set();
  #byFilter;
  #texts;
  #vectors;

  /**
   * @param {string | object} [address] `nexadb://...`, or the options. The client behind the handle of a transaction gets a `Sender`.
   * @param {object} [options] take priority over the address
   */
  constructor(address = {}, options = none) {
    refuseSurplus('new NexaClient', arguments, 2);
    const configuration = address instanceof Sender ? null : configure(address, options);
    const sender = configuration === null ? address : new Sender(configuration);
    super(sender);
    this.#sender = sender;
    this.#byFilter = new ByFilter(sender);
    this.#texts = new TextSearch(sender);
    this.#vectors = new VectorSearch(sender);
    this.options = sender.options;
    this.database = sender.database;
    this.warnings = configuration?.warnings;
    sender.onChange = () => {
      if (this.listenerCount('topology') === 0) return;
      const { hosts } = this;
      // Emitted in a later turn, so that an exception in a listener does not affect the connection.
      process.nextTick(() => this.emit('topology', hosts));
    };
  }

  // Life

  /**
   * Connects now instead of with the first operation. Fails if no node matches `readPreference`.
   * @returns {Promise<this>}
   */
  async connect(options = none) {
    this.#sender.reopen();
    await this.ping(options);
    return this;
  }

  /**
   * Accepts no further operations, waits up to `graceMS` (2 s) for those in flight, and closes all connections. `connect` opens
   * the client again.
   */
  async disconnect(options = none) {
    // `process.on('SIGTERM', db.close.bind(db))` passes the signal, and MongoDB's `close(false)` is the default.
    if (!(typeof options === 'string' && options.startsWith('SIG'))) {
      if (options !== false) checkOptions(options, noOptions, ['graceMS']);
      refuseSurplus('NexaClient.disconnect', arguments, 1);
    }
    const { graceMS = 2_000 } = options;
    await Promise.all([...this.#streams].map((stream) => stream.close()));
    const dispatcher = this.#sender.open();
    if (!dispatcher.isClosed) await dispatcher.close(graceMS);
  }

  /** Same as `disconnect`. */
  close(...given) {
    return this.disconnect(...given);
  }

  get isConnected() {
    return this.#sender.dispatcher !== null &&
      this.#sender.dispatcher.all.some(({ topology }) => topology.describe().some(({ role }) => role !== 'unknown'));
  }

  /** The known nodes with address, role and last error. */
  get hosts() {
    return this.#sender.dispatcher?.topology.describe() ??
      this.#sender.targets.map((target) => ({ address: formatHost(target), role: 'unknown', features: [], error: null }));
  }

  /**
   * The position `[epoch, lsn]` of the latest write that this client's reads have to include, or
   * null. It belongs to the cluster of the default database.
   */
  get position() {
    const { epoch, lsn } = this.#sender.dispatcher?.ownerOf(this.database).positions.latest ?? none;
    return lsn > 0 ? [epoch, lsn] : null;
  }

  /** Makes this client's reads include the writes up to a position, for example from another client. */
  set position(position) {
    if (position === null) return;
    if (
      !Array.isArray(position) || position.length !== 2 || ![...position].every((part) => Number.isSafeInteger(part) && part >= 0)
    ) {
      throw new ValidationError('A position must be [epoch, lsn]');
    }
    this.#sender.open().ownerOf(this.database).positions.advance(position[0], position[1], null);
  }

  // Documents

  /**
   * Stores a new document; if it has an `_id`, that is its key.
   * @returns {Promise<object>} the stored document; see `withKeyAsID`
   */
  create(collection, data, options = none) {
    return this.#sender.write('create', Type.CREATE, collection, options, [], (writer) => {
      writer.data(toDocument(data));
    }, asCreated);
  }

  /** The document with this key, or null. */
  get(collection, key, options = none) {
    return this.#sender.read('get', Type.READ, collection, options, ['withRevision'], (writer) => {
      writer.key(checkKey(key));
      if (options.withRevision) writer.rev(true);
    }, asDocument);
  }

  /** The documents with these keys, in the same order; null for missing ones. */
  getMany(collection, keys, options = none) {
    return this.#sender.read('getMany', Type.MULTI_READ, collection, options, [], (writer) => {
      if (!Array.isArray(keys)) throw new ValidationError('Keys must be an array');
      writer.keys(keys.map((key) => checkKey(key)));
    }, asList);
  }

  /**
   * Replaces the given fields of a document.
   * @returns {Promise<object | null>} the updated document, or null if it does not exist
   */
  update(collection, key, updates, options = none) {
    return this.#sender.write('update', Type.UPDATE, collection, options, ['upsert', 'ifMatch'], (writer) => {
      writer.key(checkKey(key)).updates(checkUpdate(updates, options.ignoreUndefined === true));
      writer.upsert(options.upsert).ifMatch(checkRevision(options, options.ignoreUndefined === true));
    }, asDocument);
  }

  /** Deletes a document. @returns {Promise<boolean>} whether it existed */
  delete(collection, key, options = none) {
    return this.#sender.write(
      'delete',
      Type.DELETE,
      collection,
      options,
      ['ifMatch'],
      (writer) => {
        writer.key(checkKey(key)).ifMatch(checkRevision(options, options.ignoreUndefined === true));
      },
      () => true,
      false,
    );
  }

  /** All matching documents as an array. `find` returns them one by one. */
  query(collection, filters = none, options = none) {
    return queries.query(this.#sender, collection, filters, options);
  }

  /** A cursor over all matching documents. */
  find(collection, filters = none, options = none) {
    return queries.find(this.#sender, collection, filters, options);
  }

  /** @returns {Promise<number>} */
  count(collection, filters = none, options = none) {
    return queries.count(this.#sender, collection, filters, options);
  }

  /** A cursor over the results of an aggregation pipeline: `[{$match: {...}}, {$group: {...}}]`. */
  aggregate(collection, pipeline, options = none) {
    return queries.aggregate(this.#sender, collection, pipeline, options);
  }

  /** Runs a pipeline that ends in `$out` or `$merge`, and resolves to the number of documents written. It is not retried. */
  materialize(collection, pipeline, options = none) {
    return queries.materialize(this.#sender, collection, pipeline, options);
  }

  /** The plan of a query, and how many documents it examined. */
  explain(collection, filters = none, options = none) {
    return queries.explain(this.#sender, collection, filters, options);
  }

  /**
   * Sends several writes in one request. They are atomic, unless the options say otherwise.
   * @param {string | object[]} collection the collection, or operations that contain their own
   * @param {object[]} items documents, or operations `{op: 'create' | 'put' | 'update' | 'delete', ...}` with
   * `{operations: true}`
   * @returns {Promise<{ids: Key[], count: number}>} rejects with a `BulkWriteError` if an item of a
   * batch that is not atomic fails
   */
  batchWrite(collection, items, options = none) {
    if (Array.isArray(collection)) return this.#writeOperations(...arguments);
    const known = ['operations', 'atomic', 'ordered'];
    return this.#sender.write('batchWrite', Type.BATCH_WRITE, collection, options, known, (writer) => {
      if (!Array.isArray(items)) throw new ValidationError('A batch must be an array');
      if (options.ordered === false && options.atomic !== false) {
        throw inapplicable('ordered', 'batchWrite', 'an atomic batch writes all or nothing; add atomic: false');
      }
      if (options.operations) {
        writer.operations(items.map((item) => toOperation(item, options.ignoreUndefined === true)));
      } else {
        checkName(collection);
        writer.documents(items.map(toDocument));
      }
      writer.atomic(options.atomic).ordered(options.ordered);
    }).then(checkBatch);
  }

  async #writeOperations(operations, options = none) {
    refuseSurplus('NexaClient.batchWrite', arguments, 2);
    return await this.batchWrite(undefined, operations, { operations: true, ...checkObject(options) });
  }

  /**
   * The documents with the nearest vectors, nearest first: `{id, score, document}`.
   * @param {ArrayLike<number> | null} vector null with the option `like` @param {object | number} [options] or the limit
   */
  vectorSearch(collection, vector, options = none) {
    const more = typeof options === 'number' ? { limit: options } : options;
    return this.#vectors.search(collection, vector, more);
  }

  /** Several searches in one request. @returns {Promise<object[][]>} the results for each vector */
  vectorSearchMany(collection, vectors, options = none) {
    return this.#vectors.many(collection, vectors, options);
  }

  /** What a vector search read and compared; with `check`, also how many of the exact results it found. */
  explainVectorSearch(collection, vector, options = none) {
    return this.#vectors.explain(collection, vector, options);
  }

  /** The documents that best match a text query, ranked by BM25: `{id, score, document, highlights?}`. */
  textSearch(collection, text, options = none) {
    return this.#texts.search(collection, text, options);
  }

  /** Fuses the rankings of a text search and a vector search at one snapshot. */
  hybridSearch(collection, text, vector, options = none) {
    return this.#texts.hybrid(collection, text, vector, options);
  }

  explainTextSearch(collection, text, options = none) {
    return this.#texts.explain(collection, text, options);
  }

  explainHybridSearch(collection, text, vector, options = none) {
    return this.#texts.explainHybrid(collection, text, vector, options);
  }

  ping(options = none) {
    return this.#sender.read('ping', Type.PING, undefined, options, [], () => {});
  }

  /** Kills an entry of `listOperations` on its node. Resolves to false if the operation has already ended. */
  async killOperation(entry, options = none) {
    if (entry?.id === undefined || typeof entry.node !== 'string') {
      throw new ValidationError('The operation must be an entry of listOperations, with id and node');
    }
    refuseOptions('killOperation', checkObject(options), ['node'], 'the entry names it');
    return await super.killOperation(entry.id, { ...options, node: entry.node });
  }

  // Transactions

  /**
   * Runs `body` in a serializable transaction, commits it exactly once, and resolves to the result of `body`. After a conflict
   * or a failover `body` runs again, so it should have no other side effects.
   */
  async transaction(body, options = none) {
    if (typeof body !== 'function') throw new ValidationError('A transaction must be a function');
    checkOptions(options, noOptions, TRANSACTION_OPTIONS);
    checkConcerns(options);
    if (options.readOnly) refuseOptions('transaction', options, ['w', 'wtimeoutMS', 'durability'], 'it is read-only');
    else if (options.readPreference !== 'primary') refuseOptions('transaction', options, ['readPreference'], 'it is not readOnly');
    if (options.signal !== undefined && options.signal !== null) checkSignal(options.signal);
    const sender = this.#sender;
    const commit = (number, isWrite) => sender.commitOperation(number, isWrite, options);
    const run = (attempt) => body(new Transaction(new NexaClient(sender.within(attempt)), attempt));
    return await runTransaction(sender.open(), options, commit, run, (...request) => areTogether(sender, ...request));
  }

  // Indexes

  /**
   * Creates an index, or returns it if the same index exists: `keys` is a field, `{email: 1}` or `[['a', 1], ['b', -1]]`.
   * @param {object} [options] `name`, `unique`, `sparse`, `filters`, `expireAfterSeconds`, `wait`, and the options of all
   * writes
   * @returns {Promise<object>} the index as in `listIndexes`
   */
  createIndex(collection, keys, options = none) {
    return createIndex(this.#sender, collection, keys, options);
  }

  // Objects that use these methods

  /** A database with the methods of MongoDB's `Db`; by default that of the client. @param {string} [name] */
  db(name = this.database) {
    return new Db(this.#sender.attempt?.handle ?? this, name);
  }

  /** A collection with an API similar to MongoDB's. */
  collection(name, options = none) {
    checkOptions(options, noOptions, ['database']);
    if (this.#sender.attempt !== null) return new TransactionCollection(this.#sender.attempt, name, options, this.#byFilter);
    return new Collection(this, name, options, this.#byFilter);
  }

  /** The committed changes of a collection or, if it is undefined, of the whole database. */
  watch(collection, options = none) {
    if (collection !== undefined) checkName(collection);
    const stream = new ChangeStream(this, this.#sender, collection, options, (ended) => this.#streams.delete(ended));
    if (!stream.isClosed) this.#streams.add(stream);
    return stream;
  }

  /** A writer that sends many documents in batches. */
  bulk(collection, options = none) {
    return openBulkWriter(this.#sender, collection, options);
  }

  /**
   * Opens an ingest channel, which fences its previous writer.
   * @param {string} collection @param {string} name @returns {Promise<ChannelWriter>}
   */
  channel(collection, name, options = none) {
    return openChannel(this.#sender, collection, name, options);
  }

  [Symbol.for('nodejs.util.inspect.custom')]() {
    return `NexaClient ${this.hosts.map(({ address }) => address).join(',')}/${this.database}`;
  }
}

limitArguments(NexaClient, {
  throwing: { 1: 'db', 2: 'collection watch bulk', 3: 'find aggregate' },
  rejecting: {
    1: 'connect ping',
    2: 'transaction',
    3: `create get getMany delete query count batchWrite vectorSearch vectorSearchMany explainVectorSearch textSearch
        explainTextSearch createIndex explain materialize channel`,
    4: 'update hybridSearch explainHybridSearch',
  },
});
limitArguments(NexaClient, { rejecting: PARAMETER_COUNTS });
Transaction.refuseOthers(NexaClient);
Transaction.refuseOthers(Administration);

if (Symbol.asyncDispose) {
  NexaClient.prototype[Symbol.asyncDispose] = function dispose() {
    return this.disconnect();
  };
}

module.exports = { NexaClient };
