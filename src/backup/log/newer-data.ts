/**
 * Compares the state that "latest" restores with the rest of the target. The burden of proof is on the restore: whatever is not shown to
 * be at most as new as that state is reported, from any source, and whether or not it can be restored.
 */
import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { timeText } from '../../base/text/time-text.js';
import { formatCountOf } from '../../base/text/units.js';
import { neededObjects, readEntries } from '../catalog.js';
import { FILES_FOLDER, TABLES_FOLDER } from '../format.js';
import { isOwnName } from '../target/own-names.js';
import { ABANDONED_MS, type FullBackup, isSameSource } from './bases.js';
import type { Chain } from './chain.js';
import type { ChunkEnd } from './chunk.js';
import { folderOf } from './layout.js';

/** The clocks of two sources are trusted to differ by less than this. */
const CLOCK_SKEW_MS = 60_000;
const ITEMS_SHOWN = 5;

/** The state that a restore from the log produces. */
export interface LoggedState {
  readonly chain: Chain;
  /** The full backup from which the restore starts. */
  readonly backup: FullBackup;
  readonly timeMs: number;
  /** The end of the last chunk that the restore reads. */
  readonly end: ChunkEnd;
}

export interface TargetInventory {
  /** Oldest first, like `backups`. */
  readonly chains: readonly Chain[];
  readonly backups: readonly FullBackup[];
  /** The errors of the chains and the records that cannot be read. */
  readonly problems: readonly NokvError[];
}

/**
 * Refuses the end of a log if a later full backup of its source provably continues it, or was taken long after the follower stopped.
 * @throws NokvError NOKV_INVALID
 */
export function mustNotBeSuperseded(
  { location }: ObjectStore,
  { chain, backup, timeMs, end }: LoggedState,
  backups: readonly FullBackup[],
): void {
  // A run sees only one history of a database (run-note.ts). Nothing gives that proof for a cluster's backup beyond the end of the log.
  const continues = ({ source, run, sequence }: FullBackup): boolean =>
    source.kind === 'database' && run === end.run && sequence > end.sequence;
  const newer = backups.findLast(
    (one) =>
      one.id > backup.id &&
      isSameSource(one.source, chain.source) &&
      (one.createdMs > timeMs + ABANDONED_MS || continues(one)),
  );
  if (newer === undefined) return;
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot restore the latest state: the change log in ${location} ends at ${timeText(timeMs)}, and backup ${newer.id} is newer`,
    {
      hint: `Restore backup ${newer.id} of ${timeText(newer.createdMs)} by its id alone, or give the time at which the log ends`,
      details: { directory: location, latestMs: timeMs, id: newer.id },
    },
  );
}

/** Returns a warning that names what may be newer than `state`, or undefined if nothing can be. @throws (rejects) the signal's reason */
export async function newerDataWarning(
  store: ObjectStore,
  state: LoggedState,
  { chains, backups, problems }: TargetInventory,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  const unreadable = ({ message }: NokvError): string => `data that cannot be read (${message})`;
  // The restore itself may not need what these reads fail on.
  const reportFailure = (error: unknown): string[] => {
    signal?.throwIfAborted();
    if (error instanceof NokvError) return [unreadable(error)];
    throw error;
  };
  const items = [
    ...abridged(newerBackups(state, backups)),
    ...abridged(newerChains(state, chains)),
    ...(await restOfChain(state).catch(reportFailure)),
    ...abridged(problems.map(unreadable)),
    ...(await unrecordedFiles(store, signal).catch(reportFailure)),
  ];
  if (items.length === 0) return undefined;
  const what = `the restored state of ${timeText(state.timeMs)} leaves out data that may be newer`;
  return `${what}: ${items.join('; ')}; see "nokv backup list", and restore a newer backup by its id alone`;
}

/** Keeps the newest of `items`, which are given oldest first. */
function abridged(items: readonly string[]): string[] {
  const more = items.length > ITEMS_SHOWN ? [`${items.length - ITEMS_SHOWN} more of these`] : [];
  return [...items.slice(-ITEMS_SHOWN).reverse(), ...more];
}

function newerBackups(
  { chain, backup: base, timeMs, end }: LoggedState,
  backups: readonly FullBackup[],
): string[] {
  const isOlder = ({ id, createdMs, source, run, sequence }: FullBackup): boolean => {
    // A run sees only one history of a database, so the sequence number decides.
    if (
      source.kind === 'database' &&
      run === end.run &&
      sequence <= end.sequence &&
      timeMs >= end.checkpointMs
    )
      return true;
    if (createdMs > timeMs) return false;
    // The lock of the target orders its backups.
    if (id <= base.id) return true;
    return isSameSource(source, chain.source)
      ? sequence <= end.sequence
      : createdMs <= timeMs - CLOCK_SKEW_MS;
  };
  return backups
    .filter((one) => !isOlder(one))
    .map(({ id, createdMs, source }) => {
      const article = source.kind === chain.source.kind ? 'another' : 'a';
      const origin = isSameSource(source, chain.source) ? '' : `, from ${article} ${source.kind}`;
      return `backup ${id} of ${timeText(createdMs)}${origin}`;
    });
}

/** A chain that was begun later is newer whatever its clock says, and even without changes, because it shows that a source has gone on. */
function newerChains({ chain, timeMs }: LoggedState, chains: readonly Chain[]): string[] {
  const own = chains.indexOf(chain);
  return chains
    .filter(({ tip }, i) => i > own || (i < own && (tip?.end.checkpointMs ?? 0) > timeMs))
    .map(({ source, tip }) => {
      const reach = tip === undefined ? '' : ` up to ${timeText(tip.end.checkpointMs)}`;
      return `another change log, of ${source.name}${reach}`;
    });
}

/** Describes what follows the state in its own chain. @throws (rejects) CorruptionError if the end of the chain is not known */
async function restOfChain({ chain, timeMs }: LoggedState): Promise<string[]> {
  const { tip, headProblem, endReason } = chain;
  if (headProblem !== undefined) throw headProblem;
  if (tip === undefined) return [];
  const items: string[] = [];
  const { lastMs } = (await chain.read(tip)).header;
  if (lastMs > timeMs) items.push(`logged changes up to ${timeText(lastMs)}`);
  // A running follower gives its next chunk the place of the head, and a resumed one continues after the head.
  const isNext = (number: number, previous: number): boolean =>
    number === tip.number + 1
      ? previous === tip.sum
      : number === tip.number && previous === tip.previous && chain.isHead(tip);
  const near = [
    ...(await chain.chunksIn(folderOf(tip.number))),
    ...(await chain.chunksIn(folderOf(tip.number + 1))),
  ];
  if (near.some(({ number, previous, end }) => end === undefined && isNext(number, previous)))
    items.push('changes that were logged only in part');
  if (endReason !== undefined) items.push(`the writes after a gap in the log (${endReason})`);
  return items;
}

/** The files of a backup that is running, was interrupted or has lost its record have no known time. */
async function unrecordedFiles(
  store: ObjectStore,
  signal: AbortSignal | undefined,
): Promise<string[]> {
  const names = new Set<string>();
  for (const folder of [FILES_FOLDER, TABLES_FOLDER])
    for (const { name } of await store.list(folder, signal)) if (isOwnName(name)) names.add(name);
  for await (const entry of readEntries(store, signal))
    for (const { name } of neededObjects(entry)) names.delete(name);
  if (names.size === 0) return [];
  return [`${formatCountOf(names.size, 'file')} of a backup that is unfinished or unreadable`];
}
