/**
 * Runs a program on a database in a simulated environment, and compares every result with the expected one. Jobs
 * advance between the steps, in slices that the run's seed determines. Only the program advances wall time.
 *
 * The buffers that are passed to writes or returned by reads are overwritten as soon as the contract allows. This
 * exposes a database that retains or shares them.
 */

import type { BatchInput } from '../../src/base/arguments/types.js';
import type { Prng } from '../../src/base/prng.js';
import { Prng as Random } from '../../src/base/prng.js';
import { type Db, openDb } from '../../src/engine/db.js';
import { TableWriter } from '../../src/engine/external/table-writer.js';
import { startJob } from '../../src/engine/jobs.js';
import { FAMILY_SYSTEM } from '../../src/engine/key.js';
import type { Durability, OpenOptions } from '../../src/engine/options.js';
import type { Snapshot } from '../../src/engine/read-state/snapshot.js';
import type { DbIterator } from '../../src/engine/read/db-iterator.js';
import { OwnedRows, type Row } from '../../src/engine/read/row.js';
import type { Scan } from '../../src/engine/read/scan.js';
import type { ReadOptions } from '../../src/engine/requests.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { SIM_START_MS, SimClock } from '../../src/tools/sim/env/sim-clock.js';
import { createSimEnv, type SimEnv } from '../../src/tools/sim/env/sim-env.js';
import { randomSteps } from '../../src/tools/sim/env/sim-executor.js';
import { forbidHostSyncs } from '../support/host-syncs.js';
import { MODEL_FAMILIES } from '../support/model.js';
import { type Answer, keyOf, moved, textOf, textOfRows, textOfStored } from './answers.js';
import { type Burst, DbTransactions } from './db-transactions.js';
import { ModelRun } from './model-run.js';
import { drawOptions, hasShortHistory, SKIP_HOOKS } from './option-sets.js';
import { type Program, type ReadSpec, type ScanSpec, type Step, valueText, type WriteSpec } from './program.js';
import { MemberProcess } from './through-member.js';
import { isTransactionStep } from './transaction-steps.js';

const WORKDIR = '/db';
/** The number of event loop turns after which a call is considered to hang. */
const TURNS_MAX = 100_000;
/** Timers fire once a call has been pending for this many turns. */
const WAIT_TURNS_MAX = 50;

/** Describes a failure and the step at which it occurred. */
export interface Failure {
  readonly stepIndex: number;
  readonly message: string;
  /** The options that were in force. */
  readonly options: OpenOptions;
}

/** A clock whose wall time does not advance when timers fire. */
class ProgramClock extends SimClock {
  readonly #wallMs: () => number;

  constructor(wallMs: () => number) {
    super();
    this.#wallMs = wallMs;
  }

  override nowMs(): number {
    return this.#wallMs();
  }
}

/**
 * Runs the program with option set `run`, and calls `onStep` before each step. With `isMember`, it opens the database
 * with `multiProcess`. Returns undefined if all results were as expected.
 */
export async function runProgram(
  program: Program,
  run: number,
  onStep: (step: number) => void = () => undefined,
  isMember = false,
): Promise<Failure | undefined> {
  const model = new ModelRun(isMember);
  const dbRun = new DbRun(program.seed, run, model);
  let stepIndex = 0;
  try {
    await dbRun.start();
    for (; stepIndex < program.steps.length; stepIndex++) {
      onStep(stepIndex);
      const step = program.steps[stepIndex] as Step;
      // The other runs keep their caches cold.
      if (run % 2 === 1 && stepIndex % 4 === 0) dbRun.learnDeadRanges(stepIndex % 8 === 0);
      const answer = await dbRun.answer(step);
      const difference = model.judge(step)(answer);
      if (difference !== undefined) return dbRun.failure(stepIndex, difference);
    }
    await dbRun.end();
    return undefined;
  } catch (error) {
    return dbRun.failure(stepIndex, error instanceof Error ? describeError(error) : String(error));
  } finally {
    dbRun.abandon();
  }
}

