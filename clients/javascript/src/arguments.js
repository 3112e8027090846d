'use strict';

/** Refuses arguments that would have no effect: surplus ones, and options that do not apply. */

const { ValidationError } = require('./errors');

/** @param {string} field the argument or option @param {string} call @param {string} reason */
function inapplicable(field, call, reason) {
  return new ValidationError(`${call} cannot take ${field}: ${reason}`, { details: { field } });
}

/**
 * Throws if one of `names` is set.
 * @param {string} call @param {object} options @param {string[]} names @param {string} reason
 */
function refuseOptions(call, options, names, reason) {
  for (const name of names) {
    if (options?.[name] !== undefined && options[name] !== null) throw inapplicable(name, call, reason);
  }
}

/**
 * Throws for a defined argument after the first `count`.
 * @param {string} call @param {ArrayLike<unknown>} given @param {number} count
 */
function refuseSurplus(call, given, count) {
  if (given.length <= count) return;
  // `values.map(call)` also passes the index and the array.
  if (given.length === 3 && Array.isArray(given[2]) && Object.is(given[2][given[1]], given[0])) return;
  const surplus = Array.prototype.slice.call(given, count).find((value) => value !== undefined);
  if (surplus === undefined) return;
  const reason = typeof surplus === 'function' ? 'callbacks are not supported' : `it takes at most ${count}`;
  throw new ValidationError(`${call} has a surplus argument: ${reason}`, { details: { field: 'arguments' } });
}

/**
 * Returns `body` as a function that refuses surplus arguments.
 * @param {string} call @param {Function} body @param {number} count
 * @param {boolean} [isAsync] rejects instead of throwing
 */
function limited(call, body, count, isAsync = false) {
  function checked() {
    if (arguments.length > count) {
      try {
        refuseSurplus(call, arguments, count);
      } catch (error) {
        if (isAsync) return Promise.reject(error);
        throw error;
      }
    }
    return body.apply(this, arguments);
  }
  return Object.defineProperties(checked, { name: { value: body.name }, length: { value: body.length } });
}

/**
 * Makes the methods of a class refuse surplus arguments, in the way that each reports other errors.
 * Both tables have the names of methods by their number of parameters.
 * @param {Function} Class
 * @param {{throwing?: Record<number, string>, rejecting?: Record<number, string>}} methods
 */
function limitArguments(Class, { throwing = {}, rejecting = {} }) {
  for (const table of [throwing, rejecting]) {
    for (const [count, names] of Object.entries(table)) {
      for (const name of names.trim().split(/\s+/)) {
        const owner = name in Class.prototype ? Class.prototype : Class;
        const value = limited(`${Class.name}.${name}`, owner[name], Number(count), table === rejecting);
        Object.defineProperty(owner, name, { value, writable: true, configurable: true });
      }
    }
  }
}

module.exports = { inapplicable, refuseOptions, refuseSurplus, limited, limitArguments };
