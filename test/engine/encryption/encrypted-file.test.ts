import { createCipheriv, hkdfSync } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { FsFile } from '../../../src/base/env.js';
import { Prng } from '../../../src/base/prng.js';
import { encodeSyncTrailer } from '../../../src/base/record-log/sync-trailer.js';
import { repetitions, SEED } from '../../support/depth.js';
import { encrypting, KEY } from '../../support/encryption.js';
import { overwrite } from '../../support/files.js';
import { createDbEnv, flip, text } from '../db-fixture.js';

const TWICE = 'no offset is written twice';

function created(path = '/db/a') {
  const env = createDbEnv();
  env.fs.makeDirectory('/db');
  const { fs } = encrypting(env, '/db');
  return { disk: env.fs, fs, file: fs.open(path, 'create') };
}

const put = (file: FsFile, content: string, at: number): number =>
  file.write(Buffer.from(content), 0, content.length, at);

describe('an encrypted file', () => {
  it('stores standard AES-256-CTR, and reads any range', async () => {
    const [{ disk, fs, file }, random] = [created(), new Prng(SEED)];
    const reader = fs.open('/db/a', 'read');
    disk.injectFault({ op: 'write', shortBytes: 7, oneIn: 3, times: Infinity });
    let model = Buffer.alloc(0);
    let end = 0;
    for (let step = 0; step < repetitions(60, 200); step++) {
      const at = random.chance(1, 3) ? end : random.below(model.length + 20);
      const target = Buffer.alloc(3 + random.below(2 ** random.below(21)));
      const range = [target, 3, target.length - 3, at] as const;
      const count = step % 2 === 0 ? reader.read(...range) : await reader.readAsync!(...range);
      const expected = model.subarray(at, at + target.length - 3);
      expect(target.subarray(3, 3 + count).equals(expected)).toBe(true);
      end = at + count;
      const bytes = Buffer.alloc(1 + random.below(2 ** random.below(20)));
      random.fill(bytes);
      file.write(bytes, 0, bytes.length, model.length);
      model = Buffer.concat([model, bytes]);
    }
    const stored = disk.readFile('/db/a');
    const key = hkdfSync('sha256', KEY.encryptionKey, stored.subarray(128, 160), 'nokv file v1', 32);
    const cipher = createCipheriv('aes-256-ctr', Buffer.from(key), Buffer.alloc(16));
    expect(cipher.update(model).equals(stored.subarray(4352))).toBe(true);
  });

  it('refuses to encrypt other bytes at a used offset', () => {
    const { disk, fs, file } = created();
    put(file, 'abc', 0);
    for (const at of [0, 2, 4]) expect(() => put(file, 'x', at)).toThrow(TWICE);
    expect(() => put(fs.open('/db/a', 'update'), 'x', 3)).toThrow(TWICE);
    disk.injectFault({ op: 'write', errno: 'ENOSPC', shortBytes: 1 });
    expect(() => put(file, 'def', 3)).toThrow('no space');
    file.truncate(3);
    for (const other of ['dex', 'de', 'defg']) expect(() => put(file, other, 3)).toThrow(TWICE);
    put(file, 'def', 3);
    expect(text(fs.readFile('/db/a'))).toBe('abcdef');
    file.truncate(3);
    for (const at of [3, 6]) expect(() => put(file, 'x', at)).toThrow(TWICE);
  });

  it.each([130, 4096 + 130])('survives a corrupt salt at offset %i', async (at) => {
    const { disk, fs, file } = created();
    put(file, 'abc', 0);
    flip(disk, '/db/a', at);
    expect(text(fs.readFile('/db/a'))).toBe('abc');
    const bytes = new Uint8Array(3);
    await fs.open('/db/a', 'read').readAsync!(bytes, 0, 3, 0);
    expect(text(bytes)).toBe('abc');
  });

  it('shows the unencrypted trailer of a WAL segment as it is stored', () => {
    const { disk, fs, file } = created('/db/00001.wal');
    put(file, 'abc', 0);
    const trailer = encodeSyncTrailer(3, 7);
    overwrite(disk, file.path, 4352 + 3, trailer);
    expect(text(fs.readFile(file.path))).toBe(`abc${text(trailer)}`);
  });
});

describe('an encrypting file system', () => {
  it('writes nothing outside its workdir, and moves no file across that border', () => {
    const { disk, fs, file } = created();
    put(file, 'abc', 0);
    disk.open('/outside', 'create').close();
    for (const path of ['/db2', '/x/../db/b']) {
      expect(() => fs.open(path, 'create')).toThrow('writes stay in the workdir');
    }
    expect(() => fs.link('/outside', '/db/b')).toThrow('EXDEV');
    expect(() => fs.rename('/db/a', '/b')).toThrow('EXDEV');
    expect(() => fs.rename('/db/a', '/db/CURRENT')).toThrow('EXDEV');
    expect(fs.stat('/db/a')?.bytes).toBe(3);
  });
});
