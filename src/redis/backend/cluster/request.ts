/** A command, or a transaction, that waits for its answer; and whose it is. */
import type { KeyspaceView, Stamp } from '../../backend.js';
import type { Postponed } from '../../postponed.js';

/** In the place of a region: there are several, or none is known. */
export const SEVERAL_REGIONS = 0;

/** Somebody whose commands are done in the order in which they come. */
export class Caller {
  /** Where all of his commands lie that are not answered, or SEVERAL_REGIONS. */
  regionId: number;
  /** How many there are. */
  #waiting: number;
  /** Those of them that cannot begin yet (lines.ts); undefined: he needs no special care. */
  held: Entry[] | undefined;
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

  /** Resolves when all have been answered that are not held. */
  async untilAnswered(): Promise<void> {
    while (this.#waiting > (this.held?.length ?? 0)) {
      await new Promise<void>((resolve) => {
        this.#onAnswer = resolve;
      });
    }
  }
}

export interface Wish {
  /** Keys that it will want, as far as that is known. */
  readonly keys: readonly Uint8Array[];
  readonly body: (view: KeyspaceView) => unknown;
  /** Nothing is done when one of them has changed: then the answer is CHANGED. */
  readonly watched: ReadonlyMap<string, Stamp> | undefined;
}

/** Reads that take long, beside the batches. */
export interface Task {
  readonly caller: Caller;
  /** Where it reads, or SEVERAL_REGIONS. */
  readonly regionId: number;
  /** Calls `onMoment` when the moment of its reads is known: what comes later may be written. Never rejects. */
  readonly run: (onMoment: () => void) => Promise<void>;
  /** In the place of `run`. */
  readonly reject: (error: unknown) => void;
}

export type Entry = Job | Task;

export class Job implements Wish {
  readonly keys: readonly Uint8Array[];
  readonly body: (view: KeyspaceView) => unknown;
  readonly watched: ReadonlyMap<string, Stamp> | undefined;
  readonly caller: Caller;
  /** Where its keys lie, or SEVERAL_REGIONS. */
  regionId: number;
  /** The random numbers of its body, which gets them again in each run. */
  readonly drawn: number[];
  /** Its body has used up its time. It runs again as the first of a batch, after a pause. */
  postponed: Postponed | undefined;
  readonly #resolve: (result: unknown) => void;
  readonly #reject: (error: unknown) => void;

  /** One of `resolve` and `reject` is to be called, once. */
  constructor(
    { keys, body, watched }: Wish,
    caller: Caller,
    regionId: number,
    resolve: (result: unknown) => void,
    reject: (error: unknown) => void,
  ) {
    this.keys = keys;
    this.body = body;
    this.watched = watched;
    this.caller = caller;
    this.regionId = regionId;
    this.drawn = [];
    this.postponed = undefined;
    this.#resolve = resolve;
    this.#reject = reject;
    caller.onJob(regionId);
  }

  /** Its body has turned out to need other regions, too. */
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