class DbRun {
  readonly #seed: number;
  readonly #run: number;
  readonly #random: Prng;
  #nowMs: number;
  /** How far the wall clock is ahead of the program's time. */
  #leadMs = 0;
  #opening: number;
  #options: OpenOptions;
  #env!: SimEnv;
  #db!: Db;
  #member: MemberProcess | undefined;
  readonly #snapshots: Map<number, Snapshot>;
  readonly #scans: Map<number, Scan>;
  readonly #iterators: Map<number, DbIterator>;
  readonly #transactions: DbTransactions;
  /** A read-only process on the same disk. */
  #reader: Db | undefined;
  /** The model of this run, which is one step behind. Only its write count is used. */
  readonly #model: ModelRun;
  /** The sequence number up to which writes must survive a power loss. */
  #durableSeq: number;
  /** True if all writes up to the end of this step survive a power loss. The model sees the step only at its end. */
  #isStepDurable: boolean;
  /** Maintenance calls that were not awaited. */
  #pending: Promise<unknown>[];
  #ingests: number;
  #pointReads: number;

  constructor(seed: number, run: number, model: ModelRun) {
    this.#seed = seed;
    this.#run = run;
    this.#random = new Random(seed * 7 + run);
    this.#nowMs = SIM_START_MS;
    this.#opening = 0;
    this.#options = {};
    this.#snapshots = new Map();
    this.#scans = new Map();
    this.#iterators = new Map();
    this.#transactions = new DbTransactions(this.#transactionsHost());
    this.#reader = undefined;
    this.#model = model;
    this.#durableSeq = 0;
    this.#isStepDurable = false;
    this.#pending = [];
    this.#ingests = 0;
    this.#pointReads = 0;
  }

  async start(): Promise<void> {
    this.#options = drawOptions(this.#seed, this.#run, 0);
    await this.#open(undefined);
  }

