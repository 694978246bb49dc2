/** Gives the tests of the `Database` interface one database without encodings, and one with them, in each form. */

import type { Database } from '../../src/library/types/database.js';
import { ENCODINGS, type Form, type FormName, startClusterForm, startEmbedded, storedKey } from './forms.js';

/**
 * The tests of a shape share its databases, which are emptied before each test. The two may or may not have the same
 * rows.
 */
export interface Shape {
  readonly bytes: Database;
  readonly db: Database<string, number>;
  /** Lets simulated time pass. */
  readonly advance: (ms: number) => Promise<void>;
  /** Lets simulated time pass until the promise settles. */
  readonly settled: <T>(promise: Promise<T>) => Promise<T>;
}

/** The last cut divides the collection `jobs`. */
const CUTS = [...['b', 'g', 'n', 't'].map((cut) => Buffer.from(cut)), storedKey(['jobs'], 'm')];

async function shapeOf({ db, advance, settled }: Form, typed: Promise<unknown>): Promise<Shape> {
  return { bytes: db, db: (await settled(typed)) as Shape['db'], advance, settled };
}

async function embedded(name: FormName): Promise<Shape> {
  const form = await startEmbedded(name);
  return shapeOf(form, form.join(ENCODINGS, '/typed'));
}

async function cluster(cuts: readonly Uint8Array[]): Promise<Shape> {
  const form = await startClusterForm({ cuts, tickMs: 500 });
  return shapeOf(form, form.join(ENCODINGS));
}

export const SHAPES: readonly (readonly [string, () => Promise<Shape>])[] = [
  ['an embedded database', () => embedded('one process')],
  ['a member of a shared database', () => embedded('another member')],
  ['a cluster with one region', () => cluster([])],
  ['a cluster with several regions', () => cluster(CUTS)],
];
