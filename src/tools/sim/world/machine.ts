/**
 * A simulated machine: a disk, a clock, an address, and at most one process of ours. The process dies as a whole: its
 * calls, jobs, timers and connections end at once. The disk keeps what the kind of death leaves, and the next process
 * finds it.
 */

import { unreachable } from '../../../base/assert.js';
import type { Env, Log, LogFields, LogLevel } from '../../../base/env.js';
import type { Prng } from '../../../base/prng.js';
import { INLINE_HASHES } from '../../../env/node-hashes.js';
import type { StartJob } from '../../../env/workers/job-channel.js';
import { type CrashPolicy, KEEP_UNSYNCED } from '../env/mem-crash.js';
import { MemFs, type SimPlatform } from '../env/mem-fs.js';
import { SimExecutor, randomSteps } from '../env/sim-executor.js';
import type { NetHost, SimNet } from '../net/sim-net.js';
import { EVENT_KINDS } from './event-kind.js';
import { MachineClock, type TimeOfMachine } from './machine-clock.js';
import type { SimProcess } from './process.js';
import { type World, WORLD_START_MS } from './world.js';

export interface MachineOptions {
  /** Ahead of the world's time of day, milliseconds; may be negative. */
  readonly wallOffsetMs?: number;
  /** The clock drift in parts per million. */
  readonly driftPpm?: number;
  /**
   * The sync of a file or a directory takes `syncUs` microseconds plus up to `syncSpreadUs`. The defaults are 500
   * and 1500.
   */
  readonly syncUs?: number;
  readonly syncSpreadUs?: number;
  /** Starts background jobs. Absent if the machine's programs have none. */
  readonly startJob?: StartJob;
  /** The disk capacity. Default: unlimited. */
  readonly diskBytes?: number;
  /** Default: Linux. */
  readonly platform?: SimPlatform;
}

/** How a process dies: by a kill, or by a power loss, in which `policy` decides what unsynced data is lost. */
export type Death = { readonly kind: 'kill' } | { readonly kind: 'power'; readonly policy: CrashPolicy };

interface Running {
  readonly process: SimProcess;
  readonly executors: readonly SimExecutor[];
}

/** One in this many syncs takes up to SLOW_FACTOR times as long. */
const SLOW_ONE_IN = 50;
const SLOW_FACTOR = 40;
/** An asynchronous read takes READ_US, plus up to READ_SPREAD_US. */
const READ_US = 50;
const READ_SPREAD_US = 200;
/** On a slow disk, a read is delayed by this share of the delay of a sync, up to READ_DELAY_MS_MAX. */
const READ_DELAY_SHARE = 1 / 4;
const READ_DELAY_MS_MAX = 100;

export class Machine implements NetHost {
  readonly name: string;
  readonly address: string;
  readonly #world: World;
  readonly #net: SimNet;
  readonly #options: MachineOptions;
  readonly #random: Prng;
  readonly #readRandom: Prng;
  readonly #time: TimeOfMachine;
  #disk: MemFs;
  #running: Running | undefined;
  #isUp: boolean;
  #starts: number;
  /** The number of disk calls left until a scheduled crash, or 0 if none is scheduled. */
  #callsLeft: number;
  #death: { readonly death: Death; readonly onDeath: () => void } | undefined;
  /** The extra latency of a sync, in microseconds. */
  #syncDelayUs: number;
  /**
   * A sync failed: the system may have dropped pages that programs still see. The machine boots before the next
   * process.
   */
  #hasLostPages: boolean;

  constructor(world: World, net: SimNet, name: string, address: string, options: MachineOptions = {}) {
    this.name = name;
    this.address = address;
    this.#world = world;
    this.#net = net;
    this.#options = options;
    this.#random = world.random(`machine ${name}`);
    this.#readRandom = world.random(`reads of ${name}`);
    this.#time = {
      rate: 1 + (options.driftPpm ?? 0) / 1e6,
      wallStartMs: WORLD_START_MS + (options.wallOffsetMs ?? 0),
    };
    this.#disk = this.#emptyDisk();
    this.#running = undefined;
    this.#isUp = true;
    this.#starts = 0;
    this.#callsLeft = 0;
    this.#death = undefined;
    this.#syncDelayUs = 0;
    this.#hasLostPages = false;
    net.addHost(this);
    world.machines.push(this);
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  get process(): SimProcess | undefined {
    return this.#running?.process;
  }

  /** The disk as the running process sees it, or as the next process will find it. */
  get disk(): MemFs {
    return this.#disk;
  }

