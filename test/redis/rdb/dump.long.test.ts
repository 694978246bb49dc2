/**
 * Tests DUMP and RESTORE with a real redis-server in both directions, with older and newer encodings, and with corrupt
 * payloads.
 */

import { describe, expect, it, onTestFinished } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { Crc64 } from '../../../src/redis/rdb/crc64.js';
import { repetitions, SEED } from '../../support/depth.js';
import { serve } from '../backend/embedded/backend-fixture.js';
import { answerLines } from '../commands/command-runner.js';
import { hasRedis, RedisProcess } from '../commands/redis-process.js';
import { type Ask, askBackend, askRedis, bytesOf, contentsOf, fillSample } from './sample-data.js';

const OK = { status: 'OK' };

const open = async (): Promise<Ask> => askBackend((await serve()).backend);

function sealed(body: Buffer, version = 10): Buffer {
  const bytes = Buffer.concat([body, Buffer.of(version, 0)]);
  return Buffer.concat([bytes, new Crc64().update(bytes).digest()]);
}

async function expectCopied(from: Ask, to: Ask): Promise<void> {
  for (const key of (await from('KEYS', '*')) as Buffer[]) {
    const expiry = Math.max(0, (await from('PEXPIRETIME', key)) as number);
    const payload = (await from('DUMP', key)) as Buffer;
    expect(await to('RESTORE', key, expiry, payload, 'ABSTTL', 'REPLACE'), String(key)).toEqual(OK);
  }
  expect(await contentsOf(to)).toEqual(await contentsOf(from));
}

const ZIPLIST = "17 17000000 14000000 0400 00 01'a' 03 c0 00f0 04 01'b' 03 f3 ff";
const ID = '0000000000000001 0000000000000001';
const TIME = 'e803000000000000';
const FUTURE = '0000000000040000';
/** One stream entry, 1-1 a b, followed by the length and the last id. */
const ENTRIES = `01 10 ${ID} 1d 1d000000 0a00 0101 0001 0101 81'a'02 0001 0201 0001 0001 81'b'02 0401 ff 01 0101`;
const GROUP = `0101 0000 01 01 01'g' 0101 01 01 ${ID} ${TIME} 02`;
const PENDING = '"entries-read",1,"lag",0,"pel-count",1,"pending",[["1-1","c",1000,2]]';

/** Each case has a name, an RDB version, the encoded type and value, and a part of the expected contents. */
const ENCODINGS = [
  ['compressed string', 10, "00 c3 06 0c 01'ab' e0 01 01", '"abababababab"'],
  ['zipmap', 3, "09 09 01 01'a' 01 02'bxx' ff", 'hash -1 ["a","b"]'],
  ['ziplist of a list', 6, `0a ${ZIPLIST}`, 'list -1 ["a","-4096","b","2"]'],
  ['ziplist of a sorted set', 9, `0c ${ZIPLIST}`, 'zset -1 ["a","-4096","b","2"]'],
  ['ziplist of a hash', 9, `0d ${ZIPLIST}`, 'hash -1 ["a","-4096"],["b","2"]'],
  ['list of ziplists', 9, `0e 02 ${ZIPLIST} ${ZIPLIST}`, '"2","a","-4096","b","2"]'],
  ['list with a plain node', 10, "12 01 01 02'ab'", 'list -1 ["ab"]'],
  ['scores in text', 7, "03 02 01'a' 03'1.5' 01'b' ff", '["b","-inf","a","1.5"]'],
  [
    'listpack without padded lengths',
    11,
    `14 8000004008 08400000 0100 f0 fa3f0000 '${'y'.repeat(16_378)}' 7fff ff`,
    'set -1 ["yyy',
  ],
  ['intset', 10, '0b 0c 02000000 02000000 ffff 0500', 'set -1 ["-1"],["5"]'],
  ['listpack of a set', 11, "14 0c 0c000000 0200 81'a'02 0701 ff", 'set -1 ["7"],["a"]'],
  ['hash of Redis 7.4', 12, `18 ${TIME} 01 00 01'a' 01'b'`, 'hash -1 ["a","b"]'],
  ['hash of Valkey 9', 80, "16 01 01'a' 01'b' ffffffffffffffff", 'hash -1 ["a","b"]'],
  ['hash of Redis 7.4 with an expired field', 12, `18 ${TIME} 02 01 01'x' 01'y' 00 01'a' 01'b'`, 'hash -1 ["a","b"]'],
  ['hash of Redis 7.4 with an expiry', 12, `18 ${FUTURE} 01 03 01'a' 01'b'`, '["a","b",4398046511106]'],
  [
    'listpack of a hash with an expiry',
    12,
    `19 ${FUTURE} 17 17000000 0300 81'a'02 81'b'02 f4 ${FUTURE} 09 ff`,
    '["a","b",4398046511104]',
  ],
  ['hash of Valkey 9 with an expiry', 80, `16 01 01'a' 01'b' ${FUTURE}`, '["a","b",4398046511104]'],
  ['stream of Redis 5', 9, `0f ${ENTRIES} 01 01'g' 0101 01 ${ID} ${TIME} 02 01 01'c' ${TIME} 01 ${ID}`, PENDING],
  ['stream of Redis 7.2', 11, `15 ${ENTRIES} ${GROUP} 01 01'c' ${TIME} ${TIME} 01 ${ID}`, PENDING],
  [
    'stream of Redis 8.8',
    14,
    `1b ${ENTRIES} ${GROUP} 01 01'c' ${TIME} ${TIME} 01 ${ID} 00 0909 01 01'p' 01 01'i' 0101 0100`,
    PENDING,
  ],
] as const;

