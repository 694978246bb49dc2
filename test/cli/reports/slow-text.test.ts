/** The order, the wording and the notes of `nokv slow`. */

import { expect, it } from 'vitest';
import type { SlowRecord } from '../../../src/base/slow/slow-record.js';
import { coverageNotes, groupTable } from '../../../src/cli/reports/slow-text.js';
import { causesOf, groupRecords, slowRequestsIn } from '../../../src/tools/diagnose/slow-report.js';

const NOW_MS = 1_000_000;

function reportOf(sinceMs: number, ...records: Partial<SlowRecord>[]) {
  const times = { time_ms: NOW_MS - 200, first_ms: NOW_MS - 200, last_ms: NOW_MS, duration_ms: 200, total_ms: 200 };
  const common = { ...times, call: 'write', cause: 'thread', waits: {}, count: 1, bytes: 1, total_bytes: 1 };
  const slow = records.map((record) => ({ ...common, ...record }));
  return slowRequestsIn({ uptime_ms: NOW_MS, write: { slow } }, sinceMs, NOW_MS);
}

it('lists large requests before the longer waits that they cause, and names their client once', () => {
  const large = { cause: 'size', client: 'host:1', user: '(secret)' } as const;
  const { records } = reportOf(1000, { cause: 'disk', total_ms: 500 }, { total_ms: 9000 }, large);
  expect(groupTable(causesOf(records), 'cause').rows.map((row) => [row[0], row.at(-1)])).toEqual([
    ['size', 'on process, from host:1 (secret)'],
    ['thread', 'on process'],
    ['disk', 'on process'],
  ]);
  expect(groupTable(groupRecords(records, 'client'), 'client').rows.at(-1)?.at(-1)).toBe('size on process');
});

it('says that a record has requests from before --since', () => {
  const spanning = { count: 9, first_ms: NOW_MS - 180_000 };
  expect(coverageNotes(reportOf(10_000, spanning, {}), 10_000)).toEqual([
    'The figures of 1 record include requests from up to ten minutes before --since.',
  ]);
  expect(coverageNotes(reportOf(200_000, spanning), 200_000)).toEqual([]);
});

it('names only the latest of many restarts', () => {
  const nodes = [9000, 2000, 8000, 7000].map((ms, i) => ({ node: `store ${i + 1}`, problem: null, uptime_ms: ms }));
  expect(coverageNotes({ nodes, records: [] }, 60_000)).toEqual([
    'Records begin with the last start: store 2 2.0 s ago, and 3 other nodes before that.',
  ]);
  expect(coverageNotes({ nodes, records: [] }, 7500)).toEqual([
    'Records begin with the last start: store 2 2.0 s ago, store 4 7.0 s ago.',
  ]);
});
