import { expect, test } from 'vitest';
import type { ByteWriter } from '../../../src/base/bytes/byte-writer.js';
import { VERSIONS } from '../../../src/base/features.js';
import { Prng } from '../../../src/base/prng.js';
import { KIND_DELETE, KIND_PUT, KIND_RANGE_DELETE } from '../../../src/engine/entry.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { Channel, FRAME_BYTES_MAX } from '../../../src/library/multi-process/channel.js';
import {
  FLAG_ATOMIC,
  FLAG_CALL_GROUP,
  HELLO,
  KIND_CALL,
  KIND_HELLO,
  KIND_REFUSAL,
  KIND_RESULT,
  KIND_WRITE,
  readFailure,
  SLOTS_MAX,
} from '../../../src/library/multi-process/protocol.js';
import { rowsOf } from '../../engine/db-fixture.js';
import { defineUsers, storedKey } from '../indexes/fixture.js';
import { LocalMachine } from './local-machine.js';

/** Connects as a program that speaks the protocol by hand. */
async function connect(machine: LocalMachine, version: number = VERSIONS.member.newest) {
  const kinds: number[] = [];
  const refusals: Error[] = [];
  let channel!: Channel;
  const end = await machine.dial((connection) => {
    const user = {
      onMessage(kind: number, reader: Parameters<typeof readFailure>[0]) {
        kinds.push(kind);
        if (kind === KIND_REFUSAL) refusals.push(readFailure(reader));
        reader.at = reader.end;
      },
      onDrain() {},
      onClose() {},
    };
    return (channel = new Channel(connection, user, FRAME_BYTES_MAX));
  });
  const hello = channel.begin(KIND_HELLO);
  hello.varint(version);
  hello.varint(version);
  HELLO.write(hello, { member: '0123456789abcdef', sinceMs: 0, settings: {} });
  await machine.quiet();
  return { channel, end, kinds, refusals };
}

const GOOD = {
  slot: 0,
  flags: 0,
  kind: KIND_PUT,
  family: FAMILY_DEFAULT,
  key: 'key',
  value: 'value',
  rest: [0, 0],
};

function write(channel: Channel, fields: Partial<typeof GOOD>): ByteWriter {
  const { slot, flags, kind, family, key, value, rest } = { ...GOOD, ...fields };
  const writer = channel.begin(KIND_WRITE);
  for (const number of [1, slot, flags, 0, kind, family]) writer.varint(number);
  writer.sized(Buffer.from(key));
  writer.sized(Buffer.from(value));
  writer.raw(Uint8Array.from(rest));
  return writer;
}

test('the write from which the malformed ones differ is accepted', async () => {
  const machine = new LocalMachine();
  const { db } = await machine.open();
  const { channel, kinds } = await connect(machine);
  write(channel, {});
  await machine.quiet();
  expect([kinds.at(-1), rowsOf(db.scan())]).toEqual([KIND_RESULT, ['key=value']]);
});

const USERS = '["","users","utf8","json"]';
const GOOD_RUN = {
  flags: FLAG_CALL_GROUP,
  number: 1,
  description: USERS,
  rows: 1,
  key: storedKey(['users', '\0r'], 'a'),
};

function writeCallGroup(channel: Channel, fields: Partial<typeof GOOD_RUN>): void {
  const { flags, number, description, rows, key } = { ...GOOD_RUN, ...fields };
  const writer = channel.begin(KIND_WRITE);
  for (const one of [1, 0, flags, 0, 1, number]) writer.varint(one);
  writer.text(description);
  for (const one of [rows, KIND_PUT, FAMILY_DEFAULT]) writer.varint(one);
  writer.sized(key);
  writer.sized(Buffer.from('{}'));
  writer.raw(Uint8Array.of(0, 0));
}

test('the run from which the malformed ones differ is accepted', async () => {
  const machine = new LocalMachine();
  const users = await defineUsers((await machine.open()).db);
  const { channel, end } = await connect(machine);
  writeCallGroup(channel, {});
  await machine.quiet();
  expect([end.isClosed, users.has('a')]).toEqual([false, true]);
});

type Peer = Awaited<ReturnType<typeof connect>>;

