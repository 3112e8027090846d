'use strict';

/** Searches for the documents whose vectors are nearest to a vector. */

const { ValidationError } = require('./errors');
const { checkKey } = require('./names');
const { toFloat32 } = require('./vector');
const { Type } = require('./wire/protocol');

const OPTIONS = ['limit', 'filters', 'metric', 'field', 'like', 'effort', 'exact', 'minScore', 'skip', 'projection'];

class VectorSearch {
  #read;
  #asList;

  /** @param {Function} read the client's function for sending reads @param {Function} asList checks a response */
  constructor(read, asList) {
    this.#read = read;
    this.#asList = asList;
  }

  /** The neighbours of `vector`, or without it of the vector of the document `options.like`. */
  search(collection, vector, options) {
    return this.#read('vectorSearch', Type.VECTOR_SEARCH, collection, options, OPTIONS, (writer) => {
      writeTarget(writer, vector, options);
      writeOptions(writer, options);
    }, this.#asList);
  }

  /** Several searches in one request. */
  many(collection, vectors, options) {
    const known = OPTIONS.filter((name) => name !== 'like');
    return this.#read('vectorSearchMany', Type.VECTOR_SEARCH, collection, options, known, (writer) => {
      if (!Array.isArray(vectors)) throw new ValidationError('Vectors must be an array', { details: { field: 'vectors' } });
      writer.vectors(vectors.map(toFloat32));
      writeOptions(writer, options);
    }, this.#asList);
  }

  explain(collection, vector, options) {
    return this.#read('explainVectorSearch', Type.EXPLAIN, collection, options, [...OPTIONS, 'check'], (writer) => {
      writeTarget(writer, vector, options);
      writeOptions(writer, options);
      writer.check(options.check);
    });
  }
}

function writeTarget(writer, vector, { like }) {
  if (like === undefined) writer.vector(toFloat32(vector));
  else if (vector === undefined || vector === null) writer.like(checkKey(like, 'like'));
  else throw new ValidationError('A vector search takes a vector or `like`, not both', { details: { field: 'like' } });
}

function writeOptions(writer, { limit, filters, metric, field, effort, exact, minScore, skip, projection }) {
  if (filters !== undefined) writer.filters(filters);
  writer.limit(limit).metric(metric).field(field);
  writer.effort(effort).exact(exact).minScore(minScore).skip(skip).projection(projection);
}

module.exports = { VectorSearch };
