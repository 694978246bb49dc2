/**
 * Which commands go together. Those that lie in one region are done in a line of that region, beside the other lines. A command over
 * several regions, or of a client that waits for an answer from another region, waits until all lines are at their ends; then it is done
 * together with everything that has come meanwhile.
 *
 * While the control plane is away nobody waits for these: a client that needs several regions is held, and all others go on.
 */
import type { ClusterCalls } from '../../../client/routing/cluster-calls.js';
import type { BatchHost } from './batch.js';
import { rowKeyIn } from './cluster-reader.js';
import { type Caller, type Entry, Job, SEVERAL_REGIONS, type Wish } from './request.js';
import { Line, type LineHost } from './region-queue.js';

/** What takes longer may wait for the control plane. */
const LONG_MS = 1_000;

export class Lines {
  readonly #host: BatchHost;
  readonly #lineHost: LineHost;
  /** By region. */
  readonly #lines: Map<number, Line>;
  /** Of what goes over several regions. */
  readonly #common: Line;
  #arrived: Entry[];
  #sorting: Promise<void> | undefined;
  /** Clients that are served one by one. */
  readonly #held: Set<Promise<void>>;

  constructor(host: BatchHost) {
    this.#host = host;
    this.#lineHost = {
      batches: host,
      tasks: new Set(),
      onStranded: (entries) => this.#comeBack(entries),
    };
    this.#lines = new Map();
    this.#common = new Line(this.#lineHost);
    this.#arrived = [];
    this.#sorting = undefined;
    this.#held = new Set();
  }

  push(entry: Entry): void {
    const { held } = entry.caller;
    if (held !== undefined) {
      held.push(entry);
      return;
    }
    this.#arrived.push(entry);
    this.#sorting ??= this.#sort();
  }

  async #sort(): Promise<void> {
    // What comes in this turn goes together.
    await this.#host.clock.nextTurn();
    while (this.#arrived.length > 0) {
      const isApart = this.#host.moments.isAway || this.#common.running !== undefined;
      if (isApart || this.#arrived.every(isOfOneRegion)) {
        this.#spread(this.#takeArrived());
        break;
      }
      for (const { running } of this.#lines.values()) await running;
      this.#common.add(this.#takeArrived());
      await this.#untilDone(this.#common);
    }
    this.#sorting = undefined;
  }

  #takeArrived(): readonly Entry[] {
    const arrived = this.#arrived;
    this.#arrived = [];
    return arrived;
  }

  /** Or until the control plane is away. */
  async #untilDone(line: Line): Promise<void> {
    const { clock, moments } = this.#host;
    while (line.running !== undefined && !moments.isAway) {
      let timer: ReturnType<typeof clock.setTimer> | undefined;
      const isLong = new Promise<true>((resolve) => {
        timer = clock.setTimer(LONG_MS, () => resolve(true));
      });
      const isStuck = await Promise.race([line.running, isLong]);
      timer?.cancel();
      if (isStuck === true) await moments.next().catch(() => undefined);
    }
  }

  #spread(entries: readonly Entry[]): void {
    const groups = new Map<number, Entry[]>();
    const held = new Set<Caller>();
    for (const entry of entries) {
      const { caller, regionId } = entry;
      if (caller.held !== undefined) caller.held.push(entry);
      else if (!isOfOneRegion(entry)) {
        caller.held = [entry];
        held.add(caller);
      } else {
        const group = groups.get(regionId);
        if (group === undefined) groups.set(regionId, [entry]);
        else group.push(entry);
      }
    }
    for (const [regionId, group] of groups) this.#lineOf(regionId).add(group);
    for (const caller of held) {
      const serving = this.#serve(caller).finally(() => this.#held.delete(serving));
      this.#held.add(serving);
    }
  }

  #lineOf(regionId: number): Line {
    let line = this.#lines.get(regionId);
    if (line === undefined) {
      line = new Line(this.#lineHost);
      this.#lines.set(regionId, line);
    }
    return line;
  }

  /** One region after the other, until the control plane is back. */
  async #serve(caller: Caller): Promise<void> {
    const { moments } = this.#host;
    const { held = [] } = caller;
    while (held.length > 0) {
      const [first] = held as [Entry];
      if (first.regionId === SEVERAL_REGIONS) {
        try {
          await moments.untilBack();
          await this.#common.running;
          break;
        } catch (error) {
          held.shift();
          first.reject(error);
        }
      } else {
        await caller.untilAnswered();
        const end = held.findIndex(({ regionId }) => regionId !== first.regionId);
        this.#lineOf(first.regionId).add(held.splice(0, end < 0 ? held.length : end));
      }
    }
    caller.held = undefined;
    for (const entry of held) this.push(entry);
  }

  /** Regions may have other ranges by now. */
  #comeBack(entries: readonly Entry[]): void {
    for (const entry of entries) {
      if (!(entry instanceof Job) || entry.regionId === SEVERAL_REGIONS) continue;
      entry.regionId = regionOf(entry, this.#host.calls);
      if (entry.regionId !== entry.caller.regionId) entry.caller.regionId = SEVERAL_REGIONS;
    }
    this.#arrived = [...entries, ...this.#arrived];
    this.#sorting ??= this.#sort();
  }

  /** Resolves when everything that was pushed is over. */
  async close(): Promise<void> {
    const { tasks } = this.#lineHost;
    for (;;) {
      const lines = [this.#common, ...this.#lines.values()].map(({ running }) => running);
      const all = [this.#sorting, ...lines, ...this.#held, ...tasks];
      const waiting = all.filter((one) => one !== undefined);
      if (waiting.length === 0) return;
      await Promise.all(waiting);
    }
  }
}

function isOfOneRegion({ regionId, caller }: Entry): boolean {
  return regionId !== SEVERAL_REGIONS && caller.regionId !== SEVERAL_REGIONS;
}

/** That of all keys, as far as it is known, or SEVERAL_REGIONS. */
export function regionOf({ keys, watched }: Omit<Wish, 'body'>, calls: ClusterCalls): number {
  const names = watched === undefined ? [] : Array.from(watched.keys(), keyOfName);
  let found: number | undefined;
  for (const list of [keys, names]) {
    for (const key of list) {
      const regionId = calls.regionOf(rowKeyIn(key));
      if (regionId !== (found ??= regionId)) return SEVERAL_REGIONS;
    }
  }
  // Without a key it does not matter.
  return found ?? calls.regionOf(rowKeyIn(NO_KEY));
}

const NO_KEY = new Uint8Array(0);
const keyOfName = (name: string): Uint8Array => Buffer.from(name, 'latin1');
