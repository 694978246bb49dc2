/**
 * Regions that wait for another one to decide about them, and bring it about without anybody's help: those that are to be taken in, and
 * those that were to be split off and never were. And replicas that wait to be added to a region that is no more.
 *
 * Every store tells the others what it has of them. When each has said that it has all rows of a region, the leader of the other one takes
 * it in. When that lasts too long, the other region gets a later range version first; only then is the tied one free again. Each of the
 * two is an entry of the other region's log, for the same range version: so one of them comes about, and not both. A store on which that
 * entry has been applied, and that still has the tied region, knows which it was.
 */
import type { Clock } from '../../base/env.js';
import type { Transport } from '../../rpc/services.js';
import type { MergeNote, MergeNoteState } from '../../rpc/messages/peer.js';
import { fateIn, mergeRefusal } from '../region/merge.js';
import type { Tie } from '../region/metadata.js';
import type { AddressBook } from '../cluster/address-book.js';
import type { Destroyer } from '../lifecycle/destroy.js';
import type { Joiner } from '../lifecycle/join.js';
import type { Peer } from '../peer.js';
import type { Regions } from '../regions.js';

/** Clients wait for a region that is tied; */
const TIED_MS_MAX = 3_000;
/** when one of its stores is away, for less. */
const HOPELESS_MS_MAX = 500;
/** A split is under way for some moments; nobody misses a replica that waits for one. */
const UNBORN_MS_MAX = 60_000;

/** Between two questions of a replica that waits to be added. */
const ASK_TICKS = 100;
const NOBODY: Tie = { regionId: 0, version: 0, index: 0 };

export interface MergesHost {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly regions: Regions;
  readonly joiner: Joiner;
  readonly destroyer: Destroyer;
  readonly book: AddressBook;
  readonly transport: Pick<Transport, 'send'>;
}

interface Waiting {
  readonly index: number;
  readonly sinceMs: number;
}

/** Stores that have all rows of a tied region. */
interface Ready {
  readonly index: number;
  readonly stores: Set<number>;
}

export class Merges {
  readonly #host: MergesHost;
  /** By region. */
  #waiting: Map<number, Waiting>;
  /** At the store that leads the other region, by the tied one. */
  readonly #ready: Map<number, Ready>;
  #ticks: number;

  constructor(host: MergesHost) {
    this.#host = host;
    this.#waiting = new Map();
    this.#ready = new Map();
    this.#ticks = 0;
  }

  tick(): void {
    const { regions } = this.#host;
    const before = this.#waiting;
    this.#waiting = new Map();
    for (const peer of [...regions.peers.values()]) {
      const { regionId, row } = peer;
      if (row.state !== 'live' || row.tie === undefined) continue;
      this.#note(regionId, row.tie, before);
      this.report(peer);
    }
    const isAsking = ++this.#ticks % ASK_TICKS === 0;
    for (const { regionId, peerId, tie } of this.#host.joiner.waiting()) {
      const parent = tie === undefined ? undefined : this.#parentOf(tie);
      if (tie !== undefined && parent !== undefined) {
        this.#note(regionId, tie, before);
        this.#look(regionId, peerId, tie, parent);
      } else if (isAsking) this.#tell(this.#host.book.others, regionId, NOBODY, 'waiting');
    }
    for (const regionId of this.#ready.keys()) {
      if (!this.#waiting.has(regionId)) this.#ready.delete(regionId);
    }
  }

  #note(regionId: number, { index }: Tie, before: ReadonlyMap<number, Waiting>): void {
    const known = before.get(regionId);
    const sinceMs = known?.index === index ? known.sinceMs : this.#host.clock.monotonicMs();
    this.#waiting.set(regionId, { index, sinceMs });
  }

