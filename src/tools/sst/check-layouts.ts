/**
 * Keeps `nokv sst ingest` from bringing a Redis layout into a workdir whose format does not allow it. The engine knows
 * no layouts.
 */

import type { Env } from '../../base/env.js';
import { KIB } from '../../base/limits.js';
import { BlockCache } from '../../engine/cache/block-cache.js';
import { KIND_PUT } from '../../engine/entry.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import { TableReader } from '../../engine/sst/table-reader.js';
import { refuseNewLayout } from '../../redis/backend/embedded/new-layouts.js';
import { isHead } from '../../redis/keyspace/head.js';

const PASS_OPTIONS = { readaheadBytes: 256 * KIB, fillCache: false, expectedBytes: Infinity };
/** The event loop gets a turn after this many rows, so that the check can be aborted. */
const TURN_ROWS = 10_000;

/** @throws (rejects) as `refuseNewLayout`; CorruptionError, FormatError, IoError; the reason of `signal` */
export async function refuseNewLayoutsIn(
  { fs, clock }: Pick<Env, 'fs' | 'clock'>,
  paths: readonly string[],
  signal?: AbortSignal,
): Promise<void> {
  let rows = 0;
  for (const path of paths) {
    const reader = TableReader.openAlone(fs, path, new BlockCache(0));
    const row = reader.newPass(PASS_OPTIONS);
    try {
      for (row.first(); row.valid; row.next()) {
        const { kind, keyBytes, keyStart, valueBytes, valueStart, valueLength } = row;
        const isKey = kind === KIND_PUT && keyBytes[keyStart] === FAMILY_DEFAULT;
        if (isKey && isHead(valueBytes, valueStart, valueLength)) {
          const value = valueBytes.subarray(valueStart, valueStart + valueLength);
          refuseNewLayout({ type: 'put', key: '', value });
        }
        if (++rows % TURN_ROWS !== 0) continue;
        await clock.nextTurn();
        signal?.throwIfAborted();
      }
    } finally {
      row.close();
      reader.close();
    }
  }
}
