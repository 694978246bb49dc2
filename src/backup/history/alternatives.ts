/**
 * The rule that keeps a restore from choosing silently between two histories: if the target offers another plausible
 * answer to the request, the result names that answer, and how to get it.
 *
 *   request            another plausible answer
 *   a time             a log whose place among the logs contradicts that time, because a clock was wrong
 *   the latest state   whatever is not shown to be at most as new; changes that a copy of the source lacks; another
 *                      source
 *   no time, no id     the changes that were logged after the newest backup; a backup whose writes it lacks
 *
 * An id alone has one answer. With a time, it rules out the logs that do not start from that backup.
 * This module only searches; alternatives-warning.ts words the result.
 */

import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { readCatalog } from '../catalog.js';
import { mayBeOfOneSource } from '../lineage.js';
import { forkPointOfBackup, firstBase, type FullBackup, isSameSource, preferredBases } from '../log/bases.js';
import type { Chain } from '../log/chain.js';
import { windowsOf } from '../log/coverage.js';
import type { TargetInventory } from '../log/inventory.js';
import { type LoggedState, planIn } from '../log/plan.js';
import { newerBackups, newerChains, restOfChain, type UnreachableData, unrecordedFiles } from './newer-data.js';
import { type ForkedState, lackedChains, startOfChain } from './omitted-changes.js';

/** What the caller of a restore has asked for. */
export interface RestoreRequest {
  readonly id?: number | undefined;
  readonly at?: number | 'latest' | undefined;
}

/** The state that a restore has chosen: a full backup, with or without logged changes. */
export type ChosenState = LoggedState | { readonly backup: FullBackup; readonly chain?: undefined };

/** How to restore an alternative: by a backup's id with or without a time, as the latest state, or not at all. */
export type Advice = { readonly id: number; readonly atMs?: number } | 'latest' | 'no-base';

interface LogAlternative {
  readonly chain: Chain;
  readonly advice: Advice;
}

/** Another plausible answer to a request. */
export type Alternative =
  | { readonly kind: 'backup'; readonly backup: FullBackup }
  /**
   * A log that claims the requested time too. Unless `hasTime`, it cannot restore that time, and the advice leads to
   * its end.
   */
  | (LogAlternative & {
      readonly kind: 'overlapping-log';
      readonly isEarlier: boolean;
      readonly hasTime: boolean;
    })
  /** A later log, or a log of another source. */
  | (LogAlternative & { readonly kind: 'other-log' })
  /** A log of the same source, whose changes up to `lastMs` the state lacks. */
  | (LogAlternative & { readonly kind: 'omitted-changes'; readonly lastMs: number })
  | UnreachableData
  | { readonly kind: 'unreadable'; readonly error: NokvError };

/**
 * Returns the other answers in groups, the most important group first. Each group is oldest first.
 * @throws (rejects) the signal's reason
 */
export async function findAlternatives(
  inventory: TargetInventory,
  { id, at }: RestoreRequest,
  state: ChosenState,
): Promise<Alternative[][]> {
  if (id !== undefined && at === undefined) return [];
  const search = new Search(inventory, state, id !== undefined);
  if (state.chain === undefined) return search.ofBackup();
  return at === 'latest' ? search.ofLatest(state) : [await search.ofTime(state)];
}

/** Each public method finds the alternatives to one kind of request. */
class Search {
  readonly #inventory: TargetInventory;
  readonly #base: FullBackup;
  readonly #isBaseNamed: boolean;
  /** The chains of the restored source, oldest first. */
  readonly #own: readonly Chain[];

  constructor(inventory: TargetInventory, { backup }: ChosenState, isBaseNamed: boolean) {
    this.#isBaseNamed = isBaseNamed;
    this.#inventory = inventory;
    this.#base = backup;
    this.#own = inventory.chains.filter(({ source }) => isSameSource(source, backup.source));
  }

