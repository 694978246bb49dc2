/**
 * The Redis server, without its sockets. It accepts connections from a listener, keeps the table of clients, and runs
 * the periodic work: expiry, closing idle clients, and the sync once a second. It closes neither the Backend nor the
 * listeners.
 */

import { EMPTY_BYTES } from '../base/bytes/bytes.js';
import type { Clock, Connection, ConnectionHandler, Log, Random, Timer } from '../base/env.js';
import { NokvError } from '../base/errors.js';
import { HeldConnection } from '../base/held-connection.js';
import { runSoon } from '../base/time/microtask.js';
import type { UserOptions } from './acl/user-store.js';
import { commandTable, missingCommands } from './all-commands.js';
import type { Backend } from './backend.js';
import { BlockedClients } from './blocking/blocked-clients.js';
import { SizeLimit } from './cache/size-limit.js';
import type { Client, Command, Entry, ServerFacts, SessionCommand } from './client.js';
import { ClientMemory } from './client/client-memory.js';
import { OutputBudget } from './client/client-output.js';
import { ClientPause } from './client/client-pause.js';
import { ClosureRunner } from './closure-runner.js';
import type { CommandTable } from './command-table.js';
import type { DataCommand } from './command.js';
import { isClusterCommand } from './commands/redis-commands.js';
import type { GatewayConfig } from './config/config.js';
import { FieldExpirer } from './expiry/field-expirer.js';
import { Reaper } from './expiry/reaper.js';
import { GatewayGroup, type GroupOptions } from './group/gateway-group.js';
import { DEFAULT_SETTINGS } from './keyspace/settings.js';
import { StepPacer } from './large-reads/steps.js';
import { CLUSTER_DISABLED, shown, storeError, unsupportedCommand } from './protocol/error-text.js';
import { NameCache } from './protocol/name-cache.js';
import { AbortedError, RedisError, type Reply } from './protocol/reply.js';
import { RespWriter } from './protocol/resp-writer.js';
import { MicrosecondCounter } from './protocol/time-replies.js';
import { Broker } from './push/broker.js';
import { Monitors } from './push/monitors.js';
import type { ScriptTools } from './scripting/script-engine.js';
import { Scripts } from './scripting/scripts.js';
import { AccessControl } from './session/access-control.js';
import { DENIED, isOfThisMachine, USERS_UNKNOWN } from './session/admission.js';
import { QuickPath, type QuickPathHost } from './session/quick-path.js';
import { SlotPool } from './session/reply-queue.js';
import type { Drained, SessionHost } from './session/session-host.js';
import { LINGER_MS, Session } from './session/session.js';
import { GatewayCounters, gatewayStats } from './stats/counters.js';
import { FailureLog } from './stats/failure-log.js';
import { Slowlog } from './stats/slowlog.js';
import { Tracking } from './tracking/tracking.js';
import { WaitQueues } from './waiters/wait-queues.js';

const TICK_MS = 100;
/** Lua is loaded after this delay, in which the process reports that it is ready and answers its first clients. */
const LOAD_LUA_MS = 50;
const TICKS_PER_SECOND = 10;
/** The maximum number of expiry steps per tick. A step is short, but clients have priority. */
const EXPIRY_STEPS_MAX = 16;
/** The cached wall time is refreshed when a command starts or ends and the cached value is at least this old. */
const WALL_STALE_MS = 0.5;
const CLIENTS_MAX_REACHED = Buffer.from('-ERR max number of clients reached\r\n');
/** The maximum number of refused connections that stay open so that their clients can read the error. */
const REFUSED_MAX = 64;
/** A new client waits this long for the gateway to learn its users, so that the start of a cluster fails no command. */
const USERS_WAIT_MS = 3_000;
const RUN_ID_DIGITS = 40;

export interface GatewayOptions {
  readonly backend: Backend;
  /** Commands on keys and values. */
  readonly commands: readonly DataCommand[];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly config: GatewayConfig;
  readonly facts: ServerFacts;
  /** Without them, scripts are refused. */
  readonly scriptTools?: ScriptTools;
  /** Without it, the gateway shares no settings, scripts or cursors with other gateways. */
  readonly group?: GroupOptions | undefined;
  /** Without it, the default user is the only one. */
  readonly users?: UserOptions | undefined;
  /** SHUTDOWN was called. */
  readonly onShutdown: () => void;
}

