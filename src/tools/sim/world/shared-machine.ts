/**
 * A simulated machine on which several processes share one disk, for the members of a database
 * (src/library/multi-process). The thread in which a member runs the owner has its own events. It dies with its
 * process, but it keeps running while the member's own thread is blocked.
 *
 * A *step* of an owner is a change of the disk, or a message that it sends. `onStep` is called before each, and may
 * kill the owner there.
 */

import type { Connection, Env, MemberSite, Net, OwnerSite } from '../../../base/env.js';
import { errorToPlain, NokvError } from '../../../base/errors.js';
import { VERSIONS } from '../../../base/features.js';
import { HEAD_NAME, type OwnerNotice, type OwnerStart, type OwnerThread } from '../../../base/member-site.js';
import type { Prng } from '../../../base/prng.js';
import { startJob } from '../../../engine/jobs.js';
import { NodeAsyncContext } from '../../../env/node-async-context.js';
import { runOwner } from '../../../library/multi-process/owner/owner.js';
import type { CrashPolicy } from '../env/mem-crash.js';
import { MemFs, type SimPlatform } from '../env/mem-fs.js';
import { ProcessFs, type SyncStalls } from '../env/process-fs.js';
import { SimExecutor, randomSteps } from '../env/sim-executor.js';
import type { NetHost, SimNet } from '../net/sim-net.js';
import { blockingSync, type Violation } from '../violation.js';
import { EVENT_KINDS } from './event-kind.js';
import { MachineClock } from './machine-clock.js';
import { StoryLog } from './machine.js';
import { simTransport } from './member-transport.js';
import type { SimProcess } from './process.js';
import { type World, WORLD_START_MS } from './world.js';

const THREAD_KILLED = 'Cannot own the database: its thread was killed';
/** A thread takes up to this long to start, and its messages to and from its process take up to NOTICE_US. */
const START_US_MAX = 40_000;
const NOTICE_US = 100;

/** True for the error with which `killOwner` ends a thread. The `open` or `close` of that process may fail with it. */
export const isThreadKilled = (error: unknown): boolean =>
  error instanceof NokvError && error.message === THREAD_KILLED;

export interface Thread {
  readonly process: SimProcess;
  readonly env: Env & {
    readonly fs: ProcessFs;
    readonly executor: SimExecutor;
    readonly net: Net;
  };
}

/** A process. `owner` is the thread that it has started to compete for the workdir. */
export interface Program extends Thread {
  owner: (Thread & { readonly end: (error: unknown) => void }) | undefined;
}

export class SharedMachine implements NetHost {
  /** The protocol version of the owners that start from now on. By default, some imitate the previous release. */
  ownerVersion: number | undefined = undefined;
  readonly address = '10.0.9.1';
  readonly isUp = true;
  readonly programs = new Set<Program>();
  disk: MemFs;
  /** A sync takes up to this many microseconds. */
  syncUsMax: number;
  /** Applies to every sync of a file or a directory. Set it before the first process starts. */
  stalls: SyncStalls | undefined = undefined;
  onStep: (host: Program, what: string) => void = () => undefined;
  /** Called when an owner begins to listen. */
  onOwner: () => void = () => undefined;
  /** Called when an owner's thread fails by itself. */
  onFailure: (error: unknown) => void = () => undefined;
  /** Called after a sync that has blocked the thread of an application or an owner. */
  onViolation: (violation: Violation) => void = () => undefined;
  readonly #world: World;
  readonly #net: SimNet;
  readonly #random: Prng;
  readonly #announced = new Set<SimProcess>();
  #starts = 0;

  constructor(world: World, net: SimNet, syncUsMax: number, platform: SimPlatform = {}) {
    this.#world = world;
    this.#net = net;
    this.#random = world.random('shared machine');
    this.syncUsMax = syncUsMax;
    const nowMs = (): number => this.nowMs;
    this.disk = this.#mount(new MemFs({ seed: this.#random.u32(), nowMs, syncMode: 'manual', ...platform }));
    net.addHost(this);
    world.machines.push(this);
  }

