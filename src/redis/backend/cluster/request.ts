/**
 * The requests of the general path: jobs, which run in batches, and tasks, which run alone. Each belongs to a caller.
 */

import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import type { ClusterCalls } from '../../../library/client/cluster-calls.js';
import type { KeyspaceView, Stamp } from '../../backend.js';
import type { Postponed } from '../../postponed.js';
import { rowKeyIn } from './cluster-reader.js';

/** A region id that stands for several regions, or for an unknown one. */
export const SEVERAL_REGIONS = 0;

/** The result of a command that a worker thread cannot run. */
export const STAYS = Symbol('stays');

/**
 * A client, whose requests take effect in the order of their arrival. Its waiting requests start only while none is
 * running.
 */
export class Caller {
  waiting: Request[] = [];
  /** The number of requests that have started, and have neither ended nor been given back. */
  #running = 0;
  readonly #onReady: (caller: Caller) => void;

  /** `onReady` is called when the next request may start. */
  constructor(onReady: (caller: Caller) => void) {
    this.#onReady = onReady;
  }

  get isIdle(): boolean {
    return this.#running === 0 && this.waiting.length === 0;
  }

  add(request: Request): void {
    if (this.waiting.push(request) === 1 && this.#running === 0) this.#onReady(this);
  }

  /** Takes the first `count` waiting requests. Requires that none is running. */
  start(count: number): Request[] {
    this.#running = count;
    return this.waiting.splice(0, count);
  }

  /** Called when `count` running requests have ended or are waiting again. */
  onStopped(count: number): void {
    this.#running -= count;
    if (this.#running === 0 && this.waiting.length > 0) this.#onReady(this);
  }
}

/**
 * Lets requests that have had no effect wait again. They must be the last running requests of their callers, in their
 * order.
 */
export function giveBack(requests: readonly Request[]): void {
  const byCaller = new Map<Caller, Request[]>();
  for (const request of requests) {
    byCaller.getOrInsert(request.caller, []).push(request);
  }
  for (const [caller, own] of byCaller) {
    caller.waiting = own.concat(caller.waiting);
    caller.onStopped(own.length);
  }
}

/** A command or transaction as the gateway submits it: a closure, and what is known about its keys. */
export interface CommandRequest {
  /** The keys that the closure will access, as far as they are known in advance. */
  readonly keys: readonly Uint8Array[];
  readonly closure: (view: KeyspaceView) => unknown;
  /** The keys of WATCH. If one of them has changed, the command has no effect and its result is CHANGED. */
  readonly watched: ReadonlyMap<string, Stamp> | undefined;
}

export type Request = Job | Task;

/** Receives the outcome of a request. */
export interface Completion {
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

abstract class BaseRequest {
  caller!: Caller;
  /** The position of the request among all that the gateway has received. */
  arrival = 0;
  #completion!: Completion;

  /**
   * `regionId` is the region of the request's keys. It becomes SEVERAL_REGIONS if a closure turns out to need other
   * regions.
   */
  constructor(public regionId: number) {}

  /** Queues the request at its caller. Exactly one of `resolve` and `reject` must then be called, once. */
  join(this: Request, caller: Caller, arrival: number, completion: Completion): void {
    this.caller = caller;
    this.arrival = arrival;
    this.#completion = completion;
    caller.add(this);
  }

  resolve(result: unknown): void {
    this.#completion.resolve(result);
    this.caller.onStopped(1);
  }

  reject(error: unknown): void {
    this.#completion.reject(error);
    this.caller.onStopped(1);
  }
}

/**
 * A read, possibly a long one, that has no closure. If it rejects with PdUnavailable, it runs again when PD responds.
 */
export class Task extends BaseRequest {
  constructor(
    regionId: number,
    readonly read: () => Promise<unknown>,
  ) {
    super(regionId);
  }
}

export class Job extends BaseRequest implements CommandRequest {
  readonly keys: readonly Uint8Array[];
  readonly closure: (view: KeyspaceView) => unknown;
  readonly watched: ReadonlyMap<string, Stamp> | undefined;
  /** The random numbers that the closure has drawn. Every run gets the same ones, so that it needs the same rows. */
  readonly drawn: number[] = [];
  /** Set if the closure has used up its time slice. After a pause, it runs again as the first job of a batch. */
  postponed: Postponed | undefined = undefined;
  /** True for a command over all keys, which shares no batch because it may take long. */
  isAlone = false;
  /** True if the closure only reads, and so is certain to need its declared keys. A write may be blind. */
  readsKeys = false;
  /**
   * Runs the job outside a batch: in a worker thread, or divided. It resolves to STAYS if the job has had no effect
   * there.
   */
  move: (() => Promise<unknown>) | undefined = undefined;
  /**
   * True for a read group, whose `move` runs its commands separately. session/read-groups.ts lists when the backend
   * calls it.
   */
  isDivisible = false;
  /** True if the job has to be moved. */
  isOversized = false;
  /** The number of runs that have reached the time limit of a shared thread. */
  overruns = 0;
  /**
   * Set when the job turns out to be a large read, or to be slow for another reason. It then gets a batch of its own.
   */
  slowness: 'large read' | 'other' | undefined = undefined;

  constructor({ keys, closure, watched }: CommandRequest, regionId: number) {
    super(regionId);
    this.keys = keys;
    this.closure = closure;
    this.watched = watched;
  }
}

/**
 * Returns the region that contains all declared and watched keys according to the cached routes, or SEVERAL_REGIONS.
 */
export function regionOf({ keys, watched }: Omit<CommandRequest, 'closure'>, calls: ClusterCalls): number {
  const all = watched === undefined ? keys : keys.concat(Array.from(watched.keys(), keyOfName));
  let found: number | undefined;
  for (const key of all) {
    const regionId = calls.regionOf(rowKeyIn(key));
    if (regionId !== (found ??= regionId)) return SEVERAL_REGIONS;
  }
  // A command without keys can run in the batch of any region.
  return found ?? calls.regionOf(rowKeyIn(EMPTY_BYTES));
}

/** Converts a key of the `watched` map, which has one latin1 character per byte, back to bytes. */
const keyOfName = (name: string): Uint8Array => Buffer.from(name, 'latin1');
