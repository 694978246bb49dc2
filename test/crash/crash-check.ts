/**
 * Checks the disk that a crash has left. The database must open, contain all promised writes, reopen with the same
 * content, reuse no file number, keep no file that the manifest does not list, and keep working.
 *
 * Many crashes recover to the same disk. The checks after the first open depend only on that disk, so they run once for
 * each.
 */

import { parseFileName, SET_ASIDE_SUFFIX } from '../../src/engine/files/file-names.js';
import type { OpenOptions } from '../../src/engine/options.js';
import { isKeptTail } from '../../src/engine/recovery/kept-tails.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { filesBelow } from '../engine/db-fixture.js';
import { expectNothingPlain } from '../support/encryption.js';
import { type Content, type History, type Promised, readContent } from './history.js';
import { fingerprint, highestFileNumber, namedFiles, abandon, type Opened, openOn } from './simulation.js';

/**
 * A disk that is checked later, because opening it takes event loop turns in which the crashed process must not run.
 */
export interface Crashed {
  /**
   * The files that the check of an earlier crash has rightly set aside. This crash may have interrupted the same
   * recovery.
   */
  readonly acceptedAside?: readonly string[];
  readonly fs: MemFs;
  /**
   * True if the disk has lost writes although the machine has not rebooted, so that recovery may keep the end of a log.
   */
  readonly mayKeepTail?: boolean;
  readonly promised: Promised;
  readonly what: string;
}

export class CrashChecker {
  /** The number of disks that were opened. */
  checked: number;
  /** The number of disks that were skipped, because an equal one was checked with the same promises. */
  repeated: number;
  readonly #history: History;
  readonly #options: OpenOptions;
  /** Maps each disk fingerprint to the highest `low` for which it was checked. */
  readonly #seen: Map<string, number>;
  /** The recovered disks, with their operation counts, for which the remaining checks have run. */
  readonly #recovered: Set<string>;
  #queue: Crashed[];

  constructor(history: History, options: OpenOptions) {
    this.checked = 0;
    this.repeated = 0;
    this.#history = history;
    this.#options = options;
    this.#seen = new Map();
    this.#recovered = new Set();
    this.#queue = [];
  }

  /** Queues a disk, unless an equal one was checked with at least the same promises. */
  add(fs: MemFs, promised: Promised, what: string, mayKeepTail = false): void {
    const key = `${fs.bootCount} ${fingerprint(fs)}`;
    if ((this.#seen.get(key) ?? -1) >= promised.low) {
      this.repeated++;
      return;
    }
    this.#seen.set(key, promised.low);
    this.#queue.push({ fs, promised, what, mayKeepTail });
  }

  /** Checks all queued disks. @throws Error naming the crash */
  async drain(): Promise<void> {
    const queue = this.#queue;
    this.#queue = [];
    for (const crashed of queue) {
      this.checked++;
      try {
        const isKnown = this.#isKnown.bind(this);
        await checkCrashed(crashed, this.#history, this.#options, isKnown);
      } catch (error) {
        throw new Error(`${crashed.what}: ${error instanceof Error ? error.message : String(error)}`, {
          cause: error,
        });
      }
    }
  }

  #isKnown(fs: MemFs, found: number): boolean {
    const key = `${found} ${fs.bootCount} ${fingerprint(fs)}`;
    if (this.#recovered.has(key)) return true;
    this.#recovered.add(key);
    return false;
  }
}

/**
 * Opens and compares, crashes again, reopens and closes. Returns the number of recovered operations. `isKnown` returns
 * true if the disk that the first open left has already passed the later checks.
 */
export async function checkCrashed(
  { fs, promised, acceptedAside = [], mayKeepTail = false }: Crashed,
  history: History,
  options: OpenOptions,
  isKnown: (fs: MemFs, found: number) => boolean = () => false,
): Promise<number> {
  // Files that an earlier recovery has set aside were checked at that time.
  removeSetAside(fs);
  const numbers = watchNumbers(fs);
  const opened = await openOn(fs, options);
  if (opened.db.parts.env.encryption !== undefined) expectNothingPlain(fs);
  const found = history.match(readContent(opened.db), promised);
  if (typeof found === 'string') throw new Error(found);
  if (fs.bootCount === 1 && !mayKeepTail && filesBelow(fs, '/db').some(isKeptTail)) {
    throw new Error('a tail was kept without a power loss');
  }
  numbers.mustBeFresh(opened.db.recovery.isNew);
  const again = fs.killClone();
  abandon(opened);
  if (isKnown(again, found)) return found;
  const second = await openOn(again, options);
  const exactly = { low: found, operations: found };
  const content = readContent(second.db);
  mustMatch(history, content, exactly, 'opened twice');
  // A flush may have been ahead of the writes that the WAL has kept. Its table is then their only copy, and recovery
  // sets it aside.
  if (found < promised.operations) removeSetAside(again);
  // Recovery also keeps what a power loss has torn, and the files that this may name. A kill must leave no such file.
  const hasKeptTail = filesBelow(again, '/db').some(isKeptTail);
  if (hasKeptTail || (fs.bootId === '' && fs.bootCount > 1)) removeSetAside(again);
  for (const path of acceptedAside) if (again.stat(path) !== undefined) again.remove(path);
  await goOn(second, again, options, content);
  return found;
}

function removeSetAside(fs: MemFs): void {
  if (fs.stat('/db') === undefined) return;
  for (const path of filesBelow(fs, '/db')) if (path.endsWith(SET_ASIDE_SUFFIX)) fs.remove(path);
}

function mustMatch(history: History, content: Content, promised: Promised, when: string): void {
  const found = history.match(content, promised);
  if (typeof found === 'string') throw new Error(`${when}: ${found}`);
}

/** Writes, settles and closes. Only listed files may remain, and the next open must find a clean close. */
async function goOn({ db }: Opened, fs: MemFs, options: OpenOptions, before: Content): Promise<void> {
  await db.put('after', 'crash');
  await db.put('later', Buffer.alloc(400, 'l'));
  await db.settle();
  await db.close();
  const files = filesBelow(fs, '/db').sort();
  const named = namedFiles(fs);
  if (db.parts.env.encryption !== undefined) expectNothingPlain(fs, 'aftercrash', 'l'.repeat(12));
  if (files.join() !== named.join()) {
    throw new Error(`files after the close: ${files.join(' ')}; named: ${named.join(' ')}`);
  }
  const { db: third } = await openOn(fs, options);
  if (!third.recovery.wasCleanClose) throw new Error('the close was not clean');
  const after = readContent(third);
  await third.close();
  if (after.size !== before.size + 2) throw new Error(`${after.size} rows, not ${before.size + 2}`);
  for (const [key, value] of before) {
    if (after.get(key)?.equals(value) !== true) throw new Error(`${key} changed by going on`);
  }
}

/** Checks that no new file gets a number that is already on the disk. */
function watchNumbers(fs: MemFs): { mustBeFresh: (isNew: boolean) => void } {
  const highest = highestFileNumber(fs);
  const created: number[] = [];
  fs.onOperation = ({ op, path }, when) => {
    if (op !== 'create' || when !== 'before') return;
    const name = parseFileName(path.slice(path.lastIndexOf('/') + 1));
    if (name !== undefined) created.push(name.fileNumber);
  };
  return {
    mustBeFresh(isNew) {
      fs.onOperation = undefined;
      const reused = created.filter((number) => number <= highest);
      // Without CURRENT there is no database yet, so nothing refers to the existing files.
      if (!isNew && reused.length > 0) throw new Error(`file numbers reused: ${reused.join(' ')}`);
    },
  };
}
