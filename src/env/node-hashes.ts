/** The hash functions of Node's crypto module. */

import { createHash, createHmac, pbkdf2, pbkdf2Sync } from 'node:crypto';
import { promisify } from 'node:util';
import type { Hashes } from '../base/hashes.js';

const HASH_BYTES = 32;

export const NODE_HASHES: Hashes = {
  sha256: (data) => createHash('sha256').update(data).digest(),
  hmac: (key, data) => createHmac('sha256', key).update(data).digest(),
  pbkdf2: (password, salt, iterations) => promisify(pbkdf2)(password, salt, iterations, HASH_BYTES, 'sha256'),
};

/** For simulated machines, which must not wait for the real thread pool. */
export const INLINE_HASHES: Hashes = {
  ...NODE_HASHES,
  pbkdf2: (password, salt, iterations) => Promise.resolve(pbkdf2Sync(password, salt, iterations, HASH_BYTES, 'sha256')),
};
