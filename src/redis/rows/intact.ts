/**
 * The engine checks what it reads from the disk. But another program can write to the rows of a collection, so the
 * types check lengths and counts before they rely on them.
 */

import { RedisError } from '../protocol/reply.js';

const DAMAGED = new RedisError('ERR this collection is damaged: restore the key from a backup, or delete it');

/** @throws RedisError */
export function requireIntact(isIntact: boolean): void {
  if (!isIntact) throw DAMAGED;
}
