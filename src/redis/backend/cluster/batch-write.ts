/**
 * Builds the write that commits a batch: the changes of its commands, conditional on their read set and their watched
 * keys.
 */

import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import type { RowRange } from '../../../base/key-range.js';
import type { RowOperation, Unchanged, WriteCall } from '../../../cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import { NO_EXPIRY, type Stamp } from '../../backend.js';
import { databasesIn, exclusiveSpansOf, hasDatabase } from '../../rows/row-keys.js';
import type { Change, Changes } from './changes.js';
import { familyIn, rowKeyIn } from './cluster-reader.js';
import type { Dependencies } from './cluster-view.js';
import type { Job } from './request.js';
import type { SnapshotReads } from './snapshot-reads.js';

/** The parts of a decision (decision.ts) that make up its write. */
interface Decided {
  readonly changes: Changes;
  readonly dependencies: Dependencies;
  readonly reads: SnapshotReads;
}

/** The read set begins with the watched keys, in the order of `watching`. */
export function writeOf({ changes, dependencies, reads }: Decided, watching: readonly Job[]): WriteCall {
  const unchanged = watching.flatMap(({ watched = [] }) => Array.from(watched, unchangedSince));
  const { at } = reads;
  const since = at?.version ?? 0;
  for (const [name, key] of dependencies.rows) {
    const expiresAt = reads.rows.get(name)?.expiresAt ?? NO_EXPIRY;
    unchanged.push({ family: familyIn(key), rows: { key: rowKeyIn(key) }, since, expiresAt });
  }
  const listedAtMs = Math.max(reads.nowMs, at?.timeMs ?? 0);
  for (const read of dependencies.keySets?.reads(since, listedAtMs) ?? []) unchanged.push(read);
  const start = at?.regionId === 0 ? { startTs: since } : {};
  return { kind: 'write', conditions: [], unchanged, ...start, ...changed(changes) };
}

/**
 * Returns the job that watches the entry of the read set with this index, or undefined if that entry is no watched key.
 */
export function watcherOf(watching: readonly Job[], index: number): Job | undefined {
  let end = 0;
  return watching.find(({ watched }) => index < (end += watched?.size ?? 0));
}

/** Returns the key ranges of the databases in a bit mask. They lack the empty key and those of shared-range.ts. */
function rangesOf(databases: number): RowRange[] {
  return databasesIn(databases)
    .flatMap(exclusiveSpansOf)
    .map((span) => ({ family: FAMILY_DEFAULT, ...span }));
}

function changed({ byName, cleared }: Changes): Pick<WriteCall, 'clears' | 'operations'> {
  const operations: RowOperation[] = [];
  const emptyRow = { family: familyIn(EMPTY_BYTES), key: rowKeyIn(EMPTY_BYTES) };
  if (hasDatabase(cleared, 0)) operations.push({ type: 'del', ...emptyRow });
  for (const change of byName.values()) operations.push(operationOf(change));
  return { clears: rangesOf(cleared), operations };
}

export function operationOf({ key: own, value }: Change): RowOperation {
  const [family, key] = [familyIn(own), rowKeyIn(own)];
  if (value === undefined) return { type: 'del', family, key };
  return { type: 'put', family, key, value: value.bytes, ttlMs: 0, expiresAt: value.expiresAt };
}

/** Encodes the stamp that a client keeps for a watched key: the snapshot's version and the key's expiry time. */
export function stampOf(version: number, expiresAt: number): string {
  return `${version} ${expiresAt}`;
}

/** A stamp in another format gets version 0, so that its key counts as changed. */
export function parseStamp(stamp: Stamp): [since: number, expiresAt: number] {
  const [since = 0, expiresAt = 0] = typeof stamp === 'string' ? stamp.split(' ').map(Number) : [0];
  return [since, expiresAt];
}

/** Converts a stamp to an entry of the read set. */
function unchangedSince([name, stamp]: readonly [string, Stamp]): Unchanged {
  const key = Buffer.from(name, 'latin1');
  const [since, expiresAt] = parseStamp(stamp);
  return { family: familyIn(key), rows: { key: rowKeyIn(key) }, since, expiresAt };
}

/** Returns the approximate size of a write on the wire. */
export function bytesOf({ unchanged = [], operations }: WriteCall): number {
  let bytes = 0;
  for (const { rows } of unchanged) if ('key' in rows) bytes += rows.key.length;
  for (const one of operations) bytes += one.key.length + (one.type === 'put' ? one.value.length : 0);
  return bytes;
}
