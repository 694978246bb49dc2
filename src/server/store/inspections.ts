/**
 * The store's side of `nokv space`, `nokv largest` and `nokv find` with --cluster (rpc/messages/inspect.ts). A store
 * has one run at a time, which bounds the memory and the disk reads that callers can cause. A run only reads, so
 * stopping it without proof that its caller is gone is harmless.
 */

import { ByteWriter } from '../../base/bytes/byte-writer.js';
import { compareArrays } from '../../base/bytes/bytes.js';
import type { WorkdirEncryption } from '../../base/encryption-keys/key-types.js';
import type { Clock, Timer } from '../../base/env.js';
import { hasCode } from '../../base/errors.js';
import { found, refused, refusedFor, type Reply, STOPPING } from '../../cluster/raftstore/responses.js';
import { type InspectCall, type InspectResult, QUESTION, type Question } from '../../cluster/rpc/messages/inspect.js';

/** A request waits this long for the end of the run, so that the caller can repeat it without a pause. */
const HOLD_MS = 250;
/** A run ends if its caller sends no request for this long. */
const LEASE_MS = 5000;

/** The text of such an error may quote keys that the caller may not read. */
const CORRUPT = refused('NOKV_CORRUPTION', 'Cannot inspect the store: some of its rows are corrupt or lost', {
  hint: 'Run "nokv doctor --cluster ADDRESSES"',
});

export interface InspectedWorkdir {
  readonly workdir: string;
  readonly encryption: WorkdirEncryption | undefined;
}

export interface InspectionControl {
  readonly signal: AbortSignal;
  /** The inspector writes the `done` and the `total` of its progress here. The memory is shared. */
  readonly progress: Float64Array;
}

/**
 * Answers a question about the workdir with tagged JSON, without blocking the calling thread. After an abort, it
 * settles once it has released its memory and files.
 */
export type Inspector = (store: InspectedWorkdir, question: Question, control: InspectionControl) => Promise<string>;

interface Run {
  /** The encoded id and question. A caller that only guesses the id does not get the report of another user. */
  readonly identity: Uint8Array;
  readonly progress: Float64Array;
  readonly stopper: AbortController;
  /** The functions that end the wait of the held requests. */
  readonly waiting: Set<() => void>;
  lease: Timer | undefined;
  outcome: Reply | undefined;
}

export class Inspections {
  readonly #clock: Clock;
  readonly #store: InspectedWorkdir;
  readonly #inspector: Inspector;
  #run: Run | undefined;
  #isClosed = false;

  constructor(clock: Clock, store: InspectedWorkdir, inspector: Inspector) {
    this.#clock = clock;
    this.#store = store;
    this.#inspector = inspector;
  }

  async handle(call: InspectCall): Promise<Reply> {
    if (this.#isClosed) return STOPPING;
    const identity = identityOf(call);
    const run = (this.#run ??= this.#start(identity, call.question));
    if (run.stopper.signal.aborted || compareArrays(run.identity, identity) !== 0) {
      await this.#clock.sleep(HOLD_MS);
      return resultOf('busy');
    }
    run.lease?.cancel();
    run.lease = this.#clock.setTimer(LEASE_MS, () => this.#end(run));
    if (run.outcome === undefined) await this.#hold(run);
    if (run.outcome === undefined || run.stopper.signal.aborted) return resultOf('running', run.progress);
    // If this response is lost, the repeated request starts another run.
    this.#end(run);
    return run.outcome;
  }

  #start(identity: Uint8Array, question: Question): Run {
    const progress = new Float64Array(new SharedArrayBuffer(2 * Float64Array.BYTES_PER_ELEMENT));
    const stopper = new AbortController();
    const run: Run = { identity, progress, stopper, waiting: new Set(), lease: undefined, outcome: undefined };
    const finish = (outcome: Reply): void => {
      run.outcome = outcome;
      for (const wake of run.waiting) wake();
      if (stopper.signal.aborted) this.#end(run);
    };
    // The keys of a decoded call are views of a network buffer.
    this.#inspector(this.#store, structuredClone(question), { signal: stopper.signal, progress }).then(
      (json) => finish(resultOf('done', progress, json)),
      (error: unknown) => finish(hasCode(error, 'NOKV_CORRUPTION') ? CORRUPT : refusedFor(error)),
    );
    return run;
  }

  async #hold({ waiting }: Run): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#clock.setTimer(HOLD_MS, resolve);
    waiting.add(resolve);
    await promise;
    waiting.delete(resolve);
    timer.cancel();
  }

  /** The store stays busy until the inspector has settled, so that two of them never run at once. */
  #end(run: Run): void {
    run.lease?.cancel();
    run.stopper.abort();
    if (run.outcome !== undefined && this.#run === run) this.#run = undefined;
  }

  close(): void {
    this.#isClosed = true;
    if (this.#run !== undefined) this.#end(this.#run);
  }
}

function identityOf({ runId, question }: InspectCall): Uint8Array {
  const writer = new ByteWriter(64);
  writer.varint(runId);
  QUESTION.write(writer, question);
  return writer.copy();
}

function resultOf(state: InspectResult['state'], progress?: Float64Array, json = ''): Reply {
  return found({ kind: 'inspect', state, done: progress?.[0] ?? 0, total: progress?.[1] ?? 0, json });
}
