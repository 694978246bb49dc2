/**
 * Writes a run through an owner of protocol version 1, which cannot derive index entries. The member derives the batch
 * from its own engine, and the owner validates it like the commit of a transaction. No earlier write of the member is
 * in flight, and its later ones wait, so the order of writes holds.
 */

import { unreachable } from '../../../base/assert.js';
import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ConflictError, NokvError } from '../../../base/errors.js';
import type { BatchOperation, PendingGroups } from '../../../engine/batch.js';
import { keyText } from '../../../engine/concurrency/write-set.js';
import { mergeSpans } from '../../../engine/encoded-ranges.js';
import { encodeKey, FAMILY_DEFAULT } from '../../../engine/key.js';
import type { DbParts } from '../../../engine/parts.js';
import type { CollectionLayout } from '../../indexes/collection-keys.js';
import { QueueRows } from '../../indexes/embedded/queue-rows.js';
import { Run } from '../../indexes/embedded/run.js';
import type { KeySets } from '../operations.js';
import { FLAG_ATOMIC, FLAG_DISK } from '../protocol.js';
import { encodeRefusals, readRun } from '../runs.js';
import type { Request } from './requests.js';

const RETRIES = 100;
/** The lease of a turn exceeds twice the duration of the last derivation by this much. */
const LEASE_MARGIN_MS = 500;

const NOTHING_PENDING: PendingGroups<never> = {
  open: () => undefined,
  writeOpen: () => undefined,
  readOpenValue: () => unreachable('member: no group is open'),
};

/** One attempt to write a run. */
export interface Attempt {
  readonly operations: readonly BatchOperation[];
  readonly sinceSeq: number;
  readonly sets: KeySets<string>;
  /** The turn that has answered the conflict of the previous attempt, or 0. */
  readonly turn: number;
  readonly leaseMs: number;
}

/** Sends requests ahead of the waiting writes. */
export interface AttemptSender {
  commit(attempt: Attempt): Request;
  release(turn: number): void;
  sync(): Promise<void>;
}

function textOf(family: number, key: Uint8Array | string): string {
  const encoded = encodeKey(family, key);
  return keyText(encoded, 0, encoded.length);
}

const isFull = (error: unknown): error is NokvError =>
  error instanceof NokvError && error.code === 'NOKV_NO_SPACE' && error.outcome === 'none';

function keySetsOf({ operations, keysRead = [], rangesRead = [] }: QueueRows): KeySets<string> {
  const written = new Set(operations.map(({ family, key }) => textOf(family, key)));
  const read = keysRead.map((key) => textOf(FAMILY_DEFAULT, key)).filter((text) => !written.has(text));
  return { written: [...written], read, deleted: [], scanned: mergeSpans(rangesRead) };
}

/** Resolves to the result that a newer owner would give to `request`. */
export async function emulateRun(
  parts: DbParts,
  request: Request,
  collections: readonly CollectionLayout[],
  sender: AttemptSender,
): Promise<Uint8Array> {
  const { clock } = parts.env;
  const reader = new ByteReader(request.body, 0, request.body.length);
  let turn = reader.read();
  const isAtomic = (request.flags & FLAG_ATOMIC) !== 0;
  const { calls } = readRun(reader, (text) => collections.find((one) => one.description === text), isAtomic);
  const run = new Run(parts, calls, isAtomic);
  try {
    // The request may time out during a wait. It must then have no further effect.
    for (let retry = 0; !request.isSettled; retry++) {
      parts.core.member?.catchUp();
      const [sinceSeq, startMs] = [parts.visibleSeq(), clock.monotonicMs()];
      const rows = new QueueRows(parts, NOTHING_PENDING, clock.nowMs(), sinceSeq);
      rows.keysRead = [];
      const operations = run.deriveFrom(rows);
      if (operations.length === 0) {
        await (request.flags & FLAG_DISK ? sender.sync() : clock.nextTurn());
        break;
      }
      const leaseMs = LEASE_MARGIN_MS + 2 * Math.ceil(clock.monotonicMs() - startMs);
      const sent = sender.commit({ operations, sinceSeq, sets: keySetsOf(rows), turn, leaseMs });
      request.sentMs = clock.nowMs();
      try {
        await sent.promise;
        break;
      } catch (error) {
        if (isFull(error) && run.refusePuts(error)) continue;
        // The owner evaluates the plain conditions of a mixed batch, and an unmet one is final.
        if (!(error instanceof ConflictError) || !error.retryable || retry >= RETRIES) throw error;
      } finally {
        turn = sent.hasTurn ? sent.id : 0;
      }
    }
    return encodeRefusals(run.refusals);
  } finally {
    sender.release(turn);
  }
}
