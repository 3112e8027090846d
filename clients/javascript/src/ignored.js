'use strict';

/**
 * Warnings for arguments that have no effect. They are not errors, because earlier releases
 * accepted these calls. Each warning is emitted once; no text contains a caller's value, so their
 * number is bounded.
 */

const emitted = new Set();

/** @param {string} what the argument and its call @param {string} reason */
function warnIgnored(what, reason) {
  if (emitted.has(what)) return;
  emitted.add(what);
  process.emitWarning(`${what} has no effect: ${reason}`, { type: 'NexaWarning', code: 'NEXADB_IGNORED_ARGUMENT' });
}

/** Warns about each of `names` that is set. @param {string} call @param {object} options @param {string[]} names */
function warnOptions(call, options, names, reason) {
  for (const name of names) {
    if (options?.[name] !== undefined && options[name] !== null) warnIgnored(`The option ${name} of ${call}`, reason);
  }
}

/** Warns about a value in the place of the options, such as a number or a callback. @param {string} call */
function warnUnlessObject(call, options) {
  if (options !== undefined && typeof options !== 'object') warnIgnored(`The last argument of ${call}`, 'options are an object');
}

/** Warns about arguments after the first `count`. @param {string} call @param {ArrayLike<unknown>} given */
function warnSurplus(call, given, count) {
  if (given.length <= count) return;
  // `values.map(call)` also passes the index and the array.
  if (given.length === 3 && Array.isArray(given[2]) && Object.is(given[2][given[1]], given[0])) return;
  const surplus = Array.prototype.slice.call(given, count).find((value) => value !== undefined);
  if (surplus === undefined) return;
  const reason = typeof surplus === 'function' ? 'callbacks are not supported' : `it takes at most ${count}`;
  warnIgnored(`A surplus argument of ${call}`, reason);
}

/** Returns `body` as a function that warns about surplus arguments. @param {string} call @param {number} count */
function limited(call, body, count) {
  function checked() {
    if (arguments.length > count) warnSurplus(call, arguments, count);
    return body.apply(this, arguments);
  }
  return Object.defineProperties(checked, { name: { value: body.name }, length: { value: body.length } });
}

/**
 * Makes the methods of a class warn about surplus arguments.
 * @param {Function} Class @param {Record<number, string>} methods their names, by their number of parameters
 */
function limitArguments(Class, methods) {
  for (const [count, names] of Object.entries(methods)) {
    for (const name of names.trim().split(/\s+/)) {
      const owner = name in Class.prototype ? Class.prototype : Class;
      const value = limited(`${Class.name}.${name}`, owner[name], Number(count));
      Object.defineProperty(owner, name, { value, writable: true, configurable: true });
    }
  }
}

module.exports = { emitted, warnIgnored, warnOptions, warnUnlessObject, warnSurplus, limited, limitArguments };
