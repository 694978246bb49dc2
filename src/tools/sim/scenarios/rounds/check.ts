/** The types, limits and steps that the checks of the scenario `rounds` share. */

import type { SimAdmin } from '../../admin.js';
import { insist } from '../../retry.js';
import type { SimRun } from '../../run.js';
import { Violation } from '../../violation.js';
import type { Client } from '../progress/side.js';

/** The keys `a`, `i` and `r` lie in the first, the second and the third region. */
export const CUTS = ['h', 'p'];
/**
 * A call that waits for no round takes at most this long. It is less than ROUND_MS_MAX, so that one full wait exceeds
 * it.
 */
export const PROMPT_MS = 20;

export interface Context extends Client {
  readonly run: SimRun;
  readonly admin: SimAdmin;
}

/** `value` is different in each call. @throws (rejects) Violation */
export type Check = (context: Context, value: string) => Promise<void>;

export const textOf = (value: Uint8Array | undefined): string => Buffer.from(value ?? []).toString();

/** Lets the first store lead all regions, so that they share its rounds. */
export async function gatherLeaders({ env, admin, db }: Context): Promise<void> {
  for (const region of await admin.regions()) await insist(env, () => admin.lead(region, 1));
  for (const key of ['a', 'i', 'r']) await db.put(key, 'first');
}

/** @throws (rejects) Violation if `work` takes longer than `limitMs` from now on */
export async function within(
  { run: { world } }: Context,
  limitMs: number,
  what: string,
  work: Promise<unknown>,
): Promise<void> {
  const startUs = world.nowUs;
  await work;
  const tookMs = (world.nowUs - startUs) / 1000;
  if (tookMs > limitMs) throw new Violation('progress', `${what} takes ${tookMs} ms instead of at most ${limitMs}`);
}
