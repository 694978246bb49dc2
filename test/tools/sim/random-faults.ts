/** Injects random disk faults, either into log writes or into any call. */

import type { Prng } from '../../../src/base/prng.js';
import { RECORD_HEADER_BYTES } from '../../../src/base/record-log/record-log.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import type { MemOperationName } from '../../../src/tools/sim/env/mem-operation.js';
import { WORKDIR } from '../../crash/simulation.js';
import { pick } from './ledger.js';

const OPERATIONS: readonly MemOperationName[] = [
  'write',
  'sync',
  'truncate',
  'rename',
  'create',
  'remove',
  'syncdir',
  'read',
  'open',
  'link',
  'mkdir',
];
const PLACES = ['.wal', '.vlog', '.sst', 'MANIFEST', 'CURRENT', 'bucket-', WORKDIR];
/**
 * The value log is excluded, because values that a failed sync dropped look written until a power loss, even after a
 * restart.
 */
const SYNCED_PLACES = ['.wal', '.sst', 'MANIFEST'];

/** Makes one of the next log writes fail, or write only a part. */
export function failWrite(fs: MemFs, random: Prng): void {
  fs.injectFault({
    op: 'write',
    path: pick(random, '.wal', '.wal', '.vlog', 'MANIFEST'),
    errno: pick(random, 'ENOSPC', 'EIO'),
    nth: 1 + random.below(2),
    // The part is shorter than a record, because a complete record could reappear if the power fails before the next
    // write.
    ...(random.chance(1, 2) ? { shortBytes: 1 + random.below(RECORD_HEADER_BYTES) } : {}),
  });
}

/** Fails a random call of any writer or background job once or twice, with or without taking effect. */
export function failAnything(fs: MemFs, random: Prng): void {
  const op = pick(random, ...OPERATIONS);
  fs.injectFault({
    op,
    path: pick(random, ...(op === 'sync' ? SYNCED_PLACES : PLACES)),
    errno: pick(random, 'ENOSPC', 'EIO'),
    nth: 1 + random.below(3),
    times: 1 + random.below(2),
    applied: random.chance(1, 3),
  });
}
