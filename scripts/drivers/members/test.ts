/**
 * The test of members.mjs: it starts the processes, injects the faults, and compares the database with the journals.
 */

import { readFileSync, statSync, truncateSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { HEAD_NAME } from '../../../src/base/member-site.js';
import { walName } from '../../../src/engine/files/file-names.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import type * as Library from '../../../src/index.js';
import { Head } from '../../../src/library/multi-process/head.js';
import {
  checkIndexes,
  checkRows,
  definePeople,
  withIndexes,
} from '../../../src/tools/sim/scenarios/members/defined-rounds.js';
import { THIS_BUILD } from '../../lib/cluster-plan.js';
import { check, checkEqual, percentiles, range, type Run } from '../chaos/run.js';
import { levelsOf, type Sample, sampleOf } from '../memory/levels.js';
import { Life } from './life.js';
import { ACCOUNTS, KINDS, OPENING_BALANCE, OPTIONS, type Position, transferOf } from './workload.js';

const MEMBERS = 4;
const POWER_CUTS = 3;
const STOP_MS_MIN = 300;
const STOP_MS_MAX = 1500;
const LEVEL_SECONDS_MIN = 300;
const CAN_STOP = process.platform !== 'win32';
const CAN_SAMPLE = process.platform === 'linux';
const LIBRARY = join(THIS_BUILD, 'entry/index.cjs');
const { open } = createRequire(import.meta.url)(LIBRARY) as typeof Library;

interface Settings {
  readonly seconds: number;
  readonly kills?: number;
  readonly rate: number;
  readonly every: number;
  readonly durability?: Library.Durability;
}

type Samples = Record<'member' | 'owner', Sample[]>;
type Fault = `${'kill' | 'stop'} ${'owner' | 'member'}`;

/** Each part of the run repeats its faults in this order, so that a short run has all of them. */
const TAKEOVERS: readonly Fault[] = ['kill owner', 'stop owner', 'kill member', 'kill owner', 'stop member'];
const ONE_OWNER: readonly Fault[] = ['kill member', 'stop member', 'kill member', 'stop owner'];

class Members {
  readonly workdir: string;
  /** All lives so far, and those that are running. */
  readonly lives: Life[] = [];
  readonly running: Life[] = [];
  readonly pauses = new Map<string, number[]>();
  readonly #run: Run;
  readonly #settings: Settings;
  readonly #program: string;

  constructor(run: Run, settings: Settings) {
    this.#run = run;
    this.#settings = settings;
    this.workdir = join(run.home, 'data');
    this.#program = join(run.home, 'member.mjs');
    const entryPoints = [join(THIS_BUILD, 'scripts/drivers/members/member.ts')];
    buildSync({
      entryPoints,
      outfile: this.#program,
      bundle: true,
      platform: 'node',
      format: 'esm',
    });
  }

  async start(watch: Position): Promise<Life> {
    const { home, settings } = this.#run;
    const number = this.lives.length;
    const life = new Life(this.#run, this.#program, {
      library: LIBRARY,
      workdir: this.workdir,
      journalPath: join(home, `journal-${number}.json`),
      seed: settings.seed,
      life: number,
      rate: this.#settings.rate,
      durability: this.#settings.durability,
      watch,
    });
    this.lives.push(life);
    await life.ready;
    this.running.push(life);
    return life;
  }

  /** Call it only while writes succeed. */
  owner(): Life {
    const { pid } = JSON.parse(readFileSync(join(this.workdir, 'LOCK'), 'utf8')) as { pid: number };
    const owner = this.running.find(({ child }) => child.pid === pid);
    check(owner !== undefined, () => `the lock names process ${pid}, which is no member`);
    return owner;
  }

  /** Injects faults for a time, but never kills `survivor`. `sample` is called after each fault. */
  async disturb(
    seconds: number,
    faults: readonly Fault[],
    survivor: Life | undefined,
    sample: () => void,
  ): Promise<void> {
    const run = this.#run;
    const endMs = performance.now() + 1000 * seconds;
    for (let i = 0; i < faults.length || performance.now() < endMs; i++) {
      const nextMs = performance.now() + 1000 * this.#settings.every;
      const fault = faults[i % faults.length]!;
      if (fault.startsWith('stop') && !CAN_STOP) continue;
      const owner = this.owner();
      const others = this.running.filter((life) => life !== owner && life !== survivor);
      const victim = fault.endsWith('owner') ? owner : run.random.pick(others);
      const bystanders = this.running.filter((life) => life !== victim);
      const name = victim === survivor && fault === 'kill owner' ? 'close owner' : fault;
      run.note(`${name}: life ${victim.plan.life}`);
      await this.#inject(name, victim);
      await this.#checkReads();
      await run.pause(nextMs - performance.now());
      const reports = await Promise.all(this.running.map((life) => life.ask({ name: 'report' })));
      const pauses = reports.filter((_, at) => bystanders.includes(this.running[at]!));
      const longestMs = Math.max(...pauses.map(({ pauseMs }) => pauseMs));
      this.pauses.set(name, [...(this.pauses.get(name) ?? []), longestMs]);
      sample();
    }
  }

  async #inject(name: Fault | 'close owner', victim: Life): Promise<void> {
    if (name === 'close owner') {
      await victim.ask({ name: 'reopen' });
    } else if (name.startsWith('stop')) {
      victim.child.kill('SIGSTOP');
      await this.#run.pause(this.#run.random.between(STOP_MS_MIN, STOP_MS_MAX));
      victim.child.kill('SIGCONT');
    } else {
      await victim.kill();
      this.running.splice(this.running.indexOf(victim), 1);
      await (await this.start(victim.journal().watch)).ask({ name: 'run' });
    }
  }

  /** Waits for a new write of each process, which all others must then see. */
  async #checkReads(): Promise<void> {
    for (const writer of this.running) {
      const key = `count:${writer.plan.life}`;
      const countOf = async (): Promise<number> => (await writer.ask({ name: 'read', key })).count;
      const before = await countOf();
      const count = await this.#run.until(`${key} grows`, async () => {
        const now = await countOf();
        return now > before && now;
      });
      const reads = await Promise.all(this.running.map((life) => life.ask({ name: 'read', key })));
      for (const { value } of reads) {
        check(value >= count, () => `stale read: ${key} is ${value} after ${count} was acknowledged`);
      }
    }
  }

  /** Starts new processes, and imitates a power cut while they write. Returns the bytes that the WAL has lost. */
  async cutPower(): Promise<number> {
    const started = this.running.splice(0).map((ended) => this.start(ended.journal().watch));
    for (const life of await Promise.all(started)) await life.ask({ name: 'run' });
    await this.#checkReads();
    await Promise.all(this.running.map((life) => life.kill()));
    const [head, file] = [new Head(), createNodeEnv().fs.open(join(this.workdir, HEAD_NAME), 'read')];
    head.read(file);
    file.close();
    // Without a reboot, recovery refuses a segment that has lost its end although it has a successor.
    if (head.synced.log !== head.activeLog) return 0;
    const wal = join(this.workdir, walName(head.synced.log));
    const lostBytes = statSync(wal).size - head.synced.end;
    truncateSync(wal, head.synced.end);
    return lostBytes;
  }

  /** Ends the writes, and ends each process when its watch has delivered everything. */
  async finish(): Promise<void> {
    await Promise.all(this.running.map((life) => life.ask({ name: 'rest' })));
    for (const life of this.running) {
      await this.#run.until(`the watch of life ${life.plan.life} is complete`, async () => {
        const { watched, value } = await life.ask({ name: 'read', key: 'total' });
        return watched === value;
      });
    }
    await Promise.all(this.running.map((life) => life.ask({ name: 'close' })));
    await Promise.all(this.running.map((life) => life.kill()));
  }
}

