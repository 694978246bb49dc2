import { describe, expect, it } from 'vitest';
import { KEPT_MS, RECORDS_MAX, SlowLog } from '../../../src/base/slow/slow-log.js';
import type { SlowEvent } from '../../../src/base/slow/slow-record.js';

const MINUTE_MS = 60_000;

function newLog() {
  const time = { ms: 0 };
  const log = new SlowLog({ nowMs: () => time.ms, monotonicMs: () => time.ms });
  const add = (client: string, ms: number, more: Partial<SlowEvent> = {}, addedMs = 0): void =>
    log.add({ call: 'write', client, duration_ms: ms, bytes: 10, waits: { disk: ms }, ...more }, client, addedMs);
  return { time, log, add };
}

describe('the slow log', () => {
  it('keeps the worst of similar events, and the totals of all', () => {
    const { time, log, add } = newLog();
    for (const ms of [100, 900, 200]) {
      time.ms += 1000;
      add('a', ms, { key: `0${ms}` });
    }
    const totals = { count: 3, total_ms: 1200, total_bytes: 30, first_ms: 900, last_ms: 3000 };
    expect(log.list()).toMatchObject([{ duration_ms: 900, time_ms: 1100, key: '0900', cause: 'disk', ...totals }]);
  });

  it('counts a wait that goes on only once', () => {
    const { log, add } = newLog();
    add('a', 150);
    add('a', 400, {}, 150);
    expect(log.list()).toMatchObject([{ count: 1, duration_ms: 400, total_ms: 400, total_bytes: 10 }]);
  });

  it('keeps a mild incident through hours of a flood, within its bound and with the right totals', () => {
    const { time, log, add } = newLog();
    add('early', 100);
    let count = 1;
    for (time.ms = 10 * MINUTE_MS; time.ms < 12 * 60 * MINUTE_MS; time.ms += 10 * MINUTE_MS) {
      for (let i = 0; i < 150; i++, count++) add(`c${i}`, 5000 + i, i % 2 === 0 ? {} : { waits: { queue: 5000 } });
    }
    add('large', 1, { bytes: 6e6 });
    const records = log.list();
    expect(records).toHaveLength(RECORDS_MAX);
    expect(records.reduce((sum, record) => sum + record.count, 0)).toBe(count + 1);
    expect(records.filter(({ client }) => client === 'early' || client === 'large')).toHaveLength(2);
    expect(records.filter(({ client }) => client === 'c149')).toHaveLength(71);
    expect(records.filter(({ call }) => call === '(other)').every(({ client }) => client === undefined)).toBe(true);
  });

  it('drops records after a day', () => {
    const { time, log, add } = newLog();
    add('a', 100);
    time.ms = KEPT_MS;
    expect(log.list()).toHaveLength(1);
    time.ms += 10 * MINUTE_MS;
    expect(log.list()).toEqual([]);
  });
});
