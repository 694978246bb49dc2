/**
 * Events within one process, for the locks of one database or client: a write to the rows of a lock, and the start of `close`. An embedded
 * database has no other writers, so its waiters need no watch. A watch would make it keep its change history.
 */

/** The topic of the start of `close`. Every other topic is the id of a lock. */
export const CLOSING = Symbol('closing');

type Topic = string | typeof CLOSING;

export class LocalEvents {
  isClosing = false;
  readonly #listeners = new Map<Topic, Set<() => void>>();

  /** Returns a function that removes the listener. */
  on(topic: Topic, listener: () => void): () => void {
    const listeners = this.#listeners.get(topic) ?? new Set();
    this.#listeners.set(topic, listeners.add(listener));
    return () => {
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(topic);
    };
  }

  emit(topic: Topic): void {
    for (const listener of [...(this.#listeners.get(topic) ?? [])]) listener();
  }
}

const EVENTS = new WeakMap<object, LocalEvents>();

export function eventsOf(store: object): LocalEvents {
  const events = EVENTS.get(store) ?? new LocalEvents();
  EVENTS.set(store, events);
  return events;
}

/**
 * Aborts the signals of the held locks, and starts the writes that remove the waiters from their queues. A database or client calls this
 * function before it rejects new writes. Held locks are not released, because their work may still be running.
 */
export function closeLocks(store: object): void {
  const events = eventsOf(store);
  if (events.isClosing) return;
  events.isClosing = true;
  events.emit(CLOSING);
}
