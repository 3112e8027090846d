'use strict';

/**
 * The client: its options, connecting and disconnecting, and a method for each request of the protocol.
 *
 * A method checks and encodes its arguments and passes the request to the dispatcher. Collections, cursors, change streams and
 * the bulk writer use these methods.
 */

const { EventEmitter } = require('node:events');
const { parseAddress, readHost, formatHost, INSECURE } = require('./address');
const { defaults, usesTLS, checkConcerns, checkOptions: checkClientOptions } = require('./options');
const { targetsOf, greetingOf, tlsSettings, mergeArguments } = require('./settings');
const { inapplicable, limitArguments, refuseOptions, refuseSurplus } = require('./arguments');
const { withKeyAsID } = require('./created');
const { encode, decode } = require('./msgpack');
const { toSort } = require('./sort');
const { Dispatcher } = require('./dispatcher');
const { WITHOUT_DATABASE } = require('./router');
const { Operation } = require('./operation');
const { RequestWriter, none, noOptions, readOptions, writeOptions } = require('./request');
const { checkObject, checkOptions, checkTimeout, checkRevision } = require('./request');
const { toOperation, checkBatch } = require('./batch');
const { checkUpdate, checkConditions } = require('./filter');
const { Type } = require('./wire/protocol');
const { WITHOUT_COLLECTION, STRICT } = require('./wire/messages');
const { checkName, checkKey, checkText, checkMap } = require('./names');
const { TextSearch } = require('./textsearch');
const { VectorSearch } = require('./vectorsearch');
const { ByFilter } = require('./byfilter');
const { Indexes, checkPipeline } = require('./indexes');
const { Collection } = require('./collection');
const { Db } = require('./database');
const { Cursor } = require('./cursor');
const { ChangeStream } = require('./watch');
const { BulkWriter, BULK_OPTIONS } = require('./bulk');
const { ChannelWriter, CHANNEL_OPTIONS, channelSettings } = require('./channel');
const { traceparentOf } = require('./traceparent');
const { Attempt, runTransaction, checkStatement, TRANSACTION_OPTIONS } = require('./attempt');
const { Transaction, TransactionCollection } = require('./transaction');
const { MovedError, ValidationError } = require('./errors');

/** How often a request that names two databases follows the first. */
const MOVES_MAX = 8;
const nodeOptions = new Set(['signal', 'timeoutMS', 'traceparent']);
const writerOptions = new Set([...writeOptions].filter((name) => name !== 'signal'));

class NexaClient extends EventEmitter {
  #targets;
  #settings;
  #dispatcher = null;
  #writer;
  /** Set in the private client behind the handle of a transaction. */
  #attempt = null;
  #lastName;
  #streams = new Set();
  #byFilter;

  #indexes = new Indexes((...request) => this.#read(...request), (...request) => this.#write(...request));
  #texts = new TextSearch((...request) => this.#read(...request), asList);
  #vectors = new VectorSearch((...request) => this.#read(...request), asList);

