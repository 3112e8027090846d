'use strict';

/**
 * The result of `create`, which has its key as `id` unless the document has such a field. That
 * property is not enumerable, so copying the result or writing it back stores no `id`.
 */

const KEY_AS_ID = {
  enumerable: false,
  configurable: true,
  get() {
    return this._id;
  },
  /** An assignment makes it an ordinary field, which would otherwise be lost on a write. */
  set(value) {
    Object.defineProperty(this, 'id', { value, enumerable: true, configurable: true, writable: true });
  },
};

/** @param {object} document the response to CREATE @returns {object} the same object */
function withKeyAsID(document) {
  return Object.hasOwn(document, 'id') ? document : Object.defineProperty(document, 'id', KEY_AS_ID);
}

module.exports = { withKeyAsID };
