'use strict';

/** Searches for the documents whose vectors are nearest to a vector. */

const { ValidationError } = require('./errors');
const { checkKey } = require('./names');
const { asList } = require('./results');
const { toFloat32 } = require('./vector');
const { Type } = require('./wire/protocol');

const OPTIONS = ['limit', 'filters', 'metric', 'field', 'like', 'effort', 'exact', 'minScore', 'skip', 'projection'];

class VectorSearch {
  #sender;

  /** @param {object} sender of the client */
  constructor(sender) {
    this.#sender = sender;
  }

  /** The neighbours of `vector`, or without it of the vector of the document `options.like`. */
  search(collection, vector, options) {
    return this.#sender.read('vectorSearch', Type.VECTOR_SEARCH, collection, options, OPTIONS, (writer) => {
      writeTarget(writer, vector, options);
      writeOptions(writer, options);
    }, asList);
  }

  /** Several searches in one request. */
  many(collection, vectors, options) {
    const known = OPTIONS.filter((name) => name !== 'like');
    return this.#sender.read('vectorSearchMany', Type.VECTOR_SEARCH, collection, options, known, (writer) => {
      if (!Array.isArray(vectors)) throw new ValidationError('Vectors must be an array', { details: { field: 'vectors' } });
      writer.vectors(vectors.map(toFloat32));
      writeOptions(writer, options);
    }, asList);
  }

  explain(collection, vector, options) {
    return this.#sender.read('explainVectorSearch', Type.EXPLAIN, collection, options, [...OPTIONS, 'check'], (writer) => {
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