  failure(stepIndex: number, message: string): Failure {
    return { stepIndex, message, options: this.#options };
  }

  async end(): Promise<void> {
    await this.#settlePending();
    await this.#reader?.close();
    await this.#settle(this.#db.close(), 'close');
    await this.#checkAfterClose();
  }

  /** Scans everything, so that the next steps meet known dead ranges. */
  learnDeadRanges(reverse: boolean): void {
    for (const columnFamily of MODEL_FAMILIES) Array.from(this.#db.scan({ columnFamily, reverse, keysOnly: true }));
  }

  /** Stops all activity of this run. */
  abandon(): void {
    this.#env.fs.halt();
    this.#env.executor.abandon();
    this.#member?.abandon();
  }

  async answer(step: Step): Promise<Answer> {
    const db = this.#db;
    if (this.#isStepDurable) this.#durableSeq = this.#model.seq;
    this.#isStepDurable = false;
    if (isTransactionStep(step)) return this.#transactions.answer(step);
    switch (step.op) {
      case 'write':
        await this.#settle(this.#call([step.write], step.durability), step.op);
        return this.#noteDurable([step.write], step.durability);
      case 'batch':
        await this.#settle(this.#batch(step.writes, step.durability), step.op);
        return this.#noteDurable(step.writes, step.durability);
      case 'burst': {
        const calls = step.calls.map((writes) => this.#call(writes, step.durability));
        await this.#settle(Promise.all(calls), step.op);
        return this.#noteDurable(step.calls.flat(), step.durability);
      }
      case 'race':
        return this.#race(step);
      case 'ingest':
        return this.#ingest(step);
      case 'openSnapshot':
        this.#snapshots.get(step.slot)?.close();
        this.#snapshots.set(step.slot, db.snapshot());
        return undefined;
      case 'closeSnapshot':
        this.#snapshots.get(step.slot)?.close();
        this.#snapshots.delete(step.slot);
        return undefined;
      case 'openScan': {
        const scan = this.#scan(step.scan);
        if (scan === undefined) return undefined;
        this.#scans.get(step.slot)?.close();
        this.#scans.set(step.slot, scan);
        return undefined;
      }
      case 'closeScan':
        this.#scans.get(step.slot)?.close();
        this.#scans.delete(step.slot);
        return undefined;
      case 'openIterator': {
        const iterator = this.#iterator(step.scan);
        if (iterator === undefined) return undefined;
        this.#iterators.get(step.slot)?.close();
        this.#iterators.set(step.slot, iterator);
        return undefined;
      }
      case 'closeIterator':
        this.#iterators.get(step.slot)?.close();
        this.#iterators.delete(step.slot);
        return undefined;
      case 'openReader':
      case 'refreshReader':
      case 'readReader':
      case 'checkReader':
      case 'closeReader':
        return this.#follow(step);
      case 'maintain': {
        const work = this.#maintain(step);
        if (step.isAwaited) {
          await this.#settle(work, step.what);
          if (step.what === 'sync' || step.what === 'flush') this.#durableSeq = this.#model.seq;
          return undefined;
        }
        work.catch(() => undefined); // #settlePending reports the failure.
        this.#pending.push(work);
        return undefined;
      }
      case 'turns':
        await this.#turns(step.count);
        return undefined;
      case 'advance':
        this.#nowMs += step.ms;
        return undefined;
      case 'reopen':
        return this.#reopen(step);
      default:
        return this.#query(step);
    }
  }

  async #query(
    step: Extract<
      Step,
      {
        op: 'get' | 'has' | 'getMany' | 'scan' | 'readScan' | 'moveIterator' | 'storedEntries' | 'checkAll';
      }
    >,
  ): Promise<Answer> {
    const db = this.#db;
    switch (step.op) {
      case 'readScan': {
        const scan = this.#scans.get(step.slot);
        return scan === undefined ? undefined : textOfRows(scan.take(step.count));
      }
      case 'scan': {
        const scan = this.#scan(step.scan, step.way === 'iterate');
        if (scan === undefined) return undefined;
        if (step.way !== 'iterate' && this.#run % 2 === 0) {
          // Like the text encodings, this maker only borrows the values from the value log.
          const owned = new OwnedRows(db.parts.memory);
          scan.decodeWith({ rowOf: (bytes, value) => owned.rowOf(bytes, value?.slice()) });
        }
        if (step.way === 'take') return textOfRows(scan.take(Number.POSITIVE_INFINITY));
        if (step.way === 'iterate') return Array.from(scan, (row) => textOfRows([row])).flat();
        const rows: Row[] = [];
        for await (const row of scan) rows.push(row);
        return textOfRows(rows);
      }
      case 'moveIterator': {
        const iterator = this.#iterators.get(step.slot);
        return iterator && step.moves.flatMap((one) => moved(iterator, one));
      }
      case 'storedEntries':
        return [...db.storedEntries()]
          .filter(({ family }) => !this.#model.isMember || family !== FAMILY_SYSTEM)
          .flatMap(textOfStored);
      case 'checkAll':
        return everything(db);
      default: {
        const read = this.#read(step.read);
        if (read === undefined) return undefined;
        if (step.op === 'has') return [String(db.has(keyOf(step.key), read))];
        // The reads of a program alternate between both forms, and the runs of a program start with different ones.
        const isAsync = (this.#run + this.#pointReads++) % 2 === 1;
        if (step.op === 'get') {
          const [key, reuse] = [keyOf(step.key), step.key.length % 3 !== 0];
          if (isAsync) return [textOf(await db.getAsync(key, read))];
          return [textOf(db.get(key, { ...read, reuse }))];
        }
        const keys = step.keys.map(keyOf);
        return (isAsync ? await db.getManyAsync(keys, read) : db.getMany(keys, read)).map(textOf);
      }
    }
  }

  /** An ingest is durable, and makes all earlier writes durable too. */
  async #ingest(step: Extract<Step, { op: 'ingest' }>): Promise<undefined> {
    const { move, verify, tableBytes, writes } = step;
    const name = `t${++this.#ingests}`;
    const writer = new TableWriter(this.#env, '/in', { name, tableBytes });
    for (const write of writes) {
      const options = { columnFamily: write.family };
      if (write.type === 'deleteRange') {
        writer.deleteRange(keyOf(write.start), keyOf(write.end), options);
      } else if (write.type === 'del') {
        writer.del(keyOf(write.key), options);
      } else {
        const value = Buffer.from(valueText(write.value), 'latin1');
        writer.put(keyOf(write.key), value, { ...options, ...this.#expiry(write) });
        value.fill(0xdb);
      }
    }
    const tables = await this.#settle(writer.finish(), 'finish');
    const files = tables.map(({ file }) => file);
    await this.#settle(this.#db.ingest(files, { move, verify }), step.op);
    this.#durableSeq = this.#model.seqAfterIngest(writes);
    return undefined;
  }

  /** Issues one write or a batch without waiting for it. */
  #call(writes: readonly WriteSpec[], durability: Durability | undefined): Promise<undefined> {
    const write = writes[0];
    if (write === undefined || writes.length > 1) return this.#batch(writes, durability);
    const options = {
      ...(write.family === 'default' ? {} : { columnFamily: write.family }),
      ...(write.version === 0 ? {} : { version: write.version }),
      ...(durability === undefined ? {} : { durability }),
    };
    if (write.type === 'deleteRange') {
      return done(this.#db.deleteRange(keyOf(write.start), keyOf(write.end), options));
    }
    const key = keyOf(write.key);
    if (write.type === 'del') return done(this.#db.del(key, options));
    const value = Buffer.from(valueText(write.value), 'latin1');
    const work = this.#db.put(key, value, { ...options, ...this.#expiry(write) });
    // Both are copied before the call returns.
    if (typeof key !== 'string') key.fill(0xdb);
    value.fill(0xdb);
    return done(work);
  }

  #batch(writes: readonly WriteSpec[], durability: Durability | undefined): Promise<undefined> {
    const operations = writes.map((write): BatchInput => {
      const { type, family, version } = write;
      const common = { columnFamily: family, ...(version === 0 ? {} : { version }) };
      if (type === 'deleteRange') {
        return { type, start: keyOf(write.start), end: keyOf(write.end), ...common };
      }
      if (type === 'del') return { type, key: keyOf(write.key), ...common };
      const value = Buffer.from(valueText(write.value), 'latin1');
      return { type, key: keyOf(write.key), value, ...common, ...this.#expiry(write) };
    });
    const options = durability === undefined ? {} : { durability };
    const done = this.#db.batch(operations, options);
    for (const operation of operations) {
      if (operation.type === 'put') (operation.value as Buffer).fill(0xdb);
    }
    return done.then(() => undefined);
  }

  #expiry(write: Extract<WriteSpec, { type: 'put' }>): { ttlMs?: number; expiresAt?: number } {
    if (write.expiresIn === 0) return {};
    if (write.isAbsolute) return { expiresAt: this.#nowMs + write.expiresIn };
    return { ttlMs: write.expiresIn };
  }

  #read(spec: ReadSpec): ReadOptions | undefined {
    const snapshot = this.#snapshots.get(spec.snapshot);
    if (spec.snapshot >= 0 && snapshot === undefined) return undefined;
    return {
      ...(spec.family === 'default' ? {} : { columnFamily: spec.family }),
      ...(snapshot === undefined ? {} : { snapshot }),
      ...(spec.version === 0 ? {} : { version: spec.version }),
    };
  }

  #scan(spec: ScanSpec, reuse = false): Scan | undefined {
    const read = this.#read(spec);
    if (read === undefined) return undefined;
    const bounds = Object.entries(spec.range).map(([name, key]) => [name, keyOf(key as string)] as const);
    return this.#db.scan({
      ...read,
      ...Object.fromEntries(bounds),
      reverse: spec.reverse,
      keysOnly: spec.keysOnly,
      reuse,
      ...(spec.limit < 0 ? {} : { limit: spec.limit }),
    });
  }

  #iterator(spec: ScanSpec): DbIterator | undefined {
    const read = this.#read(spec);
    if (read === undefined) return undefined;
    const bounds = Object.entries(spec.range).map(([name, key]) => [name, keyOf(key as string)] as const);
    return this.#db.iterator({ ...read, ...Object.fromEntries(bounds) });
  }

  /** Records the durability of acknowledged writes that the model has not seen yet. */
  #noteDurable(writes: readonly { version: number }[], durability = this.#options.durability): undefined {
    if (durability === 'disk') this.#durableSeq = this.#model.seqAfter(writes);
    return undefined;
  }

  async #race(step: Extract<Step, { op: 'race' }>): Promise<Answer> {
    const keys = step.keys.map(keyOf);
    const burst = this.#issue(step.calls, step.durability);
    const answer: (string | null)[] = [];
    const look = (): void => {
      const values = this.#db.getMany(keys, { columnFamily: step.family });
      answer.push(String(burst.acknowledged), ...values.map(textOf));
    };
    look();
    for (let i = 0; i < step.turns; i++) {
      await (i % 2 === 0 ? Promise.resolve() : this.#env.clock.nextTurn());
      look();
    }
    await this.#settle(burst.all, step.op);
    look();
    this.#noteDurable(step.calls.flat(), step.durability);
    return answer;
  }

  #transactionsHost(): ConstructorParameters<typeof DbTransactions>[0] {
    const db = (): Db => this.#db;
    return {
      get db() {
        return db();
      },
      issue: (calls, durability) => this.#issue(calls, durability),
      expiry: (write) => this.#expiry(write),
      turns: (count) => this.#turns(count),
      settle: (work, what) => this.#settle(work, what),
      noteWritten: (durability = this.#options.durability) => {
        this.#isStepDurable = durability === 'disk';
      },
    };
  }

  async #turns(count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.#env.clock.nextTurn();
  }

