'use strict';

/**
 * A collection with an API similar to MongoDB's drivers.
 *
 * Writes by a filter change the first matching document, or all of them. Changing one document is atomic; `updateMany` and
 * `deleteMany` are not atomic as a whole.
 */

const { checkName, checkKey, checkText } = require('./names');
const { checkFilter, checkTarget, checkUpdate, updatesOf, replacementOf, requestKeyOf } = require('./filter');
const { readOptions, writeOptions, checkOptions, checkObject } = require('./request');
const { ValidationError } = require('./errors');
const { inapplicable, limitArguments, refuseOptions } = require('./arguments');
const { toWrite, writeEach } = require('./bulkwrite');
const { changeEach } = require('./changeeach');

const RESULT_OPTIONS = ['returnDocument', 'projection'];
const NO_DOCUMENT = 'it returns no document, unlike the findOneAnd methods';

class Collection {
  #client;
  #common;
  #byFilter;

  constructor(client, name, { database } = {}, byFilter) {
    this.#client = client;
    this.#byFilter = byFilter;
    this.name = checkName(name);
    this.#common = database === undefined ? {} : { database };
  }

  get collectionName() {
    return this.name;
  }

  // Reading

  find(filter = {}, options = {}) {
    return this.#client.find(this.name, filter, this.#with(options));
  }

  /** The first matching document, or null. */
  async findOne(filter = {}, options = {}) {
    // Otherwise the undefined condition would be omitted, and the result would be any document.
    if (filter !== null && Object.hasOwn(filter, '_id') && filter._id === undefined) checkKey(undefined, '_id');
    checkOptions(options, readOptions, ['sort', 'projection', 'hint', 'collation', 'skip', 'limit', 'withRevision']);
    const { sort, projection, hint, collation, skip, limit, ...common } = options;
    if (limit !== 1) refuseOptions('findOne', options, ['limit'], 'it returns one document');
    const key = requestKeyOf(filter, options);
    if (key !== undefined && (sort ?? projection ?? hint ?? collation ?? skip ?? null) === null) {
      checkFilter(filter);
      return this.#client.get(this.name, key, this.#with(common));
    }
    const all = this.#with({ ...common, sort, projection, hint, collation, skip, limit: 1 });
    const [document] = await this.#client.query(this.name, filter, all);
    return document ?? null;
  }

  countDocuments(filter = {}, options = {}) {
    return this.#client.count(this.name, filter, this.#with(options));
  }

  /** The number of all documents. It is exact. */
  async estimatedDocumentCount(options = {}) {
    return this.countDocuments({}, options);
  }

  /** The distinct values of a field or dotted path, sorted; for arrays, their elements. */
  async distinct(field, filter = {}, options = {}) {
    return this.#byFilter.distinct(this.name, field, filter, this.#with(options));
  }

  /**
   * The first `size` matching documents, or those after `token`, which is the `next` of an earlier page with the same filter
   * and sort.
   * @returns {Promise<{documents: object[], next: Buffer | null}>}
   */
  async page(filter = {}, options = {}) {
    return this.#byFilter.page(this.name, filter, this.#with(options));
  }

  /** All pages in order, starting with the first or after `token`. */
  async *pages(filter = {}, options = {}) {
    let { token } = checkObject(options);
    do {
      const page = await this.page(filter, { ...options, token });
      if (page.documents.length > 0) yield page;
      token = page.next;
    } while (token !== null);
  }

  vectorSearch(vector, options = {}) {
    return this.#client.vectorSearch(this.name, vector, this.#with(typeof options === 'number' ? { limit: options } : options));
  }

  /** Several searches in one request: the results for each vector. */
  vectorSearchMany(vectors, options = {}) {
    return this.#client.vectorSearchMany(this.name, vectors, this.#with(options));
  }

  /** What a vector search read and compared. */
  explainVectorSearch(vector, options = {}) {
    return this.#client.explainVectorSearch(this.name, vector, this.#with(options));
  }