describe('DUMP and RESTORE', () => {
  it('copy every type', async () => {
    const source = await open();
    await fillSample(source, 200);
    await expectCopied(source, await open());
  });

  it.runIf(hasRedis())('exchange every type with Redis', async () => {
    const server = await RedisProcess.start();
    onTestFinished(() => server.stop());
    const [redis, nokv] = [askRedis(server), await open()];
    await redis('CONFIG', 'SET', 'sanitize-dump-payload', 'yes');
    await fillSample(redis, 600);
    for (const key of ['hash:small', 'hash:large']) {
      await redis('HPEXPIREAT', key, 4_000_000_000_001, 'FIELDS', 2, '007', 'm1');
      await redis('HPEXPIREAT', key, 5_000_000_000_000, 'FIELDS', 2, '', 'm599');
    }
    await expectCopied(redis, nokv);
    await expectCopied(nokv, redis);
  });
});

describe('RESTORE', () => {
  it.each(ENCODINGS)('reads a %s', async (_name, version, body, expected) => {
    const ask = await open();
    expect(await ask('RESTORE', 'k', 0, sealed(bytesOf(body), version))).toEqual(OK);
    expect((await contentsOf(ask))['k']).toContain(expected);
  });

  it('keeps the active time of a consumer', async () => {
    const ask = await open();
    const body = bytesOf(`15 ${ENTRIES} ${GROUP} 01 01'c' ${TIME} 0700000000000000 01 ${ID}`);
    await ask('RESTORE', 'k', 0, sealed(body, 11));
    expect(
      answerLines(await ask('XINFO', 'STREAM', 'k', 'FULL'))
        .map((line) => line.trim())
        .join(),
    ).toContain('"seen-time",1000,"active-time",7,');
  });

  it.each([
    ['a wrong checksum', bytesOf("00 01'a' 0a00 0100000000000000"), 'checksum are wrong'],
    ['an unknown version', sealed(bytesOf("00 01'a'"), 50), 'checksum are wrong'],
    ['an empty set', sealed(bytesOf('02 00')), 'Bad data format'],
    ['a repeated member', sealed(bytesOf("02 02 01'7' c007")), 'Bad data format'],
    ['a score that is NaN', sealed(bytesOf("03 01 01'a' fd")), 'Bad data format'],
    ['a huge length', sealed(bytesOf('00 81 fffffffffffffff7')), 'Bad data format'],
    ['a huge count', sealed(bytesOf("01 80 ffffffff 01'a'")), 'Bad data format'],
    ['a pending entry without a consumer', sealed(bytesOf(`13 ${ENTRIES} ${GROUP} 00`)), 'Bad data format'],
    ['a negative expiry of a field', sealed(bytesOf("16 01 01'a' 01'b' feffffffffffffff"), 80), 'Bad data format'],
    ['the value of a module', sealed(bytesOf("07 81 45e25238df912c03 05 02'{}' 00")), 'ReJSON-RL'],
  ])('refuses %s, and keeps the key', async (_name, payload, words) => {
    const ask = await open();
    await ask('SET', 'k', 'old');
    expect(await ask('RESTORE', 'k', 0, payload, 'REPLACE')).toEqual({
      error: expect.stringContaining(words),
    });
    expect(await contentsOf(ask)).toEqual({ k: 'string -1 "old"' });
  });

  it('restores a valid value or nothing from altered bytes with a correct checksum', async () => {
    const random = new Prng(SEED);
    const [ask, other] = [await open(), await open()];
    for (let run = 0; run < repetitions(250, 1000); run++) {
      const [, version, source] = ENCODINGS[random.below(ENCODINGS.length)]!;
      const body = bytesOf(source);
      body[random.below(body.length)] = random.below(random.chance(1, 2) ? 4 : 256);
      const before = await ask('DUMP', 'k');
      const answer = await ask('RESTORE', 'k', 0, sealed(body, version), 'REPLACE');
      if ('status' in (answer as object)) {
        await other('FLUSHALL');
        await expectCopied(ask, other);
      } else {
        expect(answer).toEqual({ error: expect.stringMatching(/^ERR Bad data format/) });
        expect(await ask('DUMP', 'k')).toEqual(before);
      }
    }
  });
});
