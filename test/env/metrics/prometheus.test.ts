import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { ALARM_KINDS } from '../../../src/cluster/rpc/messages/alarms.js';
import { METRICS } from '../../../src/env/metrics/prometheus-metrics.js';
import { prometheusText } from '../../../src/env/metrics/prometheus.js';
import { openSim, TINY } from '../../engine/db-fixture.js';

describe('prometheusText', () => {
  it('follows the guide: help, base units, _total for counters alone, no name twice', async () => {
    const { db } = await openSim(TINY);
    const text = prometheusText(db.stats());
    await db.close();
    const types = [...text.matchAll(/^# HELP (\w+) .+\n# TYPE (\w+) (\w+)$/gm)];
    const names = types.map(([, name = '']) => name);
    expect(names.length).toBeGreaterThan(40);
    expect(new Set(names).size).toBe(names.length);
    for (const [, name = '', same, type] of types) {
      expect(same).toBe(name);
      expect([name, name.endsWith('_total')]).toEqual([name, type === 'counter']);
      expect(name).not.toMatch(/_(ms|milliseconds|kib|mb|count|sum|bucket)(_|$)/);
    }
  });

  it('has every bucket of a histogram, in seconds, whatever was counted', () => {
    const latency = { count: 7, total_ms: 5030, buckets: { 0.032: 1, 1.024: 3, 2.048: 1 } };
    const lines = prometheusText({ write: { sync_latency: latency } }).split('\n');
    const buckets = lines.filter((line) => line.includes('_bucket'));
    expect(buckets.slice(0, 2)).toEqual([
      'nokv_sync_duration_seconds_bucket{le="0.000064"} 1',
      'nokv_sync_duration_seconds_bucket{le="0.000128"} 1',
    ]);
    expect(buckets).toContain('nokv_sync_duration_seconds_bucket{le="0.001024"} 4');
    expect(lines.slice(-5)).toEqual([
      'nokv_sync_duration_seconds_bucket{le="16.777216"} 5',
      'nokv_sync_duration_seconds_bucket{le="+Inf"} 7',
      'nokv_sync_duration_seconds_sum 5.03',
      'nokv_sync_duration_seconds_count 7',
      '',
    ]);
  });

  it('says why writers wait by a label, and escapes what labels hold', () => {
    const text = prometheusText({
      write: { throttle_mode: 'stop' },
      raft: { request_failures: { 'a"b\\c\n': 2 } },
    });
    expect(text).toContain('nokv_write_held_back{mode="slowdown"} 0\n');
    expect(text).toContain('nokv_write_held_back{mode="stop"} 1\n');
    expect(text).toContain('nokv_request_failures_total{code="a\\"b\\\\c\\n"} 2\n');
  });

  it('has each name in docs/reference/stats.md, and the page no other', () => {
    const page = readFileSync('docs/reference/stats.md', 'utf8');
    const listed = [...page.matchAll(/^\| `((?:nokv|process)_\w+)` \|/gm)].map(([, name]) => name);
    expect(listed).toEqual(METRICS.map(({ name }) => name));
  });

  it('has an alert rule and a row in the manual for each kind of alarm', () => {
    const rules = readFileSync('monitoring/nokv-rules.yml', 'utf8');
    const alerted = [...rules.matchAll(/nokv_alarm\{kind=~?"(.+?)"/g)].flatMap(([, kinds = '']) => kinds.split('|'));
    expect(new Set(alerted)).toEqual(new Set(ALARM_KINDS));
    const page = readFileSync('docs/operations/self-healing.md', 'utf8');
    expect(ALARM_KINDS.filter((kind) => !page.includes(`| [\`${kind}\`](`))).toEqual([]);
  });

  it('serves only the documented names, and the rules and the dashboard use no others', async () => {
    const { db } = await openSim(TINY);
    const served = prometheusText(db.stats());
    await db.close();
    const files = ['nokv-rules.yml', 'nokv-dashboard.json'].map((name) => readFileSync(`monitoring/${name}`, 'utf8'));
    const used = [served, ...files].flatMap((text) => text.match(/\bnokv_\w+/g) ?? []);
    const known = new Set(METRICS.map(({ name }) => name));
    expect(used.filter((name) => !known.has(name.replace(/(?<=_seconds)_(bucket|sum|count)$/, '')))).toEqual([]);
  });
});
