/**
 * Makes the gateways of one cluster look like one server to a client whose connections reach several of them. It polls
 * the shared state, drives this gateway's health and its Sentinel by those polls, and fetches and stores what commands
 * share. See docs/internals/redis.md.
 *
 * Scripts and cursors are caches, so a command never fails because they cannot be shared: SCAN and SCRIPT LOAD must
 * work on a full disk. Nor does a command wait for the shared rows once a poll has failed, because only their region
 * may be down.
 */

import type { Clock, Log, Timer } from '../../base/env.js';
import { word } from '../arguments/arguments.js';
import type { GatewayConfig } from '../config/config.js';
import { RedisError, type Reply } from '../protocol/reply.js';
import type { Broker } from '../push/broker.js';
import type { ScanCursors } from '../scan-cursors.js';
import { accessClassOf, type Transport } from './access-class.js';
import type { ClusterLink, ReplicaCounts, SharedRows } from './cluster-link.js';
import { Sentinel } from './sentinel.js';
import { type LocalScripts, SharedScripts } from './shared-scripts.js';
import { SharedSettings } from './shared-settings.js';
import { SharedState } from './shared-state.js';

const POLL_MS = 500;

const ROWS = 'cursors/';
const TTL_MS = 3_600_000;

export interface GroupOptions {
  readonly link: ClusterLink;
  /** The cursor table of the backend. */
  readonly cursors: ScanCursors;
  /** Returns the TCP address on which the gateway listens, if there is one. It is first called after `start`. */
  readonly listener: () => string | undefined;
  /** Returns what the listener behind an announced address requires. Default: plain TCP. */
  readonly transportOf?: (address: string) => Transport;
}

export interface GroupHost {
  readonly acl: { readonly isOpen: boolean };
  readonly clock: Clock;
  readonly config: GatewayConfig;
  readonly scripts: LocalScripts | undefined;
  readonly runId: string;
  readonly broker: Broker;
  readonly clients: ReadonlyMap<number, { finish(): void }>;
  reportDefect(error: unknown): void;
}

export class GatewayGroup {
  readonly state: SharedState;
  readonly settings: SharedSettings;
  readonly replicas: ReplicaCounts;
  /** Undefined while this gateway has no address at which the clients of other gateways would be admitted. */
  sentinel: Sentinel | undefined;
  /** True while no region answers this gateway. */
  isDown = false;
  readonly #host: GroupHost;
  readonly #log: Log;
  readonly #link: ClusterLink;
  readonly #scripts: SharedScripts | undefined;
  readonly #cursors: SharedCursors;
  readonly #options: GroupOptions;
  /** The address that this gateway announces. */
  #address: string | undefined;
  #timer: Timer | undefined;
  /** The running or last poll. It never rejects. */
  #polled: Promise<void> = Promise.resolve();
  /** The Sentinel queries that wait for the end of the next poll. */
  readonly #queries: (() => void)[] = [];
  /** Each of these functions ends the wait of a command for the shared rows. */
  readonly #waits = new Set<() => void>();
  #isStopped = false;
  #hasSharingFailed = false;

