/** Reads every chunk of the change log, and computes the windows that remain without the corrupt ones. */
import type { Env } from '../../base/env.js';
import type { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { RateLimiter } from '../../base/time/rate-limiter.js';
import { lostBaseOf, readFullBackups } from './bases.js';
import { Chain, isUnreadable, openChains } from './chain.js';
import { type ChunkInfo, transactionsOf } from './chunk.js';
import { coverageOf, type LogCoverage, windowsOf } from './coverage.js';
import { folderOf } from './layout.js';
import { readAhead } from '../target/read-ahead.js';

export interface VerifyLogOptions {
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((bytesDone: number) => void) | undefined;
  readonly bytesPerSecond?: number | undefined;
}

/** The log is intact if `problems` is empty. */
export interface LogReport extends LogCoverage {
  readonly chunks: number;
  readonly bytes: number;
}

const ATTEMPTS_MAX = 3;

/** @throws (rejects) the errors of the store */
export async function verifyLog(
  env: Pick<Env, 'clock'>,
  store: ObjectStore,
  options: VerifyLogOptions = {},
): Promise<LogReport> {
  for (let attempt = 1; ; attempt++) {
    const { chains, problems } = await openChains(store, options.signal);
    const report = await verifyChains(env, store, chains, problems, options);
    if (report.problems.length === 0 || attempt === ATTEMPTS_MAX) return report;
    if (!(await wasPruned(store, chains, options.signal))) return report;
  }
}

/** Readers take no lock, so a chunk may be missing only because a prune has removed it meanwhile. */
async function wasPruned(
  store: ObjectStore,
  chains: readonly Chain[],
  signal: AbortSignal | undefined,
): Promise<boolean> {
  for (const { id, floor } of chains) {
    if ((await Chain.open(store, id, signal))?.floor !== floor) return true;
  }
  return false;
}

async function verifyChains(
  env: Pick<Env, 'clock'>,
  store: ObjectStore,
  chains: readonly Chain[],
  unreadable: readonly NokvError[],
  { signal, onProgress, bytesPerSecond }: VerifyLogOptions,
): Promise<LogReport> {
  const limiter = new RateLimiter(env.clock, bytesPerSecond);
  const problems = [...unreadable];
  /** The messages that would report a corrupt chunk a second time, as missing. */
  const repeated = new Set<string>();
  let [chunks, bytes] = [0, 0];
  for (const chain of chains) {
    const check = (info: ChunkInfo): Promise<NokvError | undefined> => problemOf(chain, info);
    const lastFolder = folderOf(chain.tip?.number ?? -1);
    for (let folder = folderOf(chain.floor); folder <= lastFolder; folder++) {
      const listed = await chain.chunksIn(folder);
      for await (const [info, problem] of readAhead(listed, check, (one) => one.bytes)) {
        chunks++;
        onProgress?.((bytes += info.bytes));
        await limiter.take(info.bytes, signal);
        if (problem === undefined) continue;
        problems.push(problem);
        repeated.add(chain.missingBefore({ ...info, number: info.number + 1 }).message);
        chain.exclude(info);
      }
    }
  }
  const backups = chains.length === 0 ? [] : (await readFullBackups(store, signal)).backups;
  const found = await windowsOf(chains, backups, Infinity);
  problems.push(...found.problems.filter(({ message }) => !repeated.has(message)));
  problems.push(...(await lostBaseOf(chains, backups)));
  return { ...coverageOf(env, chains, found.windows, problems), chunks, bytes };
}

async function problemOf(chain: Chain, info: ChunkInfo): Promise<NokvError | undefined> {
  try {
    transactionsOf(await chain.read(info), chain.locationOf(info.name));
    return undefined;
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    return error;
  }
}
