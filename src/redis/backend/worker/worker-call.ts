/**
 * The gateway's end of a command that runs in a worker thread. The command travels as a program, like one that runs at
 * a leader, and the worker returns its outcome after the commit. See docs/internals/large-writes.md.
 */

import { CHANGED, type Lookups } from '../../backend.js';
import { AbortedError, RedisError, type Reply } from '../../protocol/reply.js';
import type { RemoteRun } from '../../remote-run.js';
import type { ScanCursors } from '../../scan-cursors.js';
import { type CommandRequest, STAYS } from '../cluster/request.js';
import type { ScriptValue } from '../leader/call-format.js';
import { ValueReader, ValueWriter } from '../leader/value-codec.js';

export interface Workers {
  /**
   * Passes an encoded WorkerInput to a CommandWorker, and returns its output, which is three encoded values: one of the
   * END codes, the WorkerTotals, and the value of that code. It resolves to undefined if no worker can be started. For
   * `isSlow`, see worker-slots.ts.
   * @throws (rejects) the NokvError of the command; one with the outcome `unknown` if the worker has died; BusyError
   */
  run(input: Uint8Array, isSlow: boolean): Promise<Uint8Array | undefined>;
}

export type WorkerInput = readonly [
  program: Reply,
  context: Reply,
  scripts: readonly ScriptValue[],
  scriptMsMax: number,
  keys: readonly Uint8Array[],
  watched: readonly (readonly [name: string, stamp: string | number])[],
];

/** The command has run. The value is its outcome. */
export const END_DONE = 0;
/** A watched key had changed. */
export const END_CHANGED = 1;
/** The command has exceeded a limit. The value is the text of its error. */
export const END_ABORTED = 2;
/** The command has had no effect, and has to run in the gateway's thread. */
export const END_ABANDONED = 3;

export type WorkerTotals = readonly [
  hits: number,
  misses: number,
  statistics: Reply,
  /** The last SCAN cursors that the command has created, because its reply may name them. */
  cursors: readonly (readonly [cursor: number, key: Uint8Array])[],
];

/** Returns the result of the closure, CHANGED or STAYS. @throws (rejects) what the closure or its commit would throw */
export async function runInWorker(
  workers: Workers,
  { lookups, cursors }: { readonly lookups: Lookups; readonly cursors: ScanCursors },
  { keys, watched }: CommandRequest,
  run: RemoteRun<unknown>,
): Promise<unknown> {
  const { origin } = run;
  const request = run.describe(Infinity);
  if (request === undefined) return STAYS;
  const writer = new ValueWriter(256 + request.bytes);
  writer.value([
    request.program,
    origin.context(request.mayPublish),
    request.scripts.map(({ sha, source, flags }) => [sha, source, flags ?? null] as const),
    origin.workerScriptMsMax,
    keys,
    [...(watched ?? [])],
  ] satisfies WorkerInput);
  const isSlow = run.hasScript || request.isReadOnly;
  const output = await workers.run(writer.bytes.subarray(0, writer.length), isSlow);
  if (output === undefined) return STAYS;
  const reader = new ValueReader(output);
  const end = reader.value();
  const [hits, misses, statistics, created] = reader.value() as WorkerTotals;
  const value = reader.value();
  if (end === END_ABANDONED) return STAYS;
  lookups.hits += hits;
  lookups.misses += misses;
  if (statistics !== null) origin.count(statistics);
  for (const [cursor, key] of created) cursors.adopt(cursor, Buffer.from(key));
  if (end === END_ABORTED) throw new AbortedError(new RedisError(value as string));
  return end === END_CHANGED ? CHANGED : run.accept(value);
}
