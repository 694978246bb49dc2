import { expect, it } from 'vitest';
import { KIB, MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { KIND_PUT, KIND_VALUE_POINTER } from '../../../src/engine/entry.js';
import { encodeKey, FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_SYSTEM } from '../../../src/engine/key.js';
import {
  decodeSizeSamples,
  encodeSizeSamples,
  type SizeSample,
  SizeSampler,
  TABLE_STEP_MIN,
} from '../../../src/engine/sst/size-samples.js';
import { seeds } from '../../support/depth.js';

type Row = readonly [key: string, bytes: number, family?: number];

function samplesOf(rows: readonly Row[]): SizeSample[] {
  const sampler = new SizeSampler();
  for (const [key, bytes, family = FAMILY_DEFAULT] of rows) {
    const encoded = encodeKey(family, key);
    const kind = bytes >= 2 * KIB ? KIND_VALUE_POINTER : KIND_PUT;
    sampler.add(encoded, 0, encoded.length, kind, bytes, bytes);
  }
  return sampler.finish();
}

const keyOf = (i: number): string => String(i).padStart(6, '0');
const rowsOf = (prefix: string, count: number, bytes: number, family?: number): Row[] =>
  Array.from({ length: count }, (_, i) => [prefix + keyOf(i), bytes, family ?? FAMILY_DEFAULT]);
const sumOf = (samples: readonly SizeSample[], isWanted: (one: SizeSample) => boolean): number =>
  samples.filter(isWanted).reduce((sum, { bytes }) => sum + bytes, 0);

it.each(seeds(3, 50))('the bytes before any key are within a 64th of the table, seed %i', (seed) => {
  const random = new Prng(seed);
  const rows = Array.from({ length: 5000 }, (_, i): Row => [keyOf(i), 2 ** (4 + random.below(14))]);
  const samples = samplesOf(rows);
  const total = rows.reduce((sum, [, bytes]) => sum + bytes, 0);
  expect(sumOf(samples, () => true)).toBe(total);
  expect(samples.length).toBeLessThanOrEqual(4 * 128);
  let [before, worst] = [0, 0];
  for (const [key, bytes] of rows) {
    worst = Math.max(worst, Math.abs(sumOf(samples, (one) => one.key < key) - before));
    before += bytes;
  }
  expect(worst).toBeLessThan(total / 64 + 4 * TABLE_STEP_MIN);
});

it('small rows between large ones keep their own size', () => {
  const rows = [...rowsOf('a', 999, MIB / 3), ...rowsOf('b', 500, 40), ...rowsOf('c', 999, 1000)];
  expect(sumOf(samplesOf(rows), ({ key }) => key.startsWith('b'))).toBe(500 * 40);
});

it('a table that points to gigabytes has a sample for each MiB', () => {
  expect(samplesOf(rowsOf('a', 16_000, MIB / 4))).toHaveLength(4000);
});

it('no bytes count for another family, and those of the engine do not count', () => {
  const samples = samplesOf([
    ...rowsOf('z', 50_001, 100),
    ...rowsOf('a', 3, 100, FAMILY_LOCK),
    ...rowsOf('a', 999, 100, FAMILY_SYSTEM),
  ]);
  expect(sumOf(samples, ({ family }) => family === FAMILY_DEFAULT)).toBe(5_000_100);
  expect(sumOf(samples, ({ family }) => family !== FAMILY_DEFAULT)).toBe(300);
});

it('has a frozen encoding (docs/internals/formats/sst.md)', () => {
  const samples = samplesOf([
    ['ant', 40],
    ['ape', 5000],
  ]);
  const text = encodeSizeSamples(samples);
  expect(Buffer.from(text, 'base64').toString('hex')).toBe('000510616e740050' + '0203706500914e');
  expect(decodeSizeSamples(text)).toEqual(samples);
});

it('stores long keys only as far as they differ', () => {
  const [shared, tail] = ['p'.repeat(3000), 't'.repeat(3000)];
  const samples = samplesOf(Array.from('abc', (letter) => [shared + letter + tail, 200_000]));
  const text = encodeSizeSamples(samples);
  expect(text.length).toBeLessThan(4100);
  expect(decodeSizeSamples(text)?.map(({ key }) => key)).toEqual(Array.from('abc', (letter) => shared + letter));
});

it('adds little to a table whose keys are long and differ late', () => {
  const keys = Array.from({ length: 30 }, (_, i) => keyOf(i >> 1) + 'p'.repeat(30_000) + keyOf(i));
  const text = encodeSizeSamples(samplesOf(keys.map((key) => [key, key.length])));
  expect(text.length).toBeLessThan(0.025 * 30 * 30_000);
  const stored = decodeSizeSamples(text)!.map(({ key }) => key);
  expect(stored.map((key, i) => keys[i]!.startsWith(key))).toEqual(Array(30).fill(true));
});

it.each(['0005106100', '01011002', '000002', '000110', '00011080'])(
  'takes the malformed bytes %s for no samples',
  (hex) => {
    expect(decodeSizeSamples(Buffer.from(hex, 'hex').toString('base64'))).toBeUndefined();
  },
);
