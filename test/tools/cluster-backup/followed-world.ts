/** A simulated cluster with a backup follower on a machine of its own, whose disk is the target. */

import { type Chain, openChains } from '../../../src/backup/log/chain.js';
import type { LoggedChange, LoggedTransaction } from '../../../src/backup/log/change-source.js';
import { type ChunkInfo, transactionsOf } from '../../../src/backup/log/chunk.js';
import { type CoveredWindow, coveredWindows } from '../../../src/backup/log/coverage.js';
import type { LogFollower } from '../../../src/backup/log/follower.js';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../../src/backup/target/target.js';
import type { Env } from '../../../src/base/env.js';
import { VERSIONS } from '../../../src/base/features.js';
import type { ObjectStore } from '../../../src/base/object-store.js';
import { openDb } from '../../../src/engine/db.js';
import { familyName } from '../../../src/engine/key.js';
import type { ClusterClient } from '../../../src/library/client/index.js';
import { followCluster, type FollowClusterOptions } from '../../../src/tools/cluster-backup/follow/follow-cluster.js';
import { SimulatedCluster } from '../../support/simulated-cluster.js';
import { ENGINE } from '../../support/simulated-world.js';
import { text } from '../../support/utf8.js';

const HOST = '10.0.3.1';
/** The machines of the first store and of PD. */
export const [STORE, PD] = ['10.0.0.1', '10.0.1.1'];

/** Values by key. A key outside the default family has its family as a prefix. */
export type Rows = Map<string, string>;

export class FollowedWorld extends SimulatedCluster {
  #process: { readonly env: Env; readonly store: ObjectStore } | undefined;

  override async start(): Promise<this> {
    await super.start();
    const records = () => [...this.nodes.values()].map(({ store }) => store.regions.cluster.record);
    await this.until(() => records().every(({ version }) => version === VERSIONS.cluster.newest));
    return this;
  }

  /** The target, as the running follower has opened it. */
  get store(): ObjectStore {
    if (this.#process === undefined) throw new Error('no follower has started');
    return this.#process.store;
  }

  /** The Env of the running follower, whose disk has the target. */
  get followerEnv(): Env {
    if (this.#process === undefined) throw new Error('no follower has started');
    return this.#process.env;
  }

  /** Starts a follower. An earlier one is killed first. */
  async follow(options: FollowClusterOptions = {}, addresses = this.addresses): Promise<LogFollower> {
    this.killFollower();
    const { env } = this.machineAt(HOST).start();
    const store = await this.settled(openTarget(env, '/backups'));
    this.#process = { env, store };
    return this.settled(followCluster(env, addresses, store, options));
  }

  killFollower(): void {
    if (this.#process !== undefined) this.machineAt(HOST).die({ kind: 'kill' });
    this.#process = undefined;
  }

  async chains(): Promise<readonly Chain[]> {
    return (await this.settled(openChains(this.store))).chains;
  }

  async windows(): Promise<readonly CoveredWindow[]> {
    const env = this.#process?.env as Env;
    return (await this.settled(coveredWindows(env, this.store))).windows;
  }

  /** Restores the target to a time, and returns the rows of the default family. */
  async rowsAt(at: number): Promise<Rows> {
    const [env, workdir] = [this.#process?.env as Env, `/restored-${at}`];
    await this.settled(restoreWith(env, '/backups', workdir, { at }, ENGINE));
    const db = await this.settled(openDb(env, workdir, ENGINE));
    const [rows, cursor] = [new Map<string, string>(), db.iterator()];
    for (let isThere = cursor.first(); isThere; isThere = cursor.next()) rows.set(text(cursor.key), text(cursor.value));
    // Closing the database would close the executor of the follower's process.
    cursor.close();
    return rows;
  }

  /** The transactions of the newest chain, each with all its parts, in commit order. */
  async logged(): Promise<LoggedTransaction[]> {
    return this.settled(readChain((await this.chains()).at(-1) as Chain));
  }
}

export async function put(world: FollowedWorld, key: string): Promise<void> {
  await world.settled((await world.connect()).put(key, 'v'));
}

/** Stops the cluster, calls `change`, and starts the cluster again. */
export async function whileStopped<T>(world: FollowedWorld, change: () => T, isPdNew = false): Promise<T> {
  world.kill(1);
  world.kill('pd');
  const result = change();
  await world.settled(Promise.all([world.startPd({ isFirstStart: isPdNew }), world.startStore(1)]));
  return result;
}

/** Takes a cold copy of the cluster, and returns a function that puts it back. */
export async function copyOf(world: FollowedWorld): Promise<() => Promise<void>> {
  const machines = [STORE, PD].map((host) => world.machineAt(host));
  const disks = await whileStopped(world, () => machines.map(({ disk }) => disk.clone()));
  return () => whileStopped(world, () => machines.forEach((one, i) => one.replaceDisk(disks[i])));
}

async function readChain(chain: Chain): Promise<LoggedTransaction[]> {
  const chunks: ChunkInfo[] = [];
  for await (const chunk of chain.backFrom(chain.tip as ChunkInfo)) chunks.unshift(chunk);
  const sequences = new Map<string, number>();
  const whole = new Map<number, LoggedTransaction>();
  for (const chunk of chunks) {
    for (const part of transactionsOf(await chain.read(chunk), chunk.name)) {
      const earlier = whole.get(part.sequence);
      if (earlier !== undefined && earlier.timeMs !== part.timeMs) {
        throw new Error('the parts of a transaction have different times');
      }
      whole.set(part.sequence, {
        ...part,
        changes: [...(earlier?.changes ?? []), ...part.changes],
      });
      for (const change of part.changes) {
        const name = `${change.family} ${'key' in change ? text(change.key) : ''}`;
        if (part.sequence < (sequences.get(name) ?? 0)) throw new Error(`${name} is out of order`);
        sequences.set(name, part.sequence);
      }
    }
  }
  return [...whole.values()].sort((a, b) => a.sequence - b.sequence);
}

export function apply(rows: Rows, changes: readonly LoggedChange[]): Rows {
  for (const change of changes) {
    if (change.type === 'deleteRange') throw new Error('a cluster logs no range deletes');
    const family = familyName(change.family);
    const name = (family === 'default' ? '' : `${family}:`) + text(change.key);
    if (change.type === 'put') rows.set(name, text(change.value));
    else rows.delete(name);
  }
  return rows;
}

export function rowsAfter(transactions: readonly LoggedTransaction[]): Rows {
  return transactions.reduce<Rows>((rows, { changes }) => apply(rows, changes), new Map());
}

/** The rows of the cluster, now or at a past time. */
export async function rowsOf(db: ClusterClient, at: { readonly asOf?: number } = {}): Promise<Rows> {
  const rows: Rows = new Map();
  for (const columnFamily of ['default', 'lock', 'write'] as const) {
    for await (const { key, value } of db.scan({ columnFamily, ...at })) {
      rows.set((columnFamily === 'default' ? '' : `${columnFamily}:`) + text(key), text(value));
    }
  }
  return rows;
}
