'use strict';

/**
 * The keys that a batch writes. It errs only towards an overlap, which costs concurrency: keys with
 * the same text count as one, and a key whose equality only the node can decide counts as every key.
 */

const { types } = require('node:util');
const { ObjectId, UUID, ownValue } = require('./msgpack/typed');

/** Stands for the key of a document that is only known once it is encoded. */
const UNKNOWN = Symbol('unknown key');

class KeySet {
  #texts = new Set();
  #hasEveryKey = false;

  /** @param {object} operation of `toOperation` */
  add({ op, key, data }) {
    this.#addKey(key);
    if (op === 'create' || op === 'put') this.#addKey(ownValue(keyOfDocument(data)));
  }

  /** @param {KeySet} other @returns {boolean} */
  overlaps(other) {
    if (this.#hasEveryKey || other.#hasEveryKey) return true;
    for (const text of other.#texts) if (this.#texts.has(text)) return true;
    return false;
  }

  #addKey(key) {
    if (key === undefined || key === null) return;
    if (typeof key === 'string') this.#texts.add(key);
    else if (typeof key === 'number' || typeof key === 'bigint') this.#texts.add(Number(key));
    else if (key instanceof ObjectId || key instanceof UUID) this.#texts.add(String(key));
    else this.#hasEveryKey = true;
  }
}

function keyOfDocument(document) {
  if (typeof document?.toJSON === 'function') return UNKNOWN;
  return types.isMap(document) ? document.get('_id') : document?._id;
}

module.exports = { KeySet };