  constructor(host: GroupHost, log: Log, options: GroupOptions) {
    const { link, cursors } = options;
    this.#host = host;
    this.#log = log;
    this.#link = link;
    this.#options = options;
    this.replicas = link.replicas;
    this.state = new SharedState(link, host.clock);
    this.settings = new SharedSettings(this.state, host, log, () => this.#place());
    this.#scripts = host.scripts && new SharedScripts(link.rows, this.state, host.scripts, host.runId);
    this.#cursors = new SharedCursors(link.rows, cursors);
  }

  start(): void {
    this.#polled = this.#poll()
      .catch((error: unknown) => this.#host.reportDefect(error))
      .then(() => {
        for (const resume of this.#queries.splice(0)) resume();
        if (!this.#isStopped) this.#timer = this.#host.clock.setTimer(POLL_MS, () => this.start());
      });
  }

  /**
   * Returns the host name and the listening address. The announced address will not do, because it may be that of a
   * load balancer.
   */
  #place(): string | undefined {
    const listener = this.#options.listener();
    return listener && `${this.#link.hostName} ${this.#link.publicAddressOf(listener) ?? listener}`;
  }

  /**
   * Stops polling, records the exit, and resigns as the primary. The result never rejects, and takes a few seconds at
   * most.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const resume of this.#queries.splice(0)) resume();
    await Promise.all([this.settings.leave(), this.#resign()]);
  }

  async #resign(): Promise<void> {
    const { sentinel } = this;
    if (sentinel === undefined || sentinel.election.primary !== sentinel.address || this.isDown) return;
    await this.#polled;
    await sentinel.election.resign();
  }

  async #poll(): Promise<void> {
    this.#updateSentinel();
    const hasRead = await this.state.refresh();
    if (this.#isStopped) return;
    if (hasRead) {
      this.settings.step();
      void this.#scripts?.retry();
    } else {
      for (const endWait of this.#waits) endWait();
    }
    const isDown = !hasRead && !(await this.#link.canServe());
    if (isDown !== this.isDown) this.#setDown(isDown);
    if (!isDown) await this.sentinel?.step(hasRead);
  }

  /** Creates the Sentinel once the address is known, and replaces it when CONFIG SET has changed the access class. */
  #updateSentinel(): void {
    const { clock, config, broker, runId } = this.#host;
    const listener = this.#options.listener();
    this.#address ??= config.announcedAddress ?? (listener && this.#link.publicAddressOf(listener));
    const address = this.#address;
    if (address === undefined) return;
    const transport = this.#options.transportOf?.(address) ?? 'tcp';
    const accessClass = accessClassOf(config, address, transport, this.#host.acl.isOpen);
    if (accessClass === this.sentinel?.accessClass) return;
    this.sentinel?.election.leave();
    const parts = { rows: this.#link.urgentRows, state: this.state, clock, log: this.#log };
    this.sentinel =
      accessClass === undefined ? undefined : new Sentinel(address, { ...parts, config, broker, runId, accessClass });
  }

  #setDown(isDown: boolean): void {
    this.isDown = isDown;
    this.#log.write(isDown ? 'warn' : 'info', isDown ? 'redis_down' : 'redis_up', {});
    // Many Sentinel clients look for another gateway only when their connection ends.
    if (!isDown || this.sentinel?.isUsed !== true) return;
    for (const client of this.#host.clients.values()) client.finish();
  }

  /**
   * Resolves once the Sentinel can name a primary that is alive, or this gateway is down. A query thus waits during a
   * failover, instead of sending its client to a dead address and into a longer backoff. `isWhole` also waits for the
   * list of gateways.
   */
  async settleSentinel(isWhole: boolean): Promise<void> {
    const { sentinel } = this;
    if (sentinel === undefined || this.isDown) return;
    const { election, roster } = sentinel;
    if (!sentinel.isUsed) await election.begin();
    const isSettled = (): boolean =>
      this.isDown || this.#isStopped || (election.isCertain && (!isWhole || roster.isComplete));
    while (!isSettled() && this.sentinel === sentinel) {
      await new Promise<void>((resolve) => this.#queries.push(resolve));
    }
    if (this.sentinel !== sentinel) await this.settleSentinel(isWhole);
  }

  /**
   * Fetches what a command needs from other gateways. The command must wait for the result, which never rejects, and is
   * undefined if nothing is needed. `args` have not been validated.
   */
  prepare(name: string, args: readonly Buffer[]): Promise<void> | undefined {
    const { rollCall } = this.settings;
    if (rollCall !== undefined) return rollCall.then(() => this.prepare(name, args));
    return this.state.hasFailed ? undefined : this.#tolerate(this.#fetch(name, args));
  }

  /** Fetches the shared settings. They may be the first that this gateway reads. */
  async #fetchSettings(): Promise<void> {
    await this.state.refresh();
    await this.settings.rollCall;
  }

  #fetch(name: string, args: readonly Buffer[]): Promise<unknown> | undefined {
    switch (name) {
      case 'evalsha':
      case 'evalsha_ro':
        return this.#scripts?.fetch(args.slice(1, 2));
      case 'script': {
        // A flush at another gateway must take effect here before the load, or it would drop the loaded script.
        if (word(args[1]) === 'LOAD') return this.state.refresh();
        if (word(args[1]) !== 'EXISTS') return undefined;
        const shas = args.slice(2).map((sha) => Buffer.from(sha));
        return this.state.refresh().then(() => this.#scripts?.fetch(shas));
      }
      case 'scan':
        return this.#cursors.fetch(Number(word(args[1])));
      case 'config':
        return word(args[1]) === 'GET' || this.state.reads === 0 ? this.#fetchSettings() : undefined;
      default:
        return undefined;
    }
  }

  /** True for the commands whose replies must pass through `share`. Later commands of the client must wait for them. */
  isShared(name: string): boolean {
    return name === 'scan' || name === 'script';
  }

  /**
   * Stores what a command has left for other gateways, and then returns its reply. It retains `args`, and never
   * rejects.
   */
  share(name: string, args: readonly Buffer[], reply: Reply): Reply | Promise<Reply> {
    if (reply instanceof RedisError) return reply;
    if (!this.state.hasFailed) return this.#tolerate(this.#store(name, args, reply))?.then(() => reply) ?? reply;
    if (name === 'script' && word(args[1]) === 'LOAD') this.#scripts?.storeLater(reply as string, args[2] as Buffer);
    return reply;
  }

  #store(name: string, args: readonly Buffer[], reply: Reply): Promise<void> | undefined {
    if (name === 'scan') return this.#cursors.store(Number((reply as readonly Reply[])[0]));
    const subcommand = name === 'script' ? word(args[1]) : '';
    if (subcommand === 'LOAD') return this.#scripts?.store(reply as string, args[2] as Buffer);
    return subcommand === 'FLUSH' ? this.#scripts?.flush() : undefined;
  }

  /** Resolves when the work has ended or a poll has failed. It logs only the first of consecutive failures. */
  #tolerate(work: Promise<unknown> | undefined): Promise<void> | undefined {
    if (work === undefined) return undefined;
    return new Promise((resolve) => {
      const endWait = (): void => {
        this.#waits.delete(endWait);
        resolve();
      };
      const onFailure = (error: unknown): void => {
        const message = String(error);
        if (!this.#hasSharingFailed) this.#log.write('warn', 'redis_sharing_failed', { message });
        this.#hasSharingFailed = true;
      };
      this.#waits.add(endWait);
      void work.then(() => (this.#hasSharingFailed = false), onFailure).then(endWait);
    });
  }
}

/**
 * Lets any gateway of a cluster continue a SCAN. A cursor is too short to contain its key (scan-cursors.ts), so the
 * gateway that sends a cursor to a client stores the key in a shared row. A gateway fetches that row when a client
 * names a cursor that it lacks.
 *
 *   cursors/NUMBER    the row key after which the scan resumes
 */
class SharedCursors {
  readonly #rows: SharedRows;
  readonly #cursors: ScanCursors;

  constructor(rows: SharedRows, cursors: ScanCursors) {
    this.#rows = rows;
    this.#cursors = cursors;
  }

  /** Adds a cursor to this gateway's table, if it is stored. Returns undefined if the cursor is not missing. */
  fetch(cursor: number): Promise<void> | undefined {
    if (!(cursor > 0) || this.#cursors.keyOf(cursor) !== undefined) return undefined;
    return this.#rows.get([`${ROWS}${cursor}`]).then(([key]) => {
      if (key !== undefined) this.#cursors.adopt(cursor, key);
    });
  }

  store(cursor: number): Promise<void> | undefined {
    const key = this.#cursors.keyOf(cursor);
    return key && this.#rows.put(`${ROWS}${cursor}`, key, TTL_MS);
  }
}
