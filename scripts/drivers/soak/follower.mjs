/**
 * A tailer of the soak test. It opens the workdir read-only, refreshes repeatedly, and reads random rows until it is
 * told to stop. Each row must be intact, and never older than at an earlier read.
 */

import { open } from '../../../dist/index.js';
import { indexCacheBytes } from './memory.mjs';
import { checkRow, keyOf } from './rows.mjs';

const READS_PER_REFRESH = 2000;

const { workdir, records, valueBytes } = JSON.parse(process.argv[2]);
const newest = new Int32Array(records).fill(-1);
const report = { reads: 0, refreshes: 0, rssPeak: 0, indexPeak: 0, violation: undefined };
let mustStop = false;
process.on('message', () => (mustStop = true));

/** The call again for as long as the files change faster than they are read. */
async function whenStill(call) {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (error.code !== 'NOKV_CHANGED') throw error;
    }
  }
}

let x = process.pid | 1;
function below(n) {
  x ^= x << 13;
  x ^= x >>> 17;
  x ^= x << 5;
  return (x >>> 0) % n;
}

try {
  const db = await whenStill(() => open(workdir, { readOnly: true }));
  while (!mustStop && report.violation === undefined) {
    if (await whenStill(() => db.refresh())) report.refreshes++;
    for (let n = 0; n < READS_PER_REFRESH; n++) {
      const i = below(records);
      const round = checkRow(db.get(keyOf(i)), i, valueBytes);
      if (typeof round === 'string') {
        report.violation = `tailer: row ${i} is ${round}`;
      } else if (round < newest[i]) {
        report.violation = `tailer: row ${i} went back from round ${newest[i]} to ${round}`;
      } else {
        newest[i] = round;
      }
      report.reads++;
    }
    report.indexPeak = Math.max(report.indexPeak, indexCacheBytes(db));
    report.rssPeak = Math.max(report.rssPeak, process.memoryUsage.rss());
    // Lets the message in.
    await new Promise((resolve) => setImmediate(resolve));
  }
  await db.close();
} catch (error) {
  report.violation = `tailer: ${String(error?.stack ?? error)}`;
}
process.send(report, () => process.disconnect());
