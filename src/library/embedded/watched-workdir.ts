/**
 * The changes of a workdir for `nokv watch`, which must never hinder the application. While the database has an owner,
 * they come from that owner (library/multi-process/member/guest.ts). While no process writes, they come from the files
 * (stored-changes.ts). Neither way takes the lock, and the tokens of one are valid for the other.
 */

import { familyOf } from '../../base/arguments/families.js';
import type { Key, RowEntry } from '../../base/arguments/types.js';
import { withKeys, withoutKeys } from '../../base/encryption-keys/keys.js';
import type { Env, MemberSite } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { hasHadMembers } from '../../base/files/living-members.js';
import type { EncodedRange } from '../../base/key-range.js';
import type { Change, Watch, WatchOptions } from '../../base/rows/change.js';
import { sleepUntilAborted } from '../../base/time/aborted.js';
import { placeOf } from '../../engine/changes/place.js';
import { openDb } from '../../engine/db.js';
import { LOCK_NAME } from '../../engine/files/file-names.js';
import { readMode, STANDALONE, wrongMode } from '../../engine/files/mode-file.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { manifestStamp } from '../../engine/manifest/manifest-reader.js';
import type { FamilyName, OpenOptions } from '../../engine/options.js';
import { rangeOf } from '../../engine/requests.js';
import { unlockWorkdir } from '../../engine/unlock-workdir.js';
import { type LockSighting, sightLock } from '../../env/lock/lock-sighting.js';
import { createNodeEnv } from '../../env/node-env.js';
import { Guest } from '../multi-process/member/guest.js';
import { loadOptions, mustHaveDatabase } from './open-workdir.js';
import { StoredChanges, type StoredEnd } from './stored-changes.js';

/** The interval at which a watch looks for an owner, and for the writes of a program that has come and gone. */
const POLL_MS = 100;

const WAITING = 'waiting for the application to open the database';
const JOINED = 'the application has opened the database';
const UNSHARED =
  'the application has opened the database without multiProcess, so its changes follow only after it has closed it';

/** The part of a watch that the command uses. */
export type ChangeStream = AsyncIterable<Change> & Pick<Watch, 'token' | 'return'>;

interface Place {
  readonly env: Env;
  readonly site: MemberSite;
  readonly workdir: string;
  readonly options: OpenOptions;
  /** Receives a line for the user each time that the watch begins or ceases to wait. */
  readonly onNote: (text: string) => void;
}

export class WatchedWorkdir {
  readonly #place: Place;

  private constructor(place: Place) {
    this.#place = place;
  }

  /**
   * @throws (rejects) NokvError NOKV_INVALID if the application does not use `multiProcess`; the errors of `open` and
   * `loadOptions`
   */
  static async open(given: string, optionsFile: string | undefined, onNote: Place['onNote']): Promise<WatchedWorkdir> {
    const options = optionsFile === undefined ? {} : await loadOptions(optionsFile);
    const keyed = withKeys(createNodeEnv(), options);
    const workdir = settledPath(keyed.fs, given);
    mustHaveDatabase(keyed.fs, given);
    if (!hasHadMembers(keyed.fs, workdir)) throw notShared();
    mustBeEmbedded(keyed, workdir);
    // With the data key, the watch goes on after the user's key was changed.
    const env = { ...keyed, dataKey: unlockWorkdir(keyed, workdir).encryption?.dataKey };
    const lock = lockOf(env, workdir);
    if (env.memberSite === undefined || (lock?.state === 'alive' && !lock.isShared)) throw notShared();
    const opened = await env.memberSite(workdir, env);
    // The sockets of a site do not keep the process alive. The command waits until `close`, whatever its sessions do.
    opened.keepAlive(true);
    const site = { ...opened, keepAlive: () => undefined };
    return new WatchedWorkdir({ env, site, workdir, options: withoutKeys(options), onNote });
  }

  /** @throws (rejects) the errors of a read-only `open` */
  async getEntry(key: Uint8Array, options?: { readonly columnFamily?: FamilyName }): Promise<RowEntry | undefined> {
    const db = await openDb(this.#place.env, this.#place.workdir, { readOnly: true });
    try {
      return db.getEntry(key, options);
    } finally {
      await db.close();
    }
  }

  watch({ after, ...range }: WatchOptions<Key, FamilyName>): ChangeStream {
    return new WorkdirWatch(this.#place, rangeOf(familyOf(range), range), after);
  }

  close(): Promise<void> {
    this.#place.site.close();
    return Promise.resolve();
  }
}

class WorkdirWatch implements ChangeStream {
  /** The position of the last change, or a later one up to which the range has no changes. */
  token: string | undefined;
  readonly #place: Place;
  readonly #range: EncodedRange;
  readonly #stop = new AbortController();
  readonly #loop = this.#run();
  /**
   * Defined while the watch stands at the end of the files. It then has a position even if the database has no token
   * for it.
   */
  #end: StoredEnd | undefined = undefined;
  /** The changes of an ingest that were delivered with the current token. A resume repeats them. */
  #repeated = 0;
  /** The result of `#stamp` for the files that were last read to their end. */
  #readStamp = '';
  #note = JOINED;

  constructor(place: Place, range: EncodedRange, after: string | undefined) {
    this.#place = place;
    this.#range = range;
    this.token = after;
  }

  [Symbol.asyncIterator](): AsyncIterator<Change, undefined> {
    return this.#loop;
  }

  return(): Promise<IteratorResult<Change, undefined>> {
    this.#stop.abort();
    return this.#loop.return(undefined);
  }

  async *#run(): AsyncGenerator<Change, undefined, undefined> {
    const { env, site, workdir } = this.#place;
    const { signal } = this.#stop;
    try {
      while (!signal.aborted) {
        if (!(await site.isOwnerless())) yield* this.#fromOwner();
        const lock = lockOf(env, workdir);
        if (lock?.state !== 'alive') yield* this.#fromFiles();
        else if (!lock.isShared) this.#say(UNSHARED);
        await sleepUntilAborted(env.clock, POLL_MS, signal);
      }
    } catch (error) {
      if (error !== signal.reason) throw error;
    }
    return undefined;
  }

  async *#fromOwner(): AsyncGenerator<Change, void, undefined> {
    const { env, site, workdir, options } = this.#place;
    const { signal } = this.#stop;
    const guest = new Guest(env, site, workdir, options);
    try {
      if (!(await guest.join(signal))) return;
      this.token = await this.#tokenFor(guest);
      if (this.token === undefined) return;
      this.#end = undefined;
      this.#readStamp = '';
      this.#say(JOINED);
      yield* this.#deliver(guest.watch(this.#range, this.token, signal));
    } finally {
      await guest.close();
    }
    signal.throwIfAborted();
  }

