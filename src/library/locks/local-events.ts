/**
 * Events within one process, for the locks of one database or client: a write to the rows of a lock, and the start of
 * `close`. An embedded database without `multiProcess` has no other writers, so its waiters need no watch. Live lists
 * also listen here for `close` and signals.
 */

/** The topic of the start of `close`. Every other topic is the id of a lock, or the signal of a waiting call. */
export const CLOSING = Symbol('closing');

type Topic = string | typeof CLOSING | AbortSignal;

export class LocalEvents {
  isClosing = false;
  /** The lines (lock-line.ts) that have calls or are removing their rows, by the ids of their locks. */
  readonly lines = new Map<string, object>();
  /** The watches that the live lists share (library/queries/feeds.ts), by their ranges. */
  readonly feeds = new Map<string, object>();
  readonly #listeners = new Map<Topic, Set<() => void>>();
  readonly #changes: LocalEvents;

  /**
   * A shared handle passes the events of its database, so that a release through any handle wakes the waiters of all.
   */
  constructor(changes?: LocalEvents) {
    this.#changes = changes ?? this;
  }

  /** Returns a function that removes the listener. */
  on(topic: Topic, listener: () => void): () => void {
    const topics = this.#topicsWith(topic);
    const listeners = topics.get(topic) ?? new Set();
    topics.set(topic, listeners.add(listener));
    return () => {
      if (listeners.delete(listener) && listeners.size === 0) topics.delete(topic);
    };
  }

  emit(topic: Topic): void {
    for (const listener of [...(this.#topicsWith(topic).get(topic) ?? [])]) listener();
  }

  #topicsWith(topic: Topic): Map<Topic, Set<() => void>> {
    return (typeof topic === 'string' ? this.#changes : this).#listeners;
  }

  /**
   * Calls `listener` when a signal aborts later, and returns a function that removes it. All these listeners share one
   * event listener, because Node warns of a leak when a signal has more than ten.
   */
  onAbort(signal: AbortSignal, listener: () => void): () => void {
    signal.addEventListener('abort', this.#emitAbort);
    const remove = this.on(signal, listener);
    return () => {
      remove();
      if (!this.#listeners.has(signal)) signal.removeEventListener('abort', this.#emitAbort);
    };
  }

  readonly #emitAbort = ({ target }: Event): void => this.emit(target as AbortSignal);

  /**
   * Aborts the signals of the held locks, and starts the writes that withdraw the unfinished acquisitions. A database
   * or client calls this method before it rejects new writes. Held locks are not released, because their work may still
   * be running.
   */
  close(): void {
    if (this.isClosing) return;
    this.isClosing = true;
    this.emit(CLOSING);
  }
}
