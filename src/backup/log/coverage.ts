/**
 * Computes the windows of time that a target can restore. A window begins with a full backup, and ends with the log, at
 * a missing chunk, or at a stretch with writes of unknown time.
 */

import type { Env } from '../../base/env.js';
import type { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { lastingWarningsOf } from '../history/doubts.js';
import { doubtsOf, firstBase, type FullBackup, lostBaseOf, readFullBackups } from './bases.js';
import { type Chain, chainIds, openChains } from './chain.js';
import type { SourceIdentity, Stretch } from './change-source.js';
import type { ChunkInfo, ClosedChunk } from './chunk.js';
import { FOLDER_CHUNKS } from './layout.js';

/**
 * Without a full verification, only this many of a chain's newest chunks are checked for presence. That is about four
 * hours of writes.
 */
const RECENT_CHUNKS = 16 * FOLDER_CHUNKS;

/** Every time from `fromMs` to `toMs`, both included, can be restored. */
export interface CoveredWindow {
  readonly fromMs: number;
  readonly toMs: number;
  readonly source: SourceIdentity;
}

export interface LogCoverage {
  /** In the order in which they were written. That is the order of their times, unless a clock was set back. */
  readonly windows: readonly CoveredWindow[];
  /** The time since the end of the last window. Undefined if there is no window. */
  readonly lagMs: number | undefined;
  /** Why the newest chain has ended. Undefined if a follower can continue it. */
  readonly endReason: string | undefined;
  /** The missing and corrupt objects that were found. */
  readonly problems: readonly NokvError[];
  /**
   * Names the full backups that may not have the history of the log, and the holes that `verify` finds. Absent if there
   * are none.
   */
  readonly warnings?: readonly string[];
}

/** Consecutive chunks without a gap. */
export interface Span {
  readonly from: number;
  readonly last: ClosedChunk;
  /** The chunk whose predecessor is missing. Undefined if the span reaches the start of the chain. */
  readonly orphan: ChunkInfo | undefined;
}

export async function hasLog(store: ObjectStore, signal?: AbortSignal): Promise<boolean> {
  return (await chainIds(store, signal)).length > 0;
}

/** Lists only the recent chunks. `verifyLog` finds older damage. @throws (rejects) the errors of the store */
export async function coveredWindows(
  env: Pick<Env, 'clock'>,
  store: ObjectStore,
  { signal }: { readonly signal?: AbortSignal | undefined } = {},
): Promise<LogCoverage> {
  const { chains, problems } = await openChains(store, signal);
  const backups = chains.length === 0 ? [] : (await readFullBackups(store, signal)).backups;
  const found = await windowsOf(chains, backups);
  return coverageOf(env, chains, backups, found.windows, [...problems, ...found.problems]);
}

/** Adds what is wrong with the bases to the windows and the `problems` of the chunks. */
export async function coverageOf(
  { clock }: Pick<Env, 'clock'>,
  chains: readonly Chain[],
  backups: readonly FullBackup[],
  windows: readonly CoveredWindow[],
  problems: readonly NokvError[],
  holeWarnings: readonly string[] = [],
): Promise<LogCoverage> {
  const lost = await lostBaseOf(chains, backups);
  const warnings = [...lastingWarningsOf(await doubtsOf(chains, backups)), ...holeWarnings];
  const last = windows.at(-1);
  return {
    windows,
    lagMs: last && Math.max(0, clock.nowMs() - last.toMs),
    endReason: chains.at(-1)?.endReason,
    problems: [...problems, ...lost],
    ...(warnings.length === 0 ? {} : { warnings }),
  };
}

/** `depth` is the number of each chain's newest chunks that are checked for presence. */
export async function windowsOf(
  chains: readonly Chain[],
  backups: readonly FullBackup[],
  depth = RECENT_CHUNKS,
): Promise<{ readonly windows: CoveredWindow[]; readonly problems: NokvError[] }> {
  const windows: CoveredWindow[] = [];
  const problems: NokvError[] = [];
  for (const chain of chains) {
    const ofChain: CoveredWindow[] = [];
    if (chain.headProblem !== undefined) problems.push(chain.headProblem);
    for await (const { from, last, orphan } of spansOf(chain, depth)) {
      if (orphan !== undefined) problems.push(chain.missingBefore(orphan));
      const base = await firstBase(chain, backups, from, last.number);
      if (base === undefined) continue;
      const { source, unknown } = chain;
      const whole = { fromMs: base.fromMs, toMs: last.end.checkpointMs, source };
      ofChain.push(...without(whole, unknown));
    }
    windows.push(...ofChain.sort((a, b) => a.toMs - b.toMs));
  }
  return { windows, problems };
}

/** Yields the spans of a chain, newest first. The chunks beyond `depth` are assumed to be present. */
export async function* spansOf(chain: Chain, depth = RECENT_CHUNKS): AsyncGenerator<Span, void, void> {
  if (chain.tip === undefined) return;
  const horizon = Math.max(chain.floor, chain.tip.number - depth);
  // A verification may have excluded the tip.
  for (let last = await chain.lastBelow(chain.tip.number + 1); last !== undefined;) {
    let oldest: ChunkInfo = last;
    for await (oldest of chain.backFrom(last)) if (oldest.number <= horizon) break;
    if (oldest.number <= horizon) {
      yield { from: chain.floor, last, orphan: undefined };
      return;
    }
    yield { from: oldest.number, last, orphan: oldest };
    last = await chain.lastBelow(oldest.number);
  }
}

function without(window: CoveredWindow, stretches: readonly Stretch[]): CoveredWindow[] {
  const parts: CoveredWindow[] = [];
  let { fromMs } = window;
  for (const { afterMs, beforeMs } of [...stretches].sort((a, b) => a.afterMs - b.afterMs)) {
    parts.push({ ...window, fromMs, toMs: Math.min(window.toMs, afterMs) });
    fromMs = Math.max(fromMs, beforeMs);
  }
  return [...parts, { ...window, fromMs }].filter((part) => part.fromMs <= part.toMs);
}
