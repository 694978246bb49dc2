/** A first-in, first-out queue. `Array.shift` takes linear time on the long queues that many callers can build up. */

interface Link<T> {
  readonly item: T;
  next: Link<T> | undefined;
}

export class Fifo<T> {
  #head: Link<T> | undefined;
  #tail: Link<T> | undefined;

  /** The oldest item, or undefined if the queue is empty. */
  get first(): T | undefined {
    return this.#head?.item;
  }

  push(item: T): void {
    const link: Link<T> = { item, next: undefined };
    if (this.#tail === undefined) this.#head = link;
    else this.#tail.next = link;
    this.#tail = link;
  }

  /** Removes and returns the oldest item. */
  shift(): T | undefined {
    const head = this.#head;
    this.#head = head?.next;
    if (this.#head === undefined) this.#tail = undefined;
    return head?.item;
  }
}
