/**
 * MEMORY STATS, with the fields of Redis 7.0. Keys live on disk, so all memory of the process is overhead. The
 * allocator is the heap of V8. What does not exist here, or is not measured, is 0.
 */

import type { ProcessMetrics } from '../client.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { Double, type Reply, ReplyMap } from '../protocol/reply.js';
import { DATABASES } from '../rows/row-keys.js';

type Field = readonly [name: string, value: Reply];

export type MemoryMetrics = Pick<ProcessMetrics, 'rss' | 'heapUsed' | 'heapTotal'>;

const NO_TABLES = new ReplyMap(
  zeros('overhead.hashtable.main overhead.hashtable.expires overhead.hashtable.slot-to-keys'),
);

export function memoryStats({ view }: Keyspace, { rss, heapUsed, heapTotal }: MemoryMetrics): Reply {
  const sizes = Array.from({ length: DATABASES }, (_, db) => view.size(db));
  const keys = sizes.reduce((sum, size) => sum + size);
  return new ReplyMap([
    // As in INFO, no peak is recorded.
    ['peak.allocated', rss],
    ['total.allocated', rss],
    ...zeros('startup.allocated replication.backlog clients.slaves clients.normal'),
    ...zeros('cluster.links aof.buffer lua.caches functions.caches'),
    ...sizes.flatMap((size, db): Field[] => (size === 0 ? [] : [[`db.${db}`, NO_TABLES]])),
    ['overhead.total', rss],
    ['keys.count', keys],
    ['keys.bytes-per-key', keys === 0 ? 0 : Math.floor(rss / keys)],
    ['dataset.bytes', 0],
    ['dataset.percentage', new Double(0)],
    ['peak.percentage', new Double(100)],
    ['allocator.allocated', heapUsed],
    ['allocator.active', heapTotal],
    ['allocator.resident', heapTotal],
    ...excess('allocator-fragmentation', heapTotal, heapUsed),
    ...excess('allocator-rss', heapTotal, heapTotal),
    ...excess('rss-overhead', rss, heapTotal),
    ['fragmentation', new Double(1)],
    ['fragmentation.bytes', 0],
  ]);
}

function zeros(names: string): Field[] {
  return names.split(' ').map((name) => [name, 0]);
}

function excess(name: string, whole: number, part: number): Field[] {
  return [
    [`${name}.ratio`, new Double(whole / Math.max(part, 1))],
    [`${name}.bytes`, whole - part],
  ];
}
