/**
 * A member's connection to the owner. While there is none, the link keeps dialing, and starts a thread that competes
 * for the workdir. Only the workdir's lock decides which thread becomes the owner. The ranks merely keep all members
 * from starting threads at once.
 */

import type { ByteReader } from '../../../base/bytes/byte-reader.js';
import type { Env, MemberSite, Timer } from '../../../base/env.js';
import { hasCode, errorFromPlain, IoError } from '../../../base/errors.js';
import { VERSIONS } from '../../../base/features.js';
import type { OwnerNotice, OwnerThread } from '../../../base/member-site.js';
import { backoffMs } from '../../../base/time/backoff.js';
import { Channel, FRAME_BYTES_MAX } from '../channel.js';
import { ownerKeysOf } from '../owner-keys.js';
import {
  HELLO,
  type Hello,
  KIND_HELLO,
  KIND_RANK,
  KIND_REFUSAL,
  KIND_WELCOME,
  readFailure,
  UPGRADE_HINT,
  violation,
  WELCOME,
  type Welcome,
} from '../protocol.js';

/** After the loss of the owner, a member waits at most this long for each member of a lower rank. */
const RANK_MS = 400;
/**
 * No member waits this long beside a lock without a living holder, because all members of lower ranks may be dead or
 * stopped.
 */
const VACANCY_MS_MAX = 1000;
const DIAL_MS_MIN = 2;
const DIAL_MS_MAX = 25;
/** The pause after a thread has failed, or an owner has refused the member. It doubles with each failure in a row. */
const FAILURE_MS_MIN = 500;
const FAILURE_MS_MAX = 10_000;

export interface LinkUser {
  /**
   * If it is defined, the link never starts a thread. It calls this function instead, each time that it finds no owner.
   */
  readonly onOwnerless: ((obstacle: Error | undefined) => void) | undefined;
  /** The options with which the member's thread opens the database. */
  ownerOptions(): object;
  /** Called for each new connection. If it throws, the connection is closed. */
  onWelcome(welcome: Welcome, channel: Channel): void;
  /** Called for each message after the welcome. */
  onMessage(kind: number, reader: ByteReader): void;
  onLoss(): void;
  /** Called each time that the member's thread finds the workdir locked. */
  onLocked(error: Error): void;
  /**
   * Called if the member's thread could not open the database, or the owner has refused the member. The link keeps
   * trying.
   */
  onFailure(error: Error): void;
}

export class OwnerLink {
  /** The last welcome. */
  welcome: Welcome | undefined = undefined;
  /** The reason for which there is no connection, if it is something other than the absence of an owner. */
  obstacle: Error | undefined = undefined;
  readonly #env: Env;
  readonly #site: MemberSite;
  readonly #workdir: string;
  readonly #hello: Hello;
  readonly #user: LinkUser;
  #channel: Channel | undefined = undefined;
  #isWelcomed = false;
  #isDialing = false;
  #dials = 0;
  #timer: Timer | undefined = undefined;
  #thread: OwnerThread | undefined = undefined;
  #rank = 0;
  /** The monotonic times at which the member lost the owner, and at which it last saw a living holder of the lock. */
  #lostAtMs = -Infinity;
  #heldAtMs = -Infinity;
  /** The monotonic time at which the pause after a failed thread ends. */
  #competeAtMs = 0;
  #failures = 0;
  #onEnded: ((error: Error | undefined) => void) | undefined = undefined;
  #isClosed = false;

  constructor(env: Env, site: MemberSite, workdir: string, hello: Hello, user: LinkUser) {
    this.#env = env;
    this.#site = site;
    this.#workdir = workdir;
    this.#hello = hello;
    this.#user = user;
  }

  get isConnected(): boolean {
    return this.#isWelcomed;
  }

  /** True while the member's own thread waits for the lock or recovers the database, which may take any time. */
  get isCompeting(): boolean {
    return this.#thread !== undefined && this.#channel === undefined;
  }

  start(): void {
    this.#dial();
  }

  /**
   * Resolves when the member's thread has ended. @throws (rejects) the errors of `Db.close`, if that thread was the
   * owner
   */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#channel?.close();
    this.#isWelcomed = false;
    if (this.#thread === undefined) return Promise.resolve();
    this.#thread.stop();
    const wasOwner = this.welcome?.host === this.#hello.member;
    return new Promise((resolve, reject) => {
      this.#onEnded = (error) => (error !== undefined && wasOwner ? reject(error) : resolve());
    });
  }

