'use strict';

/**
 * Checks filters, pipelines and the conditions in updates, so that encoding never widens them.
 *
 * The encoder omits undefined values, symbol keys and the private state of objects. With an
 * undefined `token`, `findOne({token})` would return any user, and `deleteMany({token})` would delete
 * all. Such a filter is an error that names the field, unless the program sets `ignoreUndefined`.
 * The empty filter `{}` matches all documents.
 */

const { types } = require('node:util');
const { encode, decode } = require('./msgpack');
const { isContainer } = require('./msgpack/encoder');
const { ownValue } = require('./msgpack/typed');
const { DEPTH_MAX } = require('./msgpack/values');
const { ValidationError } = require('./errors');
const { checkMap, isBasicKey, isKey } = require('./names');

/** Checks a filter and returns it. @param {string} what the subject of an error message */
function checkFilter(filter, ignoreUndefined, what = 'A filter') {
  return checkConditions(checkMap(filter, what), ignoreUndefined, what);
}

/**
 * Checks the filter of a write, which is required. Only the call's own `ignoreUndefined` counts: a
 * client-wide setting must not widen a delete. Returns the filter without the ignored conditions.
 */
function checkTarget(filter, method, options) {
  if (filter === undefined || filter === null) {
    throw new ValidationError(`The filter of ${method} is missing: it is ${filter}. For all documents write {}`, {
      details: { field: 'filter' },
    });
  }
  const ignoreUndefined = options?.ignoreUndefined === true;
  checkFilter(filter, ignoreUndefined, `The filter of ${method}`);
  return ignoreUndefined ? decode(encode(filter)) : filter;
}

/** Checks an update. The operands of `$pull` and `$arrayFilters` are filters on array elements. */
function checkUpdate(update, ignoreUndefined) {
  if (Array.isArray(update)) return checkStages(update, ignoreUndefined);
  checkMap(update, 'An update');
  const isMap = update.constructor !== Object && types.isMap(update);
  for (const name of ['$pull', '$arrayFilters', '$pipeline']) {
    const operand = isMap ? update.get(name) : update[name];
    if (operand !== undefined) visit(operand, [name], ignoreUndefined, 'An update');
  }
  return update;
}

function checkStages(stages, ignoreUndefined) {
  for (const stage of stages) checkMap(stage, 'A stage of an update');
  return checkConditions(stages, ignoreUndefined, 'An update');
}

/**
 * The fields to replace, the operators or the stages. `$set` is never reduced to its operand, which
 * may be a user's data: the node would run the operators in it.
 */
function updatesOf(given) {
  if (Array.isArray(given)) return given;
  checkMap(given, 'An update');
  const update = types.isMap(given) ? Object.fromEntries(given) : given;
  const names = Object.keys(update);
  const count = names.filter((name) => name.startsWith('$')).length;
  if (count === 0) return update;
  if (count < names.length) {
    throw new ValidationError(`An update must have either operators or fields to set, not both: ${names.join(', ')}`);
  }
  if ('$set' in update) checkMap(update.$set, 'The $set of an update');
  return update;
}

/** The document that replaces another. @param {string} method */
function replacementOf(document, method) {
  return checkMap(typeof document?.toJSON === 'function' ? document.toJSON() : document, `The replacement of ${method}`);
}

/** Checks a value of any shape that contains conditions, and returns it. */
function checkConditions(value, ignoreUndefined, what) {
  visit(value, [], ignoreUndefined, what);
  return value;
}

function visit(value, path, ignoreUndefined, what) {
  if (value === undefined && !ignoreUndefined) throw lost(what, path, 'it is undefined. The option ignoreUndefined omits it');
  if (value === null || typeof value !== 'object') return;
  if (path.length > DEPTH_MAX) throw new ValidationError(`${what} contains itself, or is nested deeper than ${DEPTH_MAX} levels`);
  const isArray = Array.isArray(value);
  const isPlain = isArray || hasPlainPrototype(value);
  if (!isPlain && !isContainer(value)) return;
  if (!isPlain && typeof value.toJSON === 'function') {
    const replacement = value.toJSON();
    if (replacement !== value) return visit(replacement, path, ignoreUndefined, what);
  }
  const isMap = !isPlain && types.isMap(value);
  const names = isArray || isMap ? value.keys() : Object.keys(value);
  if (!isPlain && names.length === 0) {
    throw lost(what, path, `it is a ${value.constructor?.name ?? 'class'} object without entries. An empty filter is written {}`);
  }
  if (!isArray) {
    for (const symbol of Object.getOwnPropertySymbols(value)) {
      if (Object.prototype.propertyIsEnumerable.call(value, symbol)) throw lost(what, [...path, symbol], 'its name is a symbol');
    }
  }
  for (const name of names) {
    path.push(name);
    visit(isMap ? value.get(name) : value[name], path, ignoreUndefined, what);
    path.pop();
  }
}

function lost(what, names, reason) {
  const path = names.map(String).join('.');
  return new ValidationError(`${what} has no value${path === '' ? '' : ` for '${path}'`}: ${reason}`, {
    details: { field: 'filter', path },
  });
}

/** Also true for plain objects from another realm. */
function hasPlainPrototype(value) {
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** The key if the filter is `{_id: key}` without other conditions. */
function keyOf(filter) {
  const names = Object.keys(filter ?? {});
  if (names.length !== 1 || names[0] !== '_id') return undefined;
  const key = ownValue(filter._id);
  return isKey(key) ? key : undefined;
}

/**
 * The key for a request by key in place of this filter. Other keys than the basic ones stay a filter unless the options concern a
 * revision: a value that the node refuses as a key then matches nothing, and is no error.
 */
function requestKeyOf(filter, options) {
  const key = keyOf(filter);
  if (key === undefined || isBasicKey(key)) return key;
  return options?.withRevision || 'ifMatch' in Object(options) ? { _id: key } : undefined;
}

module.exports = { checkFilter, checkTarget, checkUpdate, checkConditions, updatesOf, replacementOf, requestKeyOf };
