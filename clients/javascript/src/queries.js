'use strict';

/** The requests with a filter or a pipeline, for the methods of the client with the same names. */

const { Cursor } = require('./cursor');
const { ValidationError } = require('./errors');
const { checkConditions } = require('./filter');
const { checkName } = require('./names');
const { readOptions, checkOptions } = require('./request');
const { asList } = require('./results');
const { toSort } = require('./sort');
const { Type } = require('./wire/protocol');

const QUERY_OPTIONS = ['limit', 'skip', 'sort', 'projection', 'hint', 'collation'];

function query(sender, collection, filters, options) {
  return sender.read(
    'query',
    Type.QUERY,
    collection,
    options,
    QUERY_OPTIONS,
    (writer) => writeQuery(writer, filters, options),
    asList,
  );
}

function explain(sender, collection, filters, options) {
  return sender.read('explain', Type.EXPLAIN, collection, options, QUERY_OPTIONS, (writer) => writeQuery(writer, filters, options));
}

function count(sender, collection, filters, options) {
  return sender.read('count', Type.COUNT, collection, options, ['hint', 'collation'], (writer) => {
    writer.filters(filters).hint(options.hint).collation(options.collation);
  }, (answer) => answer.count);
}

function find(sender, collection, filters, options) {
  checkName(collection);
  checkOptions(options, readOptions, [...QUERY_OPTIONS, 'batchSize']);
  return cursor(sender, 'find', Type.QUERY, collection, options, (writer, all) => writeQuery(writer, filters, all));
}

function aggregate(sender, collection, pipeline, options) {
  checkName(collection);
  checkPipeline(pipeline);
  checkOptions(options, readOptions, ['batchSize', 'hint', 'collation', 'anyOrder']);
  return cursor(sender, 'aggregate', Type.AGGREGATE, collection, options, (writer, all) => {
    for (const name of ['sort', 'limit', 'skip', 'projection']) {
      if (all[name] !== undefined) throw new ValidationError(`${name} must be given as a stage of the pipeline`);
    }
    writer.pipeline(checkConditions(pipeline, writer.ignoreUndefined, 'A pipeline')).hint(all.hint).collation(all.collation);
    writer.anyOrder(all.anyOrder);
  });
}

function materialize(sender, collection, pipeline, options) {
  return sender.write('materialize', Type.MATERIALIZE, collection, options, ['hint', 'collation', 'anyOrder'], (writer) => {
    checkPipeline(pipeline);
    writer.pipeline(checkConditions(pipeline, writer.ignoreUndefined, 'A pipeline'));
    writer.hint(options.hint).collation(options.collation).anyOrder(options.anyOrder);
  }, (answer) => answer.count);
}

function cursor(sender, name, type, collection, options, fill) {
  return new Cursor((overrides, stream, resolve, reject) => {
    const all = { ...options, ...overrides };
    const operation = sender.readOperation(name, type, collection, all, (writer) => {
      fill(writer, all);
      writer.stream(true).batchSize(all.batchSize);
    });
    operation.stream = stream;
    sender.open().begin(operation, resolve, reject);
    return operation;
  }, { timeoutMS: options.timeoutMS ?? sender.options.timeoutMS, attempt: sender.attempt });
}

function writeQuery(writer, filters, options) {
  writer.filters(filters);
  for (const name of ['limit', 'skip']) {
    const value = options[name];
    if (value !== undefined && !(Number.isSafeInteger(value) && value >= 0)) {
      throw new ValidationError(`${name} must be an integer from 0`);
    }
    writer[name](value);
  }
  writer.sort(toSort(options.sort)).projection(options.projection).hint(options.hint).collation(options.collation);
}

/** Checks the stages of an aggregation. */
function checkPipeline(pipeline) {
  if (!Array.isArray(pipeline)) {
    throw new ValidationError('A pipeline must be an array of stages', { details: { field: 'pipeline' } });
  }
  return pipeline;
}

module.exports = { query, explain, count, find, aggregate, materialize };
