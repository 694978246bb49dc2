import { describe, expect, it } from 'vitest';
import { compareRows } from '../../../src/tools/bench/compare.js';
import { htmlReport } from '../../../src/tools/bench/html-report.js';
import {
  comparisonTable,
  csvText,
  formatInteger,
  formatNs,
  jsonReport,
  machineTable,
  summaryTable,
  tableText,
  shortTables,
} from '../../../src/tools/bench/report.js';
import { median, medianRows } from '../../../src/tools/bench/rows.js';
import { row } from './fixtures.js';

const ABOUT = { settings: { scanLengthMax: 10 }, machine: { node: 'v20' }, comparison: null };

describe('csvText', () => {
  it('starts with exactly the columns of the reference', () => {
    const [head = '', line = ''] = csvText([row()]).split('\n');
    const reference =
      'name,engine,workload,ops,ops_per_sec,avg_ns,p50_ns,p95_ns,p99_ns,duration_ns,data_bytes,data_mb,' +
      'reads,updates,inserts,scans,scan_items,rmw,val_avg,val_p50,val_p95,val_p99';
    expect(head.startsWith(`${reference},`)).toBe(true);
    expect(head.slice(reference.length + 1)).toMatchInlineSnapshot(
      `"mode,round,p999_ns,max_ns,settle_ns,misses,cpu_ms,rss_peak_bytes,rss_base_bytes,disk_bytes,write_amplification,cache_hit_rate"`,
    );
    expect(line).toMatchInlineSnapshot(
      `"YCSB-A,nokv,A,1000000,176543.21,90612,41000,204039,307851,5664331217,1011500000,964.64,500123,499877,0,0,0,0,1000,1000,1000,1000,os,1,1240000,48000000,120000000,0,7421.5,891289600,188743680,1258291200,3.142,"`,
    );
  });

  it('appends the conflict and retry columns if there are transactions', () => {
    const text = csvText([row(), row({ conflicts: 3, retries: 5 })]);
    const [head, without, line] = text.split('\n');
    expect(head?.endsWith(',cache_hit_rate,conflicts,retries')).toBe(true);
    expect([without?.endsWith(',,,'), line?.endsWith(',3,5')]).toEqual([true, true]);
  });

  it('keeps text from becoming a formula or a control sequence', () => {
    const text = csvText([row({ workload: '=1+1\x1b', opsPerSec: -1 })]);
    expect(text).toContain(",'=1+1\\x1b,1000000,-1,");
  });

  it('quotes what needs it', () => {
    expect(csvText([row({ workload: 'a,"b"' })])).toContain('"a,""b"""');
  });
});

describe('summaryTable', () => {
  it('has the columns of the reference', () => {
    const table = summaryTable([row(), row({ engine: 'lmdb', workload: 'load', opsPerSec: 53_000 })], []);
    expect(`\n${tableText(table)}\n`).toMatchInlineSnapshot(`
      "
      ENGINE  OPERATION  MODE    OPS/S  AVG LATENCY      P50     P95     P99
      nokv    YCSB-A     os    176,543      90.6 us  41.0 us  204 us  308 us
      lmdb    YCSB-LOAD  os     53,000      90.6 us  41.0 us  204 us  308 us

      ENGINE  OPERATION  TOTAL OPS    READS  UPDATES  INSERTS  SCANS  SCAN ITEMS  RMW
      nokv    YCSB-A     1,000,000  500,123  499,877        0      0           0    0
      lmdb    YCSB-LOAD  1,000,000  500,123  499,877        0      0           0    0

      ENGINE  OPERATION  VAL AVG  VAL P95  DATA (MB)  DURATION
      nokv    YCSB-A       1,000    1,000     964.64    5.66 s
      lmdb    YCSB-LOAD    1,000    1,000     964.64    5.66 s
      "
    `);
  });

  it('shows the throughput of every round beside the median', () => {
    const rounds = [100, 300, 200].map((opsPerSec, i) => row({ opsPerSec, round: i + 1 }));
    const table = summaryTable(medianRows(rounds), rounds);
    expect(table.columns.at(-1)?.name).toBe('ROUNDS (OPS/S)');
    expect(table.rows[0]?.[3]).toBe('200');
    expect(table.rows[0]?.at(-1)).toBe('100 300 200');
  });
});

