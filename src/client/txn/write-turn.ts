/**
 * The one loop in which a write waits for other calls (docs/internals/waiting.md). Plain writes, batches, commits, range deletes and
 * ingests all run in it. An attempt that meets a lock or a reservation has had no effect. The write then waits for its turn in the
 * leaders' queues, and tries again.
 */
import { compareArrays } from '../../base/bytes.js';
import { ConflictError } from '../../base/errors.js';
import { reservedConflict } from '../../engine/shown-key.js';
import { containsKey } from '../../raftstore/region/contains.js';
import { hasAtomicOperation, type Unchanged } from '../../rpc/messages/kv.js';
import type { WriteAttempts } from '../routing/pending-call.js';
import { type RetryEnv, RetryPause } from '../routing/retry-pause.js';
import { Contention, type ContentionHost, WAIT_TIMEOUTS_MAX } from './contention.js';
import { lockOf } from './lock-resolver.js';
import { asRead } from './reserve-rows.js';
import type { Write } from './split-write.js';

export interface TurnPlan {
  /** The name of the call in error messages. */
  readonly name: string;
  readonly write: Write;
  readonly endMs: number;
  readonly sent: WriteAttempts;
  /** The place in the queues of a caller that may run again after a conflict. That caller also ends the last reservation. */
  readonly contention?: Contention | undefined;
}

/** Returns the key whose lock or reservation has caused an error, or undefined for any other error. */
export function contendedKey(error: unknown): Uint8Array | undefined {
  const reserved = error instanceof ConflictError ? error.details['reservedKey'] : undefined;
  return typeof reserved === 'string' ? Buffer.from(reserved, 'hex') : lockOf(error)?.key;
}

/** Returns the reads of a write that cover a key. */
export function readsOf({ unchanged = [] }: Write, key: Uint8Array): Unchanged[] {
  return unchanged.filter(({ rows }) =>
    'key' in rows ? compareArrays(rows.key, key) === 0 : containsKey(rows, key),
  );
}

/**
 * Runs `attempt` until it ends in another way than by a lock or a reservation. Managed transactions and atomic operations are made for long
 * lines, so they get a new deadline at each turn. Any other write keeps its deadline.
 * @throws (rejects) ConflictError if the caller should read again; TimeoutError if the turn does not come in time; the errors of `attempt`
 */
export async function writeAtTurn<T>(
  env: RetryEnv,
  host: ContentionHost,
  plan: TurnPlan,
  attempt: (holder: number | undefined, endMs: number) => Promise<T>,
): Promise<T> {
  const { calls, clock } = host;
  const { name, write, sent } = plan;
  const sinceMs = clock.monotonicMs();
  let { contention, endMs } = plan;
  let pause: RetryPause | undefined;
  try {
    for (let startMs = sinceMs; ; startMs = clock.monotonicMs()) {
      try {
        return await attempt(contention?.holder, endMs);
      } catch (error) {
        const key = contendedKey(error);
        if (key === undefined || !calls.mayExecute) throw error;
        // The rival is about to change a row that the caller has read, so a turn for this write would be wasted.
        const [read] = plan.contention?.mayRerun === true ? readsOf(write, key) : [];
        if (read !== undefined && !sent.isInDoubt) throw reservedConflict(key, read.since);
        const isPatient = plan.contention !== undefined || hasAtomicOperation(write);
        const lastMs = isPatient ? sinceMs + WAIT_TIMEOUTS_MAX * calls.timeoutMs : endMs;
        const lostOn = write.operations.find((one) => compareArrays(one.key, key) === 0);
        contention ??= new Contention(host, sinceMs);
        contention.onConflict(write, lostOn ? [asRead(lostOn)] : [], clock.monotonicMs() - startMs);
        contention.release();
        // A reservation has no effect if the routes are stale or a leader is at its limits, so the further rounds back off.
        await pause?.wait(error as Error);
        pause ??= new RetryPause(env, name, lastMs);
        const isGranted = (await contention.reserve(lastMs)) === undefined;
        if (isGranted && isPatient) endMs = clock.monotonicMs() + calls.timeoutMs;
        else new RetryPause(env, name, endMs).mustHaveTime(error as Error);
      }
    }
  } finally {
    if (plan.contention === undefined) contention?.release();
  }
}
