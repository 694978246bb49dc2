/**
 * Records the slow and the large requests of a node, and logs some of them. For a quick and small request, this class
 * only creates the trace and updates the owners of locks. The log never gets a key, and the access guard removes keys
 * from the view.
 */

import { asBuffer } from '../../../base/bytes/bytes.js';
import type { Env } from '../../../base/env.js';
import { LARGE_BYTES, SlowLog } from '../../../base/slow/slow-log.js';
import { SLOW_MS, type SlowCaller, type SlowEvent, type SlowRecord } from '../../../base/slow/slow-record.js';
import { ThreadClock } from '../../../base/slow/thread-clock.js';
import { ThrottledLog } from '../../../base/throttled-log.js';
import type { Call, Failure, Request, Result, RpcResponse } from '../messages/calls.js';
import { sizeOfResult } from '../request-cost.js';
import type { LockOwners } from './lock-owners.js';
import { LockWaits } from './lock-waits.js';
import { RequestTrace, type TraceHost } from './request-trace.js';
import { KEY_BYTES_KEPT, prefixOf, RECENT_SLOW_MS, type SlowView } from './slow-view.js';

/** The limit on log lines per minute. Each cause, call and client gets at most one of them. */
const LINES_MAX = 10;

/** The other calls wait by design: watches and other long polls, and admin commands. */
const RECORDED_CALLS: ReadonlySet<Call['kind']> = new Set([
  ...(['get', 'scan', 'estimate', 'write', 'execute', 'ingest', 'piece', 'assemble', 'backup'] as const),
  ...(['prewrite', 'resolve', 'validate', 'reserve', 'timestamp', 'region-timestamp', 'ids'] as const),
  ...(['status', 'digest', 'content-digest'] as const),
]);

/** The monotonic time at which a request has arrived, and its size on the wire. */
interface Arrival {
  readonly beganMs: number;
  readonly wireBytes: number;
}

export interface SlowRequestsOptions {
  /** The log of the engine, whose stalls the node shows and logs as its own. */
  readonly engine?: SlowLog | undefined;
  /**
   * A PD member keeps no keys. A store of 0.10.0 would pass a request for the view on to PD, and return the result
   * without removing them.
   */
  readonly isKeyless?: boolean | undefined;
}

export class SlowRequests implements TraceHost {
  /** The store ticks this clock. */
  readonly thread: ThreadClock;
  readonly log: SlowLog;
  readonly #clock: Env['clock'];
  readonly #options: SlowRequestsOptions;
  readonly #lines: ThrottledLog;
  readonly #locks = new LockWaits();
  readonly #startMs: number;
  /** The seconds of the monotonic clock in which a slow request has ended, oldest first. */
  #slowSeconds: number[] = [];

  constructor({ clock, log }: Pick<Env, 'clock' | 'log'>, options: SlowRequestsOptions = {}) {
    // Requests that arrive during a block wait in their sockets, where the node cannot time them. The block therefore
    // gets a record of its own.
    this.thread = new ThreadClock(clock, (ms) => this.log.addOwn('pause', ms, { thread: ms }));
    this.log = new SlowLog(clock);
    this.#clock = clock;
    this.#options = options;
    this.#lines = new ThrottledLog(log, clock, LINES_MAX);
    this.#startMs = clock.monotonicMs();
    for (const one of [this.log, options.engine]) if (one !== undefined) one.onEvent = (event) => this.#write(event);
  }

  get owners(): LockOwners {
    return this.#locks.owners;
  }

  holderOf(holder: number): SlowCaller | undefined {
    return this.#locks.holderOf(holder);
  }

  /** Gives a request its trace. `arrivedMs` is a time of the monotonic clock. */
  begin(request: Request, caller: SlowCaller, arrivedMs: number): void {
    const { call } = request;
    const { kind } = call;
    request.trace = new RequestTrace(this, arrivedMs, kind === 'timestamp' || kind === 'ids' ? 'timestamp' : 'queue');
    if (kind === 'reserve') this.#locks.onReserve(call, caller);
  }

  /** A request has been answered after `ms`. */
  end(request: Request, caller: SlowCaller, { beganMs, wireBytes }: Arrival, ms: number, response: RpcResponse): void {
    const { call, regionId } = request;
    const { result, failure } = response;
    let bytes = wireBytes;
    switch (result?.kind) {
      case undefined:
        break;
      case 'write':
        if (call.kind === 'write' && call.holder !== undefined) this.#locks.onReleased(call.holder);
        break;
      case 'prewrite':
        if (call.kind === 'prewrite' && result.unmet < 0) {
          this.owners.onLocked(call.transaction, regionId, caller, beganMs);
        }
        break;
      case 'resolve':
        if (call.kind === 'resolve') this.owners.onResolved(call, result, regionId, caller, beganMs);
        break;
      default:
        bytes += sizeOfResult(result as Result, 0);
    }
    if (ms >= SLOW_MS || bytes >= LARGE_BYTES || failure !== undefined) {
      this.#record(request, caller, bytes, ms, failure);
    }
  }

