/**
 * The rule that keeps a restore from choosing silently between two histories: if the target offers another plausible answer to the
 * request, the result names that answer, and how to get it.
 *
 *   request            another plausible answer
 *   a time             a log whose place among the logs contradicts that time, because a clock was wrong
 *   the latest state   whatever is not shown to be at most as new; changes that a copy of the source lacks; another source
 *   no time, no id     the changes that were logged after the newest backup; a backup whose writes it lacks
 *
 * An id alone has one answer. With a time, it rules out the logs that do not start from that backup.
 */
import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { timeText } from '../../base/text/time-text.js';
import { formatBytes } from '../../base/text/units.js';
import { readCatalog } from '../catalog.js';
import { mayBeOfOneSource } from '../lineage.js';
import {
  departureOfBackup,
  firstBase,
  type FullBackup,
  isSameSource,
  preferredBases,
} from '../log/bases.js';
import type { Chain } from '../log/chain.js';
import { windowsOf } from '../log/coverage.js';
import type { TargetInventory } from '../log/inventory.js';
import { newerBackups, newerChains, restOfChain, unrecordedFiles } from './newer-data.js';
import { type Descent, descentOf, lackedChains } from './omitted-changes.js';
import { type LoggedState, planIn } from '../log/plan.js';

const ITEMS_SHOWN = 5;

/** What the caller of a restore has asked for. */
export interface RestoreRequest {
  readonly id?: number | undefined;
  readonly at?: number | 'latest' | undefined;
}

/** The state that a restore has chosen: a full backup, with or without logged changes. */
export type ChosenState = LoggedState | { readonly backup: FullBackup; readonly chain?: undefined };

/** Returns the warning that names the other answers, or undefined if there are none. @throws (rejects) the signal's reason */
export async function alternativesWarning(
  inventory: TargetInventory,
  { id, at }: RestoreRequest,
  state: ChosenState,
): Promise<string | undefined> {
  if (id !== undefined && at === undefined) return undefined;
  const search = new Search(inventory, state, id !== undefined);
  if (state.chain === undefined) {
    const { id, createdMs } = state.backup;
    const backup = `backup ${id} of ${timeText(createdMs)}`;
    const warning = sentence(
      `${backup} leaves out data that may be newer`,
      await search.ofBackup(),
    );
    if (at !== 'latest') return warning;
    const note = `the target has no change log that can be restored, so the latest state is ${backup}`;
    return warning === undefined ? note : `${note}; also, ${warning}`;
  }
  const restored = `the restored state of ${timeText(state.timeMs)}`;
  if (at === 'latest')
    return sentence(`${restored} leaves out data that may be newer`, await search.ofLatest(state));
  const lead = `${restored} may be the wrong one, because a wrong clock has made the times of the change logs overlap`;
  return sentence(lead, await search.ofTime(state));
}

function sentence(lead: string, items: readonly string[]): string | undefined {
  return items.length === 0 ? undefined : `${lead}: ${items.join('; ')}; see "nokv backup list"`;
}

