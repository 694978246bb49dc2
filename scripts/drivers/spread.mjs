/**
 * Fills a new cluster of five nodes that starts with one region on three of them. The cluster must split and rebalance automatically, while
 * other clients read and write:
 *
 *   npm run test:spread -- --mib 2048 --region-size 20MiB
 *   npm run test:spread -- --mib 10240 --region-size 96MiB
 *
 * No call may fail. In the end the stores differ by at most 10 % in size and leaders, or by one leader. The same clients' latencies are
 * reported for three phases: filling, rebalancing, and the balanced cluster afterwards.
 *
 *   --nodes N       the number of nodes, default 5
 *   --writers N     clients that fill the cluster with batches of 32 rows of 1 KiB, default 16
 *   --rate N        calls a second of the other clients, half puts and half gets, default 200
 *   --still N       seconds of the last phase, default 60
 *   --kill          kills one node permanently at the end, and waits until each region has three replicas again
 *   --json          prints one line of JSON
 */
import { register } from 'tsx/esm/api';
import { nokv } from '../lib/nokv.mjs';
import { flagsOf } from '../lib/usage.mjs';

const flags = flagsOf(import.meta.url, {
  mib: { type: 'string', default: '256' },
  'region-size': { type: 'string', default: '20MiB' },
  nodes: { type: 'string', default: '5' },
  writers: { type: 'string', default: '16' },
  rate: { type: 'string', default: '200' },
  still: { type: 'string', default: '60' },
  kill: { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
});
const ROW_BYTES = 1024;
/** The keys of a batch are adjacent. */
const BATCH_ROWS = 32;
/** This many consecutive checks must find the cluster even, idle and without new regions. They outlast the interval between splits. */
const EVEN_LOOKS = 3;
const LOOK_MS = 5000;
const SPREAD_MS_MAX = 3_600_000;
const SHARE_MAX = 0.1;
const pause = (ms) => new Promise((done) => setTimeout(done, ms));
const sum = (all) => all.reduce((a, b) => a + b, 0);
const seconds = (startMs) => Math.round((performance.now() - startMs) / 1000);

const { connect } = await import('../../dist/client/index.js');
register();
const { withCluster } = await import('../lib/cluster.ts');
const { parseBytes } = await import('../../src/base/text/byte-size.ts');
const rows = Math.round((Number(flags.mib) * 2 ** 20) / ROW_BYTES);
const times = { filling: [], spreading: [], still: [], lost: [] };
const errors = [];
let phase = 'filling';
let isOver = false;

/** Batches are written in an order that is unrelated to key order, so that all regions receive writes. */
function keyOf(i) {
  const place = Math.imul(Math.floor(i / BATCH_ROWS), 0x9e3779b1) >>> 0;
  return `${place.toString(16).padStart(8, '0')}/${i % BATCH_ROWS}`;
}

async function fill(db, writer) {
  for (let at = writer * BATCH_ROWS; at < rows; at += Number(flags.writers) * BATCH_ROWS) {
    const operations = [];
    for (let i = at; i < Math.min(rows, at + BATCH_ROWS); i++) {
      const value = crypto.getRandomValues(new Uint8Array(ROW_BYTES));
      operations.push({ type: 'put', key: keyOf(i), value });
    }
    await noted(() => db.batch(operations));
  }
}

async function noted(call) {
  try {
    await call();
  } catch (error) {
    errors.push(`${phase}: ${error}`);
  }
}

/** Issues calls on a fixed schedule, whether or not earlier ones have ended. Latency counts from the scheduled time. */
async function use(db) {
  const gapMs = 1000 / Number(flags.rate);
  const under = new Set();
  for (let i = 0, dueMs = performance.now(); !isOver; i++, dueMs += gapMs) {
    const waitMs = dueMs - performance.now();
    if (waitMs > 1) await pause(waitMs);
    const key = keyOf((i * 7919) % rows);
    const [list, startMs] = [times[phase], dueMs];
    const call = noted(() => (i % 2 === 0 ? db.put(key, new Uint8Array(ROW_BYTES)) : db.get(key)));
    const ended = call.then(() => {
      list.push(performance.now() - startMs);
      under.delete(ended);
    });
    under.add(ended);
  }
  await Promise.all(under);
}

async function look(addresses) {
  const { stores } = await nokv('stores', '--cluster', addresses);
  const { running = [], operators = [] } = await nokv('pd', 'operators', '--cluster', addresses);
  const spread = (name) => {
    const all = stores.filter(({ state }) => state === 'up').map((store) => store[name]);
    const differ = Math.max(...all) - Math.min(...all);
    return name === 'leaders' && differ <= 1 ? 0 : (differ * all.length) / Math.max(1, sum(all));
  };
  const busy = [...running, ...operators].filter(({ state }) => state === 'running').length;
  const regions = sum(stores.map(({ leaders }) => leaders));
  return { stores, busy, regions, size: spread('bytes'), leaders: spread('leaders') };
}

async function untilEven(addresses) {
  const startMs = performance.now();
  let found;
  for (let even = 0; even < EVEN_LOOKS && performance.now() < startMs + SPREAD_MS_MAX;) {
    await pause(LOOK_MS);
    const regionsBefore = found?.regions;
    found = await look(addresses);
    const isEven = found.size <= SHARE_MAX && found.leaders <= SHARE_MAX && found.busy === 0;
    even = isEven && found.regions === regionsBefore ? even + 1 : 0;
    const stores = found.stores.map((s) => `${Math.round(s.bytes / 2 ** 20)}/${s.leaders}`);
    if (!flags.json) console.error(`${seconds(startMs)} s: MiB/leaders ${stores.join(' ')}`);
  }
  return found;
}

function timesOf(all) {
  all.sort((a, b) => a - b);
  const at = (share) => +(all[Math.floor(all.length * share)] ?? 0).toFixed(1);
  return { calls: all.length, p50_ms: at(0.5), p99_ms: at(0.99), max_ms: at(0.999999) };
}

/** Kills one node permanently. Returns how long its replicas were missing, including the minute for which the others wait for it. */
async function loseNode(cluster, addresses) {
  const dead = cluster.stores.at(-1);
  const startMs = performance.now();
  await cluster.end(dead, 'SIGKILL');
  const { stores } = await nokv('stores', '--cluster', addresses);
  const { id, bytes } = stores.find((store) => store.id === dead.storeId);
  for (let missing = 1; missing > 0 && performance.now() < startMs + SPREAD_MS_MAX;) {
    await pause(1000);
    const { regions } = await nokv('regions', '--cluster', addresses);
    const isWhole = ({ peers }) =>
      peers.filter((peer) => peer.store_id !== id && peer.role === 'voter').length >= 3;
    missing = regions.filter((region) => !isWhole(region)).length;
  }
  return { lost_mib: Math.round(bytes / 2 ** 20), whole_after_seconds: seconds(startMs) };
}

const report = { mib: Number(flags.mib), region_size: flags['region-size'] };
const options = { stores: Number(flags.nodes), regionBytes: parseBytes(flags['region-size']) };
await withCluster(options, async (cluster) => {
  const addresses = cluster.addresses.join(',');
  const [filler, db] = [await connect(addresses), await connect(addresses)];
  const user = use(db);
  const startMs = performance.now();
  await Promise.all(Array.from({ length: Number(flags.writers) }, (_, i) => fill(filler, i)));
  report.filling_seconds = seconds(startMs);
  phase = 'spreading';
  const spreadMs = performance.now();
  const found = await untilEven(addresses);
  report.even_after_seconds = seconds(spreadMs);
  report.size_differs = +found.size.toFixed(3);
  report.leaders_differ = +found.leaders.toFixed(3);
  phase = 'still';
  await pause(Number(flags.still) * 1000);
  phase = 'lost';
  if (flags.kill) Object.assign(report, await loseNode(cluster, addresses));
  isOver = true;
  await user;
  await Promise.all([filler.close(), db.close()]);
  report.regions = (await nokv('regions', '--cluster', addresses)).regions.length;
  for (const [name, all] of Object.entries(times)) report[name] = timesOf(all);
  report.errors = errors.length;
  report.first_errors = errors.slice(0, 5);
});
console.log(flags.json ? JSON.stringify(report) : report);
const isEven = report.size_differs <= SHARE_MAX && report.leaders_differ <= SHARE_MAX;
process.exitCode = isEven && errors.length === 0 ? 0 : 1;
