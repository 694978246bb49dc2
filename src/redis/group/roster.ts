/**
 * The gateways of one access class, which Sentinel clients see as Sentinels and as replicas. Each gateway keeps
 * rewriting one row. The remaining TTL of a row shows its age by the cluster's clock, so a gateway that has died is
 * listed as down until its row expires.
 *
 *   gateways/CLASS/HOST:PORT    the run id of the gateway
 */

import type { Clock } from '../../base/env.js';
import { watchName } from '../backend.js';
import type { SharedRows } from './cluster-link.js';

export interface KnownGateway {
  readonly address: string;
  readonly runId: string;
  readonly isDown: boolean;
}

const TTL_MS = 600_000;
const ROUND_MS = 900;
const DOWN_MS = 3500;

export class Roster {
  /** The gateways by address, including this one. */
  gateways: ReadonlyMap<string, KnownGateway> = new Map();
  readonly #own: Omit<KnownGateway, 'isDown'>;
  readonly #prefix: string;
  readonly #rows: SharedRows;
  readonly #clock: Clock;
  readonly #onChange: (gateway: KnownGateway, isNew: boolean) => void;
  #rounds = 0;
  /** The monotonic time at which the next round is due, or Infinity during a round. */
  #dueMs = 0;
  /** The last primary that was replaced, and the monotonic time of that. */
  #doubted = { address: '', sinceMs: 0 };

  /** `onChange` is called for a gateway that has joined, gone down or come back. */
  constructor(
    own: Omit<KnownGateway, 'isDown'>,
    parts: { readonly rows: SharedRows; readonly clock: Clock; readonly accessClass: string },
    onChange: (gateway: KnownGateway, isNew: boolean) => void,
  ) {
    this.#own = own;
    this.#prefix = `gateways/${parts.accessClass}/`;
    this.#rows = parts.rows;
    this.#clock = parts.clock;
    this.#onChange = onChange;
  }

  /** True once the gateways that began to register at the same time as this one have had the time to do so. */
  get isComplete(): boolean {
    return this.#rounds >= 2;
  }

  /** Counts another gateway as down until it rewrites its row. */
  doubt(address: string): void {
    const gateway = this.gateways.get(address);
    if (address === this.#own.address) return;
    this.#doubted = { address, sinceMs: this.#clock.monotonicMs() };
    if (gateway !== undefined) {
      this.gateways = new Map([...this.gateways, [address, { ...gateway, isDown: true }]]);
    }
  }

  /**
   * Rewrites this gateway's row and reads the others, if that is due. It never rejects: the next round repairs a
   * failure.
   */
  async step(): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    if (startMs < this.#dueMs) return;
    this.#dueMs = Infinity;
    const { address, runId } = this.#own;
    await this.#rows.put(this.#prefix + address, Buffer.from(runId), TTL_MS).catch(() => undefined);
    const listedMs = this.#clock.monotonicMs();
    const rows = await this.#rows.list(this.#prefix).catch(() => undefined);
    this.#rounds++;
    this.#dueMs = startMs + ROUND_MS;
    if (rows === undefined) return;
    const gateways = rows.map(({ name, value, leftMs }): KnownGateway => {
      const ageMs = TTL_MS - leftMs;
      const isDoubted = name === this.#doubted.address && listedMs - ageMs < this.#doubted.sinceMs;
      const isDown = name !== address && (ageMs > DOWN_MS || isDoubted);
      return { address: name, runId: watchName(value), isDown };
    });
    const before = this.gateways;
    this.gateways = new Map(gateways.map((gateway) => [gateway.address, gateway]));
    for (const gateway of gateways) {
      const known = before.get(gateway.address);
      if (gateway.address === address || known?.isDown === gateway.isDown) continue;
      if (known !== undefined || !gateway.isDown) this.#onChange(gateway, known === undefined);
    }
  }
}
