/**
 * The part of a member that writes. It joins the database, and carries the member's requests from one owner to the
 * next.
 */

import type { ByteReader } from '../../../base/bytes/byte-reader.js';
import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { keysOf } from '../../../base/encryption-keys/keys.js';
import type { Env, Listener, MemberSite } from '../../../base/env.js';
import {
  ClosedError,
  hasCode,
  IoError,
  NokvError,
  type NokvErrorCode,
  type Outcome,
  TimeoutError,
} from '../../../base/errors.js';
import { runAll } from '../../../base/run-all.js';
import { newIdentity } from '../../../engine/files/unique-identity.js';
import type { OpenOptions } from '../../../engine/options.js';
import { PROGRESS, type Progress, type Pull, type Pulled } from '../calls.js';
import type { Channel } from '../channel.js';
import {
  KIND_BLOCKING,
  KIND_FAILURE,
  KIND_HEARTBEAT,
  KIND_PROGRESS,
  KIND_RESULT,
  KIND_VISIBLE,
  readFailure,
  SILENCE_MS_MAX,
  violation,
  type Welcome,
} from '../protocol.js';
import { KeepAlive } from './keep-alive.js';
import { ownerOptionsOf, settingsOf, warnOfDifferences } from './member-options.js';
import { type LinkUser, OwnerLink } from './owner-link.js';
import { RequestWriter } from './request-writer.js';
import { Requests } from './requests.js';

/**
 * The lock names its holder a moment after it was taken, so `open` believes only after this time that the holder is no
 * member.
 */
const STRANGER_MS = 500;
const UNNAMED_HINT = 'If the workdir was deleted or moved, stop the processes that still have the earlier one open';
/** No later attempt and no other member can get past these errors. */
const FINAL_CODES: readonly NokvErrorCode[] = ['NOKV_MODE', 'NOKV_NOT_FOUND'];

/**
 * The owner ranks its members by age. A guest claims to be the youngest, so that no member waits for it to take over.
 */
const GUEST_SINCE_MS = 2 ** 48;

/** Ends the pulls that were open at a lost owner. It never reaches the application. */
const OWNER_LOST = new Error('The owner was lost');

interface Joining {
  readonly resolve: (welcome: Welcome) => void;
  readonly reject: (error: unknown) => void;
  waitedMs: number;
  /** The monotonic time since which a process that is no member has held the lock. */
  strangerSinceMs: number | undefined;
}

export class Session implements LinkUser {
  readonly writer: RequestWriter;
  readonly alive: KeepAlive;
  readonly onOwnerless: LinkUser['onOwnerless'];
  /** The highest sequence number that the member has seen, and what to do when an owner has welcomed it again. */
  seenSeq: () => number = () => 0;
  onRejoin: (isSameDatabase: boolean) => void = () => undefined;
  onProgress: (progress: Progress) => void = () => undefined;
  readonly #env: Env;
  readonly #site: MemberSite;
  readonly #workdir: string;
  readonly #given: OpenOptions;
  readonly #id: string;
  readonly #link: OwnerLink;
  readonly #requests: Requests;
  readonly #cancelExitHook: (() => void) | undefined;
  #joining: Joining | undefined = undefined;
  #presence: Pick<Listener, 'close'> | undefined = undefined;
  #seqAtLoss = 0;
  /** The last error with which the member's thread has found the workdir locked. */
  #locked: Error | undefined = undefined;

