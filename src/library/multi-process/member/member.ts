/**
 * One member of a database that several processes share. It reads the workdir's files itself (head-follower.ts), and
 * sends everything else to the owner (session.ts). A read-only member has no session. See docs/internals/members.md.
 */

import type { Env, MemberSite, Timer } from '../../../base/env.js';
import { BusyError, NokvError } from '../../../base/errors.js';
import type { EncodedRange } from '../../../base/key-range.js';
import { runAll } from '../../../base/run-all.js';
import { type Place, tokenOf } from '../../../engine/changes/place.js';
import type { MemberLink, OpenWatch, WatchStart } from '../../../engine/core/member-link.js';
import { passLostFile } from '../../../engine/files/lost-file.js';
import type { OpenOptions } from '../../../engine/options.js';
import type { DbParts } from '../../../engine/parts.js';
import type { Pull } from '../calls.js';
import { WATCHES_MAX } from '../protocol.js';
import { HeadFollower } from './head-follower.js';
import { readerOptionsOf } from './member-options.js';
import { RemoteWatch } from './remote-watch.js';
import type { RequestWriter } from './request-writer.js';
import { Session } from './session.js';

/**
 * An idle member follows the owner at this interval. That frees deleted files, and bounds the work of its next read.
 */
const TICK_MS = 100;
/** A member without an owner opens the head file again after this many ticks, in case the file has been replaced. */
const REOPEN_TICKS = 10;
/** A member that keeps writing follows lazily once it has not read for this many ticks. */
const UNREAD_TICKS = 30;

export class Member implements MemberLink {
  readonly writer: RequestWriter | undefined;
  /** True if this member's `open` has created the database. */
  hasCreated = false;
  /** The running calls that `drain` waits for, although they may have no open request. */
  readonly tasks = new Set<Promise<unknown>>();
  readonly #env: Env;
  readonly #site: MemberSite;
  readonly #given: OpenOptions;
  readonly #session: Session | undefined;
  readonly #watches = new Map<number, RemoteWatch>();
  #follower: HeadFollower | undefined = undefined;
  /** The request that all callers of `untilSynced` share, and the sequence number that it covers. */
  #syncWait: { readonly seq: number; readonly synced: Promise<void> } | undefined = undefined;
  #lastWatch = 0;
  #timer: Timer;
  #ticks = 0;
  #tickedMs: number;
  #ticksSinceRead = 0;
  /** The follower's count of changes and the writer's count of writes at the last tick. */
  #changes = 0;
  #writeCount = 0;

  constructor(env: Env, site: MemberSite, workdir: string, given: OpenOptions) {
    this.#env = env;
    this.#site = site;
    this.#given = given;
    this.#session = given.readOnly === true ? undefined : new Session(env, site, workdir, given);
    this.writer = this.#session?.writer;
    this.#tickedMs = env.clock.monotonicMs();
    this.#timer = env.clock.setTimer(TICK_MS, this.#tick);
  }

