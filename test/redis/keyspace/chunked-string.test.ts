/**
 * Strings in chunks: what commands cost, and what is stored. The fuzzers in test/redis/commands compare the replies
 * with Redis.
 */

import { describe, expect, it } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import { KIB, MIB } from '../../../src/base/limits.js';
import { Reaper } from '../../../src/redis/expiry/reaper.js';
import { elementSpan } from '../../../src/redis/rows/element-keys.js';
import { idOfValue, isChunkedHead, isHead } from '../../../src/redis/rows/head.js';
import { bytes, serve, serveAgain } from '../backend/embedded/backend-fixture.js';
import { untilUsed } from '../cache/cache-fixture.js';
import { embedded } from '../push/peers.js';
import { askBackend } from '../rdb/sample-data.js';
import { MeteredStore } from '../types/metered-store.js';
import { countRows, run } from './keyspace-fixture.js';

const LAST_BIT = 2 ** 32 - 1;
const LARGE = 'x'.repeat(64 * KIB + 1);

const rowOf = (store: MeteredStore, key: string): Uint8Array =>
  store.inKeyspace(({ view }) => view.get(bytes(key))!.bytes);

describe('the cost of a command', () => {
  const store = new MeteredStore();
  store.run('setrange', 'dense', 0, 'x'.repeat(MIB));
  store.run('setbit', 'sparse', LAST_BIT, 1);

  it.each([
    [['setbit', 'dense', 4_000_000, 1], 1],
    [['getbit', 'dense', 4_000_000], 1],
    [['bitfield', 'dense', 'incrby', 'u8', 80, 1, 'set', 'u8', 4_000_000, 1], 2],
    [['setrange', 'dense', 8191, 'ab'], 2],
    [['getrange', 'dense', 8191, 8192], 2],
    [['append', 'dense', 'more'], 1],
    [['bitcount', 'dense', 9000, 9999], 1],
    [['bitpos', 'dense', 0, 9000], 1],
    [['strlen', 'dense'], 0],
    [['expire', 'dense', 1000], 0],
  ])('%j depends on the %i chunks that it touches', (words, chunks) => {
    const { bytesRead, bytesWritten } = store.costOf(() => store.run(...words));
    expect(Math.max(bytesRead, bytesWritten)).toBeLessThan(chunks * 4 * KIB + 200);
  });

  it.each([
    [['bitcount', 'sparse'], 1],
    [['bitpos', 'sparse', 1], LAST_BIT],
    [['bitop', 'or', 'union', 'sparse', 'none'], 512 * MIB],
    [['bitop', 'and', 'both', 'sparse', 'dense'], 512 * MIB],
    [['copy', 'sparse', 'copy'], 1],
  ])('%j skips the zeros of 512 MiB', (words, reply) => {
    const { reads, writes } = store.costOf(() => expect(store.run(...words)).toBe(reply));
    expect(reads).toBeLessThan(100);
    expect(writes).toBeLessThan(5);
  });
});

describe('a string', () => {
  it('stays a plain row until a change in place leaves it above 64 KiB', () => {
    const store = new MeteredStore();
    store.run('setrange', 'limit', 64 * KIB - 1, 'x');
    store.run('append', 'created', LARGE);
    store.run('set', 'set', LARGE);
    store.run('setbit', 'set', 0, 0);
    store.run('bitfield', 'set', 'incrby', 'u8', 0, 0);
    store.run('getex', 'set', 'ex', 100);
    store.run('copy', 'set', 'copy');
    store.run('bitop', 'not', 'inverse', 'set');
    for (const key of ['limit', 'created', 'set', 'copy', 'inverse']) {
      expect(isHead(rowOf(store, key)), key).toBe(false);
      store.run('append', key, 'y');
      expect(isChunkedHead(rowOf(store, key)), key).toBe(true);
    }
    expect([store.run('get', 'set'), store.run('ttl', 'set')]).toEqual([`${LARGE}y`, 100]);
    store.run('set', 'set', LARGE);
    expect(rowOf(store, 'set')).toHaveLength(LARGE.length);
  });

  it('has no rows for zeros, and its head has the documented layout', async () => {
    const store = new MeteredStore();
    store.run('setrange', 'a', 256 * KIB, `ab${'\0'.repeat(9000)}c`);
    expect(await store.rowTags('a')).toBe('cc');
    expect(Buffer.from(rowOf(store, 'a').subarray(-22)).toString('hex')).toBe(
      ['f86e6b769d3be1c7528af406ff', '0004232b', '0000032d', '02'].join(''),
    );
    store.run('setrange', 'a', 256 * KIB, '\0\0');
    expect(await store.rowTags('a')).toBe('c');
    store.run('setrange', 'a', 256 * KIB + 9002, '\0');
    expect(idOfValue(rowOf(store, 'a'))).toBeUndefined();
    expect(store.run('strlen', 'a')).toBe(256 * KIB + 9003);
  });

  it('that equals the head of a chunked string is only a string', async () => {
    const ask = askBackend((await serve()).backend);
    const store = new MeteredStore();
    store.run('setbit', 'a', LAST_BIT, 0);
    const head = Buffer.from(rowOf(store, 'a'));
    for (const value of [head, head.subarray(14)]) {
      await ask('SET', 'a', value);
      expect(await ask('GET', 'a')).toEqual(value);
    }
  });
});

