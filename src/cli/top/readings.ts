/**
 * The polling loop of `nokv top`. After the first successful call, it yields failures as readings instead of stopping.
 */

import { setTimeout } from 'node:timers/promises';
import { NokvError } from '../../base/errors.js';
import { unlessAborted } from '../../base/time/aborted.js';

export type Reading<Sample> =
  | { readonly time: Date; readonly sample: Sample; readonly error?: undefined }
  | { readonly time: Date; readonly sample?: undefined; readonly error: NokvError };

/** Yields one reading per interval until `signal` aborts. @throws the error of the first call of `take` */
export async function* readings<Sample>(
  take: () => Promise<Sample | undefined>,
  intervalMs: number,
  signal: AbortSignal,
): AsyncGenerator<Reading<Sample>, void, void> {
  for (let isFirst = true; !signal.aborted; isFirst = false) {
    const nextMs = performance.now() + intervalMs;
    try {
      const sample = await unlessAborted(take(), signal);
      if (sample !== undefined) yield { time: new Date(), sample };
    } catch (error) {
      if (error === signal.reason) return;
      if (isFirst || !(error instanceof NokvError)) throw error;
      yield { time: new Date(), error };
    }
    // The timer rejects only when the signal aborts, which ends the loop.
    await setTimeout(Math.max(0, nextMs - performance.now()), undefined, { signal }).catch(() => undefined);
  }
}
