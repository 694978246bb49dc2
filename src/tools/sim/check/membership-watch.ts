/**
 * Checks that no membership change makes a region less safe. The watch reads the changes from the logs of the stores,
 * and compares them with what only the simulator knows: which disks were lost, which host each store is on, and what
 * the operator asked for.
 *
 * A replica is intact while its store has the disk on which it became a voter or installed a snapshot. A change must
 * leave a majority of intact voters. Unless the operator asked for it, a change must not lower the number of intact
 * voters, or of their hosts, to fewer than PD's target.
 */

import type { Env, LogFields } from '../../../base/env.js';
import { type StoreStart, tapLog } from '../nodes/start.js';
import { WORKDIR } from '../nodes/workdir.js';
import { Violation } from '../violation.js';

/** The number of replicas that PD aims for. */
const REPLICAS = 3;

export class MembershipWatch {
  readonly #fail: (violation: Violation) => void;
  /** By store id. */
  readonly #hosts = new Map<number, string>();
  /** How many empty disks each store has started with, by store id. */
  readonly #disks = new Map<number, number>();
  /**
   * By region and store id: the number of the disk on which the replica became a voter. A first member has no entry,
   * and disk 1.
   */
  readonly #voterDisks = new Map<number, Map<number, number>>();
  /** "region store" for each replica that the operator asked to remove or replace. */
  readonly #requested = new Set<string>();
  /** The stores that have come back from an older disk image. */
  readonly #restored = new Set<number>();
  /** "region memberVersion" for each change that was checked. Every replica logs it, and the first one counts. */
  readonly #checked = new Set<string>();

  constructor(fail: (violation: Violation) => void) {
    this.#fail = fail;
  }

  /**
   * Records the start of a store, and returns the Env whose log the watch reads. `isRestored` is true if its disk was
   * ever set back.
   */
  watchStore(env: Env, start: StoreStart, isRestored: boolean): Env {
    const { storeId, host = `store ${storeId}` } = start;
    this.#hosts.set(storeId, host);
    // A new store may be killed before it has written anything.
    const isLost = !start.isFirstStart && env.fs.stat(WORKDIR) === undefined;
    this.#disks.set(storeId, (this.#disks.get(storeId) ?? 1) + Number(isLost));
    if (isRestored) this.#restored.add(storeId);
    return tapLog(env, (event, fields) => {
      if (event === 'region membership changed') this.#check(fields);
      else if (event === 'region was split') this.#inherit(fields);
      else if (event === 'replacing a lost replica') this.#noteLoss(fields);
      else if (event === 'snapshot installed') this.#noteSnapshot(fields, storeId);
    });
  }

  /** Records that the operator has asked to remove or replace this replica. */
  allowRemoval(regionId: number, storeId: number): void {
    this.#requested.add(`${regionId} ${storeId}`);
  }

  #inherit({ region, other }: LogFields): void {
    if (this.#voterDisks.has(Number(other))) return;
    this.#voterDisks.set(Number(other), new Map(this.#voterDisks.get(Number(region))));
  }

  /**
   * Which replicas an older image spoils depends on the timing. The watch believes the leader, but only about a
   * restored store.
   */
  #noteLoss({ region, store }: LogFields): void {
    if (!this.#restored.has(Number(store))) return;
    const voterDisks = new Map(this.#voterDisks.get(Number(region)));
    this.#voterDisks.set(Number(region), voterDisks.set(Number(store), 0));
  }

  /**
   * A region that is split off a lost replica has a voter without data on that store. A snapshot makes that voter
   * intact.
   */
  #noteSnapshot({ region }: LogFields, storeId: number): void {
    const voterDisks = new Map(this.#voterDisks.get(Number(region)));
    this.#voterDisks.set(Number(region), voterDisks.set(storeId, this.#disks.get(storeId) ?? 1));
  }

  #check(fields: LogFields): void {
    const regionId = Number(fields['region']);
    const name = `${regionId} ${Number(fields['memberVersion'])}`;
    if (this.#checked.has(name)) return;
    this.#checked.add(name);
    const [before, after] = [storeIds(fields['votersBefore']), storeIds(fields['voters'])];
    const voterDisks = this.#voterDisks.getOrInsertComputed(regionId, () => new Map<number, number>());
    const diskOf = (id: number): number => this.#disks.get(id) ?? 1;
    for (const id of after) if (!before.includes(id)) voterDisks.set(id, diskOf(id));
    const leaving = before.filter((id) => !after.includes(id));
    if (leaving.length === 0) return;
    const isIntact = (id: number): boolean => (voterDisks.get(id) ?? 1) === diskOf(id);
    const [had, has] = [before.filter(isIntact), after.filter(isIntact)];
    const isRequested = leaving.every((id) => this.#requested.has(`${regionId} ${id}`));
    const loss = 2 * has.length <= after.length ? 'no intact majority' : isRequested ? '' : this.#loss(had, has);
    if (loss === '') return;
    const text = `region ${regionId} went from stores ${before.join(', ')} to ${after.join(', ')}, and has ${loss}`;
    this.#fail(new Violation('safe-changes', text));
  }

  /** Says what the intact voters have lost; '' if they have lost nothing. */
  #loss(had: readonly number[], has: readonly number[]): string {
    if (has.length < Math.min(had.length, REPLICAS)) return 'fewer intact replicas';
    const hostCount = (ids: readonly number[]): number => new Set(ids.map((id) => this.#hosts.get(id))).size;
    return hostCount(has) < Math.min(hostCount(had), REPLICAS) ? 'fewer hosts' : '';
  }
}

const storeIds = (list: unknown): number[] => (String(list).match(/\d+/g) ?? []).map(Number);