  #record(request: Request, caller: SlowCaller, bytes: number, ms: number, failure: Failure | undefined): void {
    const { call, trace } = request;
    if (trace === undefined || !RECORDED_CALLS.has(call.kind)) return;
    if (failure?.code === 'NOKV_KEY_LOCKED') this.#endLocked(request, caller, bytes, failure);
    if (ms < SLOW_MS && bytes < LARGE_BYTES) return;
    const event = { duration_ms: ms, bytes, waits: trace.finish(ms), holder: trace.blocker, error: failure?.code };
    this.#add(request, caller, event, firstRowOf(call));
  }

  #endLocked(request: Request, caller: SlowCaller, bytes: number, { details }: Failure): void {
    const wait = this.#locks.onRefusal(caller, Number(details['start']), this.#clock.monotonicMs());
    const ms = wait.lastMs - wait.firstMs;
    if (ms < SLOW_MS) return;
    const row = { key: Buffer.from(String(details['key']), 'hex'), family: Number(details['family']) };
    // The size of a large request has a record of its own, and must not hide this cause.
    const event = { duration_ms: ms, bytes: bytes < LARGE_BYTES ? bytes : 0, waits: { lock: ms }, holder: wait.holder };
    this.#add(request, caller, event, row, wait.recordedMs);
    wait.recordedMs = ms;
  }

  #add({ call, regionId }: Request, caller: SlowCaller, event: Omit<SlowEvent, 'call'>, row: Row, addedMs = 0): void {
    const key = this.#options.isKeyless === true ? undefined : row.key?.subarray(0, KEY_BYTES_KEPT);
    const place = { region: regionId || undefined, key: key && hex(key), family: key && row.family };
    const name = `${call.kind} ${caller.client} ${event.holder?.client} ${key && hex(prefixOf(key))}`;
    this.log.add({ call: call.kind, ...caller, ...place, ...event }, name, addedMs);
    const second = Math.floor(this.#clock.monotonicMs() / 1000);
    if (event.duration_ms < SLOW_MS || this.#slowSeconds.at(-1) === second) return;
    this.#slowSeconds = [...this.#recentSeconds(), second];
  }

  #recentSeconds(): number[] {
    const first = (this.#clock.monotonicMs() - RECENT_SLOW_MS) / 1000;
    return this.#slowSeconds.filter((second) => second >= first);
  }

  /** See `NodeSummary.slowSeconds`. */
  get slowSeconds(): number {
    return this.#recentSeconds().length;
  }

  #write({ call, cause, duration_ms: ms, bytes, user, client, region, holder, error }: SlowRecord): void {
    const fields = { call, cause, ms, bytes, user, client, region, holder: holder?.client, error };
    this.#lines.write(`${cause} ${call} ${client}`, 'info', 'slow request', fields);
  }

  /** Returns the view SLOW_VIEW as JSON, with all keys. */
  view(): string {
    const view: SlowView = {
      nowMs: this.#clock.nowMs(),
      uptimeMs: Math.floor(this.#clock.monotonicMs() - this.#startMs),
      records: [...this.log.list(), ...(this.#options.engine?.list() ?? [])],
    };
    return JSON.stringify(view);
  }
}

const hex = (bytes: Uint8Array): string => asBuffer(bytes).toString('hex');

interface Row {
  readonly key?: Uint8Array | undefined;
  readonly family?: number | undefined;
}

function firstRowOf(call: Call): Row {
  if (call.kind === 'get') return { family: call.family, key: call.keys[0] };
  if (call.kind === 'ingest') return { family: call.family, key: call.first };
  if (call.kind === 'write' || call.kind === 'prewrite') {
    const [range] = call.clears ?? [];
    return call.operations[0] ?? call.conditions[0] ?? { family: range?.family, key: range?.start };
  }
  if (call.kind === 'validate' || call.kind === 'reserve') {
    const [read] = call.kind === 'validate' ? call.unchanged : call.reads;
    return read === undefined ? {} : { family: read.family, key: 'key' in read.rows ? read.rows.key : read.rows.start };
  }
  const family = 'family' in call ? call.family : undefined;
  return { family, key: 'key' in call ? call.key : 'start' in call ? call.start : undefined };
}
