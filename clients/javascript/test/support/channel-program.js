'use strict';

/** The test program for ingest channels; see "The test program" in clients/conformance/README.md. */

const { writeSync } = require('node:fs');
const { randomUUID } = require('node:crypto');
const { NexaClient, ChannelFencedError } = require('../..');

const print = (line) => writeSync(1, `${line}\n`);

async function write(db, name, count) {
  const channel = await db.collection('events').channel(name, { deadLetters: 'rejects', batchSize: 30 });
  const offset = Number(channel.offset ?? 0);
  print(`opened ${offset}`);
  for (let n = offset + 1; n <= count; n++) {
    channel.insert({ channel: name, n });
    channel.update(`${name}-${n % 7}`, { $inc: { sum: n } }, { collection: 'totals', upsert: true });
    if (n % 50 === 0) channel.update('absent', { $inc: { sum: 1 } }, { collection: 'totals' });
    await channel.advance(String(n));
  }
  await channel.close();
  print('done');
}

async function rate(db, kind, count) {
  const text = 'x'.repeat(100);
  const collection = (await db.connect()).collection('rate');
  const writer = kind === 'plain' ? collection.bulk() : await collection.channel(`rate-${randomUUID()}`);
  const start = performance.now();
  for (let n = 1; n <= count; n++) {
    const room = writer.insert({ n, kind: 'click', user: `user-${n % 1000}`, text });
    await (kind === 'plain' ? room : writer.advance(String(n)));
  }
  await writer.close();
  print(((performance.now() - start) / 1000).toFixed(6));
}

async function main([mode, uri, name, count, ...rest]) {
  const run = mode === 'write' ? write : mode === 'rate' && ['plain', 'channel'].includes(name) ? rate : null;
  if (run === null || !/^\d+$/.test(count) || rest.length > 0) {
    throw new Error('usage: write URI NAME COUNT | rate URI plain|channel COUNT');
  }
  const db = new NexaClient(uri);
  await run(db, name, Number(count));
  await db.disconnect();
}

main(process.argv.slice(2)).catch((error) => {
  if (error instanceof ChannelFencedError) print('fenced');
  else console.error(error);
  process.exit(error instanceof ChannelFencedError ? 3 : 1);
});
