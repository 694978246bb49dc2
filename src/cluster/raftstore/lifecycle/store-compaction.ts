/**
 * The store's side of `nokv compact --cluster` (rpc/messages/compact.ts). A run first frees the Raft log, which takes
 * next to no disk space, and then compacts the engine (engine/region/online-compaction.ts). A store has one run at a
 * time, and keeps it only in memory.
 *
 * A run lasts only while its caller polls. The store holds each request for a moment, so that it nearly always has one
 * whose connection shows that the caller has died. The lease covers a caller that is frozen or cut off. Stopping
 * without proof is harmless, because every finished job is kept.
 */

import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { Poller } from '../../../base/time/poll.js';
import { wallMsOf } from '../../../base/time/timestamp.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { OnlineCompaction } from '../../../engine/region/online-compaction.js';
import type { RaftLogStore } from '../../../raft/log/raft-log-store.js';
import type { CompactCall, CompactResult, StartCompaction } from '../../rpc/messages/compact.js';
import type { Regions } from '../regions.js';
import { found, refusedFor, type Reply } from '../responses.js';
import type { LogTruncator } from './log-truncation.js';

const HOLD_MS = 200;
const LEASE_MS = 5000;
/**
 * A run goes on without the Raft log if that is not freed within this time, for example because its rotation keeps
 * failing.
 */
const RAFT_LOG_MS_MAX = 30_000;
const RAFT_LOG_POLL_MS = 50;

const NO_RUN: CompactResult = {
  kind: 'compact',
  state: 'absent',
  beforeBytes: 0,
  readBytes: 0,
  afterBytes: 0,
  historyBytes: 0,
  historyMs: 0,
  lackingBytes: 0,
};

export interface StoreCompactionHost {
  readonly env: Pick<Env, 'clock' | 'log'>;
  readonly db: ClusterDb;
  readonly log: RaftLogStore;
  readonly truncator: LogTruncator;
  readonly regions: Pick<Regions, 'space' | 'clocks' | 'gcSafePoint'>;
  /** The reply of a store that has closed or failed. Undefined while the store runs. */
  stoppedReply(): Reply | undefined;
}

interface Run {
  readonly id: number;
  readonly engine: OnlineCompaction;
  readonly beforeBytes: number;
  isFreeingLog: boolean;
  /** The number of requests so far, and the monotonic time of the last one. */
  requests: number;
  requestedMs: number;
  /** The reply to all requests once the run has ended. */
  outcome: Reply | undefined;
}

export class StoreCompaction {
  readonly #host: StoreCompactionHost;
  /** The current run, or the last one if that has ended by itself. */
  #run: Run | undefined;

  constructor(host: StoreCompactionHost) {
    this.#host = host;
  }

  get isRunning(): boolean {
    return this.#run !== undefined && this.#run.outcome === undefined;
  }