export class Gateway implements SessionHost, QuickPathHost {
  readonly acl: AccessControl;
  readonly backend: Backend;
  readonly clock: Clock;
  readonly random: Random;
  readonly config: GatewayConfig;
  readonly facts: ServerFacts;
  readonly table: CommandTable<Command>;
  readonly counters = new GatewayCounters();
  readonly slowlog = new Slowlog();
  readonly microseconds: MicrosecondCounter;
  readonly scripts: Scripts | undefined;
  readonly slots = new SlotPool();
  readonly pause: ClientPause;
  readonly broker: Broker;
  readonly monitors: Monitors;
  readonly tracking: Tracking;
  readonly waitLines: WaitQueues;
  readonly bodies: ClosureRunner;
  readonly blocked: BlockedClients;
  readonly group: GatewayGroup | undefined;
  readonly names = new NameCache();
  readonly outputBudget: OutputBudget;
  readonly clientMemory: ClientMemory;
  readonly writer = new RespWriter();
  readonly stepPacer: StepPacer;
  readonly quickPath: QuickPath | undefined;
  sizeLimit: SizeLimit | undefined = undefined;
  readonly runId: string;
  readonly startedMs: number;
  wallMs: number;
  /** Uniform in [0, 1). */
  readonly randomFraction: () => number;
  /** For each unsupported Redis command, the reason why it is unsupported. */
  readonly #missing: ReadonlyMap<string, string>;
  readonly #log: Log;
  readonly #failures: FailureLog;
  readonly #reaper: Reaper;
  readonly #fieldExpirer: FieldExpirer;
  readonly #onShutdown: () => void;
  readonly #sessions = new Map<number, Session>();
  /** The sessions that have replies to send. */
  readonly #drained: Drained[] = [];
  readonly #drainAll: () => void;
  #nextId = 1;
  #refusedCount = 0;
  /** The connections that wait until the users are known. */
  #heldCount = 0;
  #timer: Timer | undefined = undefined;
  #ticks = 0;
  #isExpiring = false;
  #hasExpiryFailed = false;
  #isSyncing = false;
  /** True if data was written since the last sync began. */
  #isDirty = false;
  #hasSyncFailed = false;
  #lastSaveMs: number;
  /** The monotonic time in milliseconds at which the last command finished. */
  #lastMs: number;
  /** The monotonic time at which `wallMs` was read. */
  #wallReadMs: number;
  #commandsAtSecond = 0;
  #onEmpty: (() => void) | undefined = undefined;
  #isClosing = false;