describe('shortTables', () => {
  it('begins with one table of rates and latencies, and no table is folded at 80 columns', () => {
    const rows = [row({ engine: 'classic-level', opsPerSec: 12_345_678 })];
    const texts = shortTables(rows, rows).map((table) => tableText(table));
    expect(texts.map((text) => text.split('\n').length)).toEqual([2, 2]);
    expect(texts[0]).toMatch(/^ENGINE +WORKLOAD +OPS\/S +KIND +P50 +P95 +P99 +P99.9\n/);
  });

  it('shows the median of each kind of operation, as do JSON and HTML', () => {
    const [read] = row().kinds;
    const rounds = [7e6, 8e6, 30e6, undefined].map((p50Ns, i) =>
      row({
        engine: 'classic-level',
        opsPerSec: 12_345_678,
        round: i + 1,
        kinds: [read!, ...(p50Ns ? [{ ...read!, kind: 'update' as const, p50Ns }] : [])],
      }),
    );
    const medians = medianRows(rounds);
    expect(tableText(shortTables(medians, rounds)[0]!).split('\n').slice(1)).toEqual([
      'classic-level  A         12,345,678  read    41.0 us  204 us  308 us  1.24 ms',
      'classic-level  A                     update  8.00 ms  204 us  308 us  1.24 ms',
    ]);
    const report = jsonReport(rounds, { settings: {}, machine: {}, comparison: null });
    expect(report.rows[0]).toMatchObject({
      p50_ns: 41_000,
      latencies: { read: { p50_ns: 41_000 }, update: { p50_ns: 8e6, ops: 1_000_000 } },
    });
    expect(htmlReport('', report, medians, rounds)).toMatch(/<figcaption>A: update<[^]*<td>update<\/td>.*8\.00 ms/);
  });

  it('adds conflicts, misses and rounds if the run has them', () => {
    const rounds = [1, 2].map((round) => row({ round, conflicts: 3, retries: 5, misses: 1 }));
    const names = shortTables(medianRows(rounds), rounds)[2]?.columns.map(({ name }) => name);
    expect(names?.slice(2)).toEqual(['CONFLICTS', 'RETRIES', 'MISSES', 'ROUNDS (OPS/S)']);
  });
});

describe('machineTable', () => {
  it('shows tail latency, memory, CPU and disk, and - for a missing measurement', () => {
    const table = machineTable([row(), row({ writeAmplification: null })]);
    expect(`\n${tableText(table)}\n`).toMatchInlineSnapshot(`
      "
      ENGINE  OPERATION    P99.9      MAX  SETTLE     CPU  RSS (MB)  RSS BASE (MB)
      nokv    YCSB-A     1.24 ms  48.0 ms  120 ms  7.42 s       850            180
      nokv    YCSB-A     1.24 ms  48.0 ms  120 ms  7.42 s       850            180

      ENGINE  OPERATION  DISK (MB)  WRITE AMP  MISSES
      nokv    YCSB-A         1,200       3.14       0
      nokv    YCSB-A         1,200          -       0
      "
    `);
  });
});

describe('of transactions', () => {
  const rows = [row(), row({ workload: 'F', conflicts: 1200, retries: 1500 })];

  it('the machine table shows conflicts and retries', () => {
    const { columns, rows: cells } = machineTable(rows);
    expect(columns.slice(-2).map(({ name }) => name)).toEqual(['CONFLICTS', 'RETRIES']);
    expect(cells.map((line) => line.slice(-2))).toEqual([
      ['-', '-'],
      ['1,200', '1,500'],
    ]);
  });

  it('a JSON row has these counts only if there were transactions', () => {
    const [read, written] = jsonReport(rows, ABOUT).rows;
    expect(written).toMatchObject({ conflicts: 1200, retries: 1500 });
    expect(read).not.toHaveProperty('conflicts');
  });
});

describe('comparisonTable', () => {
  it('says what changed', () => {
    const base = [{ engine: 'nokv', workload: 'A', opsPerSec: 200_000 }];
    expect(comparisonTable(compareRows([row()], base, 0.1)).rows).toEqual([
      ['nokv', 'A', '176,543', '200,000', '-11.7 %', 'slower'],
    ]);
  });
});

