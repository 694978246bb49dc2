/**
 * The forms in which a program can use a database, and the faults that a test can inject into each of them. Every form
 * runs in a deterministic simulation, whose time passes only within `settled`.
 */

import type { Env } from '../../src/base/env.js';
// `open` loads this module on its first use, and simulated time would not wait for that.
import '../../src/library/embedded/member-db.js';
import { PACKAGE_VERSION } from '../../src/base/version.js';
import type { OpenOptions } from '../../src/engine/options.js';
import { connectWithEnv } from '../../src/library/client/index.js';
import { openDb } from '../../src/library/embedded/open.js';
import { collectionPrefix } from '../../src/library/encoding/collection-prefix.js';
import type { Database } from '../../src/library/types/database.js';
import { type CrashPolicy, LOSE_UNSYNCED } from '../../src/tools/sim/env/mem-crash.js';
import type { MemFs, SimPlatform } from '../../src/tools/sim/env/mem-fs.js';
import type { SimProcess } from '../../src/tools/sim/world/process.js';
import type { Program, SharedMachine } from '../../src/tools/sim/world/shared-machine.js';
import { WORLD_START_MS } from '../../src/tools/sim/world/world.js';
import type { SimulatedCluster } from '../support/simulated-cluster.js';
import { SimulatedWorld } from '../support/simulated-world.js';
import { startMachine, startStores } from './machines.js';

export type FormName = 'one process' | 'a shared handle' | 'the owner' | 'another member' | 'a cluster';

export interface FormOptions {
  /** @see SharedMachine.ownerVersion */
  readonly ownerVersion?: number;
  /** The options of an embedded database. */
  readonly open?: OpenOptions;
  /** The keys at which a cluster is split into regions. */
  readonly cuts?: readonly Uint8Array[];
  /** The ids of a cluster's stores. Default 1, 2 and 3. */
  readonly stores?: readonly number[];
  /** The Raft tick of a cluster. Default 200. */
  readonly tickMs?: number;
  /** The platform of all machines. Default: Linux. */
  readonly platform?: SimPlatform;
  /** If true, all workdirs are encrypted. */
  readonly isEncrypted?: boolean;
  /** If true, the programs see and write all stored keys, such as those of indexes. */
  readonly isStored?: boolean;
}

export const ENCODINGS = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
export const STORED = { keyEncoding: 'stored' } as const;
/** The duration of `Form.stall`. */
export const STALL_MS = 2000;
/** `Form.stall` takes up to this long before the stall begins. */
export const BEFORE_STALL_MS = 700;

/** Each open would otherwise allocate memtables and a cache of the default size. */
const SMALL = { memtableBytes: 1 << 20, cacheBytes: 1 << 20 };

/** Returns the stored key of `own` in the collection at `path`. */
export const storedKey = (path: readonly string[], own = ''): Uint8Array =>
  Buffer.concat([path.reduce(collectionPrefix, new Uint8Array(0)), Buffer.from(own)]);

export abstract class Form {
  abstract readonly world: SimulatedWorld;
  /** The database of the program under test. */
  db!: Database;
  /** Another program on the same data. It has a process of its own if the form has several processes. */
  other!: Database;
  /** The process of each open database. */
  protected readonly programs = new Map<Database, { readonly process: SimProcess; readonly env: Env }>();

  /** Resolves after `ms` of simulated time. */
  readonly advance = (ms: number): Promise<void> => this.world.nap(ms);
  /** Lets simulated time pass until the promise settles. */
  readonly settled = <T>(promise: Promise<T>): Promise<T> => this.world.settled(promise, 600_000);
  readonly nowMs = (): number => WORLD_START_MS + Math.floor(this.world.world.nowUs / 1000);

  /** The environment of `db`. */
  get env(): Env {
    return this.programs.get(this.db)!.env;
  }

  /** The environment of any program. */
  envOf(db: Database): Env {
    return this.programs.get(db)!.env;
  }

