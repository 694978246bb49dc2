/** Tests bit and range operations on large values, and their cost. */

import { describe, expect, it } from 'vitest';
import { MIB } from '../../../../src/base/limits.js';
import { Prng } from '../../../../src/base/prng.js';
import { ALL_KEYS } from '../../../../src/redis/backend.js';
import type { EmbeddedBackend } from '../../../../src/redis/backend/embedded/embedded-backend.js';
import { LargeValues } from '../../../../src/redis/backend/embedded/large-values.js';
import { seeds } from '../../../support/depth.js';
import { runCommand } from '../../commands/command-runner.js';
import { bytes, serve, serveAgain } from './backend-fixture.js';

function run(backend: EmbeddedBackend, ...words: string[]): Promise<unknown> {
  return runCommand(backend, words.map(bytes));
}

describe('LargeValues', () => {
  it('returns a value as long as its entry is the newest of the key', () => {
    const values = new LargeValues();
    const large = new Uint8Array(MIB);
    values.keep('a', 7, large);
    expect(values.find('a', 7)).toBe(large);
    expect(values.find('a', 8)).toBeUndefined();
    expect(values.has('a')).toBe(false);
    values.keep('small', 1, new Uint8Array(100));
    expect(values.isEmpty).toBe(true);
  });

  it('holds the most recently used 64 MiB', () => {
    const values = new LargeValues();
    for (let i = 0; i < 64; i++) values.keep(`k${i}`, i, new Uint8Array(MIB));
    values.find('k0', 0);
    values.keep('new', 1, new Uint8Array(2 * MIB));
    expect(['k0', 'k1', 'k2', 'k3', 'new'].map((name) => values.has(name))).toEqual([true, false, false, true, true]);
  });
});

describe('bits of a large value', () => {
  it('are read without reading the value from the disk again', async () => {
    const { backend } = await serve();
    // SET stores a string of any length in one row, as the gateway of 0.4 did for every command.
    await runCommand(backend, [bytes('SET'), bytes('bits'), Buffer.alloc(MIB + 1).fill(0x80, MIB)]);
    const memory = (): Uint8Array | undefined =>
      backend.update([], (view) => view.get(bytes('bits'))?.bytes) as Uint8Array | undefined;
    const first = memory();
    expect(first).toHaveLength(MIB + 1);
    expect(await run(backend, 'GETBIT', 'bits', String(8 * MIB))).toBe(1);
    expect(memory()).toBe(first);
    await run(backend, 'SETBIT', 'bits', '0', '1');
    expect(memory()).not.toBe(first);
    expect(await run(backend, 'GETRANGE', 'bits', '0', '0')).toEqual(Buffer.from([0x80]));
    await run(backend, 'DEL', 'bits');
    expect(memory()).toBeUndefined();
  });

  it('are altered in place as long as the value waits for the log', async () => {
    const { backend } = await serve();
    void run(backend, 'SETBIT', 'bits', '400000', '1');
    const alter = (at: number): unknown =>
      backend.update([], (view) => view.alterByte?.(bytes('bits'), at, 0x80, true));
    expect(await Promise.all([alter(5), alter(5), alter(6)])).toEqual([0, 0x80, 0]);
    // The value is in the log now, so the next change creates a new value.
    expect(alter(7)).toBeUndefined();
    expect(await run(backend, 'BITCOUNT', 'bits')).toBe(3);
  });

  it('do not change in a value that was returned or copied, or through a failed command closure', async () => {
    const { backend } = await serve();
    void run(backend, 'SETBIT', 'a', '7', '1');
    const told = run(backend, 'GETRANGE', 'a', '0', '-1');
    void run(backend, 'COPY', 'a', 'b');
    void run(backend, 'SETBIT', 'a', '0', '1');
    void run(backend, 'SETBIT', 'a', '1', '1');
    const failing = (): unknown =>
      backend.update(ALL_KEYS, (view) => {
        expect(view.alterByte?.(bytes('a'), 0, 0x02, true)).toBe(0xc1);
        throw new Error('no');
      });
    await expect(Promise.resolve().then(failing)).rejects.toThrow('no');
    expect(await told).toEqual(Buffer.from([1]));
    expect(await run(backend, 'GETRANGE', 'a', '0', '-1')).toEqual(Buffer.from([0xc1]));
    expect(await run(backend, 'GETRANGE', 'b', '0', '-1')).toEqual(Buffer.from([1]));
  });

  it('match a plain array through random writes, copies, batches and reopening', async () => {
    for (const seed of seeds(1, 5)) {
      const random = new Prng(seed);
      let served = await serve();
      const model = new Map(['a', 'b'].map((key) => [key, Buffer.alloc(40_000)]));
      for (const key of model.keys()) await run(served.backend, 'SETBIT', key, '319999', '0');
      for (let step = 0; step < 300; step++) {
        const key = random.chance(1, 2) ? 'a' : 'b';
        const value = model.get(key) as Buffer;
        const bit = random.below(320_000);
        const mask = 0x80 >> (bit & 7);
        const before = ((value[bit >> 3] as number) & mask) === 0 ? 0 : 1;
        const choice = random.below(8);
        if (choice < 5) {
          const isOn = random.chance(1, 2);
          const answer = run(served.backend, 'SETBIT', key, String(bit), isOn ? '1' : '0');
          value[bit >> 3] = isOn ? (value[bit >> 3] as number) | mask : (value[bit >> 3] as number) & ~mask;
          if (random.chance(1, 4)) expect(await answer).toBe(before);
        } else if (choice === 5) {
          expect(await run(served.backend, 'GETBIT', key, String(bit))).toBe(before);
        } else if (choice === 6) {
          void run(served.backend, 'COPY', 'a', 'b', 'REPLACE');
          model.set('b', Buffer.from(model.get('a') as Buffer));
        } else if (random.chance(1, 5)) {
          await run(served.backend, 'GETBIT', 'a', '0');
          served = await serveAgain(served);
        }
      }
      for (const [key, value] of model) {
        const stored = (await run(served.backend, 'GET', key)) as Buffer;
        expect(stored.equals(value), `seed ${seed}, ${key}`).toBe(true);
      }
    }
  });
});
