import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { METRICS } from '../../src/metrics/prometheus-metrics.js';
import { prometheusText } from '../../src/metrics/prometheus.js';
import { releasedText } from '../../src/metrics/released-metrics.js';
import { ALARM_KINDS } from '../../src/rpc/messages/alarms.js';
import { openSim, TINY } from '../engine/db-fixture.js';

describe('prometheusText', () => {
  it('follows the guide: help, base units, _total for counters alone, no name twice', async () => {
    const { db } = await openSim(TINY);
    const text = prometheusText(db.stats(), false);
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
    const lines = prometheusText({ write: { sync_latency: latency } }, false).split('\n');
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

  it('keeps every released name, once', async () => {
    const { db } = await openSim(TINY);
    const stats = db.stats();
    await db.close();
    const samplesOf = (text: string): string[] =>
      text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
    const all = samplesOf(prometheusText(stats));
    const released = samplesOf(releasedText(stats));
    expect(released.length).toBeGreaterThan(300);
    expect(released.filter((line) => !all.includes(line))).toEqual([]);
    expect(new Set(all.map((line) => line.split(' ')[0])).size).toBe(all.length);
  });
});

describe('the names that were released first', () => {
  it('calls a counter what only rises, and nothing else', async () => {
    const { db } = await openSim(TINY);
    const text = releasedText(db.stats());
    await db.close();
    const typeOf = new Map([...text.matchAll(/^# TYPE nokv_(\w+) (\w+)$/gm)].map(([, name, type]) => [name, type]));
    for (const name of [
      'txns_started',
      'txns_committed',
      'txns_conflicts',
      'txn_rolled_back',
      'txn_failed',
      'txn_expired',
      'cache_rows_hits',
      'cache_rows_misses',
      'cache_rows_inserts',
      'cache_rows_evictions',
      'cache_block_hits_l0',
      'cache_block_evictions',
      'cache_block_rejected',
      'cache_index_index_loads',
      'lsm_level_bytes_written',
      'lsm_level_bytes_in',
      'lsm_level_bytes_out',
      'value_log_gc_gc_runs',
      'value_log_gc_bytes_moved',
    ]) {
      expect([name, typeOf.get(name)]).toEqual([name, 'counter']);
    }
    for (const name of [
      'txns_active',
      'txn_active_read_only',
      'txn_history_bytes',
      'cache_rows_rows',
      'cache_rows_bytes',
      'cache_block_used_bytes',
      'cache_index_index_bytes',
      'lsm_level_in_per_second',
      'value_log_gc_gc_active',
      'value_log_gc_gc_scheduled',
      'value_log_gc_gc_parallelism',
    ]) {
      expect([name, typeOf.get(name)]).toEqual([name, 'gauge']);
    }
  });

  it('omits strings and unknown values, and converts camel case to snake case', () => {
    const text = releasedText({ a: null, b: 'x', isOn: true, cache: { hitsL0: 3 } });
    expect(text).toBe('# TYPE nokv_is_on gauge\nnokv_is_on 1\n# TYPE nokv_cache_hits_l0 gauge\nnokv_cache_hits_l0 3\n');
  });
});
