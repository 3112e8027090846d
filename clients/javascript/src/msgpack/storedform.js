'use strict';

/**
 * What a decoded object or array cannot show of its stored form, so that writing it back changes
 * nothing: which numbers were a float32 or a whole float64, and the order of fields if one has a
 * name such as "7", which JavaScript moves to the front.
 *
 * It is kept in a private field of the container. Programs cannot observe that, and it is much
 * cheaper than a WeakMap with an entry per document. A copy of the container does not have it.
 */

const FLOAT32 = 0xca;
const FLOAT64 = 0xcb;

/** Returning an object from a constructor makes a subclass add its private fields to that object. */
class Identity {
  constructor(object) {
    return object;
  }
}

class StoredForm extends Identity {
  #form;

  constructor(container, form) {
    super(container);
    this.#form = form;
  }

  /**
   * @param {unknown[] | null} floats the name or index, the first byte and the value of each, in order
   * @param {string[] | null} names all fields, in stored order
   */
  static attach(container, floats, names) {
    return new StoredForm(container, { floats, names });
  }

  static of(container) {
    return #form in container ? container.#form : null;
  }
}

/** Whether a value that was decoded from this first byte would be encoded with another. */
function losesFloatType(byte, value) {
  return byte === FLOAT32 || (byte === FLOAT64 && Number.isSafeInteger(value));
}

/** The first byte of each recorded float that the container still has, by name or index. */
function unchangedFloats(container, { floats }) {
  const bytes = Array.isArray(container) ? [] : Object.create(null);
  for (let i = 0; floats !== null && i < floats.length; i += 3) {
    if (Object.is(container[floats[i]], floats[i + 2])) bytes[floats[i]] = floats[i + 1];
  }
  return bytes;
}

/** The names of an object in stored order, followed by those that were added. */
function orderedNames(object, { names }) {
  if (names === null) return Object.keys(object);
  const added = new Set(Object.keys(object));
  return [...names.filter((name) => added.delete(name)), ...added];
}

module.exports = { FLOAT32, FLOAT64, StoredForm, losesFloatType, orderedNames, unchangedFloats };
