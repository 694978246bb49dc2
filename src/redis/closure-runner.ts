/**
 * Runs command closures on the backend, and then releases their side effects (push/effects.ts): it delivers messages to
 * subscribers and serves blocked clients. Only the effects of the last run of a closure count, and only if that run
 * succeeds.
 *
 * With the embedded backend, effects are released immediately, and the messages wait for the commit in the reply queue
 * of each receiver. On a cluster, effects are released after the commit, and the closure's reply waits for them.
 */

import { type Backend, CHANGED, type CommitSignal, type View } from './backend.js';
import type { Guard } from './keyspace/guard.js';
import { Keyspace } from './keyspace/keyspace.js';
import { Postponed } from './postponed.js';
import { BorrowedBytes, kept, RedisError } from './protocol/reply.js';
import type { Protocol } from './protocol/resp-writer.js';
import { Effects, type EffectsHost } from './push/effects.js';
import type { RemoteRun } from './remote-run.js';
import type { Program } from './remote/programs.js';
import { RemoteClosures, type RemoteHost } from './remote/remote-closures.js';
import type { Tracker } from './tracking/tracker.js';
import type { TrackedClosure, Tracking } from './tracking/tracking.js';
import type { WaitQueue } from './waiters/wait-queues.js';

/** The state of the client on whose behalf a closure runs. */
export interface ClosureScope {
  readonly db: number;
  readonly protocol: Protocol;
  readonly tracker?: Tracker | undefined;
  readonly guard?: Guard | undefined;
}

type ServeLines = (lines: Iterable<WaitQueue>) => Promise<void> | undefined;

/** Submits a closure to the backend. */
type Update<T, R> = (body: (view: View) => T, remote: RemoteRun<T> | undefined) => R | Promise<R>;

/** A command closure, and the program that does the same at the leader of a region. */
export interface Work<T> {
  readonly run: (keyspace: Keyspace) => T;
  readonly program?: Program<T> | undefined;
}

export interface ClosureRunnerHost extends EffectsHost, RemoteHost {
  readonly backend: Backend;
  readonly tracking: Tracking;
  readonly wallMs: number;
  /** Converts an exception to an error reply, and logs it if it is a backend failure. */
  errorReply(error: unknown): RedisError;
}

export class ClosureRunner {
  /** What the result of the last `runAtOnce` has to wait for. */
  waitsFor: CommitSignal | undefined = undefined;
  readonly #host: ClosureRunnerHost;
  readonly #serve: ServeLines;
  readonly #remote: RemoteClosures;
  /** Collects the effects of `runAtOnce`. The object is reused as long as it stays empty. */
  #effects: Effects;
  #db = 0;
  #protocol: Protocol = 2;
  #guard: Guard | undefined = undefined;
  #work: (keyspace: Keyspace) => unknown = () => undefined;
  #tracked: TrackedClosure | undefined = undefined;
  readonly #body: (view: View) => unknown;

  constructor(host: ClosureRunnerHost, serve: ServeLines) {
    this.#host = host;
    this.#serve = serve;
    this.#remote = new RemoteClosures(host);
    this.#effects = new Effects(host);
    this.#body = (view) => {
      const recorded = this.#tracked?.record(view) ?? view;
      const keyspace = new Keyspace(recorded, this.#db, this.#protocol, this.#effects, host.config);
      keyspace.caller = this.#guard;
      return this.#work(keyspace);
    };
  }

