/**
 * Writes rows into the workdir `db` until it is killed, and prints how many are acknowledged. Its argument has options
 * of `open` as JSON.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'nokv';
import { keyOf, OPTIONS, valueOf } from './rows.mjs';

const BURST_ROWS = 50;
const PAUSE_MS = 5;

const db = await open('db', { ...OPTIONS, ...JSON.parse(process.argv[2]) });
for (let n = 0; ;) {
  for (const end = n + BURST_ROWS; n < end; n++) await db.put(keyOf(n), valueOf(n));
  process.stdout.write(`acknowledged ${n}\n`);
  await sleep(PAUSE_MS);
}
