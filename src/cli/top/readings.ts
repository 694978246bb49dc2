/** The loop of `nokv top`: one reading for each interval. Once it has had an answer, it goes on through failures. */
import { setTimeout } from 'node:timers/promises';
import { unlessAborted } from '../../base/aborted.js';
import { NokvError } from '../../base/errors.js';

export type Reading<Sample> =
  | { readonly time: Date; readonly sample: Sample; readonly error?: undefined }
  | { readonly time: Date; readonly sample?: undefined; readonly error: NokvError };

/** Ends when `signal` is aborted. @throws what the very first call of `take` throws */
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
    // It rejects only for the signal.
    await setTimeout(Math.max(0, nextMs - performance.now()), undefined, { signal }).catch(
      () => undefined,
    );
  }
}
