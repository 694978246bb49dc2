/** The settings of the server that data commands obey. */

import type { ConsumerAttempts } from './consumer-attempts.js';

/** How a key has been used, as far as this gateway knows. */
export interface KeyAccess {
  readonly idleSeconds: number;
  /** The logarithmic access counter, or undefined unless the eviction policy is LFU. */
  readonly frequency: number | undefined;
}

export interface KeyspaceSettings {
  /** stream-node-max-entries: the granularity of a trim with `~`. With 0, nodes are limited by size only. */
  readonly streamNodeEntries: number;
  /** How much of its memory the process uses now, from 0 to about 1. */
  readonly usedMemoryShare: () => number;
  /** For OBJECT IDLETIME and OBJECT FREQ. */
  readonly accessOf: (row: Uint8Array) => KeyAccess;
  /** For the `idle` of XINFO CONSUMERS. */
  readonly consumerAttempts?: ConsumerAttempts;
}

export const DEFAULT_SETTINGS: KeyspaceSettings = {
  streamNodeEntries: 100,
  usedMemoryShare: () => 0,
  accessOf: () => ({ idleSeconds: 0, frequency: undefined }),
};
