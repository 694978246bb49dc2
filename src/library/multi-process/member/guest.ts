/**
 * A guest watches a shared database through its owner, without being a member. It has no engine, never competes for the
 * workdir, and does not count as a living member. The application therefore never waits for a guest, even if the
 * guest's process is stopped.
 */

import type { Env, MemberSite } from '../../../base/env.js';
import { IoError } from '../../../base/errors.js';
import type { EncodedRange } from '../../../base/key-range.js';
import { unlessAborted } from '../../../base/time/aborted.js';
import { type Place, placeOf, tokenOf } from '../../../engine/changes/place.js';
import type { OpenWatch } from '../../../engine/core/member-link.js';
import type { OpenOptions } from '../../../engine/options.js';
import type { Pull } from '../calls.js';
import { Head } from '../head.js';
import { RemoteWatch } from './remote-watch.js';
import { Session } from './session.js';

/** The interval at which a guest counts the time that it has waited for its welcome. */
const TICK_MS = 100;

/** A visit lasts until the guest finds no owner. */
export class Guest {
  readonly #env: Env;
  readonly #site: MemberSite;
  readonly #session: Session;
  readonly #over = new AbortController();
  /** The error of the last dial, if it is something other than the absence of an owner. */
  #obstacle: Error | undefined = undefined;
  #watch: RemoteWatch | undefined = undefined;

  constructor(env: Env, site: MemberSite, workdir: string, given: OpenOptions) {
    this.#env = env;
    this.#site = site;
    this.#session = new Session(env, site, workdir, given, (obstacle) => {
      this.#obstacle = obstacle;
      void this.close();
    });
    this.#session.onProgress = ({ token, watches }) => {
      if (watches.length > 0) this.#watch?.advance(token);
    };
  }

  /**
   * Resolves to false if there is no owner, or if the signal has aborted. The caller must call `close` whatever the
   * result is.
   * @throws (rejects) the owner's refusal; TimeoutError if the owner does not respond; IoError if the user may not
   * connect
   */
  async join(signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#env;
    const tick = (): void => {
      timer = clock.setTimer(TICK_MS, tick);
      this.#session.wait(TICK_MS);
    };
    let timer = clock.setTimer(TICK_MS, tick);
    try {
      await unlessAborted(unlessAborted(this.#session.join(), this.#over.signal), signal);
      return true;
    } catch (error) {
      const obstacle = this.#obstacle;
      if (obstacle instanceof IoError && obstacle.errno === 'EACCES') throw obstacle;
      if (signal.aborted || this.#over.signal.aborted) return false;
      throw error;
    } finally {
      timer.cancel();
    }
  }

  /** Returns the token of the end of the synced log, or undefined if the workdir has no valid head. @throws IoError */
  tokenOfNow(): string | undefined {
    const [head, file] = [new Head(), this.#site.openHead()];
    if (file === undefined) return undefined;
    try {
      head.read(file);
    } finally {
      file.close();
    }
    const { log, end: bytes, chain } = head.synced;
    return head.isValid ? tokenOf({ log, bytes, chain, skip: 0 }) : undefined;
  }

  /** Starts the only watch of the visit. It ends without an error when the visit does. */
  watch(range: EncodedRange, after: string, signal: AbortSignal): OpenWatch {
    const session = this.#session;
    const pull = (one: Pull): ReturnType<Session['pull']> => session.pull(one);
    const visibleEnd = (): Place => placeOf(this.tokenOfNow() ?? after);
    const host = { alive: session.alive, pull, visibleEnd, onEnd: () => undefined };
    const watch = new RemoteWatch(host, 1, range, { after, signal, isTransient: false }, after);
    this.#watch = watch;
    if (this.#over.signal.aborted) watch.end();
    else watch.start();
    return watch;
  }

  /** Idempotent. It never rejects, because a guest has neither a thread nor a socket of its own. */
  close(): Promise<void> {
    this.#over.abort();
    this.#watch?.end();
    return this.#session.close();
  }
}
