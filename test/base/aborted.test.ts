import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { aborted, sleepUntilAborted, unlessAborted } from '../../src/base/time/aborted.js';
import { SimClock } from '../../src/tools/sim/env/sim-clock.js';

describe('aborted', () => {
  it('rejects with the reason, whether it comes before or after', async () => {
    const reason = new Error('enough');
    const abort = new AbortController();
    const before = aborted(abort.signal);
    expect(await Promise.race([before, Promise.resolve('done')])).toBe('done');
    abort.abort(reason);
    await expect(before).rejects.toBe(reason);
    await expect(aborted(abort.signal)).rejects.toBe(reason);
  });
});

describe('unlessAborted', () => {
  it('settles with the result of the work or the abort reason, and leaves no listener', async () => {
    const reason = new Error('enough');
    const abort = new AbortController();
    expect(await unlessAborted(Promise.resolve('done'), abort.signal)).toBe('done');
    const failed = unlessAborted(Promise.reject(new Error('broken')), abort.signal);
    await expect(failed).rejects.toThrow('broken');
    expect(getEventListeners(abort.signal, 'abort')).toEqual([]);
    const endless = unlessAborted(new Promise(() => undefined), abort.signal);
    abort.abort(reason);
    await expect(endless).rejects.toBe(reason);
    await expect(unlessAborted(Promise.resolve('late'), abort.signal)).rejects.toBe(reason);
  });
});

describe('sleepUntilAborted', () => {
  it('resolves after the delay, or as soon as the signal aborts', async () => {
    const [clock, stop] = [new SimClock(), new AbortController()];
    const ended: number[] = [];
    const [short, long] = [10, 1000].map((delayMs) =>
      sleepUntilAborted(clock, delayMs, stop.signal).then(() => ended.push(delayMs)),
    );
    await clock.run(100);
    await short;
    expect(ended).toEqual([10]);
    stop.abort();
    await long;
    expect(ended).toEqual([10, 1000]);
  });
});