  /** Resolves to undefined if the next round must try again. */
  async #tokenFor(guest: Guest): Promise<string | undefined> {
    if (this.token !== undefined) return this.token;
    if (this.#end === undefined) return guest.tokenOfNow();
    // The last writer has kept no history, so the position is the start of the owner's history, which only the files
    // show.
    const stamp = this.#stamp();
    const stored = await StoredChanges.open(this.#place.env, this.#place.workdir);
    try {
      return stored.tokenAfter(this.#end);
    } catch (error) {
      this.#passIfOutdated(error, stamp);
      return undefined;
    } finally {
      await stored.close();
    }
  }

  /**
   * Rethrows the error of a read of the files, unless a writer has changed them since `stamp` and may thereby have
   * caused it.
   */
  #passIfOutdated(error: unknown, stamp: string): void {
    if (!(error instanceof NokvError) || this.#stamp() === stamp) throw error;
  }

  async *#fromFiles(): AsyncGenerator<Change, void, undefined> {
    const { env, site, workdir } = this.#place;
    const { signal } = this.#stop;
    signal.throwIfAborted();
    const stamp = this.#stamp();
    if (stamp !== this.#readStamp) {
      try {
        yield* this.#readFiles(stamp);
      } catch (error) {
        this.#passIfOutdated(error, stamp);
      }
    }
    if (stamp !== this.#readStamp) return;
    mustBeEmbedded(env, workdir);
    // Living members have only lost their owner, and one of them is about to take over.
    if (this.#note !== WAITING && (await site.livingMembers()).length === 0) this.#say(WAITING);
  }

  async *#readFiles(stamp: string): AsyncGenerator<Change, void, undefined> {
    const { env, workdir } = this.#place;
    const stored = await StoredChanges.open(env, workdir);
    try {
      if (this.#stamp() !== stamp || lockOf(env, workdir)?.state === 'alive') return;
      const after = this.#end === undefined ? this.token : stored.tokenAfter(this.#end);
      if (after !== undefined) {
        [this.token, this.#end] = [after, undefined];
        yield* this.#deliver(stored.watch(this.#range, after, this.#stop.signal));
      }
      this.#end = stored.end;
      [this.token, this.#readStamp] = [this.#end.token, stamp];
    } finally {
      await stored.close();
    }
  }

  /** Passes on the changes of a watch that has started at `token`, and takes over its position. */
  async *#deliver(watch: Watch): AsyncGenerator<Change, void, undefined> {
    let repeated = this.#repeated;
    for await (const change of watch) {
      if (repeated-- > 0) continue;
      // All changes of an ingest, except the last one, have the token of its start.
      const isInIngest = !change.isWhole && placeOf(change.token).bytes === 0;
      this.#repeated = isInIngest ? (change.token === this.token ? this.#repeated : 0) + 1 : 0;
      this.token = change.token;
      yield change;
    }
    if (this.#repeated === 0) this.token = watch.token ?? this.token;
  }

  /** Returns a text that changes whenever a writer opens or closes the database, or dies. */
  #stamp(): string {
    const { env, workdir } = this.#place;
    const { fs } = unlockWorkdir(env, workdir);
    return JSON.stringify([manifestStamp(fs, workdir), lockOf(env, workdir)]);
  }

  #say(note: string): void {
    if (note !== this.#note) this.#place.onNote(note);
    this.#note = note;
  }
}

function lockOf({ fs, host }: Env, workdir: string): LockSighting | undefined {
  return sightLock(fs.join(workdir, LOCK_NAME), host);
}

/** @throws ModeError if the workdir has been migrated */
function mustBeEmbedded({ fs }: Env, workdir: string): void {
  const found = readMode(fs, workdir);
  if (found.mode !== STANDALONE) throw wrongMode(workdir, found, [STANDALONE]);
}

function notShared(): NokvError {
  return new NokvError('NOKV_INVALID', 'Cannot watch the workdir: the application does not open it with multiProcess', {
    hint:
      'Give open() the option multiProcess: true (docs/guides/several-processes.md), or call db.watch() in the application. ' +
      '"nokv scan" and "nokv shell" read the current rows beside any writer',
  });
}
