'use strict';

/** Connects the bulk writer and the channel writer, which do no I/O themselves, to a client. */

const { BulkWriter, BULK_OPTIONS } = require('./bulk');
const { ChannelWriter, CHANNEL_OPTIONS, channelSettings } = require('./channel');
const { checkName, checkText } = require('./names');
const { writeOptions, checkOptions } = require('./request');
const { asChannelState } = require('./results');
const { Type } = require('./wire/protocol');

const writerOptions = new Set([...writeOptions].filter((name) => name !== 'signal'));

/** @returns {BulkWriter} */
function openBulkWriter(sender, collection, options) {
  checkName(collection);
  checkOptions(options, writerOptions, BULK_OPTIONS);
  const { timeoutMS, durability, w, wtimeoutMS, database, traceparent, ...more } = options;
  const common = { timeoutMS, durability, w, wtimeoutMS, database, traceparent };
  const send = (items, ordered) =>
    sender.write('bulk', Type.BATCH_WRITE, collection, common, [], (writer) => {
      writer.encodedOperations(items).atomic(false).ordered(ordered);
    });
  return new BulkWriter(send, more);
}

/** @returns {Promise<ChannelWriter>} */
async function openChannel(sender, collection, name, options) {
  checkOptions(options, writerOptions, CHANNEL_OPTIONS);
  const settings = channelSettings(options);
  const { timeoutMS, durability, w, wtimeoutMS, database, traceparent } = options;
  const common = { timeoutMS, durability, w, wtimeoutMS, database, traceparent };
  const affinity = { connection: null };
  const opened = await sender.write('channel', Type.OPEN_CHANNEL, collection, common, [], (writer, operation) => {
    operation.affinity = affinity;
    writer.name(checkText(name, 'channel'));
  }, asChannelState);
  const send = (batch, signal) =>
    sender.write('channel', Type.CHANNEL_WRITE, collection, { ...common, signal }, [], (writer, operation) => {
      operation.affinity = affinity;
      writer.name(name).owner(opened.owner).sequence(batch.sequence).sourceOffset(batch.offset).deadLetters(settings.deadLetters);
      writer.recordSizes(batch.recordSizes);
      if (batch.documents) writer.encodedDocuments(batch.documents);
      if (batch.operations) writer.encodedOperations(batch.operations);
      if (batch.rejected) writer.encodedRejected(batch.rejected);
    }, asChannelState);
  return new ChannelWriter(send, opened, affinity.connection.maxFrame, settings);
}

module.exports = { openBulkWriter, openChannel };
