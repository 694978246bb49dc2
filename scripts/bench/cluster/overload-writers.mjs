/** The clients that put values into one cluster of the overload benchmark (overload.mjs). */

import { connect } from '../../../dist/client/index.js';

const CONNECTIONS = 8;
/** The writers of the closed loop have this much in flight, which keeps the cluster busy without a refusal. */
const CLOSED_LOOP_BYTES = 4 * 1024 * 1024;
const CLOSED_LOOP_WRITERS_MAX = 1024;

async function closedLoop(put, writers, seconds) {
  const endMs = performance.now() + 1000 * seconds;
  let done = 0;
  const write = async () => {
    while (performance.now() < endMs) {
      await put();
      if (performance.now() <= endMs) done++;
    }
  };
  await Promise.all(Array.from({ length: writers }, write));
  return done / seconds;
}

export async function connectWriters(addresses, { keys, valueBytes }) {
  const dbs = await Promise.all(Array.from({ length: CONNECTIONS }, () => connect(addresses)));
  const value = new Uint8Array(valueBytes).fill(120);
  const writers = Math.min(CLOSED_LOOP_WRITERS_MAX, Math.ceil(CLOSED_LOOP_BYTES / valueBytes));
  let next = 0;
  const put = () => dbs[++next % CONNECTIONS].put(`k0.${next % keys}`, value);
  return {
    put,
    /** Resolves to the puts per second of writers that each wait for their last put. */
    closedLoop: (seconds) => closedLoop(put, writers, seconds),
    close: () => Promise.all(dbs.map((db) => db.close())),
  };
}