describe('jsonReport', () => {
  it('has medians in rows, every round in rounds, snake case names', () => {
    const rounds = [row({ round: 1 }), row({ round: 2, opsPerSec: 100_000 })];
    const report = jsonReport(rounds, ABOUT);
    expect(report.rounds).toHaveLength(2);
    expect(report.settings).toEqual({ scan_length_max: 10 });
    expect(report.rows.map(({ latencies: _, ...released }) => released)).toMatchInlineSnapshot(`
      [
        {
          "avg_ns": 90612,
          "cache_hit_rate": null,
          "cpu_ms": 7421.5,
          "curve": [
            [
              0,
              800,
            ],
            [
              10,
              2000,
            ],
            [
              25,
              9000,
            ],
            [
              50,
              41000,
            ],
            [
              75,
              90000,
            ],
            [
              90,
              160000,
            ],
            [
              95,
              204039,
            ],
            [
              97.5,
              250000,
            ],
            [
              99,
              307851,
            ],
            [
              99.5,
              400000,
            ],
            [
              99.9,
              1240000,
            ],
            [
              99.95,
              2000000,
            ],
            [
              99.99,
              9000000,
            ],
            [
              100,
              48000000,
            ],
          ],
          "data_bytes": 1011500000,
          "data_mb": 964.64,
          "disk_bytes": 1258291200,
          "duration_ns": 5664331217,
          "engine": "nokv",
          "inserts": 0,
          "max_ns": 48000000,
          "misses": 0,
          "mode": "os",
          "name": "YCSB-A",
          "ops": 1000000,
          "ops_per_sec": 138271.6,
          "p50_ns": 41000,
          "p95_ns": 204039,
          "p999_ns": 1240000,
          "p99_ns": 307851,
          "reads": 500123,
          "rmw": 0,
          "round": 0,
          "rss_base_bytes": 188743680,
          "rss_peak_bytes": 891289600,
          "scan_items": 0,
          "scans": 0,
          "settle_ns": 120000000,
          "updates": 499877,
          "val_avg": 1000,
          "val_p50": 1000,
          "val_p95": 1000,
          "val_p99": 1000,
          "workload": "A",
          "write_amplification": 3.142,
        },
      ]
    `);
  });
});

describe('medianRows', () => {
  it('groups by engine and workload; null only when every round is null', () => {
    const rows = [
      row({ p99Ns: 5, writeAmplification: null }),
      row({ engine: 'lmdb' }),
      row({ p99Ns: 7, writeAmplification: 2 }),
    ];
    const medians = medianRows(rows);
    expect(medians.map((found) => found.engine)).toEqual(['nokv', 'lmdb']);
    expect(medians[0]).toMatchObject({ p99Ns: 6, writeAmplification: 2, round: 0 });
    expect(medianRows([row({ cacheHitRate: null })])[0]?.cacheHitRate).toBeNull();
  });

  it('median is the middle value, or the mean of the two middle values', () => {
    expect([median([3, 1, 2]), median([4, 1, 2, 3]), median([9])]).toEqual([2, 2.5, 9]);
  });
});

describe('htmlReport', () => {
  const rounds = [row(), row({ engine: '<script>alert(1)</script>' })];
  const html = htmlReport('nokv bench ycsb', jsonReport(rounds, ABOUT), medianRows(rounds), rounds);

  it('says when and where it was made, and what the workloads do; bars differ between them', () => {
    const both = [row(), row({ workload: 'E', opsPerSec: 17_654, reads: 0, updates: 0, scans: 95, inserts: 5 })];
    const machine = {
      measured_at: '2026-12-22T14:05:06.000Z',
      ...{ node: 'v20.20.2', platform: 'linux x64', cpu: 'Xeon', cpus: 2, memory_bytes: 2 ** 34 },
    };
    const text = htmlReport('nokv bench ycsb', jsonReport(both, { ...ABOUT, machine }), medianRows(both), both);
    expect(text).toContain('<p>Measured 2026-12-22 14:05 UTC: Node v20.20.2, linux x64, 2 x Xeon, 16 GiB</p>');
    const titles = [...text.matchAll(/<figcaption>(.*?)<\/figcaption>/g)].map(([, title]) => title);
    expect(titles.slice(0, 2)).toEqual(['A: 50 % read, 50 % update', 'E: 5 % insert, 95 % scan']);
    const widths = [...text.matchAll(/<rect [^>]*? width="([\d.]+)"/g)].map(([, width]) => width);
    expect(widths).toEqual(['210', '21']);
  });

  it('is self-contained, with no URL, external script or external style', () => {
    expect(html).not.toMatch(/https?:|src=|<link|@import|url\(/);
    expect(html.match(/<script/g)).toHaveLength(1);
  });

  it('escapes names, and carries the data', () => {
    expect(html).not.toContain('<script>alert');
    const data = /<script type="application\/json" id="data">(.*)<\/script>/.exec(html)?.[1];
    expect(JSON.parse(data ?? '')).toMatchObject({ rows: [{ ops: 1_000_000 }, {}] });
  });

  it('has a bar and a curve per engine and workload', () => {
    expect(html.match(/<rect /g)).toHaveLength(2);
    expect(html.match(/<polyline /g)).toHaveLength(2);
    expect(html).not.toContain('NaN');
  });
});

describe('formatNs', () => {
  it('shows three digits and a unit', () => {
    expect([0, 999, 1_240, 38_000, 999_600, 4.1e7, 2.41e9].map(formatNs)).toEqual([
      '0 ns',
      '999 ns',
      '1.24 us',
      '38.0 us',
      '1.00 ms',
      '41.0 ms',
      '2.41 s',
    ]);
  });
});

describe('formatInteger', () => {
  it('groups thousands', () => {
    expect([0, 999, 1000, 1_234_567.6].map(formatInteger)).toEqual(['0', '999', '1,000', '1,234,568']);
  });
});