  textSearch(text, options = {}) {
    return this.#client.textSearch(this.name, text, this.#with(options));
  }

  hybridSearch(text, vector, options = {}) {
    return this.#client.hybridSearch(this.name, text, vector, this.#with(options));
  }

  explainTextSearch(text, options = {}) {
    return this.#client.explainTextSearch(this.name, text, this.#with(options));
  }

  explainHybridSearch(text, vector, options = {}) {
    return this.#client.explainHybridSearch(this.name, text, vector, this.#with(options));
  }

  watch(options = {}) {
    return this.#client.watch(this.name, this.#with(options));
  }

  // Writing

  async insertOne(document, options = {}) {
    const stored = await this.#client.create(this.name, document, this.#with(options));
    return { insertedId: stored._id };
  }

  /** Stores all documents or none; with `ordered: false`, each one that can be stored. */
  async insertMany(documents, options = {}) {
    checkOptions(options, writeOptions, ['ordered']);
    const all = this.#with({ ...options, atomic: options.ordered !== false });
    const { ids, count } = await this.#client.batchWrite(this.name, documents, all);
    return { insertedIds: ids, insertedCount: count };
  }

  /** Updates by fields, by operators (`{$inc: {visits: 1}, $push: {tags: 'new'}}`), or by an array of stages. */
  async updateOne(filter, update, options = {}) {
    filter = checkTarget(filter, 'updateOne', options);
    const updates = updatesOf(update);
    const key = requestKeyOf(filter, options);
    if (key !== undefined && 'ifMatch' in checkObject(options) && !options.upsert && options.collation === undefined) {
      // Only a request by key takes a revision. It writes even if nothing changes.
      const { sort, upsert, hint, collation, anyOrder, ...common } = options;
      refuseOptions('updateOne', options, ['sort', 'hint', 'anyOrder'], 'it has ifMatch');
      const count = await this.#client.update(this.name, key, updates, this.#with(common)) === null ? 0 : 1;
      return withModified({ matchedCount: count, upsertedId: null }, count);
    }
    if (key !== undefined) checkKey(key, '_id');
    refuseOptions('updateOne', options, RESULT_OPTIONS, NO_DOCUMENT);
    return resultOf(await this.#byFilter.changeOne('updateOne', this.name, filter, { updates }, this.#with(options)));
  }

  async updateMany(filter, update, options = {}) {
    filter = checkTarget(filter, 'updateMany', options);
    const updates = checkUpdate(updatesOf(update), options.ignoreUndefined === true);
    const { matched, modified, upsertedId } = await this.#updateAll(filter, updates, this.#with(options));
    return withModified(options.upsert ? { matchedCount: matched, upsertedId } : { matchedCount: matched }, modified);
  }

  /** Replaces a whole document. */
  async replaceOne(filter, document, options = {}) {
    filter = checkTarget(filter, 'replaceOne', options);
    const change = { data: replacementOf(document, 'replaceOne') };
    refuseOptions('replaceOne', options, RESULT_OPTIONS, NO_DOCUMENT);
    return resultOf(await this.#byFilter.changeOne('replaceOne', this.name, filter, change, this.#with(options)));
  }

  async deleteOne(filter, options = {}) {
    filter = checkTarget(filter, 'deleteOne', options);
    const key = requestKeyOf(filter, options);
    const { sort, hint, collation, anyOrder, ...common } = checkObject(options);
    if (key !== undefined && (sort ?? hint ?? collation ?? anyOrder ?? null) === null) {
      return { deletedCount: await this.#client.delete(this.name, key, this.#with(common)) ? 1 : 0 };
    }
    refuseOptions('deleteOne', options, RESULT_OPTIONS, NO_DOCUMENT);
    const { deleted } = await this.#byFilter.changeOne('deleteOne', this.name, filter, null, this.#with(options));
    return { deletedCount: deleted };
  }

  async deleteMany(filter, options = {}) {
    filter = checkTarget(filter, 'deleteMany', options);
    const { matched } = await this.#byFilter.changeAll('deleteMany', this.name, filter, null, this.#with(options));
    return { deletedCount: matched };
  }

  /**
   * Changes the first matching document. @returns {Promise<object | null>} it before or, with `returnDocument`, after the
   * change
   */
  async findOneAndUpdate(filter, update, options = {}) {
    filter = checkTarget(filter, 'findOneAndUpdate', options);
    return this.#findAndChange('findOneAndUpdate', filter, { updates: updatesOf(update) }, options);
  }

  async findOneAndReplace(filter, document, options = {}) {
    filter = checkTarget(filter, 'findOneAndReplace', options);
    const change = { data: replacementOf(document, 'findOneAndReplace') };
    return this.#findAndChange('findOneAndReplace', filter, change, options);
  }

  /** Deletes the first matching document. @returns {Promise<object | null>} the deleted document */
  async findOneAndDelete(filter, options = {}) {
    filter = checkTarget(filter, 'findOneAndDelete', options);
    return this.#findAndChange('findOneAndDelete', filter, null, options);
  }

  /**
   * Executes `insertOne`, `updateOne`, `updateMany`, `replaceOne`, `deleteOne` and `deleteMany`
   * operations in order. Rejects with a `BulkWriteError` if any of them fails.
   */
  async bulkWrite(operations, options = {}) {
    checkOptions(options, writeOptions, ['ordered', 'byFilter']);
    const { ordered = true, byFilter = true, ...common } = this.#with(options);
    if (byFilter !== true) throw inapplicable('byFilter', 'bulkWrite', 'every operation selects by its filter');
    const writes = operations.map((operation) => toWrite(operation, options));
    return writeEach(this.#client, this.#byFilter, this.name, writes, ordered, common);
  }

  /** A writer that sends many documents in batches. */
  bulk(options = {}) {
    return this.#client.bulk(this.name, this.#with(options));
  }

  /** Opens an ingest channel and fences its previous writer. @returns {Promise<ChannelWriter>} */
  channel(name, options = {}) {
    return this.#client.channel(this.name, name, this.#with(options));
  }

  listChannels(options = {}) {
    return this.#client.listChannels(this.name, this.#with(options));
  }

  dropChannel(name, options = {}) {
    return this.#client.dropChannel(this.name, name, this.#with(options));
  }

  // Indexes

  /** Creates an index, or returns it if the same index exists. @returns {Promise<object>} the index as in `listIndexes` */
  createIndex(keys, options = {}) {
    return this.#client.createIndex(this.name, keys, this.#with(options));
  }

  /**
   * Creates indexes one after the other, and stops at the first failure.
   * @param {object[]} indexes `{key, ...options}`, with the options of `createIndex`
   * @returns {Promise<string[]>} their names
   */
  async createIndexes(indexes, options = {}) {
    checkOptions(options, writeOptions, ['wait']);
    if (!Array.isArray(indexes) || indexes.some((index) => index?.key === undefined)) {
      throw new ValidationError('createIndexes takes an array of {key, ...options}', { details: { field: 'key' } });
    }
    const names = [];
    for (const { key, ...own } of indexes) names.push((await this.createIndex(key, { ...options, ...own })).name);
    return names;
  }

  /** Whether all these indexes exist. @param {string | string[]} names */
  async indexExists(names, options = {}) {
    const wanted = [names].flat().map((name) => checkText(name, 'name'));
    const existing = await this.listIndexes(options);
    return wanted.every((name) => existing.some((index) => index.name === name));
  }

  /** Drops all indexes, one after the other. */
  async dropIndexes(options = {}) {
    checkOptions(options, writeOptions, []);
    const { durability, w, wtimeoutMS, ...common } = options;
    for (const { name } of await this.listIndexes({ ...common, readPreference: 'primary' })) await this.dropIndex(name, options);
    return true;
  }

  alterIndex(name, options = {}) {
    return this.#client.alterIndex(this.name, name, this.#with(options));
  }

  dropIndex(name, options = {}) {
    return this.#client.dropIndex(this.name, name, this.#with(options));
  }

  listIndexes(options = {}) {
    return this.#client.listIndexes(this.name, this.#with(options));
  }

  /** The plan of a query, and how many documents it examined. */
  explain(filter = {}, options = {}) {
    return this.#client.explain(this.name, filter, this.#with(options));
  }

  /** A cursor over the results of an aggregation pipeline. */
  aggregate(pipeline, options = {}) {
    return this.#client.aggregate(this.name, pipeline, this.#with(options));
  }

  materialize(pipeline, options = {}) {
    return this.#client.materialize(this.name, pipeline, this.#with(options));
  }

  describe(options = {}) {
    return this.#client.describeCollection(this.name, this.#with(options));
  }

  alter(options = {}) {
    return this.#client.alterCollection(this.name, this.#with(options));
  }

  /** This object keeps the old name. */
  rename(to, options = {}) {
    return this.#client.renameCollection(this.name, to, this.#with(options));
  }

  drop(options = {}) {
    return this.#client.dropCollection(this.name, this.#with(options));
  }

  stats(options = {}) {
    return this.#client.collectionStats(this.name, this.#with(options));
  }

  /** Keys that divide the collection into `count` ranges of similar size. */
  splitPoints(count, options = {}) {
    return this.#client.splitPoints(this.name, count, this.#with(options));
  }

  /** The options of a call. If `database` is undefined, the database of this collection is used, not that of the client. */
  #with(options) {
    return checkObject(options).database === undefined ? { ...options, ...this.#common } : options;
  }

  async #findAndChange(name, filter, change, options) {
    const all = this.#with({ ...checkObject(options), returnDocument: options.returnDocument ?? 'before' });
    return (await this.#byFilter.changeOne(name, this.name, filter, change, all)).document;
  }

  /**
   * If the update is invalid for a document, the remaining documents are changed one by one. Then an
   * error affects only its document, and the `BulkWriteError` contains all errors.
   */
  async #updateAll(filter, updates, options) {
    try {
      return await this.#byFilter.changeAll('updateMany', this.name, filter, { updates }, options);
    } catch (error) {
      if (error.code !== 'BAD_UPDATE' || this.#byFilter.isTransaction) throw error;
      // Without `id`, the update itself is invalid. An operation by key has no collation.
      if (error.details.id === undefined || options.collation !== undefined) throw error;
      return changeEach(this.#client, this.name, filter, updates, options, error);
    }
  }
}

limitArguments(Collection, {
  throwing: { 1: 'watch bulk', 2: 'find pages aggregate' },
  rejecting: {
    1: 'estimatedDocumentCount listChannels listIndexes dropIndexes describe alter drop stats',
    2: `findOne countDocuments page vectorSearch vectorSearchMany explainVectorSearch textSearch explainTextSearch
        insertOne insertMany deleteOne deleteMany findOneAndDelete bulkWrite createIndex createIndexes indexExists alterIndex
        dropIndex explain materialize rename channel dropChannel splitPoints`,
    3: 'distinct hybridSearch explainHybridSearch updateOne updateMany replaceOne findOneAndUpdate findOneAndReplace',
  },
});

/** The result of changing one document. */
function resultOf({ matched, modified, upserted_id: upsertedId = null }) {
  return withModified({ matchedCount: matched, upsertedId }, modified);
}

/** `modifiedCount` is not enumerable, so that comparing a result with an object without it still succeeds. */
function withModified(result, modifiedCount) {
  return Object.defineProperty(result, 'modifiedCount', { value: modifiedCount });
}

module.exports = { Collection };
