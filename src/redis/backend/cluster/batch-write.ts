/** Builds the write that commits a batch: the changes of its commands, conditional on their read set and their watched keys. */
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import { NO_EXPIRY, type Stamp } from '../../backend.js';
import { databasesIn, hasDatabase, spansOf } from '../../keyspace/row-keys.js';
import type {
  ReadSnapshot,
  RowOperation,
  RowRange,
  Unchanged,
  WriteCall,
} from '../../../rpc/messages/kv.js';
import type { Change, Changes } from './changes.js';
import { familyIn, rowKeyIn } from './cluster-reader.js';
import type { Decision } from './decision.js';
import type { Job } from './request.js';

export interface BatchWrite {
  readonly call: WriteCall;
  /** For each leading entry of the call's read set, the job that watches that key. */
  readonly watchers: readonly Job[];
}

/** `keysAt` is the latest snapshot at which the key sets were found to be as the commands have seen them (key-sets.ts). */
export function writeOf(
  { changes, dependencies, reads }: Decision,
  keysAt: ReadSnapshot | undefined,
  watching: readonly Job[],
): BatchWrite {
  const unchanged: Unchanged[] = [];
  const watchers: Job[] = [];
  for (const job of watching) {
    for (const [name, stamp] of job.watched ?? []) {
      unchanged.push(unchangedSince(Buffer.from(name, 'latin1'), stamp));
      watchers.push(job);
    }
  }
  const since = reads.at?.version ?? 0;
  for (const [name, key] of dependencies.rows) {
    const expiresAt = reads.rows.get(name)?.expiresAt ?? NO_EXPIRY;
    unchanged.push({ family: familyIn(key), rows: { key: rowKeyIn(key) }, since, expiresAt });
  }
  for (const { family, ...rows } of dependencies.keySets?.ranges() ?? []) {
    unchanged.push({ family, rows, since: keysAt?.version ?? 0, expiresAt: NO_EXPIRY });
  }
  const start = keysAt?.regionId === 0 ? { startTs: keysAt.version } : {};
  const call = { kind: 'write', conditions: [], unchanged, ...start, ...changed(changes) } as const;
  return { call, watchers };
}

const EMPTY = new Uint8Array(0);

/** Returns the key ranges of the databases in a bit mask. They do not include the empty key. */
function rangesOf(databases: number): RowRange[] {
  return databasesIn(databases)
    .flatMap(spansOf)
    .map((span) => ({ family: FAMILY_DEFAULT, ...span }));
}

function changed({ byName, cleared }: Changes): Pick<WriteCall, 'clears' | 'operations'> {
  const operations: RowOperation[] = [];
  const emptyRow = { family: familyIn(EMPTY), key: rowKeyIn(EMPTY) };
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
function unchangedSince(key: Uint8Array, stamp: Stamp): Unchanged {
  const [since, expiresAt] = parseStamp(stamp);
  return { family: familyIn(key), rows: { key: rowKeyIn(key) }, since, expiresAt };
}

/** Returns the approximate size of a write on the wire. */
export function bytesOf({ unchanged = [], operations }: WriteCall): number {
  let bytes = 0;
  for (const { rows } of unchanged) if ('key' in rows) bytes += rows.key.length;
  for (const one of operations)
    bytes += one.key.length + (one.type === 'put' ? one.value.length : 0);
  return bytes;
}