  async handle(call: CompactCall, isGone: () => boolean): Promise<Reply> {
    const { env } = this.#host;
    try {
      if (call.step === 'start' && call.runId !== this.#run?.id && !this.isRunning) this.#start(call);
    } catch (error) {
      return refusedFor(error);
    }
    const run = this.#run;
    if (run?.id === call.runId && run.outcome === undefined) {
      const request = ++run.requests;
      run.requestedMs = env.clock.monotonicMs();
      await env.clock.sleep(HOLD_MS);
      // A caller that has reconnected has sent a later request.
      if (isGone() && run === this.#run && request === run.requests) this.stop('the caller left');
    }
    return this.#host.stoppedReply() ?? this.#replyFor(call.runId);
  }

  #replyFor(runId: number): Reply {
    const run = this.#run;
    if (run?.id !== runId) return found({ ...NO_RUN, state: this.isRunning ? 'busy' : 'absent' });
    const { beforeBytes, engine } = run;
    const state = run.isFreeingLog ? 'raft log' : engine.phase;
    if (run.outcome !== undefined) return run.outcome;
    const percent = Math.floor(100 * engine.shareDone());
    return found({ ...NO_RUN, state, beforeBytes, readBytes: engine.readBytes, percent });
  }

  tick(): void {
    const { env, regions } = this.#host;
    const run = this.#run;
    if (run === undefined || run.outcome !== undefined) return;
    if (env.clock.monotonicMs() - run.requestedMs > LEASE_MS) {
      this.stop('the caller is silent');
    } else if (run.engine.isWriting && regions.space.isFull) {
      // Clients or other programs have taken the space that the job was going to use.
      const hint =
        'Free or add disk space, and run the command again. "nokv space --cluster" shows what takes the space';
      const message = `Cannot compact: ${regions.space.description}`;
      this.#fail(run, new NokvError('NOKV_NO_SPACE', message, { hint }));
    }
  }

  /** Cancels the current run, if there is one, and forgets it. */
  stop(reason: string): void {
    if (!this.isRunning) return;
    this.#run?.engine.cancel();
    this.#run = undefined;
    this.#host.truncator.endReclaim();
    this.#host.env.log.write('info', 'manual compaction stopped', { reason });
  }

  /** @throws ClosedError, ReadOnlyError, IoError */
  #start(call: StartCompaction): void {
    const { env, db, regions, truncator } = this.#host;
    const run: Run = {
      id: call.runId,
      engine: db.newCompaction(call, () => regions.space.bytesForOptionalWork()),
      beforeBytes: this.#storedBytes(),
      isFreeingLog: true,
      requests: 0,
      requestedMs: env.clock.monotonicMs(),
      outcome: undefined,
    };
    this.#run = run;
    env.log.write('info', 'manual compaction started', { bytes: run.beforeBytes });
    truncator.beginReclaim(new Map(call.replicated.map((one) => [one.regionId, one.index])));
    this.#work(run).catch((error: unknown) => {
      // A RangeError means that a flush could not allocate the next memtable.
      if (!(error instanceof NokvError || error instanceof RangeError)) throw error;
      if (run === this.#run) this.#fail(run, db.reported(error));
    });
  }

  async #work(run: Run): Promise<void> {
    const { env, regions, truncator } = this.#host;
    const poller = new Poller(env.clock, { delayMs: RAFT_LOG_POLL_MS, timeoutMs: RAFT_LOG_MS_MAX });
    while (run === this.#run && truncator.isReclaiming && !poller.isOver) await poller.sleep();
    if (run !== this.#run) return;
    truncator.endReclaim();
    run.isFreeingLog = false;
    const safePoint = regions.gcSafePoint;
    const ageMs = env.clock.nowMs() + regions.clocks.offsetMs - wallMsOf(safePoint);
    await run.engine.run();
    if (run !== this.#run || run.outcome !== undefined) return;
    const { readBytes, historyBytes, lackingBytes } = run.engine;
    const afterBytes = this.#storedBytes();
    run.outcome = found({
      ...{ kind: 'compact', state: 'done', beforeBytes: run.beforeBytes, afterBytes },
      ...{ readBytes, historyBytes, lackingBytes },
      historyMs: safePoint === 0 ? 0 : Math.max(1, Math.round(ageMs)),
    });
    const fields = { bytes: afterBytes, history_bytes: historyBytes, lacking_bytes: lackingBytes };
    env.log.write('info', 'manual compaction finished', fields);
  }

  #fail(run: Run, error: unknown): void {
    if (run.outcome !== undefined) return;
    run.engine.cancel();
    const { failure, ...reply } = refusedFor(error);
    // A repeated request would get the same reply.
    run.outcome = { ...reply, failure: failure && { ...failure, isRetryable: false } };
    this.#host.env.log.write('warn', 'manual compaction failed', { message: failure?.message });
  }

  #storedBytes(): number {
    return this.#host.db.storedBytes + this.#host.log.bytes;
  }
}