  /** The disks that hold the rows. */
  abstract get disks(): MemFs[];
  /** Opens the database for a further program. `options` are those of `open` or `connect`. */
  abstract join(options?: object): Promise<Database>;
  /** Kills the process of a program. */
  abstract kill(db: Database): void;
  /** Kills all processes at once. With a policy, all machines also lose their power. */
  abstract crash(power?: CrashPolicy): void;
  /** Starts whatever is down, and replaces `db` and `other`. */
  abstract start(): Promise<this>;
  /** Stops the threads that apply the writes, as SIGSTOP does. */
  abstract freezeWriters(ms: number): void;
  /** Resolves when the writes of `db` have begun to stall for STALL_MS, before the database evaluates them. */
  abstract stall(): Promise<void>;
  /** Kills the owner or a leader, if the form has one. `db` lives on, but `other` may die. */
  abstract failOver(): void;

  /** Cuts the power, which loses everything that is not synced. */
  cutPower(): void {
    this.crash(LOSE_UNSYNCED);
  }

  /** Keeps all syncs from ending until the returned function is called. */
  holdSyncs(): () => void {
    const resumes = this.disks.map((disk) => {
      const schedule = disk.onPendingSync!;
      const held: Parameters<typeof schedule>[0][] = [];
      disk.onPendingSync = (sync) => void held.push(sync);
      return () => held.forEach((disk.onPendingSync = schedule));
    });
    return () => resumes.forEach((resume) => resume());
  }

  /** Blocks the event loop of a program. */
  block(db: Database, ms: number): void {
    this.programs.get(db)!.process.stall(1000 * ms);
  }
}

export class EmbeddedForm extends Form {
  readonly world = new SimulatedWorld(1);
  readonly #machine: SharedMachine;
  readonly #name: FormName;
  readonly #options: OpenOptions;
  /** The shared databases of each process. */
  readonly #tables = new Map<Program, Map<string, unknown>>();

  constructor(name: FormName, { open, platform, isEncrypted = false, isStored, ownerVersion }: FormOptions) {
    super();
    this.world.world.isEncrypted ||= isEncrypted;
    this.#machine = startMachine(this.world, platform);
    this.#machine.ownerVersion = ownerVersion;
    this.#name = name;
    const sharing = name === 'a shared handle' ? { shared: true } : { multiProcess: true };
    this.#options = { ...SMALL, ...(name !== 'one process' && sharing), ...(isStored && STORED), ...open };
  }

