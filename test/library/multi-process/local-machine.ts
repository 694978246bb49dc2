/**
 * Several members on one simulated disk, in this thread. Connections deliver in a later turn of the real event loop, so
 * a test need not drive them, and time passes only when the test advances the clock.
 */

import { setImmediate } from 'node:timers';
import type { Connection, ConnectionHandler, Env, MemberSite, OwnerSite } from '../../../src/base/env.js';
import { errorToPlain, IoError } from '../../../src/base/errors.js';
import { hasFeature, VERSIONS } from '../../../src/base/features.js';
import { HEAD_NAME } from '../../../src/base/member-site.js';
import { ThreadMemory } from '../../../src/base/thread-memory.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { openBytes } from '../../../src/library/embedded/open-bytes.js';
import { runOwner } from '../../../src/library/multi-process/owner/owner.js';
import type { Db } from '../../../src/library/types/embedded.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';
import type { SimEnv, SimEnvOptions } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv } from '../../engine/db-fixture.js';

type Accept = (connection: Connection) => ConnectionHandler;

/** One end of a connection. */
export class End implements Connection {
  readonly remoteAddress = '';
  readonly localAddress = '';
  readonly bufferedBytes = 0;
  other!: End;
  handler!: ConnectionHandler;
  isPaused = false;
  /** While a test sets this, the end receives nothing, as if its process were stopped. */
  isDeaf = false;
  isClosed = false;
  readonly #input: Uint8Array[] = [];

  write(bytes: Uint8Array): boolean {
    if (this.isClosed) return true;
    this.other.#input.push(Buffer.from(bytes));
    this.other.deliverSoon();
    return true;
  }

  deliverSoon(): void {
    setImmediate(() => {
      while (this.#input.length > 0 && !this.isPaused && !this.isDeaf && !this.isClosed) {
        this.handler.onData(this.#input.shift()!);
      }
      if (this.other.isClosed && !this.isClosed && !this.isDeaf) this.destroy();
    });
  }

  /** Closes the connection, and drops what this end has not received. */
  destroy(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    setImmediate(() => this.handler.onClose(undefined));
    this.other.deliverSoon();
  }

  end(): void {
    this.destroy();
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
    this.deliverSoon();
  }

  cork(): void {}
  uncork(): void {}
}

export interface Process {
  readonly env: SimEnv;
  /** The member's end of its latest connection. */
  end: End | undefined;
  isKeptAlive: boolean;
  /** Closes the database in the member's thread, as its own `close` would. */
  stopOwner: (() => void) | undefined;
}

export class LocalMachine {
  readonly clock: SimClock;
  readonly fs: MemFs;
  /** The environment of each thread that has competed for a workdir. */
  readonly owners: SimEnv[] = [];
  /** A test that sets this before the first `open` gets owners that grant leases on an idle head. */
  block: OwnerSite['block'];
  /** The protocol version of the owners that start from now on. Default: the newest. */
  version: number | undefined;
  /** A test sets this while the members should see a living holder of the lock. */
  isHolderAlive = false;
  readonly #options: SimEnvOptions;
  readonly #listeners = new Map<string, Accept>();
  readonly #announced = new Set<{ readonly version: number }>();
  #seed: number;

