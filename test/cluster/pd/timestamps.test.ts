import { describe, expect, it } from 'vitest';
import { timestampOf } from '../../../src/base/time/timestamp.js';
import { Timestamps, TIMESTAMPS_MAX } from '../../../src/cluster/pd/tso/timestamps.js';
import { SIM_START_MS, SimClock } from '../../../src/tools/sim/env/sim-clock.js';

const HOUR_MS = 3_600_000;
const one = { count: 1, above: 0 };

/** Returns an allocator whose durable bound is a few seconds ahead. */
function begin(clock = new SimClock(), until = 0): Timestamps {
  const timestamps = new Timestamps(clock, until);
  raise(timestamps);
  return timestamps;
}

const raise = (timestamps: Timestamps, count = 1e7): void => timestamps.raised(timestamps.boundFor(count));

describe('Timestamps', () => {
  it('follow the clock, and count within a millisecond', () => {
    const clock = new SimClock();
    const timestamps = begin(clock);
    const first = timestampOf(SIM_START_MS);
    expect([timestamps.take(one), timestamps.take(one)]).toEqual([first, first + 1]);
    clock.advance(5);
    expect(timestamps.take({ count: 10, above: 0 })).toBe(timestampOf(SIM_START_MS + 5));
    expect(timestamps.take(one)).toBe(timestampOf(SIM_START_MS + 5) + 10);
  });

  it('are not issued before their upper bound is durable', () => {
    const clock = new SimClock();
    const timestamps = new Timestamps(clock, 0);
    expect(timestamps.take(one)).toBe(0);
    const bound = timestamps.boundFor(1);
    timestamps.raised(bound);
    expect(timestamps.isLow).toBe(false);
    expect(timestamps.take(one)).toBe(timestampOf(SIM_START_MS));
    clock.advance(300);
    expect(timestamps.isLow).toBe(true);
    clock.advance(300);
    expect(timestamps.take(one)).toBe(0);
    // The disk was so slow that time has passed the new bound, too.
    expect(timestamps.take(one, true)).toBe(bound - 1);
    expect(timestamps.take(one, true)).toBe(0);
  });

  it('start at the bound of the previous leader, even if the clock was set back', () => {
    const until = timestampOf(SIM_START_MS + HOUR_MS) + 5;
    const clock = new SimClock();
    const timestamps = begin(clock, until);
    expect(timestamps.take(one)).toBe(until);
    clock.advance(1000);
    // Timestamps keep advancing, slightly slower than the clock.
    expect(timestamps.take(one)).toBe(timestampOf(SIM_START_MS + HOUR_MS + 999));
  });

  it('exceed a version that a request names, and the versions of existing rows', () => {
    const timestamps = begin();
    const above = timestampOf(SIM_START_MS + 1000) + 7;
    expect(timestamps.take({ count: 1, above })).toBe(above + 1);
    expect(timestamps.take(one)).toBe(above + 2);
    timestamps.advancePast(above + 10);
    expect(timestamps.take(one)).toBe(above + 11);
  });

  it('are not pushed more than a day ahead', () => {
    const timestamps = begin();
    const above = timestampOf(SIM_START_MS + 25 * HOUR_MS);
    expect(() => timestamps.take({ count: 1, above })).toThrow(/more than a day ahead/);
    timestamps.advancePast(above);
    expect(timestamps.take(one)).toBe(timestampOf(SIM_START_MS));
    // The request is valid if the durable bound is already that far ahead.
    expect(begin(new SimClock(), above + 10).take({ count: 1, above })).toBe(above + 10);
  });

  it('are not pushed ahead a day at a time', () => {
    const timestamps = begin();
    const after = (hours: number): number => timestampOf(SIM_START_MS + hours * HOUR_MS);
    timestamps.advancePast(after(20));
    expect(() => timestamps.take({ count: 1, above: after(40) })).toThrow(/more than a day ahead/);
  });

  it('follow versions that are slightly ahead after a leap of days', () => {
    const leaped = timestampOf(SIM_START_MS + 48 * HOUR_MS);
    const timestamps = begin(new SimClock(), leaped);
    const above = timestampOf(SIM_START_MS + 49 * HOUR_MS);
    timestamps.advancePast(above);
    timestamps.raised(timestamps.boundFor(1));
    expect(timestamps.take({ count: 1, above })).toBe(above + 1);
  });

  it('are not issued faster than the clock advances, however many a client requests', () => {
    const clock = new SimClock();
    const timestamps = begin(clock);
    const many = { count: TIMESTAMPS_MAX, above: 0 };
    for (let i = 0; i < 4; i++) timestamps.take(many);
    expect(() => timestamps.take(many)).toThrow(/a millisecond holds only 4096/);
    expect(timestamps.take(one)).toBe(timestampOf(SIM_START_MS) + 4 * TIMESTAMPS_MAX);
    clock.advance(500);
    expect(timestamps.take(many)).toBeGreaterThan(0);
  });

  it.each([0, -1, 1.5, TIMESTAMPS_MAX + 1, Number.NaN])('are refused for a count of %d', (count) => {
    expect(() => begin().take({ count, above: 0 })).toThrow(/count is out of range/);
  });
});
