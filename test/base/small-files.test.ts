/** The mechanisms that small files share. */

import { expect, it } from 'vitest';
import { checksumLine } from '../../src/base/files/checksum-line.js';
import { parseObject, readObjectFile } from '../../src/base/files/json-file.js';
import { replaceTextSteps } from '../../src/base/files/replace-file.js';
import { runBlocking } from '../../src/base/files/sync-steps.js';
import { LOSE_UNSYNCED } from '../../src/tools/sim/env/mem-crash.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { createSimEnv } from '../../src/tools/sim/env/sim-env.js';

it('a checksum line has the CRC-32 of UTF-8 in eight digits', () => {
  expect(checksumLine('123456789')).toBe('cbf43926\n');
  expect(checksumLine('')).toBe('00000000\n');
  expect(checksumLine('é')).toBe(checksumLine(Uint8Array.of(0xc3, 0xa9)));
});

it('only a JSON object has fields, and only invalid JSON is an error', () => {
  const notJson = (cause: unknown): Error => new Error('not JSON', { cause });
  expect(parseObject(Buffer.from('\uFEFF{"a":1}\r\n'))).toEqual({ a: 1 });
  for (const json of ['null', '[1]', '"a"', '1']) expect(parseObject(json, notJson)).toEqual({});
  expect(parseObject('{"a":')).toEqual({});
  expect(() => parseObject('{"a":', notJson)).toThrow('not JSON');
});

it('a crash during a replacement leaves the old or the new content, and the next replacement succeeds', () => {
  const { fs } = createSimEnv(1);
  fs.makeDirectory('/d');
  fs.syncAll();
  expect(readObjectFile(fs, '/d/f')).toBeUndefined();
  runBlocking(replaceTextSteps(fs, '/d', 'f', '{"n":1}'));
  const crashed: MemFs[] = [];
  fs.onOperation = ({ index }) => {
    crashed.push(fs.killClone(), fs.crashClone(LOSE_UNSYNCED), fs.crashClone({ seed: index }));
  };
  runBlocking(replaceTextSteps(fs, '/d', 'f', '{"n":2}'));
  expect(readObjectFile(fs.crashClone(LOSE_UNSYNCED), '/d/f')).toEqual({ n: 2 });
  expect(crashed.some((disk) => disk.list('/d').includes('f.tmp'))).toBe(true);
  for (const disk of crashed) {
    expect([{ n: 1 }, { n: 2 }]).toContainEqual(readObjectFile(disk, '/d/f'));
    runBlocking(replaceTextSteps(disk, '/d', 'f', '{"n":3}'));
    expect(disk.list('/d')).toEqual(['f']);
  }
});
