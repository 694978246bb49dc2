/**
 * Prepares a database that was restored to the end of a chain, so that its follower can continue that chain
 * (history/continuation.ts). The database is left as if a follower had stopped at the end of the chain: its sequence
 * numbers go on from there, and its change history retains the later writes.
 */

import { tokenOf } from '../../engine/changes/place.js';
import type { Db } from '../../engine/db.js';
import { hubOf, type Listener } from '../../engine/watch/hub.js';
import type { LogEnd, RowChange } from '../history/log-end.js';
import type { Continuation } from '../history/origin.js';
import { DatabaseSink } from './database-sink.js';

const NO_KEYS = Uint8Array.of(0xff);

/**
 * Returns what the note of the workdir must record, or undefined if the database has not reached the sequence number of
 * the chain.
 * @throws (rejects) IoError, CorruptionError
 */
export async function joinLog(db: Db, { tip, cutOff }: LogEnd): Promise<Continuation | undefined> {
  const { parts } = db;
  const sequence = parts.visibleSeq();
  if (sequence < tip.sequence) return undefined;
  const position = await retainHistory(db);
  // The chain has the changes after its last checkpoint, and the database does not. Writing the present state of those
  // rows changes nothing here, but the follower logs these writes, which undoes those changes in the chain.
  const sink = new DatabaseSink(parts.env, db);
  for (const change of cutOff) await sink.apply([presentStateOf(db, change)]);
  return { from: tip, sequence, position };
}

/** Starts the change history, which stays on for `changeHistoryMs`. Returns the token of the present position. */
async function retainHistory({ parts }: Db): Promise<string> {
  const hub = hubOf(parts);
  const ignore = (): void => undefined;
  const range = { lower: NO_KEYS, upper: NO_KEYS };
  const listener: Listener = { neededLog: 0, push: ignore, readOn: ignore, end: ignore, ...range };
  await hub.untilAddable();
  hub.add(listener);
  try {
    await parts.core.history.starting;
    return tokenOf(hub.visible);
  } finally {
    hub.remove(listener);
  }
}

function presentStateOf(db: Db, { family, key }: RowChange): RowChange {
  const found = db.entryReader().borrow(family, key, db.parts.env.clock.nowMs());
  if (found === undefined) return { type: 'del', family, key };
  const { value, expiresAt } = found.toEntry();
  return { type: 'put', family, key, value, expiresAt };
}
