'use strict';

/** Full-text and hybrid search. */

const { ValidationError } = require('./errors');
const { asList } = require('./results');
const { toFloat32 } = require('./vector');
const { Type } = require('./wire/protocol');

const COMMON = ['limit', 'skip', 'filters', 'match', 'projection'];
const TEXT = [...COMMON, 'minScore'];
const HYBRID = [...COMMON, 'field', 'metric', 'effort', 'exact', 'weights', 'candidates', 'rankConstant'];

const asHits = (answer) => withUTF16Ranges(asList(answer));

class TextSearch {
  #sender;

  /** @param {object} sender of the client */
  constructor(sender) {
    this.#sender = sender;
  }

  search(collection, text, options) {
    return this.#sender.read('textSearch', Type.TEXT_SEARCH, collection, options, [...TEXT, 'highlight'], (writer) => {
      writeCommon(writer, text, options).minScore(options.minScore).highlight(options.highlight);
    }, asHits);
  }

  hybrid(collection, text, vector, options) {
    return this.#sender.read('hybridSearch', Type.HYBRID_SEARCH, collection, options, [...HYBRID, 'highlight'], (writer) => {
      writeHybrid(writer, text, vector, options).highlight(options.highlight);
    }, asHits);
  }

  explain(collection, text, options) {
    return this.#sender.read('explainTextSearch', Type.EXPLAIN, collection, options, TEXT, (writer) => {
      writeCommon(writer, text, options).minScore(options.minScore);
    });
  }

  explainHybrid(collection, text, vector, options) {
    return this.#sender.read('explainHybridSearch', Type.EXPLAIN, collection, options, HYBRID, (writer) => {
      writeHybrid(writer, text, vector, options);
    });
  }
}

function writeCommon(writer, text, { limit, skip, filters, match, projection }) {
  if (typeof text !== 'string') throw new ValidationError('The query text must be a string', { details: { field: 'text' } });
  if (filters !== undefined) writer.filters(filters);
  return writer.text(text).limit(limit).skip(skip).match(match).projection(projection);
}

function writeHybrid(writer, text, vector, options) {
  const { field, metric, effort, exact, weights, candidates, rankConstant } = options;
  writeCommon(writer, text, options).vector(toFloat32(vector)).field(field).metric(metric).effort(effort).exact(exact);
  return writer.weights(weights).candidates(candidates).rankConstant(rankConstant);
}

/** The server counts code points; `String.prototype.slice` counts UTF-16 code units. */
function withUTF16Ranges(results) {
  for (const { highlights = [] } of results) {
    for (const highlight of highlights) {
      const offsets = [0];
      for (const character of highlight.text) offsets.push(offsets.at(-1) + character.length);
      highlight.ranges = highlight.ranges.map(([start, end]) => [offsets[start], offsets[end]]);
    }
  }
  return results;
}

module.exports = { TextSearch };
