/** A target in memory with faults, a scripted change source, and a way to wait in simulated time. */

import { encodeClusterRecord } from '../../../src/backup/cluster-backup.js';
import { recordName } from '../../../src/backup/format.js';
import type { ChangeBatch, ChangeSource, LoggedTransaction, LogPoint } from '../../../src/backup/log/change-source.js';
import { planRestoreAt } from '../../../src/backup/log/restore-plan.js';
import { backupIds } from '../../../src/backup/target/target.js';
import { IoError, LockedError, NokvError } from '../../../src/base/errors.js';
import type { ObjectStore, StoredObject, TargetLock } from '../../../src/base/object-store.js';
import { sumOfTotals } from '../../../src/engine/digest/backup-digest.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import type { SimClock } from '../../../src/tools/sim/env/sim-clock.js';

/** Advances the clock until `work` has settled. Most work needs only turns of the event loop, so those come first. */
export async function drive<T>(clock: SimClock, work: Promise<T>): Promise<T> {
  const state = { isSettled: false };
  const settle = (): void => void (state.isSettled = true);
  work.then(settle, settle);
  for (let step = 0; !state.isSettled; step++) await clock.run(step < 400 ? 1 : 50);
  return work;
}

/** Advances the clock in steps, which leave a follower the turns of the event loop that it needs to keep up. */
export async function pass(clock: SimClock, ms: number, turnMs = 50): Promise<void> {
  for (let done = 0; done < ms; done += turnMs) await clock.run(turnMs);
}

export const DOWN = new IoError({ op: 'put', path: 'mem', errno: 'ECONNRESET' }, { retryable: true });

export class MemoryStore implements ObjectStore {
  readonly location = 'mem';
  readonly directory = undefined;
  rewriteIntervalMs: number | undefined;
  readonly objects = new Map<string, Uint8Array>();
  requests = 0;
  /** Replaces each put. `apply` stores the object. */
  onPut: (name: string, apply: () => void) => void = (_, apply) => apply();
  onRemove: () => void = () => undefined;
  readonly #holders = new Map<string, object>();

  put(name: string, bytes: Uint8Array): Promise<void> {
    return this.#request(() => this.onPut(name, () => this.objects.set(name, bytes.slice())));
  }

  get(name: string): Promise<Uint8Array | undefined> {
    return this.#request(() => this.objects.get(name));
  }

  list(folder: string): Promise<StoredObject[]> {
    return this.#request(() =>
      [...this.objects]
        .filter(([name]) => name.startsWith(folder))
        .map(([name, { length }]) => ({ name, bytes: length }))
        .sort((a, b) => (a.name < b.name ? -1 : 1)),
    );
  }

  async listDirect(folder: string): Promise<StoredObject[]> {
    return (await this.list(folder)).filter(({ name }) => !name.includes('/', folder.length));
  }

  remove(name: string): Promise<void> {
    return this.#request(() => {
      this.onRemove();
      this.objects.delete(name);
    });
  }

  lock(folder: string): Promise<TargetLock> {
    const locked = new LockedError({ workdir: folder, holder: 'another process' });
    if (this.#holders.has(folder)) return Promise.reject(locked);
    const isHeld = (): boolean => this.#holders.get(folder) === lock;
    const lock: TargetLock = {
      confirm: () => (isHeld() ? Promise.resolve() : Promise.reject(locked)),
      release: () => {
        if (isHeld()) this.#holders.delete(folder);
        return Promise.resolve();
      },
    };
    this.#holders.set(folder, lock);
    return Promise.resolve(lock);
  }

  expireLocks(): void {
    this.#holders.clear();
  }

  readonly content = (): Promise<'empty'> => Promise.resolve('empty');
  readonly discardUnfinished = (): Promise<void> => Promise.resolve();
  readonly putFrom = (): Promise<void> => Promise.reject(new Error('the log puts whole objects'));
  readonly getRange = (): Promise<undefined> => Promise.reject(new Error('the log reads whole objects'));
  readonly close = (): void => undefined;

  chunks(): string[] {
    return [...this.objects.keys()].filter((name) => name.endsWith('.chunk')).sort();
  }

  #request<T>(work: () => T): Promise<T> {
    this.requests++;
    return new Promise((resolve) => resolve(work()));
  }
}