  #issue(calls: readonly (readonly WriteSpec[])[], durability: Durability | undefined): Burst {
    const issued = calls.map((writes) => this.#call(writes, durability));
    return this.#burst(issued, calls);
  }

  /** Tracks a burst of writes. `calls` lists what each promise writes. */
  #burst(issued: readonly Promise<unknown>[], calls: readonly (readonly unknown[])[]): Burst {
    const burst = { acknowledged: 0, all: Promise.all(issued) };
    burst.all.catch(() => undefined); // The crash may come first.
    issued.forEach((call, i) => {
      // An empty batch resolves without waiting for earlier writes.
      if (calls[i]?.length === 0) return;
      const note = (): void => {
        burst.acknowledged = Math.max(burst.acknowledged, i + 1);
      };
      call.then(note, () => undefined);
    });
    return burst;
  }

  async #follow(
    step: Extract<Step, { op: 'openReader' | 'refreshReader' | 'readReader' | 'checkReader' | 'closeReader' }>,
  ): Promise<Answer> {
    if (step.op === 'openReader') {
      await this.#reader?.close();
      const { fs, clock, host } = this.#env;
      const env = {
        ...createSimEnv(this.#random.u32(), fs, { startJob, clock }),
        host,
        simulation: SKIP_HOOKS,
      };
      const open = openDb(env, WORKDIR, { ...this.#options, readOnly: true });
      this.#reader = await this.#settle(open, step.op);
      return undefined;
    }
    const reader = this.#reader;
    if (reader === undefined) return undefined;
    switch (step.op) {
      case 'refreshReader':
        reader.refresh();
        return undefined;
      case 'readReader':
        return reader.getMany(step.keys.map(keyOf), { columnFamily: step.family }).map(textOf);
      case 'checkReader':
        return everything(reader);
      case 'closeReader':
        this.#reader = undefined;
        await this.#settle(reader.close(), step.op);
        return undefined;
    }
  }

  async #maintain(step: Extract<Step, { op: 'maintain' }>): Promise<undefined> {
    const db = this.#db;
    if (step.what === 'flush') await db.flush();
    else if (step.what === 'compact') await db.compact();
    else if (step.what === 'sync') await db.sync();
    else await db.collectValueLog({ ratio: step.ratio / 100 });
    return undefined;
  }

  /** Returns how many writes must have survived, how many did, the batch that was being committed, and all rows. */
  async #reopen(step: Extract<Step, { op: 'reopen' }>): Promise<Answer> {
    const { how, isChanged } = step;
    this.#snapshots.clear();
    this.#scans.clear();
    this.#iterators.clear();
    let promised = this.#model.seq;
    let order: string | null = null;
    let disk = this.#env.fs;
    if (how === 'close') {
      await this.#settlePending();
      await this.#settle(this.#db.close(), 'close');
    } else {
      ({ promised, order } = await this.#crash(step));
      disk = how === 'kill' ? disk.killClone() : disk.crashClone({ seed: this.#random.u32() });
      this.#pending = [];
      this.#reader = undefined;
      // A real crash would free the windows of the open scans. Without them, later programs would not scan in place.
      for (const hold of [...this.#db.parts.holds]) hold.release();
      this.abandon();
    }
    this.#transactions.clear();
    this.#opening++;
    if (isChanged) this.#options = drawOptions(this.#seed, this.#run, this.#opening);
    await (this.#opening % 3 === 1 ? this.#openWithFastClock(disk) : this.#open(disk));
    const snapshot = this.#db.snapshot();
    const found = snapshot.seq;
    snapshot.close();
    // Everything that an open has recovered is durable once the open completes.
    this.#durableSeq = found;
    return [String(promised), String(found), order, ...everything(this.#db)];
  }

  /** Runs the calls that precede a crash. `promised` is the number of writes that must survive it. */
  async #crash(step: Extract<Step, { op: 'reopen' }>): Promise<{ promised: number; order: string | null }> {
    const { how, turns } = step;
    if (how === 'power') {
      await this.#settle(this.#db.sync(), 'sync');
      return { promised: this.#model.seq, order: null };
    }
    const commit = this.#startCommit(step.commit);
    const issued: Promise<unknown>[] = commit === undefined ? [] : [commit.done];
    const written = commit === undefined ? step.calls : [commit.writes, ...step.calls];
    for (const writes of step.calls) issued.push(this.#call(writes, undefined));
    const burst = this.#burst(issued, written);
    await this.#turns(turns);
    const acknowledged = written.slice(0, burst.acknowledged).flat();
    if (how === 'cut' && acknowledged.length > 0) this.#noteDurable(acknowledged);
    const promised = how === 'kill' ? this.#model.seqAfter(acknowledged) : this.#durableSeq;
    return { promised, order: commit?.order ?? null };
  }

  /** Starts a commit whose result the crash will hide, but only if the commit is certain to succeed. */
  #startCommit(slot: number): ReturnType<DbTransactions['commit']> | undefined {
    const isSure = this.#model.forecast(slot) === 'commit' && !hasShortHistory(this.#options);
    return isSure ? this.#transactions.commit(slot, undefined) : undefined;
  }

  async #open(disk: MemFs | undefined): Promise<void> {
    const clock = new ProgramClock(() => this.#nowMs + this.#leadMs);
    const seed = this.#random.u32();
    const options = { startJob, clock, policy: randomSteps(seed, 1 + this.#random.below(8)) };
    const { isMember, receipts } = this.#model;
    this.#member = isMember ? new MemberProcess(seed, disk, options, receipts) : undefined;
    this.#env = this.#member?.env ?? {
      ...createSimEnv(seed, disk, options),
      simulation: SKIP_HOOKS,
    };
    forbidHostSyncs(this.#env.fs);
    const opened = this.#member?.open(WORKDIR, this.#options) ?? openDb(this.#env, WORKDIR, this.#options);
    this.#db = await this.#settle(opened, 'open');
  }

  /**
   * The clock is corrected before the first read, and the background work must have dropped nothing that is still live
   * then.
   */
  async #openWithFastClock(disk: MemFs): Promise<void> {
    this.#leadMs = 3_000_000;
    await this.#open(disk);
    await this.#settle(this.#db.settle(), 'settle');
    this.#leadMs = 0;
    await this.#settle(this.#db.settle(), 'settle');
  }

  async #settlePending(): Promise<void> {
    const pending = this.#pending;
    this.#pending = [];
    for (const work of pending) await this.#settle(work, 'maintenance');
  }

  /** Checks that calls on a closed database fail. */
  async #checkAfterClose(): Promise<void> {
    await this.#db.put('a', 'b').then(
      () => Promise.reject(new Error('put succeeds after close')),
      () => undefined,
    );
    const pinned = this.#env.executor.inspect().filter(({ jobs }) => jobs > 0);
    if (pinned.length > 0) throw new Error(`jobs run after close: ${JSON.stringify(pinned)}`);
  }

  /** Waits for `work`, and fires timers if nothing else happens. @throws if it takes too long */
  async #settle<T>(work: Promise<T>, what: string): Promise<T> {
    let isSettled = false;
    const note = (): void => {
      isSettled = true;
    };
    work.then(note, note);
    for (let i = 0; i < 4 && !isSettled; i++) await Promise.resolve();
    const { clock } = this.#env;
    for (let turn = 1; !isSettled; turn++) {
      if (turn > TURNS_MAX) throw new Error(`${what} hangs`);
      await clock.nextTurn();
      if (turn % WAIT_TURNS_MAX === 0 && !isSettled) clock.advance(1000);
    }
    return work;
  }
}

/** Reads all rows of all families in both directions, and then key by key. */
function everything(db: Db): (string | null)[] {
  return MODEL_FAMILIES.flatMap((columnFamily) => {
    const rows = [...db.scan({ columnFamily })];
    const keys = rows.map((row) => row.key.slice());
    const forward = textOfRows(rows);
    const backward = textOfRows([...db.scan({ columnFamily, reverse: true })]);
    const values = db.getMany(keys, { columnFamily }).map(textOf);
    return [...forward, ...backward, ...values];
  });
}

async function done(work: Promise<void>): Promise<undefined> {
  await work;
  return undefined;
}

function describeError(error: Error): string {
  const cause = error.cause instanceof Error ? `\n  caused by ${describeError(error.cause)}` : '';
  return `${error.stack ?? error.message}${cause}`;
}