  /**
   * @param {string | object} [address] `nexadb://...`, or the options
   * @param {object} [options] take priority over the address
   */
  constructor(address = {}, options = none) {
    super();
    const isScoped = address instanceof Attempt;
    this.#byFilter = new ByFilter(
      (...request) => this.#read(...request),
      (...request) => this.#write(...request),
      () => this.options.timeoutMS,
      isScoped,
    );
    if (isScoped) {
      this.#attempt = address;
      this.#writer = options.#writer;
      this.options = options.options;
      this.database = options.database;
      return;
    }
    refuseSurplus('new NexaClient', arguments, 2);
    this.#writer = new RequestWriter();
    const { uri, host, port, hosts, username, password, apiKey, database, ...rest } = mergeArguments(address, options);
    const parsed = uri === undefined ? null : parseAddress(uri);
    const checked = checkClientOptions(rest);
    // `tlsInsecure: false` only repeats the default, so it does not ask for TLS.
    const tls = usesTLS({ ...parsed?.options, ...checked, tlsInsecure: checked.tlsInsecure || undefined }, parsed?.tls === true);
    this.options = Object.freeze({ ...defaults, ...parsed?.options, ...checked, tls });
    this.warnings = [...(parsed?.warnings ?? [])];
    if (checked.tlsInsecure && !parsed?.options.tlsInsecure) this.warnings.push(INSECURE);
    this.#targets = targetsOf({ host, port, hosts }, parsed);
    this.database = database ?? parsed?.database ?? 'default';
    checkName(this.database, 'database');
    this.#settings = {
      ...this.options,
      tls: this.options.tls ? tlsSettings(this.options) : null,
      greeting: greetingOf(this.options, this.database, {
        username: username ?? parsed?.username,
        password: password ?? parsed?.password,
        apiKey,
      }),
    };
  }

  // Life

  /**
   * Connects now instead of with the first operation. Fails if no node matches `readPreference`.
   * @returns {Promise<this>}
   */
  async connect(options = none) {
    if (this.#dispatcher?.isClosed) {
      const { session, router } = this.#dispatcher;
      this.#dispatcher = null;
      const home = this.#open();
      home.advance(session.epoch, session.lsn, null);
      home.router = router?.copyFor(home) ?? null;
    }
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
    const dispatcher = this.#open();
    if (!dispatcher.isClosed) await dispatcher.close(graceMS);
  }

  /** Same as `disconnect`. */
  close(...given) {
    return this.disconnect(...given);
  }

  get isConnected() {
    return this.#dispatcher !== null &&
      this.#dispatcher.all.some(({ topology }) => topology.describe().some(({ role }) => role !== 'unknown'));
  }

  /** The known nodes with address, role and last error. */
  get hosts() {
    return this.#dispatcher?.topology.describe() ??
      this.#targets.map((target) => ({ address: formatHost(target), role: 'unknown', features: [], error: null }));
  }

  /**
   * The position `[epoch, lsn]` of the latest write that this client's reads have to include, or
   * null. It belongs to the cluster of the default database.
   */
  get position() {
    const { epoch, lsn } = this.#dispatcher?.ownerOf(this.database).session ?? none;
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
    this.#open().ownerOf(this.database).advance(position[0], position[1], null);
  }

  #open() {
    if (this.#attempt !== null) return this.#attempt;
    if (this.#dispatcher === null) {
      this.#dispatcher = new Dispatcher(this.#targets, this.#settings);
      this.#dispatcher.listeners.add(() => {
        if (this.listenerCount('topology') === 0) return;
        const { hosts } = this;
        // Emitted in a later turn, so that an exception in a listener does not affect the connection.
        process.nextTick(() => this.emit('topology', hosts));
      });
    }
    return this.#dispatcher;
  }

  // Documents

  /**
   * Stores a new document; if it has an `_id`, that is its key.
   * @returns {Promise<object>} the stored document; see `withKeyAsID`
   */
  create(collection, data, options = none) {
    return this.#write('create', Type.CREATE, collection, options, [], (writer) => {
      writer.data(checkMap(data, 'A document'));
    }, asCreated);
  }

  /** The document with this key, or null. */
  get(collection, key, options = none) {
    return this.#read('get', Type.READ, collection, options, ['withRevision'], (writer) => {
      writer.key(checkKey(key));
      if (options.withRevision) writer.rev(true);
    }, asDocument);
  }

  /** The documents with these keys, in the same order; null for missing ones. */
  getMany(collection, keys, options = none) {
    return this.#read('getMany', Type.MULTI_READ, collection, options, [], (writer) => {
      if (!Array.isArray(keys)) throw new ValidationError('Keys must be an array');
      writer.keys(keys.map((key) => checkKey(key)));
    }, asList);
  }

  /**
   * Replaces the given fields of a document.
   * @returns {Promise<object | null>} the updated document, or null if it does not exist
   */
  update(collection, key, updates, options = none) {
    return this.#write('update', Type.UPDATE, collection, options, ['upsert', 'ifMatch'], (writer) => {
      writer.key(checkKey(key)).updates(checkUpdate(updates, options.ignoreUndefined === true));
      writer.upsert(options.upsert).ifMatch(checkRevision(options, options.ignoreUndefined === true));
    }, asDocument);
  }

  /** Deletes a document. @returns {Promise<boolean>} whether it existed */
  delete(collection, key, options = none) {
    return this.#write(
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

  /** All matching documents as an array. `find` of a collection returns them one by one. */
  query(collection, filters = none, options = none) {
    return this.#read(
      'query',
      Type.QUERY,
      collection,
      options,
      ['limit', 'skip', 'sort', 'projection', 'hint', 'collation'],
      (writer) => writeQuery(writer, filters, options),
      asList,
    );
  }

  /** @returns {Promise<number>} */
  count(collection, filters = none, options = none) {
    return this.#read(
      'count',
      Type.COUNT,
      collection,
      options,
      ['hint', 'collation'],
      (writer) => writer.filters(filters).hint(options.hint).collation(options.collation),
      (answer) => (typeof answer === 'number' ? answer : answer.count),
    );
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
    return this.#write('batchWrite', Type.BATCH_WRITE, collection, options, known, (writer) => {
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
    return this.#read('ping', Type.PING, undefined, options, [], () => {});
  }

  /** A ping that stays on the cluster on which it is started. */
  #pingOperation(options) {
    return Object.assign(this.#readOperation('ping', Type.PING, undefined, options, () => {}), { database: null });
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
    const commit = (number, isWrite) => {
      const writer = this.#writer.start();
      try {
        return this.#finishWrite(writer.value('txn', number), new Operation(Type.COMMIT, 'commit', undefined, isWrite), options);
      } finally {
        writer.isBusy = false;
      }
    };
    const run = (attempt) => body(new Transaction(new NexaClient(attempt, this), attempt));
    return await runTransaction(this.#open(), options, commit, run, (...request) => this.#areTogether(...request));
  }

  // The catalog

  listDatabases(options = none) {
    return this.#read('listDatabases', Type.LIST_DATABASES, undefined, options, [], () => {}, (answer) => answer.databases);
  }

  listCollections(options = none) {
    return this.#read('listCollections', Type.LIST_COLLECTIONS, undefined, options, [], () => {}, (answer) => answer.collections);
  }

  /** @param {object} [options] `validator`, `validationLevel`, `beforeImages`, and the options of all writes */
  createCollection(collection, options = none) {
    return this.#validate('createCollection', Type.CREATE_COLLECTION, collection, options);
  }

  /**
   * Sets `beforeImages` or the `validator`, `{$jsonSchema: {...}}`, or removes that with `{}`.
   * Stored documents are not checked.
   */
  alterCollection(collection, options = none) {
    return this.#validate('alterCollection', Type.ALTER_COLLECTION, collection, options);
  }

  #validate(name, type, collection, options) {
    return this.#write(name, type, collection, options, ['validator', 'validationLevel', 'beforeImages'], (writer) => {
      writer.validator(options.validator).validationLevel(options.validationLevel).beforeImages(options.beforeImages);
    });
  }

  /** The options of a collection: `validator`, `validation_level`, `before_images` and `dimensions`, if it has them. */
  describeCollection(collection, options = none) {
    return this.#read('describeCollection', Type.DESCRIBE_COLLECTION, collection, options, [], () => {});
  }

  /** Renames a collection atomically. `dropTarget` replaces a collection of that name; `toDatabase` moves it. */
  renameCollection(collection, to, options = none) {
    const { database = this.database, toDatabase = database } = options ?? none;
    const send = () =>
      this.#write(
        'renameCollection',
        Type.RENAME_COLLECTION,
        collection,
        options,
        ['dropTarget', 'toDatabase'],
        (writer, operation) => {
          checkName(to, 'collection');
          writer.to(to).toDatabase(options.toDatabase).dropTarget(options.dropTarget);
          operation.followsMoves = toDatabase === database;
        },
      );
    return toDatabase === database ? send() : this.#sendIfTogether(database, toDatabase, options, send);
  }

  /**
   * Sends a request that names two databases. Without a directory, only the configured cluster
   * redirects every name; another would create the second database.
   */
  async #sendIfTogether(database, other, { signal, timeoutMS }, send) {
    const home = this.#open();
    for (let count = 1;; count++) {
      if (home.ownerOf(database) !== home && !await this.#areTogether([database, other], { signal, timeoutMS })) {
        throw new MovedError(`The databases '${database}' and '${other}' are on different clusters`, { details: { database } });
      }
      try {
        return await send();
      } catch (error) {
        if (error.code !== 'MOVED' || error.details.database !== database || count >= MOVES_MAX) throw error;
      }
    }
  }

  /** Asks whether one cluster has both databases, or has a directory and checks that itself. A refusal also comes from the owner. */
  async #areTogether([first, second], options) {
    const home = this.#open();
    const locate = async (database) => {
      await this.listCollections({ ...options, database, readPreference: 'primaryPreferred' }).catch((error) => {
        if (error.code !== 'NO_SUCH_DATABASE' && error.code !== 'FORBIDDEN') throw error;
      });
      return home.ownerOf(database);
    };
    const one = await locate(first);
    if (one.topology.hasDirectory) return true;
    const other = await locate(second);
    if (one === other || other !== home) return one === other;
    // A redirect may have named the configured cluster by other addresses.
    one.forget(first);
    return await locate(first) === home;
  }

  dropCollection(collection, options = none) {
    return this.#write('dropCollection', Type.DROP_COLLECTION, collection, options, [], () => {});
  }

  collectionStats(collection, options = none) {
    return this.#read('collectionStats', Type.COLLECTION_STATS, collection, options, [], () => {});
  }

  createDatabase(database, options = none) {
    return this.#writeDatabase('createDatabase', Type.CREATE_DATABASE, database, options);
  }

  dropDatabase(database, options = none) {
    return this.#writeDatabase('dropDatabase', Type.DROP_DATABASE, database, options);
  }

  async #writeDatabase(name, type, database, options) {
    if (checkObject(options).database !== database) refuseOptions(name, options, ['database'], 'its first argument names it');
    return this.#write(name, type, undefined, { ...options, database }, [], () => {
      checkName(database, 'database');
    });
  }

  databaseStats(options = none) {
    return this.#read('databaseStats', Type.GET_DATABASE_STATS, undefined, options, [], () => {});
  }

  /** The status of the node. */
  status(options = none) {
    return this.#read('status', Type.STATUS, undefined, options, [], () => {});
  }

  /**
   * The running operations of one node: `options.node` (`host:port` of a node of the cluster), by default the leader.
   * @returns {Promise<object>} `operations` (oldest first, each with its `node`), `truncated` and `memory`
   */
  async listOperations(options = none) {
    checkOptions(options, nodeOptions, ['node']);
    const operation = this.#nodeOperation('listOperations', Type.LIST_OPERATIONS, options.node, options, () => {});
    operation.result = (answer) => ({
      ...answer,
      operations: answer.operations.map((entry) => ({ ...entry, node: operation.host.address })),
    });
    return await this.#runOnNode(operation);
  }

  /** Kills an entry of `listOperations` on its node. Resolves to false if the operation has already ended. */
  async killOperation(entry, options = none) {
    checkOptions(options, nodeOptions, []);
    if (entry?.id === undefined || typeof entry.node !== 'string') {
      throw new ValidationError('The operation must be an entry of listOperations, with id and node');
    }
    const fill = (writer) => writer.operation(entry.id);
    const operation = this.#nodeOperation('killOperation', Type.KILL_OPERATION, entry.node, options, fill);
    operation.result = (answer) => answer.killed === true;
    return await this.#runOnNode(operation);
  }

  /**
   * The slow-query log of one node, by default the leader, with at most `options.limit` (100) queries and shapes.
   * @returns {Promise<object>} `queries` (newest first), `shapes` (by total time), `total`, `threshold_ms` and `node`
   */
  async slowQueries(options = none) {
    checkOptions(options, nodeOptions, ['node', 'limit']);
    const fill = (writer) => writer.limit(options.limit);
    const operation = this.#nodeOperation('slowQueries', Type.SLOW_QUERIES, options.node, options, fill);
    operation.result = (answer) => ({ ...answer, node: operation.host.address });
    return await this.#runOnNode(operation);
  }

  /** The request counters of one node, by default the leader: `collections`, `uptime_seconds` and `node`. */
  async collectionLoad(options = none) {
    checkOptions(options, nodeOptions, ['node']);
    const operation = this.#nodeOperation('collectionLoad', Type.COLLECTION_LOAD, options.node, options, () => {});
    operation.result = (answer) => ({ ...answer, node: operation.host.address });
    return await this.#runOnNode(operation);
  }

  /**
   * Starts a manual compaction of one node (by default the leader), or of a `database` or `collection` there, and resolves at
   * once. To poll it, pass the `operation` and `node` of the result.
   */
  async compact(options = none) {
    checkOptions(options, nodeOptions, ['node', 'database', 'collection', 'operation']);
    const fill = (writer) => writer.operation(options.operation);
    const operation = this.#nodeOperation('compact', Type.COMPACT, options.node, options, fill, options.collection);
    operation.result = (answer) => ({ ...answer, node: operation.host.address });
    return await this.#runOnNode(operation);
  }

  // Indexes

  /**
   * Creates an index, or returns it if the same index exists: `keys` is a field, `{email: 1}` or `[['a', 1], ['b', -1]]`.
   * @param {object} [options] `name`, `unique`, `sparse`, `filters`, `expireAfterSeconds`, `wait`, and the options of all
   * writes
   * @returns {Promise<object>} the index as in `listIndexes`
   */
  createIndex(collection, keys, options = none) {
    return this.#indexes.create(collection, keys, options);
  }

  /** Sets `options.expireAfterSeconds`, the TTL of an index on one field, without rebuilding it. */
  alterIndex(collection, name, options = none) {
    return this.#indexes.alter(collection, name, options);
  }

  dropIndex(collection, name, options = none) {
    return this.#indexes.drop(collection, name, options);
  }

  listIndexes(collection, options = none) {
    return this.#indexes.list(collection, options);
  }

  /** The plan of a query, and how many documents it examined. */
  explain(collection, filters = none, options = none) {
    return this.#indexes.explain(collection, filters, options);
  }

  // Named consumers

  /**
   * Creates a consumer unless it exists. A new one starts now, after `resumeAfter`, or with `live`
   * before the current matches of a live query.
   * @param {string} name @returns {Promise<Uint8Array>} its position, as a resume token
   */
  createConsumer(name, options = none) {
    return this.#write('createConsumer', Type.CREATE_CONSUMER, undefined, options, ['resumeAfter', 'live'], (writer) => {
      writer.name(checkText(name, 'consumer')).resumeAfter(options.resumeAfter).live(options.live);
    }, asResumeToken);
  }

  /** @returns {Promise<object[]>} the consumers of the database, with their lag */
  listConsumers(options = none) {
    return this.#read('listConsumers', Type.LIST_CONSUMERS, undefined, options, [], () => {}, (answer) => answer.consumers);
  }

  /** @param {string} name @returns {Promise<boolean>} whether it existed */
  dropConsumer(name, options = none) {
    return this.#write('dropConsumer', Type.DROP_CONSUMER, undefined, options, [], (writer) => {
      writer.name(checkText(name, 'consumer'));
    }, (answer) => answer.dropped === true);
  }

  /** @param {string} name @param {Uint8Array} token @param {object} options */
  #advanceConsumer(name, token, options) {
    return this.#write('ack', Type.ADVANCE_CONSUMER, undefined, options, [], (writer) => writer.name(name).resumeAfter(token));
  }

  // Users

  createUser(username, password, options = none) {
    return this.#write('createUser', Type.CREATE_USER, undefined, options, ['role', 'databases', 'apiKeyTTLSeconds'], (writer) => {
      writer.username(checkText(username, 'username')).password(checkText(password, 'password'));
      writer.role(options.role).databases(checkGrants(options.databases)).apiKeyTtlS(options.apiKeyTTLSeconds);
    });
  }

  /**
   * Changes all given properties in one write: the role, the databases that the user can access (or `allDatabases`), the
   * password, or the API key (`newAPIKey`). Only this response contains the new key.
   */
  alterUser(username, options = none) {
    const known = ['role', 'databases', 'allDatabases', 'newPassword', 'newAPIKey', 'apiKeyTTLSeconds', 'apiKeyOverlapSeconds'];
    return this.#write('alterUser', Type.ALTER_USER, undefined, options, known, (writer) => {
      writer.username(checkText(username, 'username')).role(options.role).databases(checkGrants(options.databases));
      writer.allDatabases(options.allDatabases).newPassword(options.newPassword).newApiKey(options.newAPIKey);
      writer.apiKeyTtlS(options.apiKeyTTLSeconds).apiKeyOverlapS(options.apiKeyOverlapSeconds);
    });
  }

  deleteUser(username, options = none) {
    return this.#write('deleteUser', Type.DELETE_USER, undefined, options, [], (writer) => {
      writer.username(checkText(username, 'username'));
    });
  }

  listUsers(options = none) {
    return this.#read('listUsers', Type.LIST_USERS, undefined, options, [], () => {}, (answer) => answer.users);
  }

  changePassword(username, newPassword, options = none) {
    return this.#write('changePassword', Type.CHANGE_PASSWORD, undefined, options, [], (writer) => {
      writer.username(checkText(username, 'username')).newPassword(checkText(newPassword, 'newPassword'));
    });
  }

  // Objects that use these methods

  /** A database with the methods of MongoDB's `Db`; by default that of the client. @param {string} [name] */
  db(name = this.database) {
    return new Db(this.#attempt?.handle ?? this, name);
  }

  /** A collection with an API similar to MongoDB's. */
  collection(name, options = none) {
    checkOptions(options, noOptions, ['database']);
    if (this.#attempt !== null) return new TransactionCollection(this.#attempt, name, options, this.#byFilter);
    return new Collection(this, name, options, this.#byFilter);
  }

  /** A cursor over all matching documents. */
  find(collection, filters = none, options = none) {
    checkName(collection);
    checkOptions(options, readOptions, ['limit', 'skip', 'sort', 'projection', 'batchSize', 'hint', 'collation']);
    return this.#cursor('find', Type.QUERY, collection, options, (writer, all) => writeQuery(writer, filters, all));
  }

  /** A cursor over the results of an aggregation pipeline: `[{$match: {...}}, {$group: {...}}]`. */
  aggregate(collection, pipeline, options = none) {
    checkName(collection);
    checkPipeline(pipeline);
    checkOptions(options, readOptions, ['batchSize', 'hint', 'collation', 'anyOrder']);
    return this.#cursor('aggregate', Type.AGGREGATE, collection, options, (writer, all) => {
      for (const name of ['sort', 'limit', 'skip', 'projection']) {
        if (all[name] !== undefined) throw new ValidationError(`${name} must be given as a stage of the pipeline`);
      }
      writer.pipeline(checkConditions(pipeline, writer.ignoreUndefined, 'A pipeline')).hint(all.hint).collation(all.collation);
      writer.anyOrder(all.anyOrder);
    });
  }

  /** Runs a pipeline that ends in `$out` or `$merge`, and resolves to the number of documents written. It is not retried. */
  materialize(collection, pipeline, options = none) {
    return this.#write('materialize', Type.MATERIALIZE, collection, options, ['hint', 'collation', 'anyOrder'], (writer) => {
      checkPipeline(pipeline);
      writer.pipeline(checkConditions(pipeline, writer.ignoreUndefined, 'A pipeline')).hint(options.hint).collation(
        options.collation,
      ).anyOrder(options.anyOrder);
    }, (answer) => answer.count);
  }

  #cursor(name, type, collection, options, fill) {
    return new Cursor((overrides, stream, resolve, reject) => {
      const all = { ...options, ...overrides };
      const operation = this.#readOperation(name, type, collection, all, (writer) => {
        fill(writer, all);
        writer.stream(true).batchSize(all.batchSize);
      });
      operation.stream = stream;
      this.#open().begin(operation, resolve, reject);
      return operation;
    }, { timeoutMS: options.timeoutMS ?? this.options.timeoutMS, attempt: this.#attempt });
  }

  /** The committed changes of a collection or, if it is undefined, of the whole database. */
  watch(collection, options = none) {
    if (collection !== undefined) checkName(collection);
    const stream = new ChangeStream(
      this,
      this.#settings,
      () => this.#open(),
      collection,
      options,
      (ended) => this.#streams.delete(ended),
      (...request) => this.#advanceConsumer(...request),
      (dispatcher, more) => dispatcher.run(this.#pingOperation(more)),
    );
    if (!stream.isClosed) this.#streams.add(stream);
    return stream;
  }

  /** A writer that sends many documents in batches. */
  bulk(collection, options = none) {
    checkName(collection);
    checkOptions(options, writerOptions, BULK_OPTIONS);
    const { timeoutMS, durability, w, wtimeoutMS, database, traceparent, ...more } = options;
    const common = { timeoutMS, durability, w, wtimeoutMS, database, traceparent };
    const send = (items, ordered) =>
      this.#write('bulk', Type.BATCH_WRITE, collection, common, [], (writer) => {
        writer.encodedOperations(items).atomic(false).ordered(ordered);
      });
    return new BulkWriter(send, more);
  }

  /**
   * Opens an ingest channel, which fences its previous writer.
   * @param {string} collection @param {string} name @returns {Promise<ChannelWriter>}
   */
  async channel(collection, name, options = none) {
    checkOptions(options, writerOptions, CHANNEL_OPTIONS);
    const settings = channelSettings(options);
    const { timeoutMS, durability, w, wtimeoutMS, database, traceparent } = options;
    const common = { timeoutMS, durability, w, wtimeoutMS, database, traceparent };
    const affinity = { connection: null };
    const opened = await this.#write('channel', Type.OPEN_CHANNEL, collection, common, [], (writer, operation) => {
      operation.affinity = affinity;
      writer.name(checkText(name, 'channel'));
    }, asChannelState);
    const send = (batch, signal) =>
      this.#write('channel', Type.CHANNEL_WRITE, collection, { ...common, signal }, [], (writer, operation) => {
        operation.affinity = affinity;
        writer.name(name).owner(opened.owner).sequence(batch.sequence).sourceOffset(batch.offset).deadLetters(settings.deadLetters);
        writer.recordSizes(batch.recordSizes);
        if (batch.documents) writer.encodedDocuments(batch.documents);
        if (batch.operations) writer.encodedOperations(batch.operations);
        if (batch.rejected) writer.encodedRejected(batch.rejected);
      }, asChannelState);
    return new ChannelWriter(send, opened, affinity.connection.maxFrame, settings);
  }

  /** @returns {Promise<object[]>} the ingest channels of a collection, with their offsets */
  listChannels(collection, options = none) {
    return this.#read(
      'listChannels',
      Type.LIST_CHANNELS,
      collection,
      options,
      [],
      () => checkName(collection),
      (answer) => asList(answer.channels),
    );
  }

  /** Drops a channel with its offset, and fences its writer. @returns {Promise<boolean>} whether it existed */
  dropChannel(collection, name, options = none) {
    return this.#write('dropChannel', Type.DROP_CHANNEL, collection, options, [], (writer) => {
      writer.name(checkText(name, 'channel'));
    }, (answer) => answer.dropped === true);
  }

  [Symbol.for('nodejs.util.inspect.custom')]() {
    return `NexaClient ${this.hosts.map(({ address }) => address).join(',')}/${this.database}`;
  }

  // Requests

  #read(name, type, collection, options, more, fill, result) {
    let operation;
    try {
      checkOptions(options, readOptions, more);
      operation = this.#readOperation(name, type, collection, options, fill);
    } catch (error) {
      return Promise.reject(error);
    }
    operation.result = result;
    return this.#open().run(operation);
  }

  #readOperation(name, type, collection, options, fill) {
    const writer = this.#writer.start((options.ignoreUndefined ?? this.options.ignoreUndefined) === true);
    try {
      this.#writeNames(writer, type, collection, options);
      fill(writer.builder(type));
      const operation = new Operation(type, name, collection, false);
      operation.database = options.database ?? this.database;
      if (this.#attempt !== null) return this.#statement(writer, operation, options);
      const concern = options.readConcern ?? this.options.readConcern;
      if (concern !== undefined && !STRICT.has(type)) writer.text('read_concern', concern);
      checkConcerns(options);
      operation.readPreference = options.readPreference ?? this.options.readPreference;
      operation.maxStalenessMS = (options.maxStalenessSeconds ?? this.options.maxStalenessSeconds) * 1000;
      return this.#finish(writer, operation, options);
    } finally {
      writer.isBusy = false;
    }
  }

  /** Runs a `nodeOperation`. A deposed leader would serve it, so its role is confirmed first. */
  async #runOnNode(operation) {
    const dispatcher = this.#open();
    if (operation.node === null && dispatcher.topology.primary?.role === 'leader') {
      const { signal, timeoutMS } = operation;
      const startedAt = performance.now();
      const status = this.#nodeOperation(operation.name, Type.STATUS, undefined, { signal, timeoutMS }, () => {});
      const { role_in_cluster: role = 'leader', replication } = await dispatcher.run(status);
      if (role !== 'leader') status.host.deposed(replication?.leader || null);
      if (timeoutMS > 0) operation.timeoutMS = Math.max(1, Math.ceil(startedAt + timeoutMS - performance.now()));
    }
    return await dispatcher.run(operation);
  }

  #nodeOperation(name, type, node, options, fill, collection) {
    const operation = this.#readOperation(name, type, collection, options, fill);
    operation.readPreference = 'primary';
    if (collection === undefined && options.database === undefined) operation.database = null;
    if (node !== undefined) operation.node = formatHost(readHost(checkText(node, 'node')));
    return operation;
  }

  #write(name, type, collection, options, more, fill, result, absent = null) {
    const writer = this.#writer.start(options?.ignoreUndefined === true);
    const operation = new Operation(type, name, collection, true);
    try {
      checkOptions(options, writeOptions, more);
      this.#writeNames(writer, type, collection, options);
      operation.database = options.database ?? this.database;
      fill(writer.builder(type), operation);
      if (this.#attempt !== null) this.#statement(writer, operation, options);
      else this.#finishWrite(writer, operation, options);
    } catch (error) {
      return Promise.reject(error);
    } finally {
      writer.isBusy = false;
    }
    operation.result = result;
    operation.absent = absent;
    return this.#open().run(operation);
  }

  #finishWrite(writer, operation, options) {
    checkConcerns(options);
    const { durability = this.options.durability, w = this.options.w, wtimeoutMS = this.options.wtimeoutMS } = options;
    writer.value('durability', durability).value('w', w ?? undefined);
    if (wtimeoutMS > 0) writer.value('wtimeout_ms', wtimeoutMS);
    return this.#finish(writer, operation, options);
  }

  /** Finishes a request of a transaction, which takes none of the client's read and write options. */
  #statement(writer, operation, options) {
    checkStatement(options);
    writer.value('txn', this.#attempt.number);
    return this.#finish(writer, operation, options);
  }

  #finish(writer, operation, options) {
    const { signal, timeoutMS } = options;
    if (signal !== undefined && signal !== null) operation.signal = checkSignal(signal);
    operation.timeoutMS = timeoutMS === undefined || timeoutMS === null ? this.options.timeoutMS : checkTimeout(timeoutMS);
    operation.traceparent = traceparentOf(options.traceparent, this.options.openTelemetry);
    writer.finish(operation);
    return operation;
  }

  #writeNames(writer, type, collection, options) {
    // Consecutive requests often use the same collection, whose name was checked already.
    if (collection !== undefined) {
      writer.text('collection', collection === this.#lastName ? collection : this.#lastName = checkName(collection));
    } else if (!WITHOUT_COLLECTION.has(type)) checkName(collection);
    if (options.database === undefined) return;
    if (WITHOUT_DATABASE.has(type)) throw inapplicable('database', 'This call', 'it concerns the whole node');
    writer.text('database', checkName(options.database, 'database'));
  }
}