export function clusterRecord(
  id: number,
  createdMs: number,
  timestamp: number,
  identity = 7,
  nonce?: string,
): Uint8Array {
  const ranges = [{ start: undefined, end: undefined }];
  const fields = { id, createdMs, timestamp, clusterId: 'c', identity, ranges, tables: [] };
  return encodeClusterRecord({ ...fields, nonce, ...sumOfTotals([]) });
}

/** A cluster whose transaction `n` writes only the key `n`. */
export class ScriptedCluster {
  readonly history: LoggedTransaction[] = [];
  /** The sequence number of each full backup, by its id. */
  readonly backups = new Map<number, number>();
  /** The history up to this sequence number is gone. */
  goneSequence = 0;
  beforeBackup: () => Promise<void> = () => Promise.resolve();
  readonly #clock: SimClock;
  readonly #store: MemoryStore;
  readonly #identity: number;

  constructor(clock: SimClock, store: MemoryStore, identity = 7) {
    this.#clock = clock;
    this.#store = store;
    this.#identity = identity;
  }

  /** Commits a transaction with `count` changes, and returns its time. */
  write(count = 1, value = new Uint8Array(1)): number {
    const sequence = this.history.length + 1;
    const key = Buffer.from(String(sequence));
    const change = { type: 'put', family: FAMILY_DEFAULT, key, value, expiresAt: 0 } as const;
    const timeMs = this.#clock.nowMs();
    this.history.push({ timeMs, sequence, changes: Array.from({ length: count }, () => change) });
    return timeMs;
  }

  /** Writes about once a second, leaves the follower time to log the last write, and returns the times. */
  async writeFor(seconds: number): Promise<number[]> {
    const times: number[] = [];
    for (let i = 0; i < seconds; i++) {
      await this.#clock.run(500);
      times.push(this.write());
      await this.#clock.run(502);
    }
    return times;
  }

  async backUp(): Promise<number> {
    const [createdMs, sequence] = [this.#clock.nowMs(), this.history.length];
    await this.beforeBackup();
    const id = 1 + ((await backupIds(this.#store)).at(-1) ?? 0);
    await this.#store.put(recordName(id), clusterRecord(id, createdMs, sequence, this.#identity));
    this.backups.set(id, sequence);
    return id;
  }

  source(): ChangeSource {
    let read = 0;
    const point = (): LogPoint => ({
      checkpointMs: this.#clock.nowMs() - 1,
      sequence: read,
      position: '',
    });
    const unlessGone = <T>(work: () => T): Promise<T> =>
      read < this.goneSequence
        ? Promise.reject(new NokvError('NOKV_HISTORY_GONE', 'the history is gone'))
        : Promise.resolve(work());
    const next = (): ChangeBatch => {
      const transactions = this.history.slice(read);
      read = this.history.length;
      return { transactions, point: point(), hasMore: false };
    };
    return {
      identity: { kind: 'cluster', id: String(this.#identity), name: `cluster ${this.#identity}` },
      begin: () => ((read = this.history.length), unlessGone(point)),
      resume: ({ sequence }) => ((read = sequence), unlessGone(() => undefined)),
      next: () => unlessGone(next),
      stored: () => undefined,
      fullBackup: () => this.backUp(),
    };
  }

  /**
   * Restores to a time, throws unless the changes are exactly those after the backup, and returns the id of the backup.
   */
  async checkRestore(time: number | 'latest'): Promise<number> {
    const plan = await planRestoreAt(this.#store, time);
    const keys: string[] = [];
    for await (const changes of plan.changes()) {
      for (const change of changes) keys.push('key' in change ? Buffer.from(change.key).toString() : '');
    }
    const expected = this.history
      .slice(this.backups.get(plan.backupId))
      .filter(({ timeMs }) => timeMs <= plan.timeMs)
      .flatMap(({ sequence, changes }) => changes.map(() => String(sequence)));
    if (keys.join() !== expected.join()) throw new Error(`got ${keys.join()}, not ${expected.join()}`);
    return plan.backupId;
  }
}
