import { describe, expect, it } from 'vitest';
import { decodeCatalog, encodeCatalog, isNewerCatalog, peekCatalog } from '../../../src/base/auth/catalog-codec.js';
import * as edits from '../../../src/base/auth/catalog-edits.js';
import { EMPTY_CATALOG } from '../../../src/base/auth/catalog.js';
import { KeySet } from '../../../src/base/auth/permissions.js';
import { clientProof, deriveKeys, isClientProof, serverProof } from '../../../src/base/auth/scram.js';
import { Prng } from '../../../src/base/prng.js';
import { INLINE_HASHES, NODE_HASHES } from '../../../src/env/node-hashes.js';
import { RESERVED_ROWS } from '../../../src/redis/rows/row-keys.js';
import { passwordOf, withAccount } from './catalogs.js';

const env = { random: new Prng(1), hashes: INLINE_HASHES };
const catalog = await withAccount(env, EMPTY_CATALOG, 'app', { read: ['r/'], write: ['w/'] });
const code = (code: string): Error => expect.objectContaining({ code }) as Error;

it('computes the proofs of the example in RFC 7677', async () => {
  const [salt, nonce] = ['W22ZaJ0SNY7soEsUEjb6gQ==', 'rOprNGfwEbeRWgbNEkqO'];
  const both = `${nonce}%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0`;
  const transcript = Buffer.from(`n=user,r=${nonce},r=${both},s=${salt},i=4096,c=biws,r=${both}`);
  const salting = { salt: Buffer.from(salt, 'base64'), iterations: 4096 };
  const keys = await deriveKeys(NODE_HASHES, Buffer.from('pencil'), salting);
  const proof = clientProof(NODE_HASHES, keys, transcript);
  const texts = [proof, serverProof(NODE_HASHES, keys, transcript)].map((bytes) =>
    Buffer.from(bytes).toString('base64'),
  );
  expect(texts).toEqual([
    'dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=',
    '6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=',
  ]);
  expect(isClientProof(NODE_HASHES, keys, transcript, proof)).toBe(true);
  expect(isClientProof(NODE_HASHES, keys, transcript.subarray(1), proof)).toBe(false);
});

describe('the encoding', () => {
  const bytes = encodeCatalog(catalog);

  it('keeps every field, and no password', () => {
    const user = { ...catalog.users[0]!, redisRules: 'on ~w/* +@all' };
    const full = edits.withUser(catalog, 'set rules', user);
    // A clone has no Buffers.
    expect(decodeCatalog(encodeCatalog(full))).toEqual(structuredClone(full));
    expect(Buffer.from(bytes).includes(passwordOf('app'))).toBe(false);
  });

  it('refuses every truncation, a newer format, and more than 1 MiB', () => {
    for (let length = 0; length < bytes.length; length++) {
      expect(() => decodeCatalog(bytes.subarray(0, length))).toThrow(code('NOKV_INVALID'));
    }
    expect(() => decodeCatalog(Uint8Array.of(2, ...bytes.subarray(1)))).toThrow(code('NOKV_FORMAT'));
    expect(() => encodeCatalog({ ...catalog, change: 'x'.repeat(2 ** 20) })).toThrow(/1 MiB/);
  });

  it('orders any two different catalogs', () => {
    const [old, a, b] = [catalog, edits.addRole(catalog, 'a'), edits.addRole(catalog, 'b')].map((one) =>
      peekCatalog(encodeCatalog(one)),
    );
    expect([isNewerCatalog(a!, old!), isNewerCatalog(old!, a!)]).toEqual([true, false]);
    expect(isNewerCatalog(a!, b!)).not.toBe(isNewerCatalog(b!, a!));
  });
});

describe('an edit', () => {
  it('refuses bad names, duplicates, unknown names and changes of built-in roles', async () => {
    const add = (name: string, ...roles: string[]) => edits.addUser(env, catalog, { name, roles, password: undefined });
    for (const name of ['', 'a:b', 'a b', '-a', '(secret)', 'a\n', 'x'.repeat(65), 'app']) {
      await expect(add(name)).rejects.toThrow(code('NOKV_INVALID'));
    }
    await expect(add('new', 'absent')).rejects.toThrow(code('NOKV_NOT_FOUND'));
    await expect(edits.replacePassword(env, catalog, 'app', '')).rejects.toThrow(/empty/);
    expect(() => edits.addRole(catalog, 'admin')).toThrow(/built in/);
    expect(() => edits.removeRole(catalog, 'monitor')).toThrow(/built in/);
    expect(() => edits.revokeRole(catalog, 'app', 'admin')).toThrow(code('NOKV_NOT_FOUND'));
    expect(() => edits.revokePrefix(catalog, 'app', Buffer.from('w'))).toThrow(/exactly/);
  });

  it('refuses a prefix that overlaps the rows that Redis reserves', () => {
    const grant = (prefix: Uint8Array) => () => edits.grantPrefix(catalog, 'app', { prefix, isWritable: false });
    const { start, end } = RESERVED_ROWS;
    for (const prefix of [start.subarray(0, 1), start, end]) expect(grant(prefix)).toThrow(/Redis/);
    expect(grant(Uint8Array.of(255, 254))).not.toThrow();
  });

  it('takes a removed role from its users', () => {
    expect(edits.removeRole(catalog, 'app').users[0]?.roles).toEqual([]);
  });

  it('allows two passwords, and repeating the second one', async () => {
    const two = await edits.addPassword(env, catalog, 'app', 'second');
    const again = await edits.addPassword(env, two, 'app', 'second');
    expect(again.users).toEqual(two.users);
    await expect(edits.addPassword(env, two, 'app', 'third')).rejects.toThrow(/already has two/);
    const { passwords } = edits.dropOldPasswords(two, 'app').users[0]!;
    expect(passwords).toEqual(two.users[0]?.passwords.slice(0, 1));
    expect(passwords).not.toEqual(catalog.users[0]?.passwords);
  });
});

it('a KeySet has exactly the keys with its prefixes, and covers exactly the ranges of such keys', () => {
  const random = new Prng(7);
  const longer = (keys: Buffer[], bytes: number[]): Buffer[] =>
    keys.flatMap((key) => bytes.map((byte) => Buffer.of(...key, byte)));
  const upToTwo = (bytes: number[]): Buffer[] => {
    const one = longer([Buffer.of()], bytes);
    return [Buffer.of(), ...one, ...longer(one, bytes)];
  };
  // The byte 2 stands for all bytes between 1 and 254, which no prefix and no bound has.
  const [bounds, keys] = [upToTwo([0, 1, 254, 255]), upToTwo([0, 1, 2, 254, 255])];
  const draw = (): Buffer => bounds[random.below(bounds.length)]!;
  for (let round = 0; round < 300; round++) {
    const prefixes = Array.from({ length: random.below(6) }, draw);
    const set = new KeySet(prefixes);
    const has = (key: Buffer): boolean => prefixes.some((prefix) => key.subarray(0, prefix.length).equals(prefix));
    expect(keys.filter((key) => set.has(key) !== has(key))).toEqual([]);
    for (let i = 0; i < 10; i++) {
      const [start, end] = [draw(), random.chance(1, 5) ? undefined : draw()];
      const inside = keys.filter((key) => key.compare(start) >= 0 && (!end || key.compare(end) < 0));
      if (inside.length > 0) expect(set.covers(start, end), `round ${round}`).toBe(inside.every(has));
    }
  }
});