  /**
   * Starts a process; none may be running. `newEnv` creates a further Env for it, because closing a database closes its
   * Env's executor.
   */
  start(): { env: Env; process: SimProcess; newEnv: () => Env } {
    this.#isUp = true;
    const life = ++this.#starts;
    const name = `${this.name}#${life}`;
    const process = this.#world.createProcess(name);
    const random = this.#world.random(`process ${name}`);
    const clock = new MachineClock(this.#time, process, random, () => this.#world.nowUs);
    const disk = this.#disk;
    this.#watch(disk, process);
    const log = new StoryLog(this.#world, name);
    const { simulation } = this.#world;
    const encryption = this.#world.encryptionOf(name);
    const shared = {
      ...encryption,
      clock,
      random: this.#world.random(`program ${name}`),
      fs: disk,
      log,
      host: { bootId: disk.bootId, pid: 100 + disk.processCount, name: this.name },
      net: this.#net.netOf(process, this),
      hashes: INLINE_HASHES,
      ...(simulation && { simulation, failpoints: simulation }),
    };
    const executors: SimExecutor[] = [];
    const newEnv = (): Env => {
      const executor = new SimExecutor(
        this.#options.startJob ?? noJobs,
        { clock, fs: disk, log, ...encryption },
        randomSteps(random.u32(), 64),
      );
      executors.push(executor);
      return { ...shared, executor };
    };
    this.#running = { process, executors };
    return { env: newEnv(), process, newEnv };
  }

  /** Kills the process now. */
  die(death: Death): void {
    const running = this.#running;
    if (running === undefined) return;
    this.#running = undefined;
    this.#callsLeft = 0;
    const disk = this.#disk;
    const isPower = death.kind === 'power';
    // After a failed sync, programs would still read the dropped pages from the cache until a power cut removed them.
    // No program can defend against that, so the machine reboots.
    const isBooted = isPower || this.#hasLostPages;
    const policy = isPower ? death.policy : KEEP_UNSYNCED;
    this.#disk = isBooted ? disk.crashClone(policy) : disk.killClone();
    this.#hasLostPages = false;
    this.#isUp = !isPower;
    running.process.isDead = true;
    disk.halt();
    disk.onPendingSync = undefined;
    disk.onDirectorySync = undefined;
    disk.onHostSync = undefined;
    disk.onAsyncRead = undefined;
    for (const executor of running.executors) executor.abandon();
    this.#net.forget(running.process);
  }

  /** Kills the process at its `calls`-th mutating disk call from now, before that call has any effect. */
  dieAtCall(calls: number, death: Death, onDeath: () => void = () => undefined): void {
    this.#callsLeft = calls;
    this.#death = { death, onDeath };
  }

  cancelDeath(): void {
    this.#callsLeft = 0;
  }

  /**
   * From now on syncs take up to `ms` longer, and reads are slow too. A blocking read takes no simulated time, but the
   * engine counts it as slow and turns to asynchronous reads, which do take time.
   */
  delaySyncs(ms: number): void {
    this.#syncDelayUs = ms * 1000;
    this.#disk.simulatedReadMs = this.#readDelayMs;
  }

  get #readDelayMs(): number {
    return Math.min((READ_DELAY_SHARE * this.#syncDelayUs) / 1000, READ_DELAY_MS_MAX);
  }

  /** The next sync fails, and some of what it should have written is lost. */
  failSync(): void {
    this.#disk.injectFault({ op: 'sync', errno: 'EIO' });
    this.#hasLostPages = true;
  }

  /** Everything on the disk is gone. The machine gets `image`, or an empty disk. Requires that no process runs. */
  replaceDisk(image?: MemFs): void {
    this.#disk = image ?? this.#emptyDisk();
    this.#hasLostPages = false;
  }

  /** Sets the clock forward or back. */
  jumpClock(ms: number): void {
    this.#time.wallStartMs += ms;
  }

  #emptyDisk(): MemFs {
    const { diskBytes, platform } = this.#options;
    return new MemFs({
      seed: this.#random.u32(),
      nowMs: () => WORLD_START_MS + Math.floor(this.#world.nowUs / 1000),
      syncMode: 'manual',
      ...platform,
      ...(diskBytes === undefined ? {} : { capacity: diskBytes }),
    });
  }

  #watch(disk: MemFs, process: SimProcess): void {
    disk.onPendingSync = (pending) => this.#endLater(() => pending.complete());
    disk.onDirectorySync = (complete) => this.#endLater(complete);
    disk.simulatedReadMs = this.#readDelayMs;
    disk.onAsyncRead = (complete) => {
      const us = READ_US + this.#readRandom.below(READ_SPREAD_US + Math.ceil(1000 * this.#readDelayMs));
      process.post(us, EVENT_KINDS.disk, complete);
    };
    disk.onOperation = (operation, when) => {
      if (when !== 'before' || process.isDead) return;
      this.#world.trace.mix(operation.offset * 16 + operation.op.length);
      this.#world.trace.mix(operation.bytes + process.id * 65_536);
      if (this.#callsLeft > 0 && --this.#callsLeft === 0 && this.#death !== undefined) {
        const { death, onDeath } = this.#death;
        this.#world.note(`${process.name} dies before ${operation.op} ${operation.path}: ${death.kind}`);
        this.die(death);
        onDeath();
      }
    };
  }

  #endLater(complete: () => void): void {
    const { syncUs = 500, syncSpreadUs = 1500 } = this.#options;
    let us = syncUs + this.#random.below(syncSpreadUs + 1);
    if (this.#random.below(SLOW_ONE_IN) === 0) us *= 1 + this.#random.below(SLOW_FACTOR);
    if (this.#syncDelayUs > 0) us += this.#random.below(this.#syncDelayUs);
    this.#running?.process.post(us, EVENT_KINDS.sync, complete);
  }
}

/** Writes a program's log lines into the trace. */
export class StoryLog implements Log {
  readonly #world: World;
  readonly #name: string;

  constructor(world: World, name: string) {
    this.#world = world;
    this.#name = name;
  }

  write(level: LogLevel, event: string, fields: LogFields = {}): void {
    if (level === 'debug') return;
    this.#world.note(`${this.#name} ${level} ${event} ${JSON.stringify(fields)}`);
  }
}

const noJobs: StartJob = () => unreachable('machine: a job was run, pass startJob');
