/**
 * Makes the gateways of one cluster look like one server to a client whose connections reach several of them. It polls the shared
 * state, judges this gateway's health by those polls, and fetches and stores what commands share. See docs/internals/redis-gateway.md.
 *
 * Scripts and cursors are caches, so a command never fails because they cannot be shared: SCAN and SCRIPT LOAD must work on a full disk.
 */
import type { Clock, Log, Timer } from '../../base/env.js';
import { word } from '../commands/arguments.js';
import type { GatewayConfig } from '../config.js';
import { RedisError, type Reply } from '../protocol/reply.js';
import type { ScanCursors } from '../scan-cursors.js';
import type { Scripts } from '../scripting/scripts.js';
import type { ClusterLink } from './cluster-link.js';
import { SharedCursors } from './shared-cursors.js';
import { SharedScripts } from './shared-scripts.js';
import { SharedSettings } from './shared-settings.js';
import { SharedState } from './shared-state.js';

const POLL_MS = 500;

export interface GroupOptions {
  readonly link: ClusterLink;
  /** The cursor table of the backend. */
  readonly cursors: ScanCursors;
}

export interface GroupHost {
  readonly clock: Clock;
  readonly config: GatewayConfig;
  readonly scripts: Scripts | undefined;
  readonly runId: string;
  reportDefect(error: unknown): void;
}

export class GatewayGroup {
  readonly state: SharedState;
  readonly settings: SharedSettings;
  /** True while no region answers this gateway. */
  isDown = false;
  readonly #host: GroupHost;
  readonly #log: Log;
  readonly #link: ClusterLink;
  readonly #scripts: SharedScripts | undefined;
  readonly #cursors: SharedCursors;
  #timer: Timer | undefined;
  #isStopped = false;
  #hasSharingFailed = false;

  constructor(host: GroupHost, log: Log, { link, cursors }: GroupOptions) {
    this.#host = host;
    this.#log = log;
    this.#link = link;
    this.state = new SharedState(link);
    this.settings = new SharedSettings(this.state, host.config, log);
    this.#scripts =
      host.scripts && new SharedScripts(link.rows, this.state, host.scripts, host.runId);
    this.#cursors = new SharedCursors(link.rows, cursors);
  }

  start(): void {
    void this.#poll()
      .catch((error: unknown) => this.#host.reportDefect(error))
      .then(() => {
        if (!this.#isStopped) this.#timer = this.#host.clock.setTimer(POLL_MS, () => this.start());
      });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #poll(): Promise<void> {
    const hasRead = await this.state.refresh();
    if (this.#isStopped) return;
    const isDown = !hasRead && !(await this.#link.canServe());
    if (isDown === this.isDown) return;
    this.isDown = isDown;
    this.#log.write(isDown ? 'warn' : 'info', isDown ? 'redis_down' : 'redis_up', {});
  }

  /**
   * Fetches what a command needs from other gateways. The command must wait for the result, which never rejects, and is undefined
   * if nothing is needed. `args` have not been validated.
   */
  prepare(name: string, args: readonly Buffer[]): Promise<void> | undefined {
    return this.isDown ? undefined : this.#tolerate(this.#fetch(name, args));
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
        return word(args[1]) === 'GET' ? this.state.refresh() : undefined;
      default:
        return undefined;
    }
  }

  /** True for the commands whose replies must pass through `share`. Later commands of the client must wait for them. */
  isShared(name: string): boolean {
    return name === 'scan' || name === 'script';
  }

  /** Stores what a command has left for other gateways, and then returns its reply. It retains `args`, and never rejects. */
  share(name: string, args: readonly Buffer[], reply: Reply): Reply | Promise<Reply> {
    if (reply instanceof RedisError || this.isDown) return reply;
    return this.#tolerate(this.#store(name, args, reply))?.then(() => reply) ?? reply;
  }

  #store(name: string, args: readonly Buffer[], reply: Reply): Promise<void> | undefined {
    if (name === 'scan') return this.#cursors.store(Number((reply as readonly Reply[])[0]));
    const subcommand = name === 'script' ? word(args[1]) : '';
    if (subcommand === 'LOAD') return this.#scripts?.store(reply as string, args[2] as Buffer);
    return subcommand === 'FLUSH' ? this.#scripts?.flush() : undefined;
  }

  /** Logs only the first of consecutive failures. */
  #tolerate(work: Promise<unknown> | undefined): Promise<void> | undefined {
    return work?.then(
      () => {
        this.#hasSharingFailed = false;
      },
      (error: unknown) => {
        const message = String(error);
        if (!this.#hasSharingFailed) this.#log.write('warn', 'redis_sharing_failed', { message });
        this.#hasSharingFailed = true;
      },
    );
  }
}