  #hasWaited(regionId: number, ms: number): boolean {
    const { sinceMs = Infinity } = this.#waiting.get(regionId) ?? {};
    return this.#host.clock.monotonicMs() - sinceMs > ms;
  }

  /** Of a live replica that is tied: at every tick, and as soon as it is. */
  report(peer: Peer): void {
    const { tie, stores } = peer.row;
    if (tie === undefined) return;
    const other = this.#live(tie.regionId);
    const { rangeVersion = 0 } = other?.row ?? {};
    if (rangeVersion > tie.version) {
      // In the batch that takes it in, it goes. So that has not happened, and under this version it never will.
      peer.merge({ kind: 'raise' });
      return;
    }
    const isReady = rangeVersion === tie.version;
    const isLate = this.#hasWaited(peer.regionId, TIED_MS_MAX);
    peer.setMergeStalled(isLate);
    const isHopeless = this.#isAway(peer) && this.#hasWaited(peer.regionId, HOPELESS_MS_MAX);
    const isOver = peer.isLeader && (isLate || isHopeless);
    const state = isOver ? 'over' : isReady ? 'ready' : 'waiting';
    // Who has the other region now is not known here, when this store has it no more.
    const to = other === undefined ? this.#host.book.others : [...stores.values()];
    this.#tell(to, peer.regionId, tie, state);
  }

  #isAway({ row }: Peer): boolean {
    const { book, regions } = this.#host;
    const { storeId } = regions.store;
    return [...row.stores.values()].some((id) => id !== storeId && !book.isConnected(id));
  }

  #live(regionId: number): Peer | undefined {
    const peer = this.#host.regions.peers.get(regionId);
    return peer?.row.state === 'live' ? peer : undefined;
  }

  #tell(
    to: readonly number[],
    regionId: number,
    { regionId: into, version, index }: Tie,
    state: MergeNoteState,
  ): void {
    const { regions, transport } = this.#host;
    const note: MergeNote = { regionId, into, version, index, state };
    for (const storeId of to) {
      if (storeId === regions.store.storeId) this.hear(storeId, note);
      else transport.send(storeId, { kind: 'merge', note });
    }
  }

  hear(fromStore: number, note: MergeNote): void {
    if (note.state === 'taken' || note.state === 'free') {
      this.#end(note);
      return;
    }
    const fate = this.#fateOf(note);
    if (fate !== undefined) {
      const { into: regionId, version, index } = note;
      this.#tell([fromStore], note.regionId, { regionId, version, index }, fate);
      return;
    }
    const target = this.#live(note.into);
    // One that is tied itself gets another version when its own fate is known, and not before.
    if (target?.row.rangeVersion !== note.version || target.row.tie !== undefined) return;
    if (note.state === 'over') target.merge({ kind: 'raise' });
    else if (note.state === 'ready') this.#confirm(fromStore, note, target);
  }

  #fateOf(note: MergeNote): 'taken' | 'free' | undefined {
    for (const { row } of this.#host.regions.peers.values()) {
      const fate = row.state === 'live' ? fateIn(row, note) : undefined;
      if (fate !== undefined) return fate;
    }
    return undefined;
  }

  /** What a store has said once holds for as long as the target has this version. */
  #confirm(fromStore: number, { regionId, index }: MergeNote, target: Peer): void {
    const source = this.#live(regionId);
    if (source?.row.tie?.index !== index) return;
    let ready = this.#ready.get(regionId);
    if (ready?.index !== index) {
      ready = { index, stores: new Set() };
      this.#ready.set(regionId, ready);
    }
    ready.stores.add(fromStore);
    const { row } = target;
    if (mergeRefusal(source.row, row) !== '') {
      target.merge({ kind: 'raise' });
      return;
    }
    for (const storeId of row.stores.values()) if (!ready.stores.has(storeId)) return;
    target.merge({ kind: 'take', memberVersion: row.memberVersion, source: source.row });
  }

  /** Another store knows what became of a region that is tied here. */
  #end({ regionId, into, version, index, state }: MergeNote): void {
    const peer = this.#live(regionId);
    const tie = peer?.row.tie;
    if (peer === undefined && state === 'taken') this.#host.destroyer.destroyPending(regionId);
    if (peer === undefined || state === 'free') {
      const isMeant = tie?.regionId === into && tie.version === version && tie.index === index;
      if (isMeant) peer?.merge({ kind: 'raise' });
      return;
    }
    // The other one's log, or a copy of it, comes here, too, and needs the rows.
    if (this.#live(into) === undefined) this.#host.destroyer.destroyMerged(peer, false);
  }

  /** From which a region is to be split off; undefined: not here any more. Who was split off elsewhere may be added, as any other. */
  #parentOf({ regionId, index }: Tie): Peer | undefined {
    const parent = this.#live(regionId);
    return parent?.row.origin === index ? parent : undefined;
  }

  /** A split takes place in the log of the other region: when that has gone on here, entry by entry, this one was not split off. */
  #look(regionId: number, peerId: number, tie: Tie, parent: Peer): void {
    if (parent.row.rangeVersion > tie.version) {
      // Tried again at the next tick.
      this.#host.joiner.forget(regionId, peerId).catch(() => undefined);
    } else if (this.#hasWaited(regionId, UNBORN_MS_MAX)) {
      this.#tell([...parent.row.stores.values()], regionId, tie, 'over');
    }
  }
}
