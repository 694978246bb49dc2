/**
 * Runs the Redis commands of an `execute` call inside the store that leads their region. Each command runs once, on
 * rows that already include all earlier writes, so it neither fetches nor conflicts. See
 * docs/internals/leader-execution.md.
 *
 * A program either runs completely, or has no effect and stops its lane. The gateway then sends the rest of the lane
 * again, waits for a lock, or runs it on the general path. Any surprise, including a defect, also leads to the general
 * path, which reports it.
 *
 * One program may run for SLICE_MS. No program starts after the writing, or the read-only, calls of one turn have taken
 * that long.
 */

import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { KIB, MIB } from '../../../base/limits.js';
import {
  type Evaluation,
  type Evaluator,
  type LeaderRows,
  RESERVED,
} from '../../../cluster/raftstore/execute/evaluator.js';
import type { Hint } from '../../backend.js';
import type { Reply } from '../../protocol/reply.js';
import { ABANDONED } from '../../remote-run.js';
import type { ScriptTools } from '../../scripting/script-engine.js';
import { SLICE_MS, withinSlice } from '../../time-slice.js';
import { familyIn, rowKeyIn } from '../cluster/cluster-reader.js';
import {
  type InputValue,
  ITEM_DONE,
  ITEM_LOST,
  type LaneItem,
  STOP_ABANDONED,
  STOP_LOCKED,
  STOP_NO_SCRIPT,
  STOP_PLAIN,
  STOP_RESERVED,
  type TotalsValue,
  type WatchValue,
} from './call-format.js';
import { LeaderView } from './leader-view.js';
import { ProgramRunner, SCRIPT_MISSING } from './program-runner.js';
import { ValueReader, ValueWriter } from './value-codec.js';

/** A program with a larger outcome runs in the gateway. */
const OUTCOME_BYTES_MAX = 4 * MIB;
/** No program starts after the output or the writes of a call have reached this size. */
const CALL_BYTES_FULL = MIB;
/** The limit on the outcomes that a log entry stores for a repeated request. */
const STORED_BYTES_MAX = 192 * KIB;
/**
 * No program of a writing call starts beyond this size of outcomes, so that an outcome of up to 64 KiB can always be
 * stored.
 */
const STORED_BYTES_FULL = STORED_BYTES_MAX - 64 * KIB;

type EvaluatorEnv = Pick<Env, 'clock' | 'random' | 'log'>;

export class RedisEvaluator implements Evaluator {
  readonly #env: EvaluatorEnv;
  readonly #tools: ScriptTools;
  /** Created by the first call, because many clusters have no Redis clients. */
  #runner: ProgramRunner | undefined = undefined;
  /**
   * The time that the calls of this event loop iteration have taken. Undefined before the first one. A store evaluates
   * its writes before its reads, so with a common budget a stream of scripts would leave no time for any GET.
   */
  #spentMs: { reads: number; writes: number } | undefined = undefined;

  constructor(env: EvaluatorEnv, tools: ScriptTools) {
    this.#env = env;
    this.#tools = tools;
  }

