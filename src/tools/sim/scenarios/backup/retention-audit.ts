/**
 * Prunes a target by age while it is in use. Every time of the period that the log covered before the prune must be
 * restorable afterwards, also if the prune was killed.
 */

import { recordId } from '../../../../backup/format.js';
import { describeWith, type TargetDescription } from '../../../../backup/list-backups.js';
import type { CoveredWindow } from '../../../../backup/log/coverage.js';
import { planRestoreAt } from '../../../../backup/log/restore-plan.js';
import { pruneStore } from '../../../../backup/prune-backups.js';
import { ForwardingStore } from '../../../../backup/target/forwarding-store.js';
import type { Env } from '../../../../base/env.js';
import { hasCode } from '../../../../base/errors.js';
import type { ObjectStore } from '../../../../base/object-store.js';
import type { Prng } from '../../../../base/prng.js';
import { pick } from '../../pick.js';
import type { SimRun } from '../../run.js';
import { Violation } from '../../violation.js';

/** What a prune has promised to keep. */
interface Retained {
  readonly windows: readonly CoveredWindow[];
  readonly keepWithinMs: number;
}

export class RetentionAudit {
  /** The earliest time of its period that the last checked prune had to keep, if there was any. */
  oldestKeptMs: number | undefined;
  readonly #run: SimRun;
  readonly #target: string;
  readonly #random: Prng;
  /** The promise of the last prune, until it has been checked. */
  #unchecked: Retained | undefined;
  /** The number of prunes by count that have begun. They may remove any history. */
  #begunByCount = 0;

  constructor(run: SimRun, target: string) {
    this.#run = run;
    this.#target = target;
    this.#random = run.world.random('retention');
  }

  /** Call this before each attempt of a prune by count, and after it. */
  notePruneByCount(): void {
    this.#begunByCount++;
    this.#unchecked = undefined;
  }

  /**
   * Checks a killed prune, prunes with a random period, and checks the result. `onRemove` gets the id of each backup
   * before its deletion.
   * @throws Violation; the errors of `pruneStore`
   */
  async prune(env: Env, store: ObjectStore, onRemove?: (id: number) => void): Promise<void> {
    await this.#check(env, store);
    const begunByCount = this.#begunByCount;
    const before = await describeWith(env, this.#target);
    const keepWithinMs = this.#drawPeriodMs(env, before);
    if (begunByCount === this.#begunByCount) this.#unchecked = { windows: before.log?.windows ?? [], keepWithinMs };
    this.#run.world.note(`the target is pruned to ${keepWithinMs} ms`);
    const result = await pruneStore(env, new WatchedStore(store, onRemove), 1, { keepWithinMs });
    if (result.removed.length > 0) this.#run.counts.prunesByAge++;
    await this.#check(env, store);
  }

  /** Most periods begin somewhere in the history, and some exactly at a backup or at the end of a window. */
  #drawPeriodMs(env: Env, target: TargetDescription): number {
    const toMs = endOfPeriod(env, target);
    const edges = [...timesOf(target), ...(target.log?.windows ?? []).map((one) => one.toMs)];
    const edgeMs = Math.max(1, toMs - pick(this.#random, toMs, ...edges));
    return pick(this.#random, edgeMs, edgeMs + 1, 1 + this.#random.below(Math.min(edgeMs, 2 ** 31)));
  }

  async #check(env: Env, store: ObjectStore): Promise<void> {
    const retained = this.#unchecked;
    if (retained === undefined) return;
    const target = await describeWith(env, this.#target);
    // The period can only have moved forward since the prune.
    const startMs = endOfPeriod(env, target) - retained.keepWithinMs;
    const wanted = retained.windows
      .filter(({ toMs }) => toMs >= startMs)
      .map(({ fromMs, toMs }) => ({ fromMs: Math.max(fromMs, startMs), toMs }));
    const windows = target.log?.windows ?? [];
    for (const { fromMs, toMs } of wanted) {
      const isCovered = windows.some((one) => one.fromMs <= fromMs && toMs <= one.toMs);
      const isKept = isCovered && (await canRestore(store, fromMs));
      if (isKept || this.#unchecked !== retained) continue;
      const found = JSON.stringify({ startMs, before: retained.windows, after: windows });
      throw new Violation('restored-whole', `a prune by age has lost times from ${fromMs} to ${toMs}: ${found}`);
    }
    this.oldestKeptMs = wanted[0]?.fromMs;
    this.#unchecked = undefined;
  }
}

class WatchedStore extends ForwardingStore {
  readonly #onRemove: ((id: number) => void) | undefined;

  constructor(store: ObjectStore, onRemove: ((id: number) => void) | undefined) {
    super(store);
    this.#onRemove = onRemove;
  }

  override remove(name: string, signal?: AbortSignal): Promise<void> {
    const id = recordId(name);
    if (id !== undefined) this.#onRemove?.(id);
    return super.remove(name, signal);
  }
}

const timesOf = ({ backups }: TargetDescription): number[] =>
  backups.flatMap((backup) => ('createdMs' in backup ? [backup.createdMs] : []));

function endOfPeriod({ clock }: Env, target: TargetDescription): number {
  return Math.min(clock.nowMs(), Math.max(0, ...timesOf(target)));
}

async function canRestore(store: ObjectStore, timeMs: number): Promise<boolean> {
  try {
    await planRestoreAt(store, timeMs);
    return true;
  } catch (error) {
    if (hasCode(error, 'NOKV_NOT_FOUND') || hasCode(error, 'NOKV_CORRUPTION')) return false;
    throw error;
  }
}
