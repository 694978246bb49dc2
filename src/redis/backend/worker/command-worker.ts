/**
 * The worker's end of worker-call.ts. It runs one large command at a time as a batch of one (../cluster/batch.ts), so
 * the command's runs, reads and commit use none of the gateway's thread.
 */

import type { Env } from '../../../base/env.js';
import { AMPLE_MEMORY } from '../../../base/memory-size.js';
import type { ReachedCluster } from '../../../library/client/reach-cluster.js';
import { CHANGED, type KeyspaceView } from '../../backend.js';
import { Postponed } from '../../postponed.js';
import { withMatchBudget } from '../../protocol/glob-pattern.js';
import { AbortedError, RedisError, type Reply } from '../../protocol/reply.js';
import { ABANDONED } from '../../remote-run.js';
import { mayRunInWorker } from '../../remote/formats.js';
import { ScanCursors } from '../../scan-cursors.js';
import type { ScriptTools } from '../../scripting/script-engine.js';
import { withinSlice } from '../../time-slice.js';
import { BatchHost } from '../cluster/batch-host.js';
import { Batch } from '../cluster/batch.js';
import { Caller, Job, regionOf } from '../cluster/request.js';
import { ProgramRunner } from '../leader/program-runner.js';
import { ValueReader, ValueWriter } from '../leader/value-codec.js';
import {
  END_ABANDONED,
  END_ABORTED,
  END_CHANGED,
  END_DONE,
  type WorkerInput,
  type WorkerTotals,
} from './worker-call.js';

/** The time that all runs of a script may take together. One run of any other command has the same limit. */
const SPENT_MS_MAX = 120_000;
const RETURNED_CURSORS_MAX = 64;
const TOO_SLOW = new AbortedError(
  new RedisError(`ERR command stopped, nothing was written: it takes more than ${SPENT_MS_MAX} ms`),
);

/** Thrown by the closure to discard its writes and still return an outcome. */
class Discarded {
  constructor(readonly encoded: Uint8Array) {}
}

class WorkerCursors extends ScanCursors {
  created: [cursor: number, key: Uint8Array][] = [];

  override keep(key: Uint8Array, before: number): string {
    const cursor = super.keep(key, before);
    if (this.created.push([Number(cursor), key]) > RETURNED_CURSORS_MAX) this.created.shift();
    return cursor;
  }

  /** Only the gateway knows the cursors that earlier commands have returned. */
  override find(cursor: number): Uint8Array | undefined {
    const key = super.find(cursor);
    if (key === undefined && cursor !== 0) throw ABANDONED;
    return key;
  }
}

export class CommandWorker {
  readonly #host: BatchHost;
  readonly #runner: ProgramRunner;
  readonly #cursors: WorkerCursors;
  readonly #usedMemoryShare: () => number;

  /**
   * The caller remains responsible for closing the cluster. `usedMemoryShare` may abort the command (worker-slots.ts).
   */
  constructor(env: Env, { calls }: ReachedCluster, tools: ScriptTools, usedMemoryShare: () => number) {
    const memory = env.host.memory ?? AMPLE_MEMORY;
    this.#usedMemoryShare = usedMemoryShare;
    this.#cursors = new WorkerCursors(env.random.u32() / 2 ** 32);
    // No other command waits behind this one, so it simply waits for PD.
    const snapshots = { isUnavailable: false, next: () => calls.snapshot() };
    this.#host = new BatchHost(env, calls, this.#cursors, snapshots);
    this.#runner = new ProgramRunner(env, tools, {
      memory,
      usedMemoryShare,
      mayRun: mayRunInWorker,
      spentMsMax: SPENT_MS_MAX,
    });
  }

  /** See `Workers.run`. Calls must not overlap. */
  async run(encoded: Uint8Array): Promise<Uint8Array> {
    const [end, value] = await this.#commit(new ValueReader(encoded).value() as WorkerInput).catch((error: unknown) => {
      this.#takeTotals(false);
      throw error;
    });
    const totals = this.#takeTotals(end !== END_ABANDONED);
    return Buffer.concat([encode(end), encode(totals), value]);
  }

  async #commit(input: WorkerInput): Promise<readonly [end: number, value: Uint8Array]> {
    const [program, , scripts, , keys, stamps] = input;
    this.#runner.loadLuaFor(program);
    for (const [sha, source, flags] of scripts) {
      this.#runner.addScript({ sha, source: new Uint8Array(source), flags: flags ?? undefined });
    }
    const watched = stamps.length === 0 ? undefined : new Map(stamps);
    const request = { keys, watched, closure: this.#closureOf(input) };
    const job = new Job(request, regionOf(request, this.#host.calls));
    // A batch that gives the job back makes its caller ready again.
    const caller = new Caller(() => {
      caller.start(1);
      void new Batch(this.#host, [job]).run();
    });
    try {
      const ending = new Promise((resolve, reject) => job.join(caller, 0, { resolve, reject }));
      const result = (await ending) as Uint8Array | typeof CHANGED;
      return result === CHANGED ? [END_CHANGED, encode(null)] : [END_DONE, result];
    } catch (error) {
      if (error instanceof Discarded) return [END_DONE, error.encoded];
      if (error instanceof AbortedError) return [END_ABORTED, encode(error.reply.text)];
      if (error === ABANDONED) return [END_ABANDONED, encode(null)];
      throw error;
    }
  }

  /** The closure encodes its outcome, so that nothing can fail after the commit. */
  #closureOf([program, context, , scriptMsMax]: WorkerInput): (view: KeyspaceView) => Uint8Array {
    const runner = this.#runner;
    let timeout: AbortedError | undefined;
    return (view) => {
      // A run that has guessed rows is repeated whatever it throws. This run reads nothing, so its error is final.
      if (timeout !== undefined) throw timeout;
      // The rows that were fetched for this run count too.
      this.#usedMemoryShare();
      try {
        const { outcome, isDiscarded } = withinSlice(runner.clock, Math.max(SPENT_MS_MAX, scriptMsMax), TOO_SLOW, () =>
          // This thread serves no other client, so a slow pattern may take its time.
          withMatchBudget(undefined, () => runner.run(program, context, view, scriptMsMax)),
        );
        if (isDiscarded) throw new Discarded(encode(outcome));
        return encode(outcome);
      } catch (error) {
        if (error === TOO_SLOW) throw (timeout = TOO_SLOW);
        if (!(error instanceof Postponed)) throw error;
        const text = `ERR Script stopped, nothing was written: it takes more than ${scriptMsMax} ms (nokv-script-time-limit)`;
        throw (timeout = new AbortedError(new RedisError(text)));
      }
    };
  }

  #takeTotals(isKept: boolean): WorkerTotals {
    const [{ lookups }, { statistics }] = [this.#host, this.#runner];
    statistics.endRun(isKept);
    const totals = [lookups.hits, lookups.misses, statistics.take(), this.#cursors.created] as const;
    [lookups.hits, lookups.misses, this.#cursors.created] = [0, 0, []];
    return totals;
  }
}

/** @throws ABANDONED for a value that has no encoding, such as a reply that is nested too deeply */
function encode(value: Reply): Uint8Array {
  const writer = new ValueWriter();
  try {
    writer.value(value);
  } catch (error) {
    throw error instanceof RangeError ? ABANDONED : error;
  }
  return writer.bytes.subarray(0, writer.length);
}
