/**
 * One `execute` call of a gateway: the commands of several clients for one region, and what becomes of them.
 *
 * A blocking pop must not take an element that arrives after its client has left, however long the call is delayed.
 * Each attempt of a call therefore leaves out the pops that have been withdrawn, and gives the others a deadline, for
 * an attempt that the network delays. All attempts have one request id and the same lanes, so the stored output of an
 * earlier attempt still fits the call.
 */

import { NokvError, TimeoutError } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import { EVALUATOR_REDIS } from '../../../cluster/rpc/messages/execute.js';
import { resultOf } from '../../../library/client/cluster-calls.js';
import { type LockInfo, lockOf } from '../../../library/client/routing/lock-resolver.js';
import { CHANGED } from '../../backend.js';
import type { Reply } from '../../protocol/reply.js';
import type { RemoteOrigin, RemoteRequest } from '../../remote-run.js';
import type { Script } from '../../script.js';
import type { BatchHost } from '../cluster/batch-host.js';
import { parseStamp } from '../cluster/batch-write.js';
import {
  type InputValue,
  ITEM_DONE,
  ITEM_LOST,
  type LaneItem,
  STOP_ABANDONED,
  STOP_LOCKED,
  type TotalsValue,
  type WatchValue,
} from './call-format.js';
import type { Lane, RemoteCommand, Step } from './lane.js';
import { ValueReader, ValueWriter } from './value-codec.js';

/** A call takes no further lane beyond these sizes, and a lane no further command. */
export const CALL_BYTES_FULL = MIB;
export const CALL_COMMANDS_FULL = 2048;

/**
 * A blocking pop that reaches the leader later than this after it was sent takes the general path, where the gateway
 * decides.
 */
const POP_DELAY_MS_MAX = 500;

const REPLY_LOST = new NokvError(
  'NOKV_TIMEOUT',
  'Cannot repeat the reply: the command was executed, but its reply was lost',
  { outcome: 'unknown', hint: 'Do not send the command again; read its effect instead' },
);
const OUTPUT_LOST = new TimeoutError('Cannot tell whether the command was executed: the reply of the leader was lost', {
  outcome: 'unknown',
});

/** The leading commands of a lane, with their descriptions. */
export interface LanePart {
  readonly lane: Lane;
  readonly steps: readonly Step[];
  readonly requests: readonly RemoteRequest[];
  /** The size of the programs, and of the scripts if the lane sends them. */
  readonly bytes: number;
}

/** The commands of a part that have had no effect, and the reason why the first of them has not run. */
export interface PartResult {
  readonly lane: Lane;
  readonly left: readonly Step[];
  readonly hasProgressed: boolean;
  readonly stop: number;
  readonly lock?: LockInfo | undefined;
}

export type CallHost = Pick<BatchHost, 'calls' | 'hints' | 'lookups' | 'hasFailed'>;

export class LeaderCall {
  readonly #host: CallHost;
  readonly #key: Uint8Array;
  readonly #isReadOnly: boolean;
  readonly #parts: LanePart[] = [];
  #bytes = 0;
  #commands = 0;
  #hasPops = false;

  /** `key` is any row key of the region. */
  constructor(host: CallHost, key: Uint8Array, isReadOnly: boolean) {
    this.#host = host;
    this.#key = key;
    this.#isReadOnly = isReadOnly;
  }

  get isFull(): boolean {
    return this.#bytes >= CALL_BYTES_FULL || this.#commands >= CALL_COMMANDS_FULL;
  }

  add(part: LanePart): void {
    this.#parts.push(part);
    this.#bytes += part.bytes;
    this.#commands += part.steps.length;
    this.#hasPops ||= part.steps.some(({ remote }) => remote?.run.isWithdrawn !== undefined);
  }

  get #origin(): RemoteOrigin {
    return (this.#parts[0]?.steps[0]?.remote as RemoteCommand).run.origin;
  }

  /** Sends the call, and settles the commands that have run or failed. It never rejects. */
  async run(): Promise<readonly PartResult[]> {
    const [key, isReadOnly] = [this.#key, this.#isReadOnly];
    let output: Uint8Array | undefined;
    try {
      const input = this.#input();
      const call = { kind: 'execute', evaluator: EVALUATOR_REDIS, key, isReadOnly, input } as const;
      // The connection reads `input` when it encodes an attempt.
      if (this.#hasPops) Object.defineProperty(call, 'input', { get: () => this.#input() });
      const result = await this.#host.calls.run(isReadOnly ? 'read' : 'write', call, input.length);
      output = resultOf('execute', result).output;
    } catch (error) {
      if (!isRefusal(error)) return this.#fail(error);
      return this.#parts.map(({ lane, steps: left }) => {
        return { lane, left, hasProgressed: false, stop: STOP_ABANDONED };
      });
    }
    if (!isReadOnly) this.#host.hasFailed = false;
    if (output === undefined) return this.#fail(OUTPUT_LOST);
    try {
      return this.#settle(new ValueReader(output));
    } catch {
      // A command that has been settled ignores the rejection.
      return this.#fail(OUTPUT_LOST);
    }
  }

