'use strict';

/** One database of a client, with the methods of `Db` in MongoDB's driver. It has no connections of its own. */

const { Cursor } = require('./cursor');
const { ValidationError } = require('./errors');
const { limitArguments } = require('./arguments');
const { checkMap, checkName } = require('./names');
const { none, readOptions, checkObject, checkOptions } = require('./request');

/** An error handler that returns `result` if the database or collection does not exist. */
function ifMissing(result) {
  return (error) => {
    if (error.code === 'NO_SUCH_DATABASE' || error.code === 'NO_SUCH_COLLECTION') return result;
    throw error;
  };
}

class Db {
  #client;

  /** @param {object} client a client or a transaction @param {string} name */
  constructor(client, name) {
    this.#client = client;
    this.databaseName = checkName(name, 'database');
  }

  /** @param {string} name */
  collection(name, options = none) {
    return this.#client.collection(name, this.#with(options));
  }

  /** @returns {Promise<object[]>} a `Collection` for each existing one */
  async collections(options = none) {
    return (await this.#names(this.#with(options))).map((name) => this.collection(name));
  }

  /** A cursor over `{name, type}`. @param {{name?: string}} [filter] */
  listCollections(filter = none, options = none) {
    if (Object.entries(checkMap(filter, 'A filter')).some(([field, value]) => field !== 'name' || typeof value !== 'string')) {
      throw new ValidationError('The filter of listCollections must be {} or {name: string}', { details: { field: 'filter' } });
    }
    checkOptions(options, readOptions, ['nameOnly']);
    const { nameOnly = true, ...common } = this.#with(options);
    if (!nameOnly) throw new ValidationError('listCollections returns only names: use describe() of a collection');
    const { name: wanted } = filter;
    const cursor = new Cursor((overrides, stream, _, reject) => {
      for (const name of Object.keys(overrides)) throw new ValidationError(`listCollections takes no ${name}`);
      this.#names(common).then((names) => {
        const found = names.filter((name) => wanted === undefined || name === wanted);
        if (!cursor.isClosed) stream.whole(found.map((name) => ({ name, type: 'collection' })));
      }).catch(reject);
      return null;
    }, { timeoutMS: 0 });
    return cursor;
  }

  /** @param {string} name @returns {Promise<object>} the `Collection` */
  async createCollection(name, options = none) {
    await this.#client.createCollection(name, this.#with(options));
    return this.collection(name);
  }

  /** @param {string} name @param {string} to @returns {Promise<object>} the `Collection` under its new name */
  async renameCollection(name, to, options = none) {
    await this.#client.renameCollection(name, to, this.#with(options));
    return this.#client.collection(to, { database: options.toDatabase ?? this.databaseName });
  }

  /** @param {string} name @returns {Promise<boolean>} whether it existed */
  async dropCollection(name, options = none) {
    return await this.#client.dropCollection(name, this.#with(options)).then(() => true, ifMissing(false));
  }

  /** @returns {Promise<boolean>} whether it existed */
  async dropDatabase(options = none) {
    return await this.#client.dropDatabase(this.databaseName, this.#with(options)).then(() => true, ifMissing(false));
  }

  async stats(options = none) {
    return await this.#client.databaseStats(this.#with(options));
  }

  watch(options = none) {
    return this.#client.watch(undefined, this.#with(options));
  }

  #names(options) {
    return this.#client.listCollections(options).catch(ifMissing([]));
  }

  #with(options) {
    if ((checkObject(options).database ?? this.databaseName) !== this.databaseName) {
      throw new ValidationError('A Db takes no other database: use client.db(name)', { details: { field: 'database' } });
    }
    return { ...options, database: this.databaseName };
  }
}

limitArguments(Db, {
  throwing: { 1: 'watch', 2: 'collection listCollections' },
  rejecting: { 1: 'collections dropDatabase stats', 2: 'createCollection dropCollection', 3: 'renameCollection' },
});

module.exports = { Db };