limitArguments(NexaClient, {
  throwing: { 1: 'db', 2: 'collection watch bulk', 3: 'find aggregate' },
  rejecting: {
    1: `connect ping listDatabases listCollections databaseStats status listOperations slowQueries collectionLoad compact
        listUsers listConsumers`,
    2: `transaction createCollection alterCollection describeCollection dropCollection collectionStats createDatabase
        dropDatabase killOperation listIndexes alterUser deleteUser createConsumer dropConsumer listChannels`,
    3: `create get getMany delete query count batchWrite vectorSearch vectorSearchMany explainVectorSearch textSearch
        explainTextSearch renameCollection createIndex alterIndex dropIndex explain createUser changePassword materialize
        channel dropChannel`,
    4: 'update hybridSearch explainHybridSearch',
  },
});
Transaction.refuseOthers(NexaClient);

if (Symbol.asyncDispose) {
  NexaClient.prototype[Symbol.asyncDispose] = function dispose() {
    return this.disconnect();
  };
}

function writeQuery(writer, filters, options) {
  writer.filters(filters);
  for (const name of ['limit', 'skip']) {
    const value = options[name];
    if (value !== undefined && !(Number.isSafeInteger(value) && value >= 0)) {
      throw new ValidationError(`${name} must be an integer from 0`);
    }
    writer[name](value);
  }
  writer.sort(toSort(options.sort)).projection(options.projection).hint(options.hint).collation(options.collation);
}