  #input(): Uint8Array {
    const scripts = new Set<Script>();
    let mayPublish = false;
    // The estimate is 0 before the gateway's first read. A pop then takes the general path, which provides that read.
    const deadlineMs = this.#host.calls.clusterMs + POP_DELAY_MS_MAX;
    const lanes = this.#parts.map(({ lane, steps, requests }) =>
      requests.slice(0, this.#hasPops ? countWanted(steps) : undefined).map((request, i): LaneItem => {
        mayPublish ||= request.mayPublish;
        if (lane.sendsScripts) for (const script of request.scripts) scripts.add(script);
        const { run, watched } = steps[i]?.remote as RemoteCommand;
        if (run.isWithdrawn !== undefined) return [request.program, [], deadlineMs];
        if (watched === undefined) return [request.program];
        const watches = Array.from(watched, ([name, stamp]): WatchValue => [
          Buffer.from(name, 'latin1'),
          ...parseStamp(stamp),
        ]);
        return [request.program, watches];
      }),
    );
    const writer = new ValueWriter(256 + this.#bytes);
    writer.value([
      this.#origin.context(mayPublish),
      Array.from(scripts, ({ sha, source, flags }) => [sha, source, flags ?? null] as const),
      lanes,
    ] satisfies InputValue);
    return writer.bytes.subarray(0, writer.length);
  }

  #settle(reader: ValueReader): PartResult[] {
    const origin = this.#origin;
    const results = this.#parts.map(({ lane, steps }): PartResult => {
      let [done, status] = [0, reader.u8()];
      for (; status === ITEM_DONE || status === ITEM_LOST; status = reader.u8()) {
        const step = steps[done++] as Step;
        if (status === ITEM_LOST) step.reject(REPLY_LOST);
        else accept(step, reader.value());
      }
      const lock = status === STOP_LOCKED ? lockIn(reader.value() as string) : undefined;
      return { lane, left: steps.slice(done), hasProgressed: done > 0, stop: status, lock };
    });
    const [hits, misses, statistics, hints] = reader.value() as TotalsValue;
    this.#host.hints.add(hints);
    this.#host.lookups.hits += hits;
    this.#host.lookups.misses += misses;
    if (statistics !== null) origin.count(statistics);
    return results;
  }

  #fail(error: unknown): PartResult[] {
    if (!this.#isReadOnly) this.#host.hasFailed = true;
    return this.#parts.map(({ lane, steps, requests }) => {
      for (const [i, step] of steps.entries()) {
        step.reject(requests[i]?.isReadOnly === true ? withoutDoubt(error) : error);
      }
      return { lane, left: [], hasProgressed: true, stop: STOP_ABANDONED };
    });
  }
}

/** Returns the number of steps before the first one that has been withdrawn. */
function countWanted(steps: readonly Step[]): number {
  const first = steps.findIndex(({ remote }) => remote?.run.isWithdrawn?.() === true);
  return first < 0 ? steps.length : first;
}

/** The outcome is null if a watched key has changed. */
function accept({ remote, resolve, reject }: Step, outcome: Reply): void {
  try {
    resolve(outcome === null ? CHANGED : remote?.run.accept(outcome));
  } catch (error) {
    reject(error);
  }
}

function lockIn(json: string): LockInfo | undefined {
  const details = JSON.parse(json) as NokvError['details'];
  return lockOf(new NokvError('NOKV_KEY_LOCKED', 'Cannot access the key', { details }));
}

/**
 * True if the call has had no effect, and the general path may succeed or explain the failure. After a timeout it would
 * only wait too.
 */
function isRefusal(error: unknown): boolean {
  if (!(error instanceof NokvError) || error.outcome !== 'none') return false;
  return !['NOKV_TIMEOUT', 'NOKV_BUSY', 'NOKV_CLOSED'].includes(error.code);
}

/** Returns the error for a read-only command in a call whose other commands may have been executed. */
function withoutDoubt(error: unknown): unknown {
  if (!(error instanceof NokvError) || error.outcome === 'none') return error;
  return new TimeoutError('Cannot read: the reply of the leader was lost', { outcome: 'none' });
}
