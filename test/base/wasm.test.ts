import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { WASM, WINDOWS_BYTES, WINDOWS_START } from '../../src/base/bytes/wasm.js';
import { slowXxh64, xxh64 } from '../../src/base/bytes/xxh64.js';
import { Prng } from '../../src/base/prng.js';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const memory = WASM?.bytes as Uint8Array;

it('the tracked module is the compiled form of its text', async () => {
  const { MODULE_FILE, wasmModuleSource } = (await import(join(ROOT, 'scripts/build/wasm.mjs'))) as {
    MODULE_FILE: string;
    wasmModuleSource: (root: string) => Promise<string>;
  };
  expect(readFileSync(join(ROOT, MODULE_FILE), 'utf8'), 'instead: npm run build').toBe(await wasmModuleSource(ROOT));
});

it('the windows end the memory, which is too small for a length to overflow in the LZ4 decoder', () => {
  expect(memory.length).toBe(WINDOWS_START + WINDOWS_BYTES);
  expect(256 * memory.length).toBeLessThan(2 ** 32);
});

it('hashes a range of the memory in place, without reading beyond it', () => {
  new Prng(1).fill(memory.subarray(memory.length - 70_000));
  for (const length of [0, 1, 4, 7, 8, 31, 32, 33, 63, 64, 4099, 70_000]) {
    const start = memory.length - length;
    expect(xxh64(memory, start, length, 0xfedc_ba98)).toBe(slowXxh64(memory, start, length, 0xfedc_ba98));
  }
});
