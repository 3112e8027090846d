'use strict';

/** Converts the sort orders of MongoDB's driver to those of the protocol. The node refuses what is neither. */

const { types } = require('node:util');
const { inapplicable } = require('./arguments');

const DIRECTIONS = new Map([['1', 1], ['asc', 1], ['ascending', 1], ['-1', -1], ['desc', -1], ['descending', -1]]);

/** @returns {1 | -1 | undefined} */
function toDirection(direction) {
  return ['string', 'number', 'bigint'].includes(typeof direction) ? DIRECTIONS.get(String(direction).toLowerCase()) : undefined;
}

const isPair = (sort) => Array.isArray(sort) && sort.length === 2 && typeof sort[0] === 'string';
const toPair = ([path, direction]) => [path, toDirection(direction) ?? direction];

/** @param {unknown} sort a path, paths, a pair of path and direction, pairs, an object or a `Map` */
function toSort(sort) {
  if (sort === null || typeof sort !== 'object') return sort;
  if (!Array.isArray(sort)) {
    const pairs = types.isMap(sort) ? [...sort] : Object.entries(sort);
    if (!pairs.some(([, direction]) => typeof direction === 'string')) return sort;
    return pairs.filter(([, direction]) => direction !== undefined).map(toPair);
  }
  if (isPair(sort) && toDirection(sort[1]) !== undefined) return [toPair(sort)];
  return sort.map((entry) => typeof entry === 'string' ? pathToPair(entry) : isPair(entry) ? toPair(entry) : entry);
}

function pathToPair(path) {
  return path.startsWith('-') ? [path.slice(1), -1] : [path, 1];
}

/** The order of `cursor.sort(sort, direction)`. */
function withDirection(sort, direction) {
  if (direction === undefined) return sort;
  if (typeof sort === 'string' && !sort.startsWith('-') && toDirection(direction) !== undefined) return [[sort, direction]];
  throw inapplicable('direction', 'Cursor.sort', "it must be 1, -1, 'asc' or 'desc', and follow a path without the prefix '-'");
}

module.exports = { toSort, withDirection };