/** Each method describes the alternatives to one kind of request. */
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

  /** Only one follower writes to a target at a time, so with right clocks each chain ends before the next one begins. */
  ofTime({ chain: chosen, timeMs }: LoggedState): Promise<string[]> {
    const { chains } = this.#inventory;
    const backups = this.#isBaseNamed ? [this.#base] : this.#inventory.backups;
    return this.#each(chains, async (chain) => {
      if (chain === chosen || chain.tip === undefined) return undefined;
      const isEarlier = chains.indexOf(chain) < chains.indexOf(chosen);
      const claims = isEarlier
        ? chain.tip.end.checkpointMs >= timeMs
        : ((await chain.first(() => true))?.end.checkpointMs ?? Infinity) < timeMs;
      if (!claims) return undefined;
      const log = `${isEarlier ? 'an earlier' : 'a later'} log of ${chain.source.name}`;
      const plan = await planIn(chain, backups, timeMs);
      if (plan !== undefined) return `${log} (${await this.#howTo(chain, plan.backup, timeMs)})`;
      if (this.#isBaseNamed) return undefined;
      return `${log}, which cannot restore that time (${await this.#howToEnd(chain)})`;
    });
  }

  async ofLatest(state: LoggedState): Promise<string[]> {
    const { store, chains, backups, signal, unreadableChains, unreadableRecords } = this.#inventory;
    const { chain, end } = state;
    const newer = newerBackups(state, backups);
    const later = newerChains(state, chains);
    const omitted = async (): Promise<string[]> => {
      const earlier = this.#own.slice(0, this.#own.indexOf(chain));
      const ids = chain.origin?.lacks ?? (await this.#lacked(earlier, await descentOf(chain)));
      return this.#omissions(earlier.filter((one) => ids.includes(one.id) && !later.includes(one)));
    };
    const named = new Set([...newer, ...later].map(({ source }) => source.id));
    return [
      ...this.#backups(backups.filter((one) => newer.includes(one) || this.#isAhead(one, end))),
      ...(await this.#each(later, (one) => this.#log(one))),
      ...(await this.#attempt(omitted)),
      ...(await this.#attempt(() => this.#otherSources(store, named))),
      ...(await this.#attempt(() => restOfChain(state, chains))),
      ...abridged([...unreadableChains, ...unreadableRecords].map(unreadable)),
      ...(await this.#attempt(() => unrecordedFiles(store, signal))),
    ];
  }

  async ofBackup(): Promise<string[]> {
    const { chains, backups, unreadableChains } = this.#inventory;
    const { sequence, createdMs } = this.#base;
    const omitted = async (): Promise<string[]> => {
      const ids = await this.#lacked(this.#own, {
        departure: departureOfBackup(this.#base),
        sequence,
      });
      return this.#omissions(this.#own.filter(({ id }) => ids.includes(id)));
    };
    const foreign = chains.filter((chain) => !this.#own.includes(chain));
    const later = foreign.filter(({ tip }) => (tip?.end.checkpointMs ?? 0) > createdMs);
    return [
      ...(await this.#attempt(omitted)),
      ...this.#backups(
        backups.filter((one) => one.id > this.#base.id || this.#isAhead(one, this.#base)),
      ),
      ...(await this.#each(later, (one) => this.#log(one))),
      ...abridged(unreadableChains.map(unreadable)),
    ];
  }

  /**
   * A restore continues with the sequence numbers of its base, so an earlier backup with a higher number has writes that the state lacks.
   * If no log has those writes, the backup is compared with the sequence number at which the next chain began, because the state may have
   * passed the backup's number since.
   */
  #isAhead(backup: FullBackup, state: { readonly sequence: number }): boolean {
    const { id, source, sequence, run, departure } = backup;
    if (source.kind !== 'database' || !isSameSource(source, this.#base.source)) return false;
    if (id >= this.#base.id) return false;
    if (sequence > state.sequence) return true;
    const index = this.#own.findLastIndex((chain) =>
      run === undefined ? chain.id === departure?.chain : chain.tip?.end.run === run,
    );
    // If no chain ends with the backup's run, a later follower has continued that chain.
    if (index < 0 && run !== undefined) return false;
    if ((this.#own[index]?.tip?.end.sequence ?? 0) >= sequence) return false;
    const next = this.#own.slice(index + 1).find(({ baseId = 0 }) => baseId > id);
    return sequence > (next?.origin?.sequence ?? Infinity);
  }

  /**
   * Describes the newest state of each other source that is not in `named`. Even an old one is plausible, because the restored source
   * may be that of a program which has started on an empty volume.
   */
  async #otherSources(store: ObjectStore, named: ReadonlySet<string>): Promise<string[]> {
    const { chains, backups, signal } = this.#inventory;
    const { source: own } = this.#base;
    const others = backups.filter(({ source }) => !isSameSource(source, own));
    const newest = new Map(others.map((backup) => [backup.source.id, backup]));
    let isOneSource: boolean | undefined;
    return this.#each([...newest.values()], async (backup) => {
      if (named.has(backup.source.id)) return undefined;
      const chain = chains.findLast(({ source }) => isSameSource(source, backup.source));
      if (chain !== undefined) return this.#log(chain);
      // Older backups of the other shape are what a migration leaves. Older builds gave one database several identities.
      if (backup.source.kind !== own.kind) return undefined;
      isOneSource ??= mayBeOfOneSource(await readCatalog(store, signal));
      return isOneSource ? undefined : this.#backups([backup])[0];
    });
  }

  #backups(backups: readonly FullBackup[]): string[] {
    const describe = ({ id, createdMs, source, bytes }: FullBackup): string =>
      `backup ${id} of ${timeText(createdMs)} with ${formatBytes(bytes)}${this.#from(source)} (${howToRestore(id)})`;
    return abridged(backups.map(describe));
  }

  async #log(chain: Chain): Promise<string> {
    const { source, tip } = chain;
    const reach = tip === undefined ? '' : ` up to ${timeText(tip.end.checkpointMs)}`;
    return `another change log, of ${source.name}${reach}${this.#from(source)} (${await this.#howToEnd(chain)})`;
  }

  #lacked(chains: readonly Chain[], descent: Descent): Promise<string[]> {
    const ids = new Set(this.#inventory.chains.map(({ id }) => id));
    return lackedChains(chains.toReversed(), ids, descent);
  }

  #omissions(chains: readonly Chain[]): Promise<string[]> {
    return this.#each(chains, async (chain) => {
      if (chain.tip === undefined) return undefined;
      const { lastMs } = (await chain.read(chain.tip)).header;
      const reach = timeText(Math.min(lastMs, chain.tip.end.checkpointMs));
      return `the changes up to ${reach} in the log of ${chain.source.name} (${await this.#howToEnd(chain)})`;
    });
  }

  #from(source: FullBackup['source']): string {
    const { source: own } = this.#base;
    if (isSameSource(source, own)) return '';
    return `, from ${source.kind === own.kind ? 'another' : 'a'} ${source.kind}`;
  }

  /** Says how to restore the last state of a chain. */
  async #howToEnd(chain: Chain): Promise<string> {
    const { chains, backups } = this.#inventory;
    const endMs = (await windowsOf([chain], backups)).windows.at(-1)?.toMs;
    const earlier = backups.filter(({ createdMs }) => createdMs <= (endMs ?? 0));
    const [base] = await preferredBases(chain, earlier.reverse());
    if (endMs === undefined || base === undefined) return 'it has no full backup to start from';
    const isLatest =
      !this.#isBaseNamed && chain === chains.at(-1) && this.#own.length === chains.length;
    // A later backup may supersede the end of the log.
    const isLast = isLatest && backups.every(({ createdMs }) => createdMs <= endMs);
    return isLast ? 'restore it with --at latest' : this.#howTo(chain, base.backup, endMs);
  }

  /**
   * An id and a time select the last chain that starts from that backup. If that is a later chain, then `chain` ended without a write
   * after the backup, so the backup alone has its state.
   */
  async #howTo(chain: Chain, backup: FullBackup, timeMs: number): Promise<string> {
    const { chains } = this.#inventory;
    for (const later of chains.slice(chains.indexOf(chain) + 1)) {
      if (later.tip === undefined || later.tip.end.checkpointMs < timeMs) continue;
      if ((await firstBase(later, [backup])) !== undefined) return howToRestore(backup.id);
    }
    return howToRestore(backup.id, timeMs);
  }

  /** Describes the newest of `candidates`, which are given oldest first. */
  async #each<T>(
    candidates: readonly T[],
    describe: (candidate: T) => Promise<string | undefined>,
  ): Promise<string[]> {
    const items: string[] = [];
    for (const candidate of candidates) {
      const work = async (): Promise<string[]> => {
        const item = await describe(candidate);
        return item === undefined ? [] : [item];
      };
      items.push(...(await this.#attempt(work)));
    }
    return abridged(items);
  }

  /** The restore itself may not need what these reads fail on, so a failure becomes an item. */
  async #attempt(work: () => Promise<string[]>): Promise<string[]> {
    try {
      return await work();
    } catch (error) {
      this.#inventory.signal?.throwIfAborted();
      if (error instanceof NokvError) return [unreadable(error)];
      throw error;
    }
  }
}

export function howToRestore(id: number, timeMs?: number): string {
  return `restore it with --id ${id} ${timeMs === undefined ? 'alone' : `--at ${timeText(timeMs)}`}`;
}

const unreadable = ({ message }: NokvError): string => `data that cannot be read (${message})`;

/** Keeps the newest of `items`, which are given oldest first. */
function abridged(items: readonly string[]): string[] {
  const more = items.length > ITEMS_SHOWN ? [`${items.length - ITEMS_SHOWN} more of these`] : [];
  return [...items.slice(-ITEMS_SHOWN).reverse(), ...more];
}