  /**
   * Joins the database, and returns the options with which to open the member's engine. The caller must then call
   * `attach`, or `close`.
   * @throws (rejects) the errors of `open`
   */
  async join(): Promise<OpenOptions> {
    const session = this.#session;
    const welcome = await session?.alive.during(session.join());
    this.hasCreated = welcome?.isNew === true && welcome.host === this.id;
    return readerOptionsOf(this.#given, welcome);
  }

  /** Undefined in a read-only member. */
  get id(): string | undefined {
    return this.#session?.id;
  }

  /** Starts to follow the owner with the member's engine. @throws (rejects) the errors of `Db.refresh` */
  async attach(parts: DbParts): Promise<void> {
    const session = this.#session;
    const isOwnerless = session === undefined && (await this.#isProvenOwnerless());
    const follower = new HeadFollower(parts, this.#site);
    this.#follower = follower;
    follower.start(isOwnerless);
    if (session === undefined) {
      follower.catchUpWithAll();
      return;
    }
    session.seenSeq = () => follower.seenSeq;
    session.writer.view = parts;
    session.onRejoin = (isSameDatabase) => (isSameDatabase ? follower.reopen() : follower.stop());
    session.onProgress = ({ token, watches }) => {
      for (const id of watches) this.#watches.get(id)?.advance(token);
    };
    follower.catchUp();
  }

  /**
   * True if no owner listens. All that the engine has loaded is then complete, while the head may date from before a
   * power loss.
   */
  async #isProvenOwnerless(): Promise<boolean> {
    this.#site.keepAlive(true);
    try {
      if (!(await this.#site.isOwnerless())) return false;
      // Without a boot id, only a member that has outlived its owner shows that the head is of this boot.
      return this.#env.host.bootId !== '' || (await this.#site.livingMembers()).length === 0;
    } finally {
      this.#site.keepAlive(false);
    }
  }

  catchUp(): void {
    this.#ticksSinceRead = 0;
    this.#follower?.catchUp();
  }

  /** Like `catchUp`. Without an owner, it also finds the writes of a program that is no member. */
  catchUpWithAll(): void {
    if (this.#session?.isConnected === true) this.catchUp();
    else this.#follower?.catchUpWithAll();
  }

  untilSynced(seq: number): Promise<void> | undefined {
    const { writer } = this;
    if (writer === undefined || this.#follower?.isSynced(seq) !== false) return undefined;
    const open = this.#syncWait;
    if (open !== undefined) return seq <= open.seq ? open.synced : open.synced.then(() => this.untilSynced(seq));
    const synced = writer.untilSynced().finally(() => (this.#syncWait = undefined));
    this.#syncWait = { seq: this.#follower.seenSeq, synced };
    return synced;
  }

  watch(range: EncodedRange, start: WatchStart): OpenWatch {
    const [session, follower] = [this.#session as Session, this.#follower as HeadFollower];
    const { writer, alive } = session;
    if (this.#watches.size >= WATCHES_MAX) {
      const details = { queue: 'watches', limit: WATCHES_MAX, backoffMs: 1000 };
      throw new BusyError('Cannot watch: this process has too many watches of the database', details);
    }
    follower.catchUp();
    const id = ++this.#lastWatch;
    const onEnd = (): void => {
      this.#watches.delete(id);
      writer.call('unwatch', id, 'background').catch(() => undefined);
    };
    const visibleEnd = (): Place => {
      this.#unlessUnreadable(() => follower.catchUp());
      return follower.end;
    };
    const host = { alive, onEnd, visibleEnd, pull: (pull: Pull) => session.pull(pull) };
    const watch = new RemoteWatch(host, id, range, start, tokenOf(follower.end));
    this.#watches.set(id, watch);
    watch.start();
    return watch;
  }

  async syncOwn(): Promise<void> {
    this.writer?.seal();
    if (this.writer?.hasUnsynced === true) await this.writer.sync().catch(passLostFile);
  }

  untilWritten(): Promise<void> | undefined {
    return this.#session?.untilWritten();
  }

  async drain(): Promise<void> {
    await Promise.allSettled([this.#session?.drain(), ...this.tasks]);
  }

  close(): Promise<void> {
    return runAll('Cannot close cleanly: see errors', [
      () => {
        for (const watch of this.#watches.values()) watch.end();
      },
      () => this.syncOwn(),
      () => this.#session?.close(),
      () => {
        this.#timer.cancel();
        this.#follower?.stop();
        this.#site.close();
      },
    ]);
  }

  readonly #tick = (): void => {
    const { clock } = this.#env;
    this.#timer = clock.setTimer(TICK_MS, this.#tick);
    const nowMs = clock.monotonicMs();
    // If this thread was blocked or stopped, the owner's messages may be waiting for it, so that time does not count as
    // silence.
    this.#session?.wait(Math.min(nowMs - this.#tickedMs, 5 * TICK_MS));
    this.#tickedMs = nowMs;
    this.#unlessUnreadable(() => this.#follow());
  };

  #unlessUnreadable(follow: () => void): void {
    try {
      follow();
    } catch (error) {
      // The next read meets the error again, and reports it to the application.
      if (!(error instanceof NokvError)) throw error;
      const { message } = error;
      this.#env.log.write('debug', 'cannot follow the owner of the database', { message });
    }
  }

  #follow(): void {
    const follower = this.#follower;
    if (follower === undefined) return;
    const writes = this.writer?.writeCount ?? 0;
    const hasWritten = writes > this.#writeCount;
    this.#writeCount = writes;
    if (++this.#ticksSinceRead > UNREAD_TICKS && follower.skipsTick(hasWritten)) return;
    follower.catchUp();
    const isQuiet = follower.changes === this.#changes;
    this.#changes = follower.changes;
    if (!isQuiet || this.#session?.isConnected === true) return;
    if (++this.#ticks % REOPEN_TICKS === 0) follower.reopen();
    follower.catchUpWithAll();
  }
}