  /** The wall time. */
  get nowMs(): number {
    return WORLD_START_MS + Math.floor(this.#world.nowUs / 1000);
  }

  /** The process whose thread holds the workdir's lock. */
  get host(): Program | undefined {
    return [...this.programs].find(({ owner }) => owner !== undefined && owner.env.fs.locks.size > 0);
  }

  /** Starts a process whose Env can open a workdir with `multiProcess`. */
  start(name: string): Program {
    const { process, env } = this.#newThread(name);
    const memberSite = (workdir: string): Promise<MemberSite> => Promise.resolve(this.#memberSite(program, workdir));
    const asyncContext = new NodeAsyncContext();
    const program: Program = {
      process,
      env: { memberSite, asyncContext, ...env },
      owner: undefined,
    };
    this.programs.add(program);
    return program;
  }

  kill(program: Program): void {
    this.programs.delete(program);
    this.#end(program);
    if (program.owner !== undefined) this.#end(program.owner);
  }

  /** Ends only the owner's thread of a process, as a lack of memory does. */
  killOwner({ owner }: Program): void {
    owner?.end(new NokvError('NOKV_IO', THREAD_KILLED));
  }

  /** Kills all processes. The next ones find what `policy` leaves of the unsynced data. */
  cutPower(policy: CrashPolicy): void {
    const left = this.disk.crashClone(policy);
    for (const program of this.programs) this.kill(program);
    this.disk = this.#mount(left);
  }

  #mount(disk: MemFs): MemFs {
    const world = this.#world;
    const endLater = (complete: () => void): void => {
      const atUs = world.nowUs + 1 + this.#random.below(this.syncUsMax) + (this.stalls?.nextUs() ?? 0);
      world.at(atUs, undefined, EVENT_KINDS.sync, complete);
    };
    disk.onPendingSync = (pending) => endLater(() => pending.complete());
    disk.onDirectorySync = endLater;
    disk.onHostSync = (path) => this.onViolation(blockingSync('a process', path));
    disk.onOperation = ({ offset, op, bytes }) => world.trace.mix(16 * offset + op.length + bytes);
    return disk;
  }

  #newThread(base: string): Thread {
    const world = this.#world;
    const name = `${base}#${++this.#starts}`;
    const process = world.createProcess(name);
    const random = world.random(`process ${name}`);
    const time = { rate: 1, wallStartMs: WORLD_START_MS };
    const clock = new MachineClock(time, process, random, () => world.nowUs);
    const fs = new ProcessFs(this.disk, process, this.stalls);
    const jobEnv = { clock, fs, log: new StoryLog(world, name), ...world.encryptionOf(name) };
    const env = {
      random: world.random(`program ${name}`),
      executor: new SimExecutor(startJob, jobEnv, randomSteps(random.u32(), 16)),
      host: { bootId: this.disk.bootId, pid: process.id, name: 'shared' },
      net: this.#net.netOf(process, this),
      ...jobEnv,
    };
    return { process, env };
  }

  #end({ process, env }: Thread): void {
    process.isDead = true;
    env.executor.abandon();
    env.fs.releaseAll();
    this.#net.forget(process);
    this.#announced.delete(process);
  }

  #memberSite(program: Program, workdir: string): MemberSite {
    const { fs } = program.env;
    const head = fs.join(workdir, HEAD_NAME);
    const transport = simTransport(program.env, workdir, this.disk.isWindows);
    return {
      dial: (open) => transport.dial(open),
      isOwnerless: () => transport.isOwnerless(),
      openHead: () => (fs.stat(head) === undefined ? undefined : fs.open(head, 'read')),
      announce: () => {
        this.#announced.add(program.process);
        const close = (): Promise<void> => Promise.resolve(void this.#announced.delete(program.process));
        return Promise.resolve({ close });
      },
      livingMembers: () => Promise.resolve([...this.#announced].map(({ name }) => name)),
      holder: () => this.host?.process.name,
      isHolderAlive: () => Promise.resolve(this.host !== undefined),
      startOwner: (start, onNotice) => this.#startOwner(program, start, onNotice),
      keepAlive: () => undefined,
      close: () => undefined,
    };
  }

  #startOwner(program: Program, start: OwnerStart, onNotice: (notice: OwnerNotice) => void): OwnerThread {
    const thread = this.#newThread(`${program.process.name}/owner`);
    const { process, env } = thread;
    const notify = (notice: OwnerNotice): void => {
      if (!process.isDead) program.process.post(NOTICE_US, EVENT_KINDS.data, () => onNotice(notice));
    };
    const end = (error: unknown): void => {
      notify({ type: 'ended', error: error === undefined ? undefined : errorToPlain(error) });
      this.#end(thread);
    };
    program.owner = { end, ...thread };
    env.fs.beforeChange = (what) => this.onStep(program, what);
    const stopping = new AbortController();
    process.post(this.#random.below(START_US_MAX), EVENT_KINDS.timer, () => {
      const site = this.#ownerSite(thread, start.workdir);
      const version =
        this.ownerVersion ?? (this.#random.chance(1, 4) ? VERSIONS.member.oldest : VERSIONS.member.newest);
      runOwner(env, site, start, notify, stopping.signal, version).then(
        () => end(undefined),
        (error: unknown) => {
          if (!process.isDead) this.onFailure(error);
          end(error);
        },
      );
    });
    return { stop: () => void process.post(NOTICE_US, EVENT_KINDS.data, () => stopping.abort()) };
  }

  #ownerSite({ process, env }: Thread, workdir: string): OwnerSite {
    const { fs } = env;
    const transport = simTransport(env, workdir, this.disk.isWindows);
    const head = fs.join(workdir, HEAD_NAME);
    const stepped = (connection: Connection): Connection => {
      const write = connection.write.bind(connection);
      connection.write = (bytes) => {
        if (!process.isDead) fs.beforeChange('a message');
        return write(bytes);
      };
      return connection;
    };
    return {
      listen: async (accept) => {
        fs.change('listen', workdir);
        this.#world.note(`${process.name} is the owner`);
        this.onOwner();
        return transport.listen((connection) => accept(stepped(connection)));
      },
      createHead: () => fs.open(head, fs.stat(head) === undefined ? 'create' : 'update'),
      // A real wait ends a little late. An exact one would leave the end of a lease to rounding.
      block: (ms) => this.#world.spin(Math.ceil(1000 * ms) + 1),
      livingMembers: () => Promise.resolve([...this.#announced].map(({ name }) => name)),
      hasOlderMember: () => Promise.resolve(false),
      sweep: () => Promise.resolve(),
    };
  }
}