  constructor(options: GatewayOptions) {
    this.backend = options.backend;
    this.clock = options.clock;
    this.random = options.random;
    this.config = options.config;
    this.facts = options.facts;
    this.scripts = options.scriptTools && new Scripts(this, options.log, options.scriptTools);
    this.table = commandTable(options.commands, this.scripts, () => this.facts.process());
    this.#missing = missingCommands(this.table);
    this.acl = new AccessControl(this, options.log, options.users);
    this.microseconds = new MicrosecondCounter(options.random);
    this.pause = new ClientPause(options.clock, () => this.#resumeClients());
    this.clientMemory = new ClientMemory(options.config.memory);
    this.broker = new Broker(this.backend.relay, this.clientMemory, () => this.#dropSubscribers());
    this.monitors = new Monitors(options.clock);
    this.tracking = new Tracking(this);
    this.waitLines = new WaitQueues(this.backend.relay, (line) => void this.blocked.serve([line]));
    this.bodies = new ClosureRunner(this, (lines) => this.blocked.serve(lines));
    this.blocked = new BlockedClients(this);
    this.backend.onExpired = (row) => this.#onExpired(row);
    this.outputBudget = new OutputBudget(options.config.outputBytesMax);
    this.stepPacer = new StepPacer(options.clock);
    const [get, set] = ['get', 'set'].map((name) => this.table.find(Buffer.from(name)));
    const isQuick = get !== undefined && set !== undefined && options.backend.find !== undefined;
    this.quickPath = isQuick ? new QuickPath(this, get, set) : undefined;
    this.runId = hexDigits(options.random, RUN_ID_DIGITS);
    this.group = options.group && new GatewayGroup(this, options.log, options.group);
    this.startedMs = options.clock.nowMs();
    this.randomFraction = () => options.random.u32() / 4_294_967_296;
    this.#log = options.log;
    this.#failures = new FailureLog(options.clock, options.log);
    this.#reaper = new Reaper(options.backend, options.clock, options.log);
    this.#fieldExpirer = new FieldExpirer(this, options.log, () => this.#mayExpire());
    this.#onShutdown = options.onShutdown;
    // One microtask drains all sessions that a commit has answered.
    this.#drainAll = () => {
      this.onTurn();
      for (const session of this.#drained.splice(0)) session.drain();
    };
    this.#lastSaveMs = this.startedMs;
    this.#lastMs = options.clock.monotonicMs();
    this.#wallReadMs = this.#lastMs;
    this.wallMs = this.startedMs;
    this.config.accessOf = (row) => this.sizeLimit?.accessOf(row) ?? DEFAULT_SETTINGS.accessOf(row);
    this.config.onChange = () => this.#applyConfig();
    this.#applyConfig();
  }

  get clients(): ReadonlyMap<number, Session> {
    return this.#sessions;
  }

  get lastSaveMs(): number {
    return this.#lastSaveMs;
  }

  /** The `redis` object of the stats. */
  stats(): Readonly<Record<string, unknown>> {
    return gatewayStats(this.counters, this.table, this.#sessions.size, this.backend.expiredKeys ?? 0, this.sizeLimit);
  }

  // Connections.

  /** The connection callback for `Net.listen`. `isKnown` is true if the client has presented a certificate. */
  accept(connection: Connection, isKnown = false): ConnectionHandler {
    if (!this.acl.isUnknown || this.#heldCount >= this.config.clientsMax) return this.#admit(connection, isKnown);
    this.#heldCount++;
    const waiting = this.acl.awaitCatalog(USERS_WAIT_MS).finally(() => this.#heldCount--);
    return new HeldConnection(connection, waiting, () => this.#admit(connection, isKnown));
  }

  /** Takes the place of `accept` for a connection that the caller has refused. The client gets the reason. */
  deny(connection: Connection, { message, hint }: NokvError): ConnectionHandler {
    return this.#refuse(connection, Buffer.from(`-DENIED ${message}. ${hint}\r\n`));
  }

  #admit(connection: Connection, isKnown: boolean): ConnectionHandler {
    const reason = this.#refusalOf(connection, isKnown);
    if (reason !== undefined) return this.#refuse(connection, reason);
    const session = new Session(this, connection, this.#nextId++, this.clock.nowMs());
    this.#sessions.set(session.id, session);
    this.counters.connectionsAccepted++;
    return session;
  }

  /**
   * Returns the error to send if the connection must be refused (empty to close it silently), or undefined to admit it.
   */
  #refusalOf({ remoteAddress }: Connection, isKnown: boolean): Uint8Array | undefined {
    const { config } = this;
    if (this.#isClosing) return EMPTY_BYTES;
    if (this.acl.isUnknown) return USERS_UNKNOWN;
    if (this.#sessions.size >= config.clientsMax) return CLIENTS_MAX_REACHED;
    const isOpen = isKnown || !config.isProtected || !this.acl.isOpen;
    return isOpen || isOfThisMachine(remoteAddress) ? undefined : DENIED;
  }

  /**
   * Refuses a connection. It stays open briefly so that the client can read the reason, unless so many are open that
   * they would use up the file descriptors of other clients.
   */
  #refuse(connection: Connection, reason: Uint8Array): ConnectionHandler {
    this.counters.connectionsRefused++;
    if (reason.length > 0) connection.write(reason);
    connection.end();
    let timer: Timer | undefined;
    if (this.#refusedCount >= REFUSED_MAX) connection.destroy();
    else timer = this.clock.setTimer(LINGER_MS, () => connection.destroy());
    this.#refusedCount++;
    return {
      onData: () => undefined,
      onDrain: () => undefined,
      onEnd: () => connection.destroy(),
      onClose: () => {
        timer?.cancel();
        this.#refusedCount--;
      },
    };
  }

  onSessionClosed(session: Client): void {
    this.#sessions.delete(session.id);
    if (this.#sessions.size === 0) this.#onEmpty?.();
  }

  drainSoon(session: Drained): void {
    if (this.#drained.push(session) === 1) runSoon(this.#drainAll);
  }

  // Commands.

  /**
   * Returns the error for a Redis command that is unsupported here, or undefined if Redis does not have the command
   * either.
   */
  unsupported(name: Buffer): RedisError | undefined {
    const lower = shown(name, 32).toLowerCase();
    const reason = this.#missing.get(lower);
    if (reason === undefined) return undefined;
    return isClusterCommand(lower) ? CLUSTER_DISABLED : unsupportedCommand(lower, reason);
  }

  runInScript(run: NonNullable<SessionCommand['runInScript']>, args: readonly Buffer[]): Reply {
    return run({ server: this, isOnlyListening: false }, args);
  }

  /** A command ran; its reply may still wait for the disk. */
  onExecuted(session: Client, entry: Entry, args: readonly Buffer[]): void {
    const slowMs = this.measure(entry);
    if (slowMs >= 0) this.logSlow(session, args, slowMs);
  }

  measure(entry: Entry): number {
    const nowMs = this.clock.monotonicMs();
    const ms = nowMs - this.#lastMs;
    this.#lastMs = nowMs;
    if (nowMs - this.#wallReadMs >= WALL_STALE_MS) this.#readWall();
    this.counters.commands++;
    entry.calls++;
    entry.latency.record(ms);
    if (entry.mayWrite) this.#isDirty = true;
    const slowMs = this.config.slowlogMicroseconds / 1000;
    return ms >= slowMs && slowMs >= 0 && entry.isInSlowlog ? ms : -1;
  }

  /**
   * Marks the data as dirty again, because a sync does not cover a write that was still in flight when the sync began.
   */
  onWriteAnswered(): void {
    this.#isDirty = true;
  }

  /**
   * Restarts the command timer at the beginning of a turn, so that the time before it is not charged to any command.
   */
  onTurn(): void {
    this.#lastMs = this.clock.monotonicMs();
    if (this.#lastMs - this.#wallReadMs >= WALL_STALE_MS) this.#readWall();
  }

  #readWall(): void {
    this.wallMs = this.clock.nowMs();
    this.#wallReadMs = this.#lastMs;
  }

  logSlow(session: Client, args: readonly Buffer[], ms: number): void {
    this.counters.slowCommands++;
    this.slowlog.add(
      {
        atSeconds: Math.floor(this.clock.nowMs() / 1000),
        microseconds: Math.round(1000 * ms),
        args,
        address: session.remoteAddress,
        name: session.name,
      },
      this.config.slowlogLength,
    );
  }

  /** A command ran within EXEC. */
  onQueuedExecuted(entry: Entry, reply: Reply): void {
    this.counters.commands++;
    entry.calls++;
    if (entry.mayWrite) this.#isDirty = true;
    if (reply instanceof RedisError) {
      entry.failed++;
      this.counters.countError(reply.text);
    }
  }

  /**
   * Converts an exception of a command to the error reply for the client. Backend failures and bugs are also logged.
   */
  errorReply(error: unknown): RedisError {
    if (error instanceof RedisError) return error;
    if (error instanceof AbortedError) return error.reply;
    if (error instanceof NokvError) {
      this.#failures.add(error.code, error.message);
      return storeError(error);
    }
    this.reportDefect(error);
    return new RedisError('ERR internal error; the log of the server has it');
  }

  reportDefect(error: unknown): void {
    const stack = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.#log.write('error', 'redis_defect', { stack });
  }

  onUnread(session: Client): void {
    const { remoteAddress, name, outputBytes } = session;
    this.#log.write('warn', 'redis_client_does_not_read', { remoteAddress, name, outputBytes });
  }

  onHttp(session: Client): void {
    const { remoteAddress } = session;
    this.#log.write('warn', 'redis_http_refused', { remoteAddress });
  }

  // Services for commands.

  async save(): Promise<void> {
    this.#isDirty = false;
    await this.backend.sync();
    this.#hasSyncFailed = false;
    this.#lastSaveMs = this.clock.nowMs();
  }

  shutdown(): void {
    this.#onShutdown();
  }

  #resumeClients(): void {
    for (const session of [...this.#sessions.values()]) session.onPauseOver();
    // The other gateways of a cluster were not paused, and may have written to keys that clients are blocked on.
    if (!this.#isClosing) this.blocked.serveAll();
  }

  /** A lost connection is how subscribers of Redis learn that they may have missed messages. */
  #dropSubscribers(): void {
    for (const session of this.#sessions.values()) {
      if (session.subscriptions !== undefined) session.destroy();
    }
  }

  #onExpired(row: Uint8Array): void {
    this.broker.onExpired(row);
    this.blocked.onExpired(row);
    this.tracking.onExpired(row);
  }

  #applyConfig(): void {
    this.backend.setDurability?.(this.config.appendFsync === 'always' ? 'disk' : 'os');
    this.broker.setEventFlags(this.config.eventFlags);
    this.tracking.keys.trim(this.config.trackedKeysMax);
    this.slowlog.trim(this.config.slowlogLength);
    const { cache } = this.config;
    if (cache.bytesMax === 0) {
      this.sizeLimit?.stop();
      this.sizeLimit = undefined;
    } else if (this.sizeLimit !== undefined) {
      this.sizeLimit.reconfigure();
    } else if (!this.#isClosing) {
      this.sizeLimit = new SizeLimit(this, cache, this.#log);
    }
  }

  // Periodic work.

  start(): void {
    this.group?.start();
    this.#tickLater();
  }

  /** Loads Lua soon, so that the first script need not wait for it. The start of the gateway does not wait for that. */
  loadLuaSoon(): void {
    this.clock.setTimer(LOAD_LUA_MS, () => {
      if (!this.#isClosing) this.scripts?.engine.load('scripts');
    });
  }

  #tickLater(): void {
    this.#timer = this.clock.setTimer(TICK_MS, () => {
      this.#tick();
      if (!this.#isClosing) this.#tickLater();
    });
  }

  /** CLIENT PAUSE promises that the data does not change, so expiry and cleanup pause too. */
  #mayExpire(): boolean {
    return this.config.isExpiryActive && this.pause.mode === 'none' && !this.#isClosing;
  }

  #tick(): void {
    this.#fieldExpirer.wake();
    if (this.#mayExpire() && !this.#isExpiring) {
      this.#isExpiring = true;
      void this.#expire().finally(() => {
        this.#isExpiring = false;
      });
    }
    if (this.pause.mode === 'none') this.#reaper.wake();
    this.sizeLimit?.tick();
    if (++this.#ticks % TICKS_PER_SECOND === 0) this.#everySecond();
  }

  async #expire(): Promise<void> {
    try {
      for (let i = 0; i < EXPIRY_STEPS_MAX; i++) {
        if (!(await this.backend.expireSome())) return;
        this.#hasExpiryFailed = false;
        await this.clock.nextTurn();
      }
    } catch (error) {
      // Log the failure once. A full disk would otherwise log it on every tick.
      if (!this.#hasExpiryFailed) this.#report('redis_expiry_failed', error);
      this.#hasExpiryFailed = true;
    }
  }

  #everySecond(): void {
    this.counters.commandsPerSecond = Math.max(0, this.counters.commands - this.#commandsAtSecond);
    this.#commandsAtSecond = this.counters.commands;
    const nowMs = this.clock.nowMs();
    const idleMsMax = 1000 * this.config.timeoutSeconds;
    for (const session of this.#sessions.values()) session.onSecond(nowMs, idleMsMax);
    this.tracking.onSecond();
    if (this.config.appendFsync !== 'everysec' || !this.#isDirty || this.#isSyncing) return;
    this.#isSyncing = true;
    this.save()
      .catch((error: unknown) => {
        this.#isDirty = true;
        // Log only the first of consecutive failures.
        if (!this.#hasSyncFailed) this.#report('redis_sync_failed', error);
        this.#hasSyncFailed = true;
      })
      .finally(() => {
        this.#isSyncing = false;
      });
  }

  #report(event: string, error: unknown): void {
    const message = error instanceof Error ? error.message : String(error);
    this.#log.write('warn', event, { message });
  }

  /**
   * Takes no more connections, answers what was received, and ends every client: idle ones at once, the others when
   * they have their replies, all of them after `graceMs`.
   */
  async close(graceMs: number): Promise<void> {
    await Promise.all([this.group?.stop(), this.#endClients(graceMs)]);
  }

  async #endClients(graceMs: number): Promise<void> {
    this.#isClosing = true;
    this.scripts?.engine.slow.close();
    this.#timer?.cancel();
    this.#reaper.stop();
    this.sizeLimit?.stop();
    // What clients have sent is answered before they go.
    this.pause.end();
    for (const session of this.#sessions.values()) session.finish();
    if (this.#sessions.size === 0) return;
    await new Promise<void>((resolve) => {
      this.#onEmpty = resolve;
      this.clock.setTimer(Math.min(graceMs, LINGER_MS), () => this.#destroyEnded());
      this.clock.setTimer(graceMs, () => {
        for (const session of this.#sessions.values()) session.destroy();
      });
    });
  }

  #destroyEnded(): void {
    for (const session of this.#sessions.values()) {
      if (session.endedMs > 0 && session.outputBytes === 0) session.destroy();
    }
  }
}

function hexDigits(random: Random, count: number): string {
  let digits = '';
  while (digits.length < count) digits += random.u32().toString(16).padStart(8, '0');
  return digits.slice(0, count);
}