  get disks(): MemFs[] {
    return [this.#machine.disk];
  }

  async start(): Promise<this> {
    const first = await this.join();
    this.db = first;
    const second = this.#name === 'one process' ? first : await this.join();
    [this.db, this.other] = this.#name === 'another member' ? [second, first] : [first, second];
    return this;
  }

  async join(options: object = {}, workdir = '/db'): Promise<Database> {
    const sharer = this.#name === 'a shared handle' ? this.#programOf(this.db) : undefined;
    const program = sharer ?? this.#machine.start('program');
    if (sharer === undefined) this.#tables.set(program, new Map());
    // The library keeps one table of shared databases per thread. With that table, all simulated processes would be a
    // single member.
    const key = Symbol.for(`nokv.shared ${PACKAGE_VERSION}`);
    const real: unknown = Reflect.get(globalThis, key);
    Reflect.set(globalThis, key, this.#tables.get(program));
    const opening = openDb(program.env, workdir, { ...this.#options, ...options });
    Reflect.set(globalThis, key, real);
    const db = await opening;
    this.programs.set(db, program);
    return db;
  }

  kill(db: Database): void {
    this.#machine.kill(this.#programOf(db)!);
  }

  crash(power?: CrashPolicy): void {
    if (power !== undefined) this.#machine.cutPower(power);
    for (const program of this.#machine.programs) this.#machine.kill(program);
  }

  freezeWriters(ms: number): void {
    (this.#machine.host?.owner ?? this.#programOf(this.db)!).process.stall(1000 * ms);
  }

  /** A slow transaction reserves a hot key. A put of that key waits, and all later writes wait behind the put. */
  async stall(): Promise<void> {
    let attempts = 0;
    await new Promise<void>((reserved) => {
      void this.other.transaction(
        async (txn) => {
          txn.put('hot', 'slow');
          if (++attempts === 1) return this.advance(BEFORE_STALL_MS - 50).then(() => this.db.put('hot', 'rival'));
          reserved();
          await this.advance(STALL_MS);
        },
        { retries: 1 },
      );
    });
    void this.db.put('hot', 'stalled');
  }

  failOver(): void {
    const { host } = this.#machine;
    if (host === undefined) return;
    if (host === this.#programOf(this.db)) this.#machine.killOwner(host);
    else this.#machine.kill(host);
  }

  #programOf(db: Database): Program | undefined {
    return [...this.#machine.programs].find((program) => program === this.programs.get(db));
  }
}

export class ClusterForm extends Form {
  readonly world: SimulatedCluster;
  readonly #options: object;

  constructor(world: SimulatedCluster, { isStored }: FormOptions = {}) {
    super();
    this.#options = { ...(isStored && STORED) };
    this.world = world;
  }

  get disks(): MemFs[] {
    return this.world.storeIds.map((id) => this.world.machine(id).disk);
  }

  async start(): Promise<this> {
    for (const db of this.programs.keys()) this.kill(db);
    this.programs.clear();
    await this.startNodes();
    [this.db, this.other] = [await this.join(), await this.join()];
    return this;
  }

  /** Starts the nodes that are down. */
  async startNodes(): Promise<void> {
    const { world } = this;
    const stores = world.storeIds.filter((id) => !world.nodes.has(id));
    await Promise.all([...stores.map((id) => world.startStore(id)), ...(world.pd ? [] : [world.startPd()])]);
  }

  async join(options: object = {}): Promise<Database> {
    const { world } = this;
    const env = world.clientEnv();
    const db = await connectWithEnv(env, world.addresses, { ...this.#options, ...options });
    this.programs.set(db, { env, process: world.machineAt(env.host.name).process! });
    return db;
  }

  kill(db: Database): void {
    this.world.machineAt(this.programs.get(db)!.env.host.name).die({ kind: 'kill' });
  }

  crash(policy?: CrashPolicy): void {
    for (const db of this.programs.keys()) this.kill(db);
    for (const node of [...this.world.storeIds, 'pd'] as const) {
      const machine = this.world.machine(node);
      // Without a boot id, the Raft log refuses garbage before whole records, because it could be bit rot
      // (docs/reference/platforms.md).
      const fill = machine.disk.bootId === '' ? ({ fill: 'zeros' } as const) : {};
      if (policy !== undefined) machine.die({ kind: 'power', policy: { ...policy, ...fill } });
      this.world.kill(node);
    }
  }

  freezeWriters(ms: number): void {
    for (const id of this.world.storeIds) this.world.machine(id).process?.stall(1000 * ms);
  }

  /** All stores are down, and then hold their elections. */
  async stall(): Promise<void> {
    for (const id of this.world.storeIds) this.world.kill(id);
    void this.advance(STALL_MS).then(() => this.startNodes());
  }

  /** Kills the store that leads the second region. */
  failOver(): void {
    this.world.kill(this.world.leader(2));
  }
}

export function startEmbedded(name: FormName, options: FormOptions = {}): Promise<EmbeddedForm> {
  const form = new EmbeddedForm(name, options);
  return form.settled(form.start());
}

export async function startClusterForm(options: FormOptions = {}): Promise<ClusterForm> {
  const form = new ClusterForm(
    await startStores(
      options.cuts ?? [],
      options.stores ?? [1, 2, 3],
      options.tickMs ?? 200,
      options.platform,
      options.isEncrypted,
    ),
    options,
  );
  return form.settled(form.start());
}
