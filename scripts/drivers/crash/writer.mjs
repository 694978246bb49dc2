/**
 * The process that the crash driver kills. It opens the workdir, and writes the program starting at operation 1. It
 * reports each event to the parent as a line on descriptor 3, always before it continues:
 *
 *   O            the database is open        A n       operation n and all earlier ones are acknowledged
 *   B phase      a phase began (phases.mjs)  E phase   a phase ended
 *   H            paused, awaiting the kill   X text    something is wrong
 *   W            the log has the requested size
 *   C            the database was closed cleanly
 *
 * argv[2] is JSON: { workdir, seed, generation, options, holdAt, closeAfter, walBytes }.
 */

import { writeSync } from 'node:fs';
import { createNodeEnv, openWithEnv } from '../../../dist/index.js';
import { watchEnv } from './phases.mjs';
import { issue, WINDOW } from './program.mjs';

const CHANNEL = 3;
const HOLD_MS = 5000;

const given = JSON.parse(process.argv[2]);
const announce = (line) => writeSync(CHANNEL, `${line}\n`);
const hold = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, HOLD_MS);

const silent = { write: () => undefined };
const { env, watch } = watchEnv(createNodeEnv({ log: silent }), {
  announce,
  hold,
  holdAt: given.holdAt ?? undefined,
});

/** Reports an error and all its causes in one line, and ends the process. */
function complain(what, error) {
  const causes = [];
  for (let one = error; one !== undefined && causes.length < 5; one = one.cause) {
    causes.push(String(one?.stack ?? one).replaceAll('\n', ' '));
  }
  announce(`X ${what}: ${causes.join(' caused by ')}`);
  process.exit(3);
}

process.on('unhandledRejection', (error) => complain('unhandled rejection', error));

/** Issues operations, WINDOW in flight, until `limit`; reports every acknowledgement. */
async function write(db, limit) {
  let next = 1;
  let acknowledged = 0;
  let reported = 0;
  let inFlight = 0;
  let wakes = 0;
  let wake = () => undefined;
  const report = () => {
    if (acknowledged === reported) return;
    reported = acknowledged;
    announce(`A ${acknowledged}`);
  };
  const onDone = (n) => {
    inFlight--;
    acknowledged = Math.max(acknowledged, n);
    report();
    wake();
  };
  while (next <= limit) {
    // Bursts vary in size, so that there are both small and large write groups.
    const burst = 1 + ((next * 7) % WINDOW);
    while (inFlight < burst && next <= limit) {
      const n = next++;
      inFlight++;
      issue(db, given.seed, given.generation, n).then(
        () => onDone(n),
        (error) => complain(`operation ${n}`, error),
      );
    }
    await new Promise((resolve) => (wake = resolve));
    if (given.walBytes > 0 && ++wakes % 16 === 0 && db.stats().wal.active_size >= given.walBytes) {
      announce('W');
      hold();
    }
  }
  while (inFlight > 0) await new Promise((resolve) => (wake = resolve));
}

watch.begin('open');
const db = await openWithEnv(env, given.workdir, given.options);
watch.end('open');
announce('O');
await write(db, given.closeAfter > 0 ? given.closeAfter : Number.POSITIVE_INFINITY);
watch.begin('close');
await db.close();
watch.end('close');
announce('C');
