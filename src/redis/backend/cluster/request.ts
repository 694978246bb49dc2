/** The entries of the region queues: jobs, which run in batches, and tasks, which run alone. Each belongs to a caller. */
import type { KeyspaceView, Stamp } from '../../backend.js';
import type { Postponed } from '../../postponed.js';

/** A region id that stands for several regions, or for an unknown one. */
export const SEVERAL_REGIONS = 0;

/** The result of a command that a worker thread cannot run. */
export const STAYS = Symbol('stays');

/** A client whose commands must take effect in the order in which they arrive. */
export class Caller {
  /** The region of all the client's unanswered commands, or SEVERAL_REGIONS. */
  regionId: number;
  /** The number of unanswered commands. */
  #waiting: number;
  /** While the client is held (see region-queues.ts), its commands that cannot start yet. Otherwise undefined. */
  held: QueueEntry[] | undefined;
  /** While a command of the client runs outside the queues (see `RegionQueues.#park`), its later commands. Otherwise undefined. */
  parked: QueueEntry[] | undefined = undefined;
  #onAnswer: () => void;

  constructor(regionId = SEVERAL_REGIONS) {
    this.regionId = regionId;
    this.#waiting = 0;
    this.held = undefined;
    this.#onAnswer = () => undefined;
  }

  onJob(regionId: number): void {
    if (this.#waiting++ === 0) this.regionId = regionId;
    else if (this.regionId !== regionId) this.regionId = SEVERAL_REGIONS;
  }

  onAnswer(): void {
    this.#waiting--;
    this.#onAnswer();
  }

  /** Puts commands that had started, but had no effect, before the held ones. Requires that the client is held. */
  holdInFront(entries: readonly QueueEntry[]): void {
    const { held = [] } = this;
    for (const entry of [...entries, ...held.splice(0)]) held.push(entry);
    this.#onAnswer();
  }

  /** Resolves when all commands except the held ones have been answered. */
  async untilAnswered(): Promise<void> {
    while (this.#waiting > (this.held?.length ?? 0)) {
      await new Promise<void>((resolve) => {
        this.#onAnswer = resolve;
      });
    }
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

/** A read, possibly a long one, that runs outside the batches. */
export interface Task {
  readonly caller: Caller;
  /** The region that the task reads, or SEVERAL_REGIONS. */
  readonly regionId: number;
  /** Runs the task. It calls `onSnapshot` once its snapshot is fixed, which lets later commands write. It never rejects. */
  readonly run: (onSnapshot: () => void) => Promise<void>;
  /** Fails the task instead of running it. */
  readonly reject: (error: unknown) => void;
}

export type QueueEntry = Job | Task;

export class Job implements CommandRequest {
  readonly keys: readonly Uint8Array[];
  readonly closure: (view: KeyspaceView) => unknown;
  readonly watched: ReadonlyMap<string, Stamp> | undefined;
  readonly caller: Caller;
  /** The region of the job's keys, or SEVERAL_REGIONS. */
  regionId: number;
  /** The random numbers that the closure has drawn. Every run gets the same ones, so that it needs the same rows. */
  readonly drawn: number[];
  /** Set if the closure has used up its time slice. After a pause, it runs again as the first job of a batch. */
  postponed: Postponed | undefined;
  /** Runs the command in a worker thread, if that is possible. It resolves to STAYS if the command has had no effect there. */
  move: (() => Promise<unknown>) | undefined = undefined;
  /** True if the job has to be moved. */
  isOversized = false;
  /** The number of runs that have reached the time limit of a shared thread. */
  overruns = 0;
  /** Set when the job turns out to be a large read, or to be slow for another reason. It then gets a batch of its own. */
  slowness: 'large read' | 'other' | undefined;
  readonly #resolve: (result: unknown) => void;
  readonly #reject: (error: unknown) => void;

  /** Exactly one of `resolve` and `reject` must be called, once. */
  constructor(
    { keys, closure, watched }: CommandRequest,
    caller: Caller,
    regionId: number,
    resolve: (result: unknown) => void,
    reject: (error: unknown) => void,
  ) {
    this.keys = keys;
    this.closure = closure;
    this.watched = watched;
    this.caller = caller;
    this.regionId = regionId;
    this.drawn = [];
    this.postponed = undefined;
    this.slowness = undefined;
    this.#resolve = resolve;
    this.#reject = reject;
    caller.onJob(regionId);
  }

  /** Marks the job as cross-region, because its closure has turned out to need other regions. */
  widen(): void {
    this.regionId = SEVERAL_REGIONS;
    this.caller.regionId = SEVERAL_REGIONS;
  }

  resolve(result: unknown): void {
    this.#resolve(result);
    this.caller.onAnswer();
  }

  reject(error: unknown): void {
    this.#reject(error);
    this.caller.onAnswer();
  }
}
