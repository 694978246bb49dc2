/**
 * Fills a cluster until it has split and balanced its regions, and measures the latency of another client in each
 * phase.
 */

import { parseBytes } from '../../../../src/base/text/byte-size.js';
import { THIS_BUILD } from '../../../lib/cluster-plan.js';
import { nokv } from '../commands.js';
import { libraryOf } from '../load.js';
import { check, percentiles, range, type Run } from '../run.js';
import { Testbed } from '../testbed.js';

interface Settings {
  readonly mib: number;
  readonly regionSize: string;
  readonly nodes: number;
  readonly writers: number;
  readonly rate: number;
  readonly still: number;
  readonly kill: boolean;
}

/** The fields that the test reads from `nokv stores`, `nokv regions` and `nokv pd operators`. */
interface Listing {
  readonly stores: readonly { id: number; state: string; bytes: number; leaders: number }[];
  readonly regions: readonly { peers: readonly { store_id: number; role: string }[] }[];
  readonly running?: readonly { state: string }[];
  readonly operators?: readonly { state: string }[];
}

const ROW_BYTES = 1024;
/** The keys of a batch are adjacent. */
const BATCH_ROWS = 32;
/**
 * This many consecutive checks must find the cluster even, idle and without new regions. They outlast the interval
 * between splits.
 */
const EVEN_LOOKS = 3;
const LOOK_MS = 5000;
const SPREAD_MS_MAX = 3_600_000;
const SHARE_MAX = 0.1;

const sum = (all: readonly number[]): number => all.reduce((a, b) => a + b, 0);
const mibOf = (bytes: number): number => Math.round(bytes / 2 ** 20);

/** Batches are written in an order that is unrelated to key order, so that all regions receive writes. */
function keyOf(i: number): string {
  const place = Math.imul(Math.floor(i / BATCH_ROWS), 0x9e3779b1) >>> 0;
  return `${place.toString(16).padStart(8, '0')}/${i % BATCH_ROWS}`;
}

export function test(run: Run, settings: Settings): Promise<void> {
  const options = {
    stores: settings.nodes,
    regionBytes: parseBytes(settings.regionSize),
    pdFlags: ['--dead-after', '1m'],
  };
  return Testbed.use(run, options, async (bed) => {
    const connect = () => libraryOf(THIS_BUILD).connect(bed.cluster.addresses);
    const [filler, db] = [await connect(), await connect()];
    const rows = (settings.mib * 2 ** 20) / ROW_BYTES;
    const fill = async (writer: number): Promise<void> => {
      for (let at = writer * BATCH_ROWS; at < rows; at += settings.writers * BATCH_ROWS) {
        const keys = range(BATCH_ROWS).map((i) => keyOf(at + i));
        const valueOf = () => crypto.getRandomValues(new Uint8Array(ROW_BYTES));
        await filler.batch(keys.map((key) => ({ type: 'put', key, value: valueOf() })));
      }
    };
    let calls = 0;
    const call = (): Promise<unknown> => {
      const key = keyOf((++calls * 7919) % rows);
      return calls % 2 === 0 ? db.put(key, new Uint8Array(ROW_BYTES)) : db.get(key);
    };
    const phase = async (name: string, work: () => Promise<unknown>): Promise<void> => {
      const startMs = performance.now();
      const times = await timeCallsDuring(run, work(), settings.rate, call);
      const seconds = Math.round((performance.now() - startMs) / 1000);
      run.table('phases')[name] = { seconds, ...percentiles(times) };
    };
    await phase('filling', () => Promise.all(range(settings.writers).map(fill)));
    await phase('spreading', () => untilEven(bed));
    await phase('still', () => run.pause(1000 * settings.still));
    if (settings.kill) await phase('lost', () => loseNode(bed));
    run.report['regions'] = (await list(bed, 'regions')).regions.length;
  });
}

/**
 * Starts calls on a fixed schedule, whether or not earlier ones have ended. Latency counts from the scheduled time. No
 * call may fail.
 */
async function timeCallsDuring(
  run: Run,
  work: Promise<unknown>,
  rate: number,
  call: () => Promise<unknown>,
): Promise<number[]> {
  const times: Promise<number>[] = [];
  const phase = { isOver: false };
  void work.catch(run.fail).finally(() => (phase.isOver = true));
  for (let nextMs = performance.now(); !phase.isOver; nextMs += 1000 / rate) {
    const dueMs = nextMs;
    if (dueMs > performance.now() + 1) await run.pause(dueMs - performance.now());
    times.push(call().then(() => performance.now() - dueMs));
    times.at(-1)!.catch(run.fail);
  }
  return Promise.all(times);
}

/** The exit status is ignored, because it reports an unhealthy cluster. */
async function list({ cluster }: Testbed, ...command: string[]): Promise<Listing> {
  const { data, error } = await nokv<Listing>(...command, '--cluster', cluster.addresses.join(','));
  check(data !== undefined, () => `nokv ${command.join(' ')}: ${error?.message}`);
  return data;
}

async function untilEven(bed: Testbed): Promise<void> {
  const { run } = bed;
  let [evenLooks, regionsBefore] = [0, 0];
  const isSettled = async (): Promise<boolean> => {
    const { stores } = await list(bed, 'stores');
    const { running = [], operators = [] } = await list(bed, 'pd', 'operators');
    const spreadOf = (name: 'bytes' | 'leaders'): number => {
      const all = stores.filter(({ state }) => state === 'up').map((store) => store[name]);
      const gap = Math.max(...all) - Math.min(...all);
      return name === 'leaders' && gap <= 1 ? 0 : (gap * all.length) / Math.max(1, sum(all));
    };
    const [size, leaders] = [spreadOf('bytes'), spreadOf('leaders')];
    run.report['size_differs'] = Number(size.toFixed(3));
    run.report['leaders_differ'] = Number(leaders.toFixed(3));
    run.progress(`MiB/leaders ${stores.map((s) => `${mibOf(s.bytes)}/${s.leaders}`).join(' ')}`);
    const regions = sum(stores.map((store) => store.leaders));
    const isBusy = [...running, ...operators].some(({ state }) => state === 'running');
    const isEven = Math.max(size, leaders) <= SHARE_MAX && !isBusy && regions === regionsBefore;
    [evenLooks, regionsBefore] = [isEven ? evenLooks + 1 : 0, regions];
    return evenLooks === EVEN_LOOKS;
  };
  await run.until('the stores are even', isSettled, { limitMs: SPREAD_MS_MAX, pollMs: LOOK_MS });
}

/**
 * Kills one store permanently, and waits until its replicas are replaced. That includes the minute for which PD waits
 * for the store.
 */
async function loseNode(bed: Testbed): Promise<void> {
  const dead = bed.cluster.stores.at(-1)!;
  await bed.cluster.end(dead, 'SIGKILL');
  const { id, bytes } = (await list(bed, 'stores')).stores.find(({ id }) => id === dead.storeId)!;
  bed.run.report['lost_mib'] = mibOf(bytes);
  const areWhole = async (): Promise<boolean> =>
    (await list(bed, 'regions')).regions.every(
      ({ peers }) => peers.filter((one) => one.store_id !== id && one.role === 'voter').length >= 3,
    );
  const patience = { limitMs: SPREAD_MS_MAX, pollMs: 1000 };
  await bed.run.until('every region has three voters', areWhole, patience);
}