export async function test(run: Run, settings: Settings): Promise<void> {
  const members = new Members(run, settings);
  const db = await open(members.workdir, { ...OPTIONS, multiProcess: false });
  for (const account of range(ACCOUNTS)) await db.put(`account:${account}`, OPENING_BALANCE);
  await withIndexes(await definePeople(db));
  await db.close();
  await Promise.all(range(MEMBERS).map(() => members.start({ value: 0, token: undefined })));
  await Promise.all(members.running.map((life) => life.ask({ name: 'run' })));

  const samples: Samples = { member: [], owner: [] };
  if (settings.kills === undefined) await runBothParts(run, members, settings.seconds, samples);
  else await members.disturb(0, Array<Fault>(settings.kills).fill('kill owner'), undefined, () => undefined);
  await members.finish();
  run.progress('cutting the power');
  let lostBytes = 0;
  for (let i = 0; i < POWER_CUTS; i++) lostBytes += await members.cutPower();
  Object.assign(run.report, { bytes_lost_at_power_cuts: lostBytes });

  for (const [name, pauses] of members.pauses) run.table('pauses')[name] = percentiles(pauses);
  await checkTotals(run, members);
  const growing = samples.owner.length === 0 ? [] : reportLevels(run, samples);
  if (settings.seconds >= LEVEL_SECONDS_MIN) check(growing.length === 0, () => `still growing: ${growing.join(', ')}`);
}

