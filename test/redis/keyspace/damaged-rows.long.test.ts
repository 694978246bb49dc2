/** Another program may alter the rows of a collection. That must harm this key only. */

import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { seeds } from '../../support/depth.js';
import { embedded } from '../push/peers.js';

/** Only another key has these bytes. */
const FOREIGN = '~'.repeat(200);

/** The command that adds element number #, and commands to try. */
const TYPES = [
  ['HSET k f# v#', 'HGETALL k,HGET k f2,HSCAN k 0,HSET k f2 w,HDEL k f1,HSET k g w,HRANDFIELD k 2'],
  ['SADD k m#', 'SMEMBERS k,SPOP k,SADD k n,SREM k m1,SUNION k k'],
  ['RPUSH k e#', 'LRANGE k 0 -1,LPOP k,RPOP k,LPUSH k n,LSET k 1 n,LREM k 0 e2,LTRIM k 1 -2'],
  ['ZADD k # m#', 'ZRANGE k 0 -1,ZRANK k m2,ZADD k 2 n,ZPOPMIN k,ZREMRANGEBYRANK k 1 -2'],
  [
    'XADD k #-1 f v#,XGROUP CREATE k g 0,XREADGROUP GROUP g c STREAMS k >',
    'XINFO STREAM k FULL,XRANGE k - +,XAUTOCLAIM k g d 0 0,XADD k * f v,XACK k g 1-1,XTRIM k MAXLEN 2',
  ],
] as const;

function damaged(value: Uint8Array, random: Prng): Uint8Array {
  const at = random.below(Math.min(value.length, random.below(2) === 0 ? 48 : Infinity) + 1);
  const noise = Uint8Array.from({ length: random.below(6) }, () => random.below(256));
  const kind = random.below(3);
  if (kind === 0) return Buffer.concat([value, noise]);
  const rest = kind === 1 ? [] : [noise, value.subarray(at + noise.length)];
  return Buffer.concat([value.subarray(0, at), ...rest]);
}

it.each(TYPES)('corruption after "%s" exposes no other key, and DEL removes it', async (add, tried) => {
  const commands = tried.split(',');
  for (const seed of seeds(16, 40)) {
    const random = new Prng(seed);
    const { db, client } = await embedded();
    const adds = Array.from({ length: seed % 4 === 0 ? 300 : 5 }, (_, i) => add.replaceAll('#', `${i}`));
    await client.ask(...adds.flatMap((one) => one.split(',')));
    for (const { key, value } of [...db.scan()]) {
      // The key itself, or the pages and some of the elements.
      const isHit =
        seed % 8 === 0 ? key.length > 1 && random.below(value.length > 99 ? 2 : 200) === 0 : key.length === 1;
      if (isHit) await db.put(key, damaged(value, random));
    }
    for (const command of [...commands, 'DUMP k', 'COPY k copy', ...commands]) {
      const replies = await client.ask(`HSET other f ${FOREIGN}`, command);
      expect(replies, `seed ${seed}: ${command}`).not.toMatch(/~{4}|closed/);
    }
    await client.ask('DEL k');
    expect(await client.ask('EXISTS k', 'HGET other f'), `seed ${seed}`).toBe(`0, ${FOREIGN}`);
  }
});
