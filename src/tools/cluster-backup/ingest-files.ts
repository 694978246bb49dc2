/** Ingests several table files into a cluster, after checking all of them. */

import type { Env } from '../../base/env.js';
import { RateLimiter } from '../../base/time/rate-limiter.js';
import { type BuiltTable, builtTableOf } from '../../engine/external/built-table.js';
import { PlainTable } from '../../engine/external/plain-table.js';
import type { ClusterCalls } from '../../library/client/cluster-calls.js';
import { ingestIntoCluster } from './ingest-into-cluster.js';

export interface IngestFilesOptions {
  /** Reads all rows of all files before the first one is sent. Otherwise only their properties are checked then. */
  readonly verify: boolean;
  readonly signal?: AbortSignal | undefined;
  readonly bytesPerSecond?: number | undefined;
  /** Awaited when all files have passed their checks, before the first row is sent. */
  readonly beforeWrites?: (() => Promise<void>) | undefined;
  /** Receives the bytes of the files that are ingested so far. */
  readonly onProgress?: ((doneBytes: number) => void) | undefined;
}

/** The check yields to the event loop after this many rows, so that it can be aborted. */
const YIELD_ROWS = 10_000;

/**
 * The files are ingested in the given order, so the later of two rows with the same key wins. @throws (rejects) as
 * `ingestIntoCluster`
 */
export async function ingestFilesIntoCluster(
  env: Pick<Env, 'fs' | 'clock' | 'random'>,
  calls: ClusterCalls,
  paths: readonly string[],
  { verify, signal, bytesPerSecond, beforeWrites, onProgress }: IngestFilesOptions,
): Promise<BuiltTable[]> {
  const tables: BuiltTable[] = [];
  for (const path of paths) {
    const table = new PlainTable(env.fs, path);
    try {
      for (let rows = 1; verify && table.next() !== undefined; rows++) {
        if (rows % YIELD_ROWS !== 0) continue;
        await env.clock.nextTurn();
        signal?.throwIfAborted();
      }
      tables.push(builtTableOf({ path, meta: table.meta }));
    } finally {
      table.close();
    }
  }
  await beforeWrites?.();
  const limiter = new RateLimiter(env.clock, bytesPerSecond);
  let doneBytes = 0;
  const onPart = (bytes: number): void => {
    doneBytes += bytes;
    onProgress?.(doneBytes);
  };
  for (const path of paths) await ingestIntoCluster(env, calls, path, { signal, limiter, onProgress: onPart });
  return tables;
}
