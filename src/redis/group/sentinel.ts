/**
 * One gateway in its role as a Sentinel: it knows the primary (election.ts) and the other gateways (roster.ts), and
 * publishes their changes to its own subscribers, with the channels and payloads of Redis Sentinel.
 * commands/sentinel.ts answers the queries.
 */

import type { Clock, Log } from '../../base/env.js';
import type { GatewayConfig } from '../config/config.js';
import type { Broker } from '../push/broker.js';
import type { SharedRows } from './cluster-link.js';
import { Election } from './election.js';
import { type KnownGateway, Roster } from './roster.js';
import type { SharedState } from './shared-state.js';

export interface SentinelParts {
  readonly rows: SharedRows;
  readonly state: SharedState;
  readonly clock: Clock;
  readonly log: Log;
  readonly config: GatewayConfig;
  readonly broker: Broker;
  readonly runId: string;
  /** See access-class.ts. */
  readonly accessClass: string;
}

/** Splits HOST:PORT. An IPv6 host loses its brackets, and an IPv4 address that is mapped to IPv6 its prefix. */
export function hostAndPort(address: string): [host: string, port: string] {
  const colon = address.lastIndexOf(':');
  const host = address.slice(0, colon).replace(/^\[(?:::ffff:(?=\d+\.))?(.*)\]$/, '$1');
  return [host, address.slice(colon + 1)];
}

export class Sentinel {
  readonly address: string;
  readonly accessClass: string;
  readonly election: Election;
  readonly roster: Roster;
  readonly #parts: SentinelParts;

  /** `address` is where clients reach this gateway. */
  constructor(address: string, parts: SentinelParts) {
    this.address = address;
    this.accessClass = parts.accessClass;
    this.#parts = parts;
    this.election = new Election(address, parts, (from, to) => this.#onSwitch(from, to));
    this.roster = new Roster({ address, runId: parts.runId }, parts, (gateway, isNew) =>
      this.#onGateway(gateway, isNew),
    );
  }

  /** True once a Sentinel query has reached any gateway of this access class. */
  get isUsed(): boolean {
    return this.election.primary !== undefined;
  }

  /** The address of the primary, if that is another gateway. This gateway then reports itself as its replica. */
  get master(): string | undefined {
    const { primary } = this.election;
    return primary === this.address ? undefined : primary;
  }

  /** See `Election.step`. The roster works beside the election, so that it never delays a beat. */
  step(hasRead: boolean): Promise<void> {
    if (this.isUsed) void this.roster.step();
    return this.election.step(hasRead);
  }

  #onSwitch(from: string, to: string): void {
    const name = this.#parts.config.sentinelName;
    this.#parts.log.write('info', 'redis_primary_changed', { from, to });
    this.roster.doubt(from);
    // node-redis does not receive +switch-master, because its pattern lacks the plus sign. It asks again after +sdown.
    this.#publish('+sdown', ['master', name, ...hostAndPort(from)]);
    this.#publish('+switch-master', [name, ...hostAndPort(from), ...hostAndPort(to)]);
  }

  #onGateway({ address, runId, isDown }: KnownGateway, isNew: boolean): void {
    const { primary = this.address } = this.election;
    const master = ['@', this.#parts.config.sentinelName, ...hostAndPort(primary)];
    const place = [...hostAndPort(address), ...master];
    const change = isDown ? '+sdown' : '-sdown';
    this.#publish(isNew ? '+sentinel' : change, ['sentinel', runId, ...place]);
    if (address !== primary) this.#publish(isNew ? '+slave' : change, ['slave', address, ...place]);
  }

  #publish(channel: string, words: readonly string[]): void {
    const message = { channel: Buffer.from(channel), payload: Buffer.from(words.join(' ')) };
    this.#parts.broker.channels.deliver({ ...message, isShard: false }, undefined);
  }
}
