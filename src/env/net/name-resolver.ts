/**
 * Resolves host names so that a slow name does not delay the others.
 *
 * The system resolver (getaddrinfo) is the only one that honours /etc/hosts, search domains and nsswitch. libuv runs it
 * on at most half of its thread pool, which is two threads by default, so file I/O always keeps the other half. A
 * lookup cannot be cancelled, however, and the reconnects to one dead node would soon occupy both threads. Three rules
 * prevent that:
 *
 * 1. All dials to a name share one lookup.
 * 2. Names whose last lookup was slow take turns on one thread.
 * 3. A dial uses the last known addresses of a name if its lookup is slow or fails temporarily. The RPC handshake still
 *    checks which cluster and store answer there.
 */

import type { LookupAddress } from 'node:dns';
import { USES_ADDRCONFIG } from '../platform/sockets.js';
import { clearTimeout, setTimeout } from '../real-timers.js';

export type Addresses = readonly LookupAddress[];
export type Lookup = (name: string) => Promise<Addresses>;

/** The lookups that libuv runs at a time. More would wait inside libuv, and would be mistaken for slow ones. */
const RUNNING_MAX = 2;
/** A lookup that takes longer is slow. */
const SLOW_MS = 500;
/** The limit on remembered names. The oldest one is forgotten first. */
const NAMES_MAX = 4096;

interface QueuedLookup {
  readonly name: string;
  readonly start: (result: Promise<Addresses>) => void;
}

/** Implements rules 1 and 2. The thread pool belongs to the process, so all Envs share one queue. */
export class LookupQueue {
  readonly #lookup: Lookup;
  readonly #slowMs: number;
  /** The results of the queued and running lookups, by name. */
  readonly #pending = new Map<string, Promise<Addresses>>();
  readonly #queue: QueuedLookup[] = [];
  readonly #running = new Set<string>();
  readonly #slow = new Set<string>();

  constructor(lookup: Lookup = systemLookup, slowMs = SLOW_MS) {
    this.#lookup = lookup;
    this.#slowMs = slowMs;
  }

  lookUp(name: string): Promise<Addresses> {
    const pending = this.#pending.get(name);
    if (pending !== undefined) return pending;
    const result = new Promise<Addresses>((start) => this.#queue.push({ name, start }));
    this.#pending.set(name, result);
    this.#startNext();
    return result;
  }

  #startNext(): void {
    while (this.#running.size < RUNNING_MAX) {
      const isSlowRunning = [...this.#running].some((name) => this.#slow.has(name));
      const index = this.#queue.findIndex(({ name }) => !isSlowRunning || !this.#slow.has(name));
      if (index < 0) return;
      const [{ name, start }] = this.#queue.splice(index, 1) as [QueuedLookup];
      start(this.#run(name));
    }
  }

  async #run(name: string): Promise<Addresses> {
    this.#running.add(name);
    let isSlow = false;
    const timer = setTimeout(() => {
      isSlow = true;
      this.#slow.add(name);
      forgetOldest(this.#slow);
    }, this.#slowMs);
    try {
      return await this.#lookup(name);
    } finally {
      clearTimeout(timer);
      if (!isSlow) this.#slow.delete(name);
      this.#running.delete(name);
      this.#pending.delete(name);
      this.#startNext();
    }
  }
}

let sharedQueue: LookupQueue | undefined;

/**
 * Implements rule 3. Each Env has its own, so that a new client never starts from the addresses that an earlier one has
 * seen.
 */
export class NameResolver {
  readonly #queue: LookupQueue;
  readonly #slowMs: number;
  readonly #known = new Map<string, Addresses>();

  constructor(queue: LookupQueue = (sharedQueue ??= new LookupQueue()), slowMs = SLOW_MS) {
    this.#queue = queue;
    this.#slowMs = slowMs;
  }

  /** @throws (rejects) the error of `dns.lookup` */
  resolve(name: string): Promise<Addresses> {
    const known = this.#known.get(name);
    const fresh = this.#refresh(name);
    if (known === undefined) return fresh;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => resolve(known), this.#slowMs);
      fresh.then(resolve, reject).finally(() => clearTimeout(timer));
    });
  }

  async #refresh(name: string): Promise<Addresses> {
    try {
      const addresses = await this.#queue.lookUp(name);
      this.#known.delete(name);
      this.#known.set(name, addresses);
      forgetOldest(this.#known);
      return addresses;
    } catch (error) {
      const known = this.#known.get(name);
      const isTemporary = (error as NodeJS.ErrnoException).code === 'EAI_AGAIN';
      if (isTemporary && known !== undefined) return known;
      this.#known.delete(name);
      throw error;
    }
  }
}

function forgetOldest(names: Set<string> | Map<string, Addresses>): void {
  if (names.size > NAMES_MAX) names.delete(names.keys().next().value as string);
}

/** Looks a name up with the hints that `net.connect` uses. */
function systemLookup(name: string): Promise<Addresses> {
  const dns = process.getBuiltinModule('node:dns');
  const hints = USES_ADDRCONFIG ? dns.ADDRCONFIG : 0;
  return new Promise((resolve, reject) => {
    dns.lookup(name, { all: true, hints }, (error, addresses) => (error === null ? resolve(addresses) : reject(error)));
  });
}
