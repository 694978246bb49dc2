/**
 * The settings of the size limit and of eviction, with the names and defaults of Redis. See docs/guides/redis-cache.md.
 */

import { number, type Setting } from './setting.js';

const INT_MAX = 2 ** 31 - 1;
const SAMPLES_MAX = 64;
const NOT_ENABLED = 'start the gateway with --maxmemory to allow it';

/** In the order in which Redis lists them in its error message. */
export const EVICTION_POLICIES = [
  'volatile-lru',
  'volatile-lfu',
  'volatile-random',
  'volatile-ttl',
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random',
  'noeviction',
] as const;
export type EvictionPolicy = (typeof EVICTION_POLICIES)[number];

export function parsePolicy(text: string): EvictionPolicy | undefined {
  return EVICTION_POLICIES.find((policy) => policy === text.toLowerCase());
}

/** What the operator gives at the start. Without it, clients cannot set a limit. */
export interface CacheOptions {
  readonly bytesMax: number;
  readonly policy: EvictionPolicy;
}

export class CacheSettings {
  /**
   * False unless the operator has asked for a cache. Applications often send CONFIG SET maxmemory and ignore the error,
   * and they must not begin to delete the keys of a database that was upgraded from a release without eviction.
   */
  readonly isEnabled: boolean;
  /** maxmemory: the limit on the size of the data, or 0 for none. */
  bytesMax: number;
  policy: EvictionPolicy;
  /** maxmemory-samples: victims come from the worst 1 / samples of the keys. */
  samples = 5;
  /** lfu-log-factor: the higher it is, the more accesses raise a counter by one. */
  logFactor = 10;
  /** lfu-decay-time: the minutes after which a counter falls by one, or 0 for never. */
  decayMinutes = 1;

  constructor(options: CacheOptions | undefined) {
    this.isEnabled = options !== undefined;
    this.bytesMax = options?.bytesMax ?? 0;
    this.policy = options?.policy ?? 'noeviction';
  }

  /** Returns the settings of CONFIG by name. */
  entries(): [string, Setting][] {
    const limit: [string, Setting][] = [
      number('maxmemory', 0, Number.MAX_SAFE_INTEGER, this, 'bytesMax'),
      ['maxmemory-policy', { get: () => this.policy, set: (text) => this.#setPolicy(text) }],
    ];
    return [
      ...(this.isEnabled
        ? limit
        : limit.map(([name, { get }]): [string, Setting] => [name, { get, hint: NOT_ENABLED }])),
      number('maxmemory-samples', 1, SAMPLES_MAX, this, 'samples'),
      number('lfu-log-factor', 0, INT_MAX, this, 'logFactor'),
      number('lfu-decay-time', 0, INT_MAX, this, 'decayMinutes'),
    ];
  }

  #setPolicy(text: string): string | undefined {
    const policy = parsePolicy(text);
    if (policy === undefined) return `argument(s) must be one of the following: ${EVICTION_POLICIES.join(', ')}`;
    this.policy = policy;
    return undefined;
  }

  get isLfu(): boolean {
    return this.policy === 'allkeys-lfu' || this.policy === 'volatile-lfu';
  }

  /** True if only keys with an expiry may be evicted. */
  get isVolatile(): boolean {
    return this.policy.startsWith('volatile');
  }
}