describe('a chunked string', () => {
  it('is a string for all commands, and sends the events of one', async () => {
    const { peers, client } = await embedded();
    const events = await peers.after('CONFIG SET notify-keyspace-events EAn', 'PSUBSCRIBE *');
    await client.ask('SETBIT a 800000 1', 'APPEND a x', 'BITOP OR a a a', 'COPY a b', 'DEL b');
    const names = (await events.read(7)).match(/(?<=__:)\w+/g);
    expect(names?.join(' ')).toBe('new setbit append set new copy_to del');
    expect(await client.ask('TYPE a', 'SCAN 0 TYPE string', 'OBJECT ENCODING a')).toBe('string, [0 [a]], raw');
    expect(await client.ask('INCR a', 'PFCOUNT a', 'LPUSH a x')).toMatch(
      /^ERR value is not an integer.*, WRONGTYPE .*HyperLogLog.*, WRONGTYPE /,
    );
    const value = `${'\0'.repeat(100_000)}\x80x`;
    await client.ask('RPUSH list 1', 'SET short x', 'CONFIG RESETSTAT');
    expect((await client.ask('GETEX a EX 100')) === value).toBe(true);
    expect(await client.ask('INFO stats')).toMatch(/keyspace_hits:1\r/);
    expect(await client.ask('TTL a', 'LCS a short', 'RENAME a a1')).toBe('100, x, OK');
    const replies = await client.ask('GET a1', 'MGET a1', 'SORT list GET a*', 'GETDEL a1');
    expect(replies.replaceAll(value, 'V')).toBe('V, [V], [V], V');
  });

  it('keeps its rows across a rename and a restart, and gives them up when it is deleted or replaced', async () => {
    const first = await serve();
    const keys = ['kept', 'deleted', 'set', 'combined'];
    for (const key of keys) await run(first.backend, 0, 'SETRANGE', key, '0', LARGE);
    const { backend, env } = await serveAgain(first);
    const spans = await backend.update([], (view) =>
      keys.map((key) => elementSpan(idOfValue(view.get(bytes(key))!.bytes)!)),
    );
    for (const line of ['RENAME kept new', 'DEL deleted', 'SET set 1', 'BITOP NOT combined new']) {
      await run(backend, 0, ...line.split(' '));
    }
    await env.clock.run(5000);
    const reaper = new Reaper(backend, env.clock, SILENT_LOG);
    for (let i = 0; i < 3; i++) await reaper.work();
    expect(await Promise.all(spans.map((span) => countRows(backend, span)))).toEqual([17, 0, 0, 0]);
    expect(await run(backend, 0, 'BITCOUNT', 'new')).toBe(String(4 * LARGE.length));
  });

  it('has the DUMP of the plain string', async () => {
    const ask = askBackend((await serve()).backend);
    await ask('SETRANGE', 'chunked', '0', LARGE);
    await ask('SET', 'plain', LARGE);
    const [chunked, plain] = [await ask('DUMP', 'chunked'), await ask('DUMP', 'plain')];
    expect((chunked as Buffer).equals(plain as Buffer)).toBe(true);
  });

  it('counts with its stored bytes towards the size limit', async () => {
    const { peers, client } = await embedded({ cache: { bytesMax: MIB, policy: 'noeviction' } });
    await client.ask(`SETRANGE a ${100 * MIB} ${LARGE}`);
    await untilUsed(peers, (used) => used > 0);
    expect(peers.gateway.sizeLimit?.usedBytes).toBe(LARGE.length + 65);
    expect(await client.ask('MEMORY USAGE a')).toBe(String(LARGE.length + 65));
  });

  it('reports a lost row when it is read as a whole', async () => {
    const { backend } = await serve();
    await run(backend, 0, 'SETRANGE', 'a', '0', LARGE);
    const id = await backend.update([], (view) => idOfValue(view.get(bytes('a'))!.bytes)!);
    const [row] = (await backend.listRows(elementSpan(id), 1)).keys;
    await backend.update([], (view) => view.deleteRow(row!));
    expect(await run(backend, 0, 'GET', 'a')).toMatch(/^-ERR this collection is damaged/);
    expect(await run(backend, 0, 'DEL', 'a')).toBe('1');
  });
});