  #dial(): void {
    if (this.#isClosed || this.#isDialing || this.#channel !== undefined) return;
    this.#timer?.cancel();
    this.#isDialing = true;
    const user = {
      onMessage: (kind: number, reader: ByteReader) => this.#onMessage(kind, reader),
      onDrain: () => undefined,
      onClose: (reason: unknown) => this.#onClose(reason),
    };
    this.#site
      .dial((connection) => this.#greet(new Channel(connection, user, FRAME_BYTES_MAX)))
      .catch((error: unknown) => {
        this.#isDialing = false;
        const isAbsent = error instanceof IoError && /^(ENOENT|ECONNREFUSED|ECONNRESET)$/.test(error.errno);
        if (!isAbsent) this.obstacle = error as Error;
        if (this.#user.onOwnerless === undefined) this.#compete();
        else this.#user.onOwnerless(isAbsent ? undefined : this.obstacle);
        this.#dialAfter(backoffMs(++this.#dials, DIAL_MS_MIN, DIAL_MS_MAX));
      });
  }

  #dialAfter(delayMs: number): void {
    this.#timer?.cancel();
    if (!this.#isClosed) this.#timer = this.#env.clock.setTimer(delayMs, () => this.#dial());
  }

  #greet(channel: Channel): Channel {
    this.#isDialing = false;
    this.#channel = channel;
    const writer = channel.begin(KIND_HELLO);
    writer.varint(VERSIONS.member.oldest);
    writer.varint(VERSIONS.member.newest);
    HELLO.write(writer, this.#hello);
    if (this.#isClosed) channel.close();
    return channel;
  }

  #onMessage(kind: number, reader: ByteReader): void {
    if (!this.#isWelcomed) this.#onWelcome(kind, reader);
    else if (kind === KIND_RANK) this.#rank = reader.read();
    else this.#user.onMessage(kind, reader);
  }

  #onWelcome(kind: number, reader: ByteReader): void {
    if (kind === KIND_REFUSAL) throw refusalOf(reader);
    const welcome = WELCOME.read(reader);
    if (kind !== KIND_WELCOME || !reader.ok) throw violation('a malformed welcome');
    if (welcome.host !== this.#hello.member) this.#thread?.stop();
    this.#user.onWelcome(welcome, this.#channel as Channel);
    this.welcome = { ...welcome, receipts: [] };
    this.#isWelcomed = true;
    this.obstacle = undefined;
    this.#dials = this.#failures = 0;
  }

  #onClose(reason: unknown): void {
    this.#channel = undefined;
    const wasWelcomed = this.#isWelcomed;
    this.#isWelcomed = false;
    if (wasWelcomed) {
      this.#competeAtMs = this.#lostAtMs = this.#heldAtMs = this.#env.clock.monotonicMs();
      this.#user.onLoss();
    }
    if (reason !== undefined) this.#dialAfter(this.#fail(reason as Error));
    else if (wasWelcomed) this.#dial();
    else this.#dialAfter(DIAL_MS_MAX);
  }

  /** Returns the pause before the next attempt. */
  #fail(error: Error): number {
    this.obstacle = error;
    this.#user.onFailure(error);
    return backoffMs(++this.#failures, FAILURE_MS_MIN, FAILURE_MS_MAX);
  }

  /**
   * A living holder is usually closing or recovering the database, and further threads would only take CPU time from
   * it.
   */
  #yieldsToLowerRanks(nowMs: number): boolean {
    const rankMs = RANK_MS * this.#rank;
    if (nowMs >= this.#lostAtMs + rankMs) return false;
    void this.#site.isHolderAlive().then((isAlive) => {
      if (isAlive) this.#heldAtMs = nowMs;
    });
    // This delay is RANK_MS for rank 1, and approaches VACANCY_MS_MAX in ever smaller steps.
    const vacancyMs = (VACANCY_MS_MAX * rankMs) / (rankMs + VACANCY_MS_MAX - RANK_MS);
    return nowMs < this.#heldAtMs + vacancyMs;
  }

  #compete(): void {
    if (this.#isClosed || this.#thread !== undefined) return;
    const nowMs = this.#env.clock.monotonicMs();
    if (nowMs < this.#competeAtMs || this.#yieldsToLowerRanks(nowMs)) return;
    const start = {
      workdir: this.#workdir,
      options: this.#user.ownerOptions(),
      host: this.#hello.member,
      ...ownerKeysOf(this.#env),
    };
    try {
      this.#thread = this.#site.startOwner(start, (notice) => this.#onNotice(notice));
    } catch (error) {
      this.#competeAtMs = this.#env.clock.monotonicMs() + this.#fail(error as Error);
    }
  }

  #onNotice(notice: OwnerNotice): void {
    if (notice.type === 'locked' && !this.#isWelcomed) this.#user.onLocked(errorFromPlain(notice.error));
    if (notice.type === 'ready') this.#dial();
    if (notice.type !== 'ended') return;
    this.#thread = undefined;
    const error = notice.error && errorFromPlain(notice.error);
    if (this.#isClosed) this.#onEnded?.(error);
    else if (error === undefined) this.#dial();
    else if (!this.#isWelcomed) this.#competeAtMs = this.#env.clock.monotonicMs() + this.#fail(error);
  }
}

/** An owner that is too old for this member gives no upgrade step with its refusal. */
function refusalOf(reader: ByteReader): Error {
  const error = readFailure(reader);
  return hasCode(error, 'NOKV_FORMAT') ? Object.assign(error, { hint: UPGRADE_HINT }) : error;
}
