'use strict';

const { TooLargeError } = require('./errors');

/** Gathers the documents of a result that the node sent as a stream without being asked for one. */
class Collector {
  constructor(byteCountMax) {
    this.byteCountMax = byteCountMax;
    this.byteCount = 0;
    this.documents = [];
  }

  start(connection, stream) {
    this.connection = connection;
    this.stream = stream;
  }

  chunk(documents, byteCount) {
    this.byteCount += byteCount;
    if (this.byteCount > this.byteCountMax) {
      return new TooLargeError(
        `The result has more than ${this.byteCountMax} bytes (maxResultBytes): use find to read it in batches`,
        { code: 'RESULT_TOO_LARGE', details: { limit: this.byteCountMax } },
      );
    }
    for (const document of documents) this.documents.push(document);
    this.connection?.credit(this.stream, 1);
    return undefined;
  }

  end() {
    return this.documents;
  }

  whole() {}
}

module.exports = { Collector };
