/** One client that has turned on CLIENT TRACKING: its options, and the form of its messages. */

import type { Protocol } from '../protocol/resp-writer.js';
import type { Subscriber } from '../push/channels.js';

const CHANNEL = '__redis__:invalidate';
const FRAME_BYTES = 64;

export interface CachingClient extends Subscriber {
  readonly protocol: Protocol;
  readonly isEnding: boolean;
  tracker: Tracker | undefined;
}

export type TrackingMode = 'default' | 'optin' | 'optout' | 'bcast';

export class Tracker {
  mode: TrackingMode = 'default';
  isNoLoop = false;
  /** The id of the client that gets the messages; 0: this one. */
  redirect = 0;
  isRedirectBroken = false;
  /** The BCAST prefixes, sorted, with one character per byte. */
  prefixes: readonly string[] = [];
  /** CLIENT CACHING was given for the next command or transaction. */
  hasCaching = false;
  /** The names of the rows that are tracked for this client (`TrackedKeys` in tracking.ts). */
  readonly rows = new Set<string>();
  /** The keys of a blocking read that has no reply yet. True: an invalidation has overtaken the reply. */
  readonly awaited = new Map<string, boolean>();

  constructor(readonly client: CachingClient) {}

  get tracksReads(): boolean {
    return this.mode !== 'bcast' && this.hasCaching === (this.mode === 'optin');
  }

  beforeCommand(lastCommand: string, isInTransaction: boolean): void {
    if (lastCommand !== 'client' && !isInTransaction) this.hasCaching = false;
  }

  /** Sends invalidation messages for the named keys, or for all keys if `names` is null. */
  send(names: ReadonlySet<string> | null, clients: ReadonlyMap<number, CachingClient>): void {
    for (const name of names ?? this.awaited.keys()) {
      if (this.awaited.has(name)) this.awaited.set(name, true);
    }
    const target = this.redirect === 0 ? this.client : clients.get(this.redirect);
    if (target === undefined || target.isEnding) {
      this.isRedirectBroken = true;
      if (this.client.protocol === 3) {
        this.client.push(['tracking-redir-broken', this.redirect], FRAME_BYTES, undefined);
      }
      return;
    }
    if (target.protocol === 2 && (this.redirect === 0 || target.subscriptions === undefined)) return;
    const head = target.protocol === 3 ? ['invalidate'] : ['message', CHANNEL];
    if (names === null) target.push([...head, null], FRAME_BYTES, undefined);
    for (const group of this.#groups([...(names ?? [])])) {
      const keys = group.map((name) => Buffer.from(name, 'latin1'));
      const bytes = keys.reduce((sum, key) => sum + key.length, FRAME_BYTES);
      target.push([...head, keys], bytes, undefined);
    }
  }

  /** Redis sends one message for each key, or in BCAST mode for each prefix. */
  #groups(names: readonly string[]): string[][] {
    if (this.mode !== 'bcast') return names.map((name) => [name]);
    return this.prefixes
      .map((prefix) => names.filter((name) => name.startsWith(prefix)))
      .filter((group) => group.length > 0);
  }
}