function toDocument(document) {
  return checkMap(document, 'A document');
}

/** A node of release 1.1.0 takes an empty map for all databases, and encoding omits undefined entries. */
function checkGrants(databases) {
  if (databases === undefined || databases === null) return databases;
  if (Object.keys(decode(encode(checkMap(databases, 'The option databases')))).length > 0) return databases;
  throw new ValidationError('databases must name at least one database', { details: { field: 'databases' } });
}

function checkSignal(signal) {
  if (typeof signal.addEventListener === 'function' && typeof signal.removeEventListener === 'function') return signal;
  throw new ValidationError('signal must be an AbortSignal: pass the signal of an AbortController, not the controller', {
    details: { field: 'signal' },
  });
}

/** Checks the response to READ, CREATE and UPDATE, which is a document. */
function asDocument(answer) {
  if (answer === null || typeof answer !== 'object' || (answer._id ?? null) === null) throw new TypeError('it is not a document');
  return answer;
}

function asCreated(answer) {
  return withKeyAsID(asDocument(answer));
}

function asResumeToken(answer) {
  if (!(answer?.resume_token instanceof Uint8Array)) throw new TypeError('it has no resume_token');
  return answer.resume_token;
}

function asChannelState({ owner, sequence, source_offset, written, rejected }) {
  if (!Number.isInteger(sequence) || source_offset === undefined) throw new TypeError('it has no sequence or source_offset');
  return { owner, sequence, source_offset, written, rejected };
}

function asList(answer) {
  if (!Array.isArray(answer)) throw new TypeError('it is not an array');
  return answer;
}

module.exports = { NexaClient };