  evaluate(input: Uint8Array, rows: LeaderRows): Evaluation {
    const { clock } = this.#env;
    const runner = (this.#runner ??= new ProgramRunner(this.#env, this.#tools));
    const [context, scripts, lanes] = new ValueReader(input).value() as InputValue;
    for (const [sha, source, flags] of scripts) {
      runner.addScript({ sha, source: new Uint8Array(source), flags: flags ?? undefined });
    }
    if (this.#spentMs === undefined) {
      this.#spentMs = { reads: 0, writes: 0 };
      void clock.nextTurn().then(() => (this.#spentMs = undefined));
    }
    // The calls of this turn got their time before Lua was loaded. They start no program, so their gateways send them
    // again.
    if (scripts.length > 0 && runner.loadLua()) this.#spentMs = { reads: Infinity, writes: Infinity };
    const kind = rows.isReadOnly ? 'reads' : 'writes';
    const startMs = clock.monotonicMs();
    const call = new CallRun(runner, rows, context, startMs + SLICE_MS - this.#spentMs[kind]);
    for (const lane of lanes) call.runLane(lane);
    this.#spentMs[kind] += clock.monotonicMs() - startMs;
    return call.finish();
  }
}

class CallRun {
  readonly #runner: ProgramRunner;
  readonly #rows: LeaderRows;
  readonly #context: Reply;
  /** No program starts after this monotonic time. */
  readonly #endMs: number;
  readonly #output = new ValueWriter();
  readonly #stored = new ValueWriter();
  readonly #hints: Hint[] = [];
  #hits = 0;
  #misses = 0;
  #writtenBytes = 0;
  #hasRun = false;
  #isBlocked = true;

  constructor(runner: ProgramRunner, rows: LeaderRows, context: Reply, endMs: number) {
    this.#runner = runner;
    this.#rows = rows;
    this.#context = context;
    this.#endMs = endMs;
  }

  runLane(items: readonly LaneItem[]): void {
    const output = this.#output;
    /** The offset in the output of each item that has run, and of the next one. */
    const offsets = [output.length];
    let [stop, storedItems] = [STOP_PLAIN, 0];
    let lock: string | undefined;
    for (const item of items) {
      const nowMs = this.#runner.clock.monotonicMs();
      if (nowMs > this.#endMs || Math.max(output.length, this.#writtenBytes) > CALL_BYTES_FULL) break;
      const storedBytes = this.#stored.length + output.length - (offsets[0] as number);
      if (storedBytes > STORED_BYTES_FULL && !this.#rows.isReadOnly) break;
      try {
        if (this.#run(item, SLICE_MS)) storedItems = offsets.length;
      } catch (error) {
        this.#runner.statistics.endRun(false);
        output.reset(offsets.at(-1));
        stop = stopOf(error);
        if (stop === STOP_LOCKED) lock = JSON.stringify((error as NokvError).details);
        break;
      }
      this.#runner.statistics.endRun(true);
      this.#hasRun = true;
      offsets.push(output.length);
    }
    this.#isBlocked &&= stop === STOP_RESERVED;
    // A repeated request must not run a write again, nor a read that precedes a write of its client. It can run the
    // others again.
    for (let i = 0; i < storedItems; i++) this.#store(offsets[i] as number, offsets[i + 1] as number);
    this.#stored.u8(STOP_PLAIN);
    output.lengthMax = Infinity;
    output.u8(stop);
    if (lock !== undefined) output.value(lock);
  }

  /** Runs a program and writes its item. Returns true if it has changed rows. @throws if it has had no effect */
  #run([program, watches, deadlineMs = Infinity]: LaneItem, sliceMs: number): boolean {
    if (this.#rows.nowMs > deadlineMs) throw ABANDONED;
    const output = this.#output;
    output.u8(ITEM_DONE);
    if (watches?.some((watch) => this.#hasChanged(watch)) === true) {
      output.value(null);
      return false;
    }
    const view = new LeaderView(this.#runner, this.#rows);
    const { outcome, isDiscarded } = withinSlice(this.#runner.clock, sliceMs, ABANDONED, () =>
      this.#runner.run(program, this.#context, view, sliceMs),
    );
    output.lengthMax = output.length + OUTCOME_BYTES_MAX;
    output.value(outcome);
    // Nothing may fail after this.
    const hasWritten = !isDiscarded && view.commit();
    this.#hits += view.hits;
    this.#misses += view.misses;
    if (hasWritten) this.#writtenBytes += view.writtenBytes;
    if (hasWritten) for (const hint of view.hints) this.#hints.push(hint);
    return hasWritten;
  }

  #hasChanged([key, since, expiresAt]: WatchValue): boolean {
    const read = { family: familyIn(key), rows: { key: rowKeyIn(key) }, since, expiresAt };
    return !this.#rows.isUnchanged(read);
  }

  #store(start: number, end: number): void {
    const stored = this.#stored;
    const fits = stored.length + end - start <= STORED_BYTES_MAX;
    if (fits) stored.raw(this.#output.bytes.subarray(start, end));
    else stored.u8(ITEM_LOST);
  }

  finish(): Evaluation {
    const [output, stored] = [this.#output, this.#stored];
    output.value([this.#hits, this.#misses, this.#runner.statistics.take(), this.#hints] satisfies TotalsValue);
    stored.value([0, 0, null, []] satisfies TotalsValue);
    return {
      output: output.bytes.subarray(0, output.length),
      storedOutput: stored.bytes.subarray(0, stored.length),
      state: this.#hasRun ? 'decided' : this.#isBlocked ? 'blocked' : 'declined',
    };
  }
}

function stopOf(error: unknown): number {
  if (error === RESERVED) return STOP_RESERVED;
  if (error === SCRIPT_MISSING) return STOP_NO_SCRIPT;
  const isLocked = error instanceof NokvError && error.code === 'NOKV_KEY_LOCKED';
  return isLocked ? STOP_LOCKED : STOP_ABANDONED;
}