  /** A machine on a used disk needs another `seed` than its predecessors, or its processes would repeat their ids. */
  constructor(fs?: MemFs, options: SimEnvOptions = {}, seed = fs === undefined ? 0 : 1_000_000) {
    this.#seed = seed;
    this.clock = options.clock ?? new SimClock();
    this.#options = { ...options, clock: this.clock };
    this.fs = createDbEnv(1, fs, this.#options).fs;
  }

  /** Returns a new process, whose environment can open a workdir with `multiProcess`. */
  start(memoryBytes?: number): Process {
    const env = this.#newEnv(memoryBytes);
    const process: Process = { env, end: undefined, isKeptAlive: false, stopOwner: undefined };
    const memberSite: Env['memberSite'] = async (workdir) => this.#siteOf(process, workdir);
    Object.assign(env, { memberSite });
    return process;
  }

  async open(options: OpenOptions = {}, workdir = '/db', memoryBytes?: number): Promise<Process & { db: Db }> {
    const process = this.start(memoryBytes);
    const db = await openBytes(process.env, workdir, { multiProcess: true, ...options });
    return Object.assign(process, { db });
  }

  /** Returns the environment of a thread. Without a limit on its memory, it has the nominal default sizes. */
  #newEnv(memoryBytes: number | undefined): SimEnv {
    const env = createDbEnv(++this.#seed, this.fs, this.#options);
    if (memoryBytes === undefined) return env;
    return Object.assign(env, { threadMemory: new ThreadMemory(memoryBytes) });
  }

  /** Connects to the owner as a member does. */
  async dial(open: Accept, workdir = '/db'): Promise<End> {
    await this.clock.nextTurn();
    const accept = this.#listeners.get(workdir);
    if (accept === undefined) throw new IoError({ op: 'connect', path: workdir, errno: 'ENOENT' });
    const [near, far] = [new End(), new End()];
    [near.other, far.other] = [far, near];
    far.handler = accept(far);
    near.handler = open(near);
    return near;
  }

  /** Lets time pass until the promise settles. */
  async settled<T>(promise: Promise<T>, stepMs = 10): Promise<T> {
    let isSettled = false;
    const note = (): void => void (isSettled = true);
    promise.then(note, note);
    for (let turns = 1; !isSettled; turns++) {
      await this.clock.nextTurn();
      if (turns % 20 === 0) this.clock.advance(stepMs);
    }
    return promise;
  }

  /** Lets all messages arrive, without passing time. */
  async quiet(): Promise<void> {
    for (let turns = 0; turns < 20; turns++) await this.clock.nextTurn();
  }

  #siteOf(process: Process, workdir: string): MemberSite {
    const head = `${workdir}/${HEAD_NAME}`;
    return {
      dial: async (open) => void (process.end = await this.dial(open, workdir)),
      isOwnerless: async () => !this.#listeners.has(workdir),
      openHead: () => (this.fs.stat(head) === undefined ? undefined : this.fs.open(head, 'read')),
      announce: async () => {
        const presence = { version: VERSIONS.member.newest, close: async () => void this.#announced.delete(presence) };
        this.#announced.add(presence);
        return presence;
      },
      livingMembers: async () => [...this.#announced].map(() => 'a simulated member'),
      holder: () => 'a simulated process',
      isHolderAlive: async () => this.isHolderAlive,
      startOwner: (start, onNotice) => {
        const env = this.#newEnv(process.env.threadMemory?.limitBytes);
        this.owners.push(env);
        const stopping = new AbortController();
        const notify: typeof onNotice = (notice) => void setImmediate(() => onNotice(notice));
        runOwner(env, this.#ownerSite(workdir), start, notify, stopping.signal, this.version).then(
          () => notify({ type: 'ended', error: undefined }),
          (error: unknown) => notify({ type: 'ended', error: errorToPlain(error) }),
        );
        return { stop: (process.stopOwner = () => stopping.abort()) };
      },
      keepAlive: (isOn) => void (process.isKeptAlive = isOn),
      close: () => undefined,
    };
  }

  #ownerSite(workdir: string): OwnerSite {
    const head = `${workdir}/${HEAD_NAME}`;
    return {
      listen: async (accept) => {
        this.#listeners.set(workdir, accept);
        return { close: async () => void this.#listeners.delete(workdir) };
      },
      createHead: () => this.fs.open(head, this.fs.stat(head) === undefined ? 'create' : 'update'),
      livingMembers: async () => [...this.#announced].map(() => 'a simulated member'),
      hasOlderMember: async () =>
        [...this.#announced].some(({ version }) => !hasFeature('member', version, 'objectRows')),
      sweep: async () => undefined,
      ...(this.block && { block: this.block }),
    };
  }
}