  /**
   * With `onOwnerless`, the session is that of a guest (guest.ts), which never becomes the owner and does not count as
   * a living member.
   */
  constructor(env: Env, site: MemberSite, workdir: string, given: OpenOptions, onOwnerless?: LinkUser['onOwnerless']) {
    this.onOwnerless = onOwnerless;
    this.#env = env;
    this.#site = site;
    this.#workdir = workdir;
    this.#given = given;
    this.#id = newIdentity(env.random);
    this.alive = new KeepAlive(site);
    this.#requests = new Requests(env.clock, this.alive);
    this.#cancelExitHook = env.executor.onExit?.(this.#requests.finishForExit);
    this.writer = new RequestWriter(env, this.#requests);
    const encrypted = keysOf(env, 'encryptionKey').length > 0 || undefined;
    const settings = { ...settingsOf(given), encrypted };
    const sinceMs = onOwnerless === undefined ? env.clock.nowMs() : GUEST_SINCE_MS;
    const hello = { member: this.#id, sinceMs, settings };
    this.#link = new OwnerLink(env, site, workdir, hello, this);
  }

  get id(): string {
    return this.#id;
  }

  get isConnected(): boolean {
    return this.#link.isConnected;
  }

  /**
   * Resolves with the first welcome. The caller must call `close` whatever the result is. @throws (rejects) the errors
   * of `open`
   */
  async join(): Promise<Welcome> {
    const welcome = await new Promise<Welcome>((resolve, reject) => {
      this.#joining = { resolve, reject, waitedMs: 0, strangerSinceMs: undefined };
      this.#link.start();
    }).finally(() => (this.#joining = undefined));
    if (this.#given.errorIfExists === true && welcome.host !== this.#id) {
      throw new NokvError('NOKV_INVALID', 'Cannot create: there is a database already', {
        details: { workdir: this.#workdir },
      });
    }
    if (this.onOwnerless === undefined) this.#presence = await this.#site.announce();
    return welcome;
  }

  /** Implements `WatchHost.pull`. */
  pull(pull: Pull): Promise<Pulled | undefined> {
    return this.writer.call('pull', pull, 'background').catch((error: unknown) => {
      if (error !== OWNER_LOST) throw error;
      return undefined;
    });
  }

  /** Lets `ms` of waiting pass. */
  wait(ms: number): void {
    this.#requests.wait(ms, (outcome) => this.#timeout('reach the database', outcome));
    const joining = this.#joining;
    if (joining === undefined) return;
    joining.waitedMs += ms;
    if (!this.#link.isCompeting) this.#endIfOverdue(joining);
  }

  /** Resolves when the pending writes have finished. Calls that can be repeated later do not delay it. */
  async drain(): Promise<void> {
    this.writer.seal();
    await this.#requests.settled(({ delaysClose }) => delaysClose);
  }

  /** @see MemberLink.untilWritten */
  untilWritten(): Promise<void> | undefined {
    this.writer.seal();
    return this.#requests.settled(({ changesRows }) => changesRows);
  }

  close(): Promise<void> {
    this.#cancelExitHook?.();
    this.#refuse(new ClosedError('reach the database'));
    return this.alive.during(
      runAll('Cannot close cleanly: see errors', [() => this.#link.close(), () => this.#presence?.close()]),
    );
  }

  ownerOptions(): OpenOptions {
    return ownerOptionsOf(this.#given, this.#link.welcome !== undefined);
  }

  onWelcome(welcome: Welcome, channel: Channel): void {
    const before = this.#link.welcome;
    const isSame = before === undefined || (before.identity === welcome.identity && welcome.seq >= this.#seqAtLoss);
    this.onRejoin(isSame);
    if (!isSame) {
      const message = 'Cannot reach the database: its workdir was deleted or replaced while it was open';
      throw new NokvError('NOKV_NOT_FOUND', message, {
        details: { workdir: this.#workdir },
        hint: 'Open the database again',
      });
    }
    warnOfDifferences(this.#env.log, this.#workdir, this.#given, welcome);
    this.writer.mayShare = welcome.options['hotKeyWriteLimit'] === '0';
    this.#locked = undefined;
    this.#requests.version = welcome.version;
    this.#requests.connect(channel, welcome.receipts);
    this.#joining?.resolve(welcome);
  }

  onMessage(kind: number, reader: ByteReader): void {
    const requests = this.#requests;
    requests.heard();
    if (kind === KIND_RESULT) {
      const id = reader.read();
      const seq = reader.read();
      const length = reader.read();
      const value = length === 0 ? EMPTY_BYTES : reader.raw(length);
      if (reader.ok) requests.succeed(id, seq, value);
    } else if (kind === KIND_PROGRESS) {
      const progress = PROGRESS.read(reader);
      if (reader.ok) this.onProgress(progress);
    } else if (kind === KIND_FAILURE) {
      const [id, hasGrant] = [reader.read(), reader.bool()];
      requests.fail(id, readFailure(reader), hasGrant);
    } else if (kind === KIND_VISIBLE) {
      requests.madeVisible(reader.read());
    } else if (kind === KIND_BLOCKING) {
      this.writer.grants.onBlocking(reader.read());
    } else if (kind !== KIND_HEARTBEAT) {
      throw violation('an unknown message');
    }
  }

  onLoss(): void {
    this.#seqAtLoss = this.seenSeq();
    this.#requests.disconnect();
    // A watch advances while its pull is open, so the position in that pull may be older than the history of the next
    // owner.
    this.#requests.abandon(
      ({ call }) => call === 'pull',
      () => OWNER_LOST,
    );
  }

  onLocked(error: Error): void {
    this.#locked = error;
    const joining = this.#joining;
    if (joining === undefined) return;
    const { obstacle } = this.#link;
    const nowMs = this.#env.clock.monotonicMs();
    if (error instanceof NokvError && error.details['multiProcess'] === true) {
      joining.strangerSinceMs = undefined;
      if (obstacle instanceof IoError && obstacle.errno === 'EACCES') joining.reject(obstacle);
      this.#endIfOverdue(joining);
      return;
    }
    joining.strangerSinceMs ??= nowMs;
    if (nowMs - joining.strangerSinceMs >= Math.max(STRANGER_MS, this.#given.lockTimeoutMs ?? 0)) {
      joining.reject(this.#site.holder() === undefined ? Object.assign(error, { hint: UNNAMED_HINT }) : error);
    }
  }

  onFailure(error: Error): void {
    if (this.#joining !== undefined) {
      this.#joining.reject(error);
      return;
    }
    this.#env.log.write('warn', 'cannot take over or join the database', {
      workdir: this.#workdir,
      message: error.message,
    });
    if (!FINAL_CODES.some((code) => hasCode(error, code))) return;
    this.#refuse(error);
    void this.#link.close().catch(() => undefined);
  }

  #endIfOverdue(joining: Joining): void {
    if (joining.waitedMs < Math.max(SILENCE_MS_MAX, this.#given.lockTimeoutMs ?? 0)) return;
    joining.reject(this.#timeout('open the database', 'none'));
  }

  /** Fails all requests, now and from now on. */
  #refuse(error: Error): void {
    this.writer.seal();
    this.writer.failure ??= error;
    const unknown = new NokvError(error instanceof NokvError ? error.code : 'NOKV_IO', error.message, {
      outcome: 'unknown',
      cause: error,
    });
    this.#requests.channel = undefined;
    this.#requests.abandon(
      () => true,
      (outcome) => (outcome === 'none' ? error : unknown),
    );
  }

  #timeout(action: string, outcome: Outcome): TimeoutError {
    const link = this.#link;
    const owner = this.#site.holder();
    const reason = owner === undefined ? 'no process has taken it over' : `${owner} holds it, and does not respond`;
    return new TimeoutError(`Cannot ${action}: ${reason}`, {
      outcome,
      retryable: outcome === 'none',
      details: { workdir: this.#workdir, holder: owner ?? null, timeoutMs: SILENCE_MS_MAX },
      hint:
        owner === undefined
          ? 'See the cause of this error, and the log'
          : 'Continue or end that process; another one then takes over',
      cause: link.obstacle ?? this.#locked,
    });
  }
}
