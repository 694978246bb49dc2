/**
 * The checker of the scenario `redis`. Every write appends a unique token to one or two strings, so the final strings
 * show how often and in which order the writes took effect. Each reply is a length, and thus names a place in that
 * order.
 */

import type { Outcome } from '../../counts.js';
import { Violation } from '../../violation.js';

export interface Operation {
  readonly client: string;
  /** Undefined for a read. */
  readonly token: string | undefined;
  readonly keys: readonly string[];
  /** True if the write also publishes its token. */
  readonly isPublished: boolean;
  /** For each key, the greatest length that any client had seen when the operation was sent. */
  readonly floors: readonly number[];
  outcome: Outcome;
  /** The length of each key in the reply. It is empty if the reply has none. */
  lengths: readonly number[];
}

export class Ledger {
  /** In the order in which they were sent. */
  readonly #operations: Operation[] = [];
  readonly #seen = new Map<string, number>();
  readonly #received = new Map<string, number>();
  /** True if a subscriber has lost its connection, and may have missed messages. */
  hasGap = false;

  begin(client: string, keys: readonly string[], kind: 'read' | 'write' | 'publish'): Operation {
    const operation: Operation = {
      ...{ client, keys, isPublished: kind === 'publish', outcome: 'unknown', lengths: [] },
      token: kind === 'read' ? undefined : `<${this.#operations.length}>`,
      floors: keys.map((key) => this.#seen.get(key) ?? 0),
    };
    this.#operations.push(operation);
    return operation;
  }

  end(operation: Operation, outcome: Outcome, lengths: readonly number[] = []): void {
    Object.assign(operation, { outcome, lengths });
    for (const [i, length] of lengths.entries()) {
      const key = operation.keys[i] as string;
      this.#seen.set(key, Math.max(length, this.#seen.get(key) ?? 0));
    }
  }

  onMessage(token: string): void {
    this.#received.set(token, (this.#received.get(token) ?? 0) + 1);
  }

  /** @throws Violation */
  check(values: ReadonlyMap<string, string>): void {
    /** The last place of each client in each key. */
    const places = new Map<string, number>();
    for (const operation of this.#operations) {
      const { client, token = '', keys, floors, outcome, lengths } = operation;
      const ends = token === '' ? lengths : this.#endsOf(operation, token, values);
      for (const [i, end] of outcome === 'done' ? ends.entries() : []) {
        const [key, start] = [keys[i] as string, end - token.length];
        const what = `${token || 'a read'} of ${client} in ${key}`;
        if (lengths.length > 0 && lengths[i] !== end) {
          throw new Violation('outcomes', `${what} ends at ${end}, but its reply was ${lengths[i]}`);
        }
        if (start < (floors[i] as number)) {
          throw new Violation('fresh-reads', `${what} is at ${start}, but ${floors[i]} was seen`);
        }
        if (start < (places.get(`${client} ${key}`) ?? 0)) {
          throw new Violation('client-order', `${what} has overtaken an earlier command`);
        }
        places.set(`${client} ${key}`, end);
      }
    }
  }

  /**
   * Checks that a write took effect as often as its outcome allows. Returns where its token ends in each of its keys.
   */
  #endsOf(operation: Operation, token: string, values: ReadonlyMap<string, string>): number[] {
    const { keys, outcome, isPublished } = operation;
    const texts = keys.map((key) => values.get(key) ?? '');
    const counts = texts.map((text) => text.split(token).length - 1);
    const [count = 0] = counts;
    const isAllowed = count === 1 ? outcome !== 'none' : count === 0 && outcome !== 'done';
    if (!isAllowed || counts.some((other) => other !== count)) {
      const found = keys.map((key, i) => `${counts[i]} times in ${key}`).join(' and ');
      throw new Violation('outcomes', `${token} has the outcome "${outcome}", and is ${found}`);
    }
    const heard = this.#received.get(token) ?? 0;
    if (heard > count || (isPublished && outcome === 'done' && heard === 0 && !this.hasGap)) {
      throw new Violation('messages', `${token} is stored ${count} times, and heard ${heard} times`);
    }
    return texts.map((text) => text.indexOf(token) + token.length);
  }
}