  /**
   * Runs `work` synchronously, without allocating functions or promises. Requires a backend with
   * `updateAtOnce`. @throws what `work` throws
   */
  runAtOnce<T>(scope: ClosureScope, work: (keyspace: Keyspace) => T): T {
    const { backend, wallMs } = this.#host;
    this.#db = scope.db;
    this.#protocol = scope.protocol;
    this.#guard = scope.guard;
    this.#work = work;
    this.#tracked = this.#host.tracking.begin(scope.tracker);
    let result: unknown;
    try {
      result = backend.updateAtOnce?.(this.#body, wallMs);
    } catch (error) {
      this.waitsFor = backend.waitsFor;
      this.#takeEffects();
      rethrow(error, this.#tracked);
    }
    const signal = backend.waitsFor;
    this.#tracked?.finish();
    if (!this.#effects.isEmpty) {
      // Releasing the effects may run other closures before the reply is written, which would invalidate borrowed
      // bytes.
      if (result instanceof BorrowedBytes) result = kept(result);
      void this.#release(this.#takeEffects(), signal, this.#serve, false);
    }
    this.waitsFor = signal;
    return result as T;
  }

  #takeEffects(): Effects {
    const effects = this.#effects;
    this.#effects = new Effects(this.#host);
    return effects;
  }

  /**
   * Runs `work` on any backend. `update` submits the closure to the backend. `serve` is called with the wait queues of
   * the keys that the closure has made ready.
   */
  run<T, R = T>(
    { db, protocol, tracker, guard }: ClosureScope,
    { run, program }: Work<T>,
    update: Update<T, R>,
    serve = this.#serve,
  ): R | Promise<R> {
    const { backend } = this.#host;
    const tracked = this.#host.tracking.begin(tracker);
    let last: Effects | undefined;
    let hasWritten = false;
    const body = (view: View): T => {
      const effects = new Effects(this.#host);
      const keyspace = new Keyspace(tracked?.record(view) ?? view, db, protocol, effects, this.#host.config);
      keyspace.sliceMs = view.sliceMs;
      keyspace.caller = guard;
      const result = run(keyspace);
      last = effects;
      hasWritten = keyspace.writes > 0;
      return result;
    };
    const listen = (isWrite: boolean): Effects => {
      hasWritten = isWrite;
      return (last = new Effects(this.#host));
    };
    const remote =
      program && backend.relay && this.#remote.runOf({ db, protocol, guard }, program, { tracked, listen });
    const outcome = update(body, remote);
    if (backend.updateAtOnce !== undefined) {
      if (last === undefined) return outcome;
      tracked?.finish();
      void this.#release(last, backend.waitsFor, serve, false);
      return outcome;
    }
    const finish = (result: R): R | Promise<R> => {
      if (result !== CHANGED) tracked?.finish();
      if (last === undefined || last.isEmpty || result === CHANGED) return result;
      // A write that has happened is never answered with an error.
      const mayFail = last.hasPublished && !hasWritten;
      return this.#release(last, undefined, serve, mayFail)?.then(() => result) ?? result;
    };
    if (!(outcome instanceof Promise)) return finish(outcome);
    return outcome.then(finish, tracked && ((error: unknown) => rethrow(error, tracked)));
  }

  /**
   * Like `run`, for a closure that may contain scripts and so may throw Postponed. The cluster backend reruns such a
   * closure itself. For the embedded backend this method does it, and the client must hold back its later commands
   * meanwhile. `resumed` is the exception of the previous run.
   */
  runResumable<T, R = T>(
    client: ClosureScope,
    work: Work<T>,
    update: Update<T, R>,
    resumed?: Postponed,
  ): R | Promise<R> {
    let postponed: Postponed | undefined;
    const resumable = (keyspace: Keyspace): T => {
      keyspace.resumed = postponed ?? resumed;
      try {
        return work.run(keyspace);
      } catch (error) {
        if (error instanceof Postponed) {
          error.caller = client;
          postponed = error;
        }
        throw error;
      }
    };
    try {
      const outcome = this.run(client, { run: resumable, program: work.program }, update);
      if (postponed === undefined || this.#host.backend.updateAtOnce === undefined) return outcome;
      // The backend delays the exception until a commit has finished. It is already handled here, so the rejection is
      // ignored.
      if (outcome instanceof Promise) outcome.catch(() => undefined);
    } catch (error) {
      if (postponed === undefined) throw error;
    }
    return postponed.wait().then(() => this.runResumable(client, work, update, postponed));
  }

  /** Delivers the effects. With `mayFail`, the promise rejects if the messages did not reach the other gateways. */
  #release(
    { shown, messages, ready }: Effects,
    signal: CommitSignal | undefined,
    serve: ServeLines,
    mayFail: boolean,
  ): Promise<unknown> | undefined {
    const host = this.#host;
    if (shown !== undefined) for (const line of shown) host.monitors.show(line);
    const sent = messages && host.broker.publish(messages, signal);
    const served = ready && serve(ready);
    if (sent === undefined) return served;
    const logged = (error: unknown): unknown => host.errorReply(error);
    return Promise.all([mayFail ? sent : sent.catch(logged), served]);
  }
}

/** A client may cache an error such as WRONGTYPE, so the reads that led to it are tracked. */
function rethrow(error: unknown, tracked: TrackedClosure | undefined): never {
  if (error instanceof RedisError) tracked?.finish();
  throw error;
}