test.each<[string, (peer: Peer) => unknown]>([
  ['an unknown message', ({ channel }) => channel.begin(99)],
  ['an unknown call', ({ channel }) => channel.begin(KIND_CALL).raw(Buffer.from('\x01\x08toString'))],
  ['a truncated write', ({ channel }) => write(channel, { rest: [] })],
  ['a slot beyond the limit', ({ channel }) => write(channel, { slot: SLOTS_MAX })],
  ['an unknown flag', ({ channel }) => write(channel, { flags: 64 })],
  ['an unknown kind of entry', ({ channel }) => write(channel, { kind: 77 })],
  ['an unknown column family', ({ channel }) => write(channel, { family: 77 })],
  ['a key beyond the limit', ({ channel }) => write(channel, { key: 'k'.repeat(70_000) })],
  ['a delete with a value', ({ channel }) => write(channel, { kind: KIND_DELETE })],
  ['a range that leaves its family', ({ channel }) => write(channel, { kind: KIND_RANGE_DELETE })],
  ['a TTL without an expiry time', ({ channel }) => write(channel, { rest: [2, 5, 0] })],
  ['an urgent atomic run', ({ channel }) => writeCallGroup(channel, { flags: FLAG_CALL_GROUP | FLAG_ATOMIC | 2 })],
  ['an urgent run', ({ channel }) => writeCallGroup(channel, { flags: FLAG_CALL_GROUP | 2 })],
  ['a run with an unknown collection', ({ channel }) => writeCallGroup(channel, { number: 2 })],
  ['a run with a bad description', ({ channel }) => writeCallGroup(channel, { description: '[1' })],
  [
    'a run with a bad encoding',
    ({ channel }) => writeCallGroup(channel, { description: USERS.replace('json', 'utf8') }),
  ],
  ['a run with too few rows', ({ channel }) => writeCallGroup(channel, { rows: 2 })],
  ['a run with too many rows', ({ channel }) => writeCallGroup(channel, { rows: 0 })],
  ['a run with a foreign row', ({ channel }) => writeCallGroup(channel, { key: storedKey(['other', '\0r'], 'a') })],
  ['a frame beyond the limit', ({ end }) => end.write(Buffer.alloc(8, 0xff))],
  ['a wrong checksum', ({ end }) => end.write(Uint8Array.of(2, 0, 0, 0, 1, 0, 0, 0, 4, 1))],
])('%s closes only its own connection, and writes nothing', async (_name, send) => {
  const machine = new LocalMachine();
  const { db, end } = await machine.open();
  const peer = await connect(machine);
  send(peer);
  await machine.quiet();
  await db.put('other', '1');
  expect([peer.end.isClosed, end!.isClosed, rowsOf(db.scan())]).toEqual([true, false, ['other=1']]);
});

test('writes with random bytes changed leave a database that serves, flushes and reopens', async () => {
  const machine = new LocalMachine();
  const { db, end } = await machine.open();
  const random = new Prng(1);
  let closed = 0;
  for (let i = 0; i < 300; i++) {
    const peer = await connect(machine);
    const { bytes, length } = write(peer.channel, { value: '7', rest: [65, 9, 0, 0, 0] });
    for (let n = 0; n < 2; n++) bytes[9 + random.below(length - 9)] = random.below(i % 2 ? 8 : 256);
    await machine.quiet();
    if (peer.end.isClosed) closed++;
    peer.end.destroy();
  }
  expect(closed).toBeGreaterThan(100);
  await db.put('last', '1');
  await machine.settled(db.compact());
  const rows = rowsOf(db.scan());
  expect([end!.isClosed, rows.includes('last=1')]).toEqual([false, true]);
  await machine.settled(db.close());
  expect(rowsOf((await machine.open()).db.scan())).toEqual(rows);
});

const { oldest, newest } = VERSIONS.member;
const REFUSAL = { code: 'NOKV_FORMAT', hint: expect.stringContaining('one release at a time') as string };

test('a member refuses an owner that is too old, with the upgrade step', async () => {
  const machine = Object.assign(new LocalMachine(), { version: oldest - 1 });
  await expect(machine.open()).rejects.toMatchObject(REFUSAL);
});

test.each([oldest - 1, newest + 1])('a member of protocol %i is refused with the upgrade step', async (version) => {
  const machine = new LocalMachine();
  await machine.open();
  const { refusals } = await connect(machine, version);
  expect(refusals).toMatchObject([REFUSAL]);
  expect(refusals[0]!.message).toMatch(/its owner, process \d+, runs an incompatible release/);
});

test('the owner stops reading from a member whose waiting requests take too much memory', async () => {
  const machine = new LocalMachine();
  const { db } = await machine.open();
  const { channel, end } = await connect(machine);
  let attempts = 0;
  let resume!: () => void;
  const resumed = new Promise<void>((resolve) => (resume = resolve));
  const done = db.transaction(async (txn) => {
    txn.get('key');
    txn.put('key', 'txn');
    await Promise.resolve();
    await (++attempts === 1 ? db.put('key', 'rival') : resumed);
  });
  await machine.quiet();
  for (let slot = 0; slot < 40; slot++) write(channel, { slot, value: 'v'.repeat(1 << 20) });
  await machine.quiet();
  expect(end.other.isPaused).toBe(true);
  await db.put('other', '1');

  resume();
  await done;
  await machine.settled(db.flush());
  expect([end.other.isPaused, end.isClosed]).toEqual([false, false]);
});