async function runBothParts(run: Run, members: Members, seconds: number, samples: Samples): Promise<void> {
  const sample = (series: Sample[], { child }: Life): void => {
    if (CAN_SAMPLE) series.push(sampleOf(child.pid!, undefined));
  };
  const survivor = members.running.find((life) => life !== members.owner())!;
  run.progress('killing owners');
  await members.disturb((seconds * 2) / 3, TAKEOVERS, survivor, () => {
    // The owner's thread has its own heap and files.
    if (members.owner() !== survivor) sample(samples.member, survivor);
  });
  const owner = members.owner();
  run.progress('keeping one owner');
  await members.disturb(seconds / 3, ONE_OWNER, owner, () => {
    check(members.owner() === owner, () => 'a living owner has lost the database');
    sample(samples.owner, owner);
  });
}

async function checkTotals(run: Run, { workdir, lives }: Members): Promise<void> {
  const db = await open(workdir, { ...OPTIONS, multiProcess: false });
  const stored = (key: string): number => (db.get(key) as number | undefined) ?? 0;
  const balances = range(ACCOUNTS).map(() => OPENING_BALANCE);
  const sums = { transfers: 0, count: 0, share: 0, defined: 0 };
  const people = await definePeople(db);
  let inFlight = 0;
  for (const life of lives) {
    const { started, acknowledged, watch } = life.journal();
    check(watch.value <= stored('total'), () => `a watch has delivered the lost total ${watch.value}`);
    const number = life.plan.life;
    for (const kind of KINDS) {
      const [min, found, max] = [acknowledged[kind], stored(`${kind}:${number}`), started[kind]];
      check(min <= found && found <= max, () => `${kind}:${number} is ${found}, not ${min} to ${max}`);
      sums[kind] += found;
      inFlight += max - min;
    }
    const least = Math.max(acknowledged.defined, stored(`checkpoint:${number}`));
    checkRows(people, String(number), least, started.defined);
    sums.defined += acknowledged.defined;
    for (const i of range(stored(`transfers:${number}`))) {
      const { from, to, amount } = transferOf(run.settings.seed, number, i + 1);
      balances[from]! -= amount;
      balances[to]! += amount;
    }
  }
  checkEqual(
    range(ACCOUNTS).map((account) => stored(`account:${account}`)),
    balances,
    'the balances',
  );
  checkEqual(stored('total'), sums.share, 'the total');
  await checkIndexes(people);
  await db.close();
  Object.assign(run.report, {
    processes: lives.length,
    transfers: sums.transfers,
    increments: sums.count,
    watched_changes: sums.share,
    defined_writes: sums.defined,
    in_flight_at_kills: inFlight,
  });
  check(
    Object.values(sums).every((sum) => sum > lives.length),
    () => 'void: too few writes',
  );
}

/** Adds a table for each resource to the report, and returns the names of those that still grow. */
function reportLevels(run: Run, samples: Record<string, Sample[]>): string[] {
  return Object.entries(samples).flatMap(([name, series]) =>
    levelsOf(series).flatMap(({ resource, quarters, isLevel }) => {
      if (resource === 'disk_mib') return [];
      const cells = quarters.map((value, i) => [`quarter_${i + 1}`, Number(value.toFixed(1))] as const);
      run.table(resource)[name] = Object.fromEntries(cells);
      return isLevel ? [] : [`${resource} of the ${name}`];
    }),
  );
}
