/** The objects and names of an encrypted target. */

import { createDecipheriv, createHmac, hkdfSync } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { directoryBehind, ForwardingStore } from '../../../src/backup/target/forwarding-store.js';
import { readObject } from '../../../src/backup/target/read-object.js';
import { claimTarget, locationOf, openTarget } from '../../../src/backup/target/target.js';
import { crc32Of } from '../../../src/base/bytes/crc32.js';
import { MIB } from '../../../src/base/limits.js';
import type { ObjectStore } from '../../../src/base/object-store.js';
import { Prng } from '../../../src/base/prng.js';
import { SIM_KEY } from '../../../src/tools/sim/world/encryption.js';
import { createFile, replaceFile } from '../../support/files.js';
import { BACKUPS, envOn } from '../backup-fixture.js';

const PIECE = 65_536;
const HEADER = 41;
const SEALED = PIECE + 16;
const CORRUPT = { code: 'NOKV_CORRUPTION' };

function contentOf(length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  new Prng(length).fill(bytes);
  return bytes;
}

async function newTarget(seed = 1) {
  const env = envOn(undefined, seed);
  const store = await openTarget(env, BACKUPS, { backupKey: SIM_KEY });
  await (await claimTarget(store)).release();
  const put = async (name: string, bytes: Uint8Array): Promise<Buffer> => {
    await store.put(name, bytes);
    return Buffer.from(env.fs.readFile(locationOf(store, name)));
  };
  return { fs: env.fs, store, put };
}

async function readWhole(store: ObjectStore, name: string, expected: Uint8Array): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  const object = { name, bytes: expected.length, crc32: crc32Of(expected) };
  await readObject(store, object, (piece) => Promise.resolve(void pieces.push(piece)), undefined);
  return Buffer.concat(pieces);
}

describe('an encrypted object', () => {
  it.each([0, 1, PIECE - 1, PIECE, PIECE + 1, MIB, MIB + 1, 2 * MIB, 17 * MIB + 5])(
    'keeps its %i bytes',
    async (length) => {
      const { store } = await newTarget();
      const content = Buffer.from(contentOf(length));
      await store.put('files/a', content);
      expect(await store.list('')).toEqual([{ name: 'files/a', bytes: length }]);
      expect(content.equals((await store.get('files/a')) as Uint8Array)).toBe(true);
      expect(content.equals(await readWhole(store, 'files/a', content))).toBe(true);
      const start = Math.max(0, length - 3);
      expect([...((await store.getRange('files/a', start, 4)) ?? [0])]).toEqual([...content.subarray(start)]);
      await store.remove('files/a');
      expect([await store.get('files/a'), await store.getRange('files/a', 0, 1)]).toEqual([undefined, undefined]);
    },
  );

  it('is refused if it is changed, cut, extended, reordered, spliced, swapped or forged', async () => {
    const { fs, store, put } = await newTarget();
    const content = contentOf(3 * PIECE);
    const [other, earlier, good] = [await put('b', content), await put('a', content), await put('a', content)];
    const at = (piece: number): number => HEADER + piece * SEALED;
    const flipped = [0, 1, 9, HEADER, at(1) - 1, good.length - 1].map((offset) =>
      good.map((byte, i) => (i === offset ? byte ^ 1 : byte)),
    );
    const cut = [0, HEADER - 1, HEADER, HEADER + 16, at(1), at(3), good.length - 1].map((length) =>
      good.subarray(0, length),
    );
    const joined = [
      [good, Buffer.alloc(1)],
      [good.subarray(0, at(1)), good.subarray(at(3))],
      [good.subarray(0, at(0)), good.subarray(at(1), at(2)), good.subarray(at(0), at(1)), good.subarray(at(2))],
      [good.subarray(0, at(1)), earlier.subarray(at(1))],
    ].map((parts) => Buffer.concat(parts));
    const foreign = await (await newTarget(2)).put('a', content);
    const file = locationOf(store, 'a');
    for (const bad of [...flipped, ...cut, ...joined, other, foreign, content]) {
      replaceFile(fs, file, bad);
      await expect(store.get('a')).rejects.toMatchObject({ ...CORRUPT, file });
      await expect(readWhole(store, 'a', content)).rejects.toMatchObject({ ...CORRUPT, file });
    }
  });

  it('is refused if the store answers the ranges from two authentic versions', async () => {
    const { store, put } = await newTarget();
    // The versions have the same content, so no checksum can be what notices the switch.
    const content = contentOf(2 * MIB);
    const versions = [await put('a', content), await put('a', content)];
    let switchAt = Infinity;
    class Switching extends ForwardingStore {
      override getRange(_name: string, start: number, length: number): Promise<Uint8Array | undefined> {
        return Promise.resolve(versions[start < switchAt ? 0 : 1]?.subarray(start, start + length));
      }
    }
    const switching = store.sealing?.around(new Switching(directoryBehind(store) as ObjectStore)) as ObjectStore;
    expect(await readWhole(switching, 'a', content)).toHaveLength(content.length);
    switchAt = MIB;
    await expect(readWhole(switching, 'a', content)).rejects.toMatchObject(CORRUPT);
  });
});

