/** The data of a running Redis, as the bytes of an RDB file. It is asked for a snapshot, as by a replica, or else scanned. */
import type { Env } from '../../base/env.js';
import { RedisConnection, type RedisServer } from './redis-connection.js';
import { scanAsRdb } from './scan-as-rdb.js';

export interface DownloadOptions {
  /** Does not ask for a snapshot. */
  readonly isScan: boolean;
  readonly signal: AbortSignal;
  readonly onNote: (text: string) => void;
}

export interface Download {
  readonly method: 'snapshot' | 'scan';
  readonly chunks: AsyncIterable<Uint8Array>;
  /** undefined: not known beforehand. */
  readonly bytes: number | undefined;
}

/** Calls `use` while the connection is open. @throws what RedisConnection throws */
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
    const snapshot = isScan ? undefined : await askForSnapshot(redis, onNote);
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

/** undefined: it is refused. */
async function askForSnapshot(
  redis: RedisConnection,
  onNote: DownloadOptions['onNote'],
): Promise<Download | undefined> {
  // Both are wishes that an older server refuses: it need not write a file, nor keep later changes for us.
  await redis.call(['REPLCONF', 'capa', 'eof']);
  await redis.call(['REPLCONF', 'rdb-only', '1']);
  // Valkey gives its own format only to a replica that says it can read it.
  await redis.call(['REPLCONF', 'version', '9.0.0']);
  redis.send([['SYNC']]);
  let line = await redis.line();
  if (line === '') onNote('the source prepares a snapshot');
  while (line === '') line = await redis.line();
  if (line.startsWith('-')) {
    onNote(
      `the source gives no snapshot (${line.slice(1)}): keys are read one by one, not as of one moment`,
    );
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