  /**
   * Only one follower writes to a target at a time, so with right clocks each chain ends before the next one begins.
   */
  ofTime({ chain: chosen, timeMs }: LoggedState): Promise<Alternative[]> {
    const { chains } = this.#inventory;
    const backups = this.#isBaseNamed ? [this.#base] : this.#inventory.backups;
    return this.#each(chains, async (chain) => {
      if (chain === chosen || chain.tip === undefined) return undefined;
      const isEarlier = chains.indexOf(chain) < chains.indexOf(chosen);
      const claims = isEarlier
        ? chain.tip.end.checkpointMs >= timeMs
        : ((await chain.first(() => true))?.end.checkpointMs ?? Infinity) < timeMs;
      if (!claims) return undefined;
      const log = { kind: 'overlapping-log', chain, isEarlier } as const;
      const plan = await planIn(chain, backups, timeMs);
      if (plan !== undefined) {
        return { ...log, hasTime: true, advice: await this.#adviceAt(chain, plan.backup, timeMs) };
      }
      if (this.#isBaseNamed) return undefined;
      return { ...log, hasTime: false, advice: await this.#adviceAtEnd(chain) };
    });
  }

  async ofLatest(state: LoggedState): Promise<Alternative[][]> {
    const { store, chains, backups, signal, unreadableChains, unreadableRecords } = this.#inventory;
    const { chain, end } = state;
    const newer = newerBackups(state, backups);
    const later = newerChains(state, chains);
    const omitted = async (): Promise<Alternative[]> => {
      const earlier = this.#own.slice(0, this.#own.indexOf(chain));
      const ids = chain.origin?.lacks ?? (await this.#lacked(earlier, await startOfChain(chain)));
      return this.#omissions(earlier.filter((one) => ids.includes(one.id) && !later.includes(one)));
    };
    const named = new Set([...newer, ...later].map(({ source }) => source.id));
    return [
      backups.filter((one) => newer.includes(one) || this.#isAhead(one, end)).map(otherBackup),
      await this.#each(later, (one) => this.#otherLog(one)),
      await this.#attempt(omitted),
      await this.#attempt(() => this.#otherSources(store, named)),
      ...(await this.#attempt(() => restOfChain(state, chains))).map((one) => [one]),
      [...unreadableChains, ...unreadableRecords].map(unreadable),
      await this.#attempt(() => unrecordedFiles(store, signal)),
    ];
  }

  async ofBackup(): Promise<Alternative[][]> {
    const { chains, backups, unreadableChains } = this.#inventory;
    const { sequence, createdMs } = this.#base;
    const omitted = async (): Promise<Alternative[]> => {
      const ids = await this.#lacked(this.#own, {
        forkPoint: forkPointOfBackup(this.#base),
        sequence,
      });
      return this.#omissions(this.#own.filter(({ id }) => ids.includes(id)));
    };
    const foreign = chains.filter((chain) => !this.#own.includes(chain));
    const later = foreign.filter(({ tip }) => (tip?.end.checkpointMs ?? 0) > createdMs);
    return [
      await this.#attempt(omitted),
      backups.filter((one) => one.id > this.#base.id || this.#isAhead(one, this.#base)).map(otherBackup),
      await this.#each(later, (one) => this.#otherLog(one)),
      unreadableChains.map(unreadable),
    ];
  }

  /**
   * A restore continues with the sequence numbers of its base, so an earlier backup with a higher number has writes
   * that the state lacks. If no log has those writes, the backup is compared with the sequence number at which the next
   * chain began, because the state may have passed the backup's number since.
   */
  #isAhead(backup: FullBackup, state: { readonly sequence: number }): boolean {
    const { id, source, sequence, run, forkPoint } = backup;
    if (source.kind !== 'database' || !isSameSource(source, this.#base.source)) return false;
    if (id >= this.#base.id) return false;
    if (sequence > state.sequence) return true;
    const index = this.#own.findLastIndex((chain) =>
      run === undefined ? chain.id === forkPoint?.chain : chain.tip?.end.run === run,
    );
    // If no chain ends with the backup's run, a later follower has continued that chain, which therefore has the
    // backup's writes.
    if (index < 0 && run !== undefined) return false;
    if ((this.#own[index]?.tip?.end.sequence ?? 0) >= sequence) return false;
    const next = this.#own.slice(index + 1).find(({ baseId = 0 }) => baseId > id);
    return sequence > (next?.origin?.sequence ?? Infinity);
  }

  /**
   * Returns the newest state of each other source that is not in `named`. Even an old one is plausible, because the
   * restored source may be that of a program which has started on an empty volume.
   */
  async #otherSources(store: ObjectStore, named: ReadonlySet<string>): Promise<Alternative[]> {
    const { chains, backups, signal } = this.#inventory;
    const { source: own } = this.#base;
    const others = backups.filter(({ source }) => !isSameSource(source, own));
    const newest = new Map(others.map((backup) => [backup.source.id, backup]));
    let isOneSource: boolean | undefined;
    return this.#each([...newest.values()], async (backup) => {
      if (named.has(backup.source.id)) return undefined;
      const chain = chains.findLast(({ source }) => isSameSource(source, backup.source));
      if (chain !== undefined) return this.#otherLog(chain);
      // Older backups of the other shape are what a migration leaves. Older builds gave one database several
      // identities.
      if (backup.source.kind !== own.kind) return undefined;
      isOneSource ??= mayBeOfOneSource(await readCatalog(store, signal));
      return isOneSource ? undefined : otherBackup(backup);
    });
  }

  async #otherLog(chain: Chain): Promise<Alternative> {
    return { kind: 'other-log', chain, advice: await this.#adviceAtEnd(chain) };
  }

  #lacked(chains: readonly Chain[], state: ForkedState): Promise<string[]> {
    const ids = new Set(this.#inventory.chains.map(({ id }) => id));
    return lackedChains(chains.toReversed(), ids, state);
  }

  #omissions(chains: readonly Chain[]): Promise<Alternative[]> {
    return this.#each(chains, async (chain) => {
      if (chain.tip === undefined) return undefined;
      const { header } = await chain.read(chain.tip);
      const lastMs = Math.min(header.lastMs, chain.tip.end.checkpointMs);
      return { kind: 'omitted-changes', chain, lastMs, advice: await this.#adviceAtEnd(chain) };
    });
  }

  /** Says how to restore the last state of a chain. */
  async #adviceAtEnd(chain: Chain): Promise<Advice> {
    const { chains, backups } = this.#inventory;
    const endMs = (await windowsOf([chain], backups)).windows.at(-1)?.toMs;
    const earlier = backups.filter(({ createdMs }) => createdMs <= (endMs ?? 0));
    const [base] = await preferredBases(chain, earlier.reverse());
    if (endMs === undefined || base === undefined) return 'no-base';
    const isLatest = !this.#isBaseNamed && chain === chains.at(-1) && this.#own.length === chains.length;
    // A later backup may supersede the end of the log.
    const isLast = isLatest && backups.every(({ createdMs }) => createdMs <= endMs);
    return isLast ? 'latest' : this.#adviceAt(chain, base.backup, endMs);
  }

  /**
   * An id and a time select the last chain that starts from that backup. If that is a later chain, then `chain` ended
   * without a write after the backup, so the backup alone has its state.
   */
  async #adviceAt(chain: Chain, backup: FullBackup, timeMs: number): Promise<Advice> {
    const { chains } = this.#inventory;
    for (const later of chains.slice(chains.indexOf(chain) + 1)) {
      if (later.tip === undefined || later.tip.end.checkpointMs < timeMs) continue;
      if ((await firstBase(later, [backup])) !== undefined) return { id: backup.id };
    }
    return { id: backup.id, atMs: timeMs };
  }

  /** Examines each candidate, so that one which cannot be read does not hide the others. */
  async #each<T>(
    candidates: readonly T[],
    examine: (candidate: T) => Promise<Alternative | undefined>,
  ): Promise<Alternative[]> {
    const items: Alternative[] = [];
    for (const candidate of candidates) {
      const work = async (): Promise<Alternative[]> => {
        const item = await examine(candidate);
        return item === undefined ? [] : [item];
      };
      items.push(...(await this.#attempt(work)));
    }
    return items;
  }

  /** The restore itself may not need what these reads fail on, so a failure becomes an item. */
  async #attempt(work: () => Promise<Alternative[]>): Promise<Alternative[]> {
    try {
      return await work();
    } catch (error) {
      this.#inventory.signal?.throwIfAborted();
      if (error instanceof NokvError) return [unreadable(error)];
      throw error;
    }
  }
}

const otherBackup = (backup: FullBackup): Alternative => ({ kind: 'backup', backup });

const unreadable = (error: NokvError): Alternative => ({ kind: 'unreadable', error });