describe('an encrypted name', () => {
  it('fails its listing if it is changed, moved or forged', async () => {
    const { fs, store, put } = await newTarget();
    await put('000001.backup', contentOf(9));
    await put('log/proof', contentOf(0));
    const path = locationOf(store, 'log/proof');
    const [hex = ''] = /[0-9a-f]{34,}/.exec(path) ?? [];
    const flipped = (at: number): string => hex.slice(0, at) + (hex[at] === '0' ? '1' : '0') + hex.slice(at + 1);
    for (const name of [`log/${flipped(0)}`, `log/${flipped(33)}`, `log/${hex.slice(0, -2)}`, hex]) {
      const file = `${BACKUPS}/${name}.enc`;
      createFile(fs, file, fs.readFile(path));
      await expect(store.list('')).rejects.toMatchObject({ ...CORRUPT, file });
      fs.remove(file);
    }
    createFile(fs, `${BACKUPS}/log/forged-proof`, '');
    expect((await store.list('log/')).map(({ name }) => name)).toEqual(['log/proof']);
  });
});

it('can be decrypted with nothing but docs/internals/formats/encryption.md', async () => {
  const { fs, put } = await newTarget();
  const content = contentOf(PIECE + 7);
  await put('files/table.sst', content);
  const derive = (key: Uint8Array, info: string, salt: Uint8Array = Buffer.alloc(0)): Buffer =>
    Buffer.from(hkdfSync('sha256', key, salt, info, 32));
  const open = (key: Buffer, nonce: Buffer, sealed: Buffer, associated = ''): Buffer => {
    const cipher = createDecipheriv('aes-256-gcm', key, nonce).setAAD(Buffer.from(associated));
    cipher.setAuthTag(sealed.subarray(-16));
    return Buffer.concat([cipher.update(sealed.subarray(0, -16)), cipher.final()]);
  };
  const read = (name: string): Buffer => Buffer.from(fs.readFile(`${BACKUPS}/${name}`));
  expect(read('NOKV-BACKUPS')).toEqual(read('NOKV-KEY'));
  const { keyId, dataKeyId, sealed } = JSON.parse(read('NOKV-KEY').toString()) as Record<
    'keyId' | 'dataKeyId' | 'sealed',
    string
  >;
  expect(keyId).toBe(derive(SIM_KEY, 'nokv id v1').toString('hex', 0, 8));
  const wrapped = Buffer.from(sealed, 'hex');
  const head = `nokv-backups 2 ${keyId} ${dataKeyId}`;
  const dataKey = open(derive(SIM_KEY, 'nokv key file v1'), wrapped.subarray(0, 12), wrapped.subarray(12), head);

  const [stored = ''] = fs.list(`${BACKUPS}/files`);
  const bytes = Buffer.from(stored.slice(0, -'.enc'.length), 'hex');
  const tag = bytes.subarray(0, 16);
  const name = `files/${createDecipheriv('aes-256-ctr', derive(dataKey, 'nokv name cipher v1'), tag).update(bytes.subarray(16)).toString()}`;
  expect(name).toBe('files/table.sst');
  expect(createHmac('sha256', derive(dataKey, 'nokv name tag v1')).update(name).digest().subarray(0, 16)).toEqual(tag);

  const object = read(`files/${stored}`);
  expect(object.toString('hex', 0, 9)).toBe(`01${dataKeyId}`);
  const key = derive(dataKey, `nokv object v1${name}`, object.subarray(0, HEADER));
  const first = open(key, Buffer.alloc(12), object.subarray(HEADER, HEADER + SEALED));
  const last = open(key, Buffer.from('000000000000000000000101', 'hex'), object.subarray(HEADER + SEALED));
  expect(Buffer.concat([first, last]).equals(content)).toBe(true);
});
