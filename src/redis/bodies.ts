/**
 * Runs bodies on the store, and then releases their effects (push/effects.ts): messages go to subscribers, and blocked
 * clients are served. Only the last run of a body counts, and only if it succeeds.
 *
 * Embedded, effects are released at once, and what they send waits for the commit in the queue of each receiver. On a cluster
 * they are released after the commit, and the reply of the body waits for them.
 */
import { type Backend, CHANGED, type CommitSignal, type View } from './backend.js';
import type { WaitLine } from './blocking/wait-lines.js';
import { Keyspace } from './keyspace/keyspace.js';
import type { KeyspaceSettings } from './keyspace/settings.js';
import { Postponed } from './postponed.js';
import { Effects, type EffectsHost } from './push/effects.js';
import { BorrowedBytes, kept, RedisError } from './protocol/reply.js';
import type { Protocol } from './protocol/resp-writer.js';
import type { Tracker } from './tracking/tracker.js';
import type { TrackedBody, Tracking } from './tracking/tracking.js';

/** Whom a body runs for. */
export interface BodyScope {
  readonly db: number;
  readonly protocol: Protocol;
  readonly tracker?: Tracker | undefined;
}

type ServeLines = (lines: Iterable<WaitLine>) => Promise<void> | undefined;

export interface BodiesHost extends EffectsHost {
  readonly backend: Backend;
  readonly config: KeyspaceSettings;
  readonly tracking: Tracking;
  readonly wallMs: number;
  /** Also writes a failure of the store to the log. */
  errorReply(error: unknown): RedisError;
}

export class Bodies {
  /** What the result of the last `runAtOnce` has to wait for. */
  waitsFor: CommitSignal | undefined;
  readonly #host: BodiesHost;
  readonly #serve: ServeLines;
  /** For `runAtOnce`. It is used again as long as it stays empty. */
  #effects: Effects;
  #db: number;
  #protocol: Protocol;
  #work: (keyspace: Keyspace) => unknown;
  #tracked: TrackedBody | undefined;
  readonly #body: (view: View) => unknown;

  constructor(host: BodiesHost, serve: ServeLines) {
    this.waitsFor = undefined;
    this.#host = host;
    this.#serve = serve;
    this.#effects = new Effects(host);
    this.#db = 0;
    this.#protocol = 2;
    this.#work = () => undefined;
    this.#tracked = undefined;
    this.#body = (view) =>
      this.#work(
        new Keyspace(
          this.#tracked?.record(view) ?? view,
          this.#db,
          this.#protocol,
          this.#effects,
          host.config,
        ),
      );
  }

  /** Without closures and promises. Requires a store with `updateAtOnce`. @throws what `work` throws */
  runAtOnce<T>(scope: BodyScope, work: (keyspace: Keyspace) => T): T {
    const { backend, wallMs } = this.#host;
    this.#db = scope.db;
    this.#protocol = scope.protocol;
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
      // Other bodies may follow before the reply is written.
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

  /** On any store. `update` hands the body to the store. `serve`: called for the keys that it has made ready. */
  run<T, R = T>(
    { db, protocol, tracker }: BodyScope,
    work: (keyspace: Keyspace) => T,
    update: (body: (view: View) => T) => R | Promise<R>,
    serve = this.#serve,
  ): R | Promise<R> {
    const { backend } = this.#host;
    const tracked = this.#host.tracking.begin(tracker);
    let last: Effects | undefined;
    let hasWritten = false;
    const outcome = update((view) => {
      const effects = new Effects(this.#host);
      const keyspace = new Keyspace(
        tracked?.record(view) ?? view,
        db,
        protocol,
        effects,
        this.#host.config,
      );
      const result = work(keyspace);
      last = effects;
      hasWritten = keyspace.writes > 0;
      return result;
    });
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
   * As `run`, for a body that may hold scripts, and so may throw Postponed. A cluster runs it again by itself. Embedded that
   * is done here, and the client must hold back its later commands. `resumed`: what an earlier run has thrown.
   */
  runResumable<T, R = T>(
    client: BodyScope,
    work: (keyspace: Keyspace) => T,
    update: (body: (view: View) => T) => R | Promise<R>,
    resumed?: Postponed,
  ): R | Promise<R> {
    let postponed: Postponed | undefined;
    const resumable = (keyspace: Keyspace): T => {
      keyspace.resumed = postponed ?? resumed;
      try {
        return work(keyspace);
      } catch (error) {
        if (error instanceof Postponed) {
          error.caller = client;
          postponed = error;
        }
        throw error;
      }
    };
    try {
      const outcome = this.run(client, resumable, update);
      if (postponed === undefined || this.#host.backend.updateAtOnce === undefined) return outcome;
      // The store holds the exception back until a commit is over.
      if (outcome instanceof Promise) outcome.catch(() => undefined);
    } catch (error) {
      if (postponed === undefined) throw error;
    }
    return postponed.wait().then(() => this.runResumable(client, work, update, postponed));
  }

  /** `mayFail`: it rejects when the messages have not reached the other gateways. */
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
function rethrow(error: unknown, tracked: TrackedBody | undefined): never {
  if (error instanceof RedisError) tracked?.finish();
  throw error;
}
