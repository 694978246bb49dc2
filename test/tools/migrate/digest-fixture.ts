/** Databases with a bit of everything, and the digest of their rows by the letter of its definition. */

import { slowXxh64 } from '../../../src/base/bytes/xxh64.js';
import type { Prng } from '../../../src/base/prng.js';
import type { Db } from '../../../src/engine/db.js';
import { encodeKey, FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_WRITE } from '../../../src/engine/key.js';
import { TINY } from '../../engine/db-fixture.js';
import { unlessHidden } from '../../support/outcomes.js';

/** With these options, long values go to the value log. */
export const OPTIONS = { ...TINY, valueThreshold: 200 };
export const FAMILY_BYTES = {
  default: FAMILY_DEFAULT,
  lock: FAMILY_LOCK,
  write: FAMILY_WRITE,
} as const;
const FAMILY_NAMES = ['default', 'lock', 'write'] as const;
/** Some with bytes that an encoded key writes in another way. */
const KEYS = Array.from({ length: 60 }, (_, i) => `k${i % 4 === 0 ? '\0\x01' : ''}${i + 10}`);

export const valueOf = (random: Prng): string => String(random.u32()).repeat(random.chance(1, 4) ? 40 : 1);

/** Ordinary writes and such with versions, deletes of keys and ranges, rows that expire. */
export async function writeAnything(db: Db, random: Prng, count: number, isManaged: boolean): Promise<void> {
  for (let i = 0; i < count; i++) {
    const key = KEYS[random.below(KEYS.length)] as string;
    const columnFamily = FAMILY_NAMES[random.below(3)] as (typeof FAMILY_NAMES)[number];
    const version = isManaged && random.chance(1, 3) ? { version: 1 + random.below(1000) } : {};
    const ttl = random.chance(1, 5) ? { ttlMs: 1 + random.below(20_000) } : {};
    if (random.chance(1, 6)) await db.del(key, { columnFamily, ...version }).catch(unlessHidden);
    else await db.put(key, valueOf(random), { columnFamily, ...version, ...ttl }).catch(unlessHidden);
    if (random.chance(1, 60)) await db.deleteRange('k1', 'k3', { columnFamily, ...version }).catch(unlessHidden);
    if (random.chance(1, 60)) await db.flush();
  }
}

/** Computes the 16 digits of the digest from the result of `Db.versions` for each key. */
export function naiveDigest(db: Db, atMs: number, emptyKey?: string): string {
  let [low, high] = [0, 0];
  const add = (key: Uint8Array, version: number, expiresAt: number, value: Uint8Array): void => {
    const numbers = new DataView(new ArrayBuffer(16));
    numbers.setBigUint64(0, BigInt(version), true);
    numbers.setBigUint64(8, BigInt(expiresAt), true);
    const row = Buffer.concat([new Uint8Array(numbers.buffer), key]);
    const half = (seed: number): number => slowXxh64(row, 0, row.length, slowXxh64(value, 0, value.length, seed));
    low = (low + half(1)) % 2 ** 32;
    high = (high + half(2)) % 2 ** 32;
  };
  for (const columnFamily of FAMILY_NAMES) {
    for (const key of KEYS) {
      const [newest] = [...db.versions(key, { columnFamily })];
      if (newest?.value === undefined) continue;
      const { version, expiresAt, value } = newest;
      if (expiresAt !== 0 && expiresAt <= atMs) continue;
      add(encodeKey(FAMILY_BYTES[columnFamily], key), version, expiresAt, value);
    }
  }
  if (emptyKey !== undefined) add(Uint8Array.of(FAMILY_DEFAULT, 0), 0, 0, Buffer.from(emptyKey));
  return [high, low].map((half) => half.toString(16).padStart(8, '0')).join('');
}
