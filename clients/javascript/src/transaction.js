'use strict';

/**
 * The handle that a transaction's function gets, and its collections. Both forward to a private
 * client whose requests go to one `Attempt`, and report every failed write to that attempt,
 * including one that failed before anything was sent.
 */

const { Collection } = require('./collection');
const { ServerError } = require('./errors');

const READS = ['get', 'getMany', 'query', 'find', 'count', 'aggregate', 'explain', 'collection', 'db'];
const WRITES = ['create', 'update', 'delete', 'batchWrite'];
/** Methods that a transaction lacks, and whose refusal is a failed write. */
const REFUSED_WRITE = /^(create|alter|advance|rename|drop|delete|change|materialize|bulk|channel|transaction)/;
const COLLECTION_WRITE = /^(insert|update|replace|delete|findOneAnd|bulkWrite)/;

class Transaction {
  #client;
  #attempt;

  constructor(client, attempt) {
    this.#client = client;
    this.#attempt = attempt;
    attempt.handle = this;
  }

  static {
    for (const name of READS) {
      this.prototype[name] = function read(...given) {
        return this.#client[name](...given);
      };
    }
    for (const name of WRITES) {
      this.prototype[name] = function write(...given) {
        return this.#attempt.guard(this.#client[name](...given));
      };
    }
  }

  /** Gives the handle the client's remaining methods, which fail with UNSUPPORTED. */
  static refuseOthers(Client) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(Client.prototype))) {
      if (typeof value !== 'function' || name in this.prototype) continue;
      this.prototype[name] = function refuse() {
        const what = name === 'transaction' ? 'Another transaction' : name;
        const error = new ServerError(`${what} cannot be part of a transaction`, { code: 'UNSUPPORTED' });
        if (REFUSED_WRITE.test(name)) this.#attempt.failure ??= error;
        if (name === 'watch' || name === 'bulk') throw error;
        return Promise.reject(error);
      };
    }
  }
}

class TransactionCollection extends Collection {
  #attempt;

  constructor(attempt, name, options, byFilter) {
    super(attempt.handle, name, options, byFilter);
    this.#attempt = attempt;
  }

  static {
    for (const name of Object.getOwnPropertyNames(Collection.prototype).filter((one) => COLLECTION_WRITE.test(one))) {
      this.prototype[name] = function write(...given) {
        return this.#attempt.guard(Collection.prototype[name].apply(this, given));
      };
    }
  }
}

module.exports = { Transaction, TransactionCollection };
