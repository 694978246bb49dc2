/**
 * Downloads the data of a running Redis server as an RDB stream. It requests a snapshot as a replica would, and falls
 * back to SCAN.
 */

import type { Env } from '../../base/env.js';
import { RedisConnection, type RedisServer } from './redis-connection.js';
import { scanAsRdb } from './scan-as-rdb.js';

export interface DownloadOptions {
  /** Uses SCAN without first requesting a snapshot. */
  readonly isScan: boolean;
  readonly signal: AbortSignal;
  readonly onNote: (text: string) => void;
}

export interface Download {
  readonly method: 'snapshot' | 'scan';
  readonly chunks: AsyncIterable<Uint8Array>;
  /** The size of the stream, or undefined if it is not known in advance. */
  readonly bytes: number | undefined;
}

/**
 * Starts a download and calls `use` with it. The connection stays open until `use` has finished. @throws the errors of
 * RedisConnection
 */
export async function download<T>(
  env: Env,
  server: RedisServer,
  { isScan, signal, onNote }: DownloadOptions,
  use: (download: Download) => Promise<T>,
): Promise<T> {
  const redis = new RedisConnection(env, server.name, signal);
  try {
    await redis.open(server);
    const info = await redis.call(['INFO', 'cluster']);
    if (Buffer.isBuffer(info) && info.includes('cluster_enabled:1')) {
      onNote('the source is one node of a Redis Cluster: import from each of its masters');
    }
    const snapshot = isScan ? undefined : await requestSnapshot(redis, onNote);
    return await use(
      snapshot ?? {
        method: 'scan',
        chunks: scanAsRdb(redis, env.clock, server.db, onNote),
        bytes: undefined,
      },
    );
  } finally {
    redis.close();
  }
}

/** Requests a snapshot with SYNC. Returns undefined if the server refuses. */
async function requestSnapshot(
  redis: RedisConnection,
  onNote: DownloadOptions['onNote'],
): Promise<Download | undefined> {
  // These options spare the server from writing a file and from buffering later changes. An older server refuses them,
  // which is harmless.
  await redis.call(['REPLCONF', 'capa', 'eof']);
  await redis.call(['REPLCONF', 'rdb-only', '1']);
  // Valkey sends its own RDB format only to a replica that announces support for it.
  await redis.call(['REPLCONF', 'version', '9.0.0']);
  redis.send([['SYNC']]);
  let line = await redis.line();
  if (line === '') onNote('the source prepares a snapshot');
  while (line === '') line = await redis.line();
  if (line.startsWith('-')) {
    onNote(`the source gives no snapshot (${line.slice(1)}): keys are read one by one, not as of one moment`);
    return undefined;
  }
  const [, length, mark] = /^\$(?:(\d+)|EOF:(.{40}))$/.exec(line) ?? [];
  if (mark !== undefined) {
    return { method: 'snapshot', chunks: chunksBefore(redis, Buffer.from(mark)), bytes: undefined };
  }
  if (length === undefined) throw redis.notRedis();
  return { method: 'snapshot', chunks: redis.chunks(Number(length)), bytes: Number(length) };
}

async function* chunksBefore(redis: RedisConnection, mark: Buffer): AsyncGenerator<Buffer> {
  let held = Buffer.alloc(0);
  for await (const chunk of redis.chunks(Infinity)) {
    const bytes = Buffer.concat([held, chunk]);
    const end = bytes.indexOf(mark);
    yield bytes.subarray(0, end < 0 ? -mark.length : end);
    if (end >= 0) return;
    held = bytes.subarray(-mark.length);
  }
}
