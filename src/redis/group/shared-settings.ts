/**
 * Makes CONFIG SET apply to all gateways of a cluster. The settings that were ever set are one shared value, which a gateway applies
 * over its flags when it starts and whenever the value changes.
 *
 *   settings    JSON: {"revision": N, "pairs": [[name, value], ...]}
 *
 * The pairs are in the order in which they were last set, because some settings have two names. The revision makes a setting that was
 * changed and changed back differ from a gateway's copy.
 */
import type { Log } from '../../base/env.js';
import type { GatewayConfig } from '../config.js';
import { decodeJson, encodeJson, type SharedState } from './shared-state.js';

type Pair = readonly [name: string, value: string];

interface StoredSettings {
  readonly revision: number;
  readonly pairs: readonly Pair[];
}

const NAME = 'settings';
/** These settings protect one listener or describe one process. A password must not be stored in the cluster, either. */
const LOCAL: ReadonlySet<string> = new Set([
  'appendfsync',
  'maxclients',
  'nokv-script-time-limit',
  'protected-mode',
  'requirepass',
]);

export class SharedSettings {
  readonly #state: SharedState;
  readonly #config: GatewayConfig;
  readonly #log: Log;

  constructor(state: SharedState, config: GatewayConfig, log: Log) {
    this.#state = state;
    this.#config = config;
    this.#log = log;
    state.follow(NAME, (value) => this.#apply(decode(value).pairs));
  }

  /**
   * Like `GatewayConfig.setAll`, for all gateways. The result is a promise only if the cluster has to store something.
   * @throws NokvError (rejects) as a write does; this gateway then has its earlier settings again
   */
  setAll(pairs: readonly Pair[]): string | undefined | Promise<undefined> {
    const config = this.#config;
    const names = pairs.map(([name]) => name).filter((name) => config.isMutable(name));
    const before = names.map((name) => this.#pairOf(name));
    const problem = config.setAll(pairs);
    const shared = names.filter((name) => !LOCAL.has(name)).map((name) => this.#pairOf(name));
    if (problem !== undefined || shared.length === 0) return problem;
    return this.#state
      .update(NAME, (value) => merge(decode(value), shared))
      .then(
        () => undefined,
        (error: unknown) => {
          config.setAll(before);
          const stored = this.#state.get(NAME);
          if (stored !== undefined) this.#apply(decode(stored).pairs);
          throw error;
        },
      );
  }

  #pairOf(name: string): Pair {
    const value = this.#config.matching([Buffer.from(name)])[0]?.[1] ?? '';
    // The limits of the other classes cannot change, and depend on the memory of each gateway.
    const isLimit = name === 'client-output-buffer-limit';
    return [name, isLimit ? value.slice(value.indexOf('pubsub')) : value];
  }

  /** Each pair is applied alone, because a newer gateway may have stored a setting that this one lacks. */
  #apply(pairs: readonly Pair[]): void {
    for (const [name, value] of pairs) {
      if (LOCAL.has(name) || this.#pairOf(name)[1] === value) continue;
      const problem = this.#config.setAll([[name, value]]);
      if (problem === undefined) this.#log.write('info', 'redis_setting_applied', { name, value });
      else this.#log.write('warn', 'redis_setting_ignored', { name, value, problem });
    }
  }
}

function decode(value: Uint8Array | undefined): StoredSettings {
  return value === undefined ? { revision: 0, pairs: [] } : (decodeJson(value) as StoredSettings);
}

function merge({ revision, pairs }: StoredSettings, changed: readonly Pair[]): Uint8Array {
  const kept = pairs.filter(([name]) => changed.every(([other]) => other !== name));
  return encodeJson({ revision: revision + 1, pairs: [...kept, ...changed] });
}
