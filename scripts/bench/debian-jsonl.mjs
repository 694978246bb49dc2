/**
 * Real rows to try import and export on: the package stanzas that apt keeps on a Debian machine, as JSON Lines.
 * About 64,000 rows of about 700 bytes on Debian 12.
 *
 *   node scripts/bench/debian-jsonl.mjs > packages.jsonl
 *   node scripts/bench/debian-jsonl.mjs | npx nokv import - --workdir ./demo
 *
 * Key: name of the list, '#', ordinal of the stanza in eight digits. Value: the stanza. Rows come in the
 * order of their keys, in the form that `nokv export` writes.
 */

import { basename } from 'node:path';
import { NO_LISTS, packageLists, stanzasOf } from '../lib/apt-lists.mjs';
import { answerHelp } from '../lib/usage.mjs';

answerHelp(import.meta.url);

const BATCH_LENGTH = 256 * 1024;

function write(text) {
  return new Promise((resolve) => {
    process.stdout.write(text, resolve);
  });
}

const lists = packageLists();
if (lists.length === 0) {
  process.stderr.write(`${NO_LISTS}\n`);
  process.exit(3);
}
process.stdout.on('error', (error) => process.exit(error.code === 'EPIPE' ? 0 : 1));
let rows = 0;
let pending = '';
for (const path of lists) {
  const name = basename(path).replace(/\.\w+$/, '');
  let ordinal = 0;
  for await (const value of stanzasOf(path)) {
    const key = `${name}#${String(ordinal++).padStart(8, '0')}`;
    pending += `${JSON.stringify({ key, value })}\n`;
    rows++;
    if (pending.length < BATCH_LENGTH) continue;
    await write(pending);
    pending = '';
  }
}
await write(pending);
process.stderr.write(`${rows} rows from ${lists.length} lists\n`);
