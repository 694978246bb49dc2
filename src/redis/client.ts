/**
 * The interfaces that session commands (HELLO, MULTI, CLIENT, INFO ...) use: the calling client and its server. Data
 * commands have access to neither (command.ts).
 */

import type { Clock, Env, Random } from '../base/env.js';
import type { Account } from './acl/account.js';
import type { AclLog, LogContext } from './acl/acl-log.js';
import type { Login } from './acl/login.js';
import type { Rights } from './acl/rights.js';
import type { UserEdit } from './acl/user-store.js';
import type { Backend } from './backend.js';
import type { BlockedClients } from './blocking/blocked-clients.js';
import type { SizeLimit } from './cache/size-limit.js';
import type { ClientPause } from './client/client-pause.js';
import type { Handshake } from './client/handshake.js';
import type { Transaction } from './client/transaction.js';
import type { CommandTable, TableEntry } from './command-table.js';
import type { CommandSpec, DataCommand } from './command.js';
import type { GatewayConfig } from './config/config.js';
import type { GatewayGroup } from './group/gateway-group.js';
import type { Guard } from './keyspace/guard.js';
import type { Denial } from './protocol/denial.js';
import type { RedisError, Reply } from './protocol/reply.js';
import type { Protocol } from './protocol/resp-writer.js';
import type { MicrosecondCounter } from './protocol/time-replies.js';
import type { Broker } from './push/broker.js';
import type { Subscriber } from './push/channels.js';
import type { Monitors } from './push/monitors.js';
import type { GatewayCounters } from './stats/counters.js';
import type { Slowlog } from './stats/slowlog.js';
import type { Tracker } from './tracking/tracker.js';
import type { Tracking } from './tracking/tracking.js';
import type { WaitingClient } from './waiters/waiter.js';

export interface SessionCommand extends CommandSpec {
  readonly kind: 'session';
  /** True if later commands of the same client need not wait for this command's promise. Called before `run`. */
  isPassable?(client: Client): boolean;
  /**
   * The variant of `run` for scripts, which is synchronous and does not use the backend. If absent, scripts cannot call
   * the command.
   */
  readonly runInScript?: (caller: CommandCaller, args: readonly Buffer[]) => Reply;
  /**
   * Returns an error if the command must not even be queued in MULTI, because the commands after it would do harm if it
   * failed.
   */
  refuse?(client: Client, args: readonly Buffer[]): RedisError | undefined;
  /** Later commands of the same client wait for a promise, unless it is passable. Throws RedisError. */
  run(client: Client, args: readonly Buffer[]): Reply | Promise<Reply>;
}

/** What a client and a script have in common. */
export type CommandCaller = Pick<Client, 'server' | 'isOnlyListening'> & Partial<Pick<Client, 'handshake'>>;

export type Command = DataCommand | SessionCommand;
export type Entry = TableEntry<Command>;

/**
 * The CLIENT REPLY mode. `skip` suppresses the reply of the current command, and `skip-next` that of the next command
 * too.
 */
export type ReplyMode = 'on' | 'off' | 'skip' | 'skip-next';

export interface Client extends Subscriber, WaitingClient {
  readonly id: number;
  readonly server: Server;
  readonly remoteAddress: string;
  readonly localAddress: string;
  /** Wall milliseconds. */
  readonly connectedMs: number;
  readonly lastActiveMs: number;
  /** Name of the command that is running or ran last, lower case. */
  readonly lastCommand: string;
  /** The bytes received but not yet executed, and the bytes held for output. */
  readonly inputBytes: number;
  readonly outputBytes: number;
  readonly transaction: Transaction<Command>;
  readonly handshake: Handshake;
  /** The selected database. */
  db: number;
  protocol: Protocol;
  replyMode: ReplyMode;
  name: string;
  clientLib: string;
  clientLibVersion: string;
  isNoEvict: boolean;
  isNoTouch: boolean;
  tracker: Tracker | undefined;
  /** The client tried to SELECT a database that does not exist. */
  isAstray: boolean;
  readonly isAuthenticated: boolean;
  readonly login: Login;
  /** Undefined if the client's user may do everything. */
  guard: Guard<Rights> | undefined;
  /** Its connection is closing: nothing more is pushed to it. */
  readonly isEnding: boolean;
  /** The client has closed its side or the server is stopping, so the client must not block any more. */
  readonly isFinishing: boolean;
  /** It waits in a blocking command, or for the end of a pause. */
  readonly isBlocked: boolean;
  /** It is subscribed in RESP2, where messages look like replies: few commands are allowed. */
  readonly isOnlyListening: boolean;
  /** Gives the client an identity whose proof has been checked. */
  logIn(login: Login): void;
  /** Closes the connection as soon as it has no reply outstanding, and cancels a blocked command. */
  finish(): void;
  /** Restores the state of a new connection. */
  reset(): void;
  /** Closes the connection once all replies, including that of the running command, have been sent. */
  closeAfterReplies(): void;
  /** Closes the connection immediately. If the client is killing itself, this acts like `closeAfterReplies`. */
  kill(): void;
  /** Runs the queued commands atomically. `args` are the arguments of EXEC. */
  execute(args: readonly Buffer[]): Reply | Promise<Reply>;
}

/** The users of a gateway (session/access-control.ts). */
export interface Access {
  readonly log: AclLog;
  readonly env: Pick<Env, 'clock' | 'random' | 'hashes'>;
  /** True if a client needs no login. */
  readonly isOpen: boolean;
  /** True if a client can log in as this user. */
  isOn(account: Account): boolean;
  /** True if any password is accepted for this user. `requirepass` is a password of the default user. */
  isPasswordless(account: Account): boolean;
  /** Returns the names of all users, sorted. */
  names(): string[];
  accountOf(name: string): Account | undefined;
  /** Returns the guard for a client's present login, or undefined if the client may do everything. */
  guardOf(client: Client): Guard<Rights> | undefined;
  /**
   * Checks a password, and logs the client in if it is right. A wrong one leaves the client as it was.
   * @throws (rejects) NokvError NOKV_BUSY if too many logins are waiting
   */
  logIn(client: Client, user: string, password: Buffer): boolean | Promise<boolean>;
  /** Counts and logs a denial. The audit log gets neither the key nor the channel. */
  onDenied(client: Client, denial: Denial, context: LogContext): void;
  /** Writes a permitted command to the audit log if it is an administrative action. Its arguments are left out. */
  onAdminCommand(client: Client, command: CommandSpec, args: readonly Buffer[]): void;
  /**
   * Changes the users on behalf of a client. `action` is a command id. @throws (rejects) RedisError; as
   * `UserStore.change`
   */
  change(client: Client, action: string, edit: UserEdit): Promise<void>;
}

/** Resource usage of the process. Sizes are in bytes and times in seconds. */
export interface ProcessMetrics {
  readonly rss: number;
  readonly heapUsed: number;
  readonly heapTotal: number;
  readonly userSeconds: number;
  readonly systemSeconds: number;
}

/** Information about the server that the program hosting the gateway supplies. */
export interface ServerFacts {
  readonly nokvVersion: string;
  readonly pid: number;
  /** The port of the first TCP listener, or 0 if there is none. */
  readonly port: number;
  readonly workdir: string;
  readonly os: string;
  readonly nodeVersion: string;
  process(): ProcessMetrics;
  /** Returns the backend's metrics for INFO, by name. */
  store(): ReadonlyMap<string, string | number>;
}

/** The cached scripts, and the memory of their interpreter. */
export interface ScriptMetrics {
  readonly count: number;
  readonly sourceBytes: number;
  readonly luaBytes: number;
  /** The memory of the interpreter that runs functions. */
  readonly functionBytes: number;
}

export interface Server {
  readonly acl: Access;
  readonly scripts: ScriptMetrics | undefined;
  readonly backend: Backend;
  readonly clock: Clock;
  /** The counter for TIME. Scripts have their own, because on a cluster they use the leader's clock. */
  readonly microseconds: MicrosecondCounter;
  readonly random: Random;
  readonly table: CommandTable<Command>;
  readonly config: GatewayConfig;
  readonly counters: GatewayCounters;
  readonly slowlog: Slowlog;
  readonly facts: ServerFacts;
  /** 40 hexadecimal digits, new with every start. */
  readonly runId: string;
  /** Wall milliseconds. */
  readonly startedMs: number;
  /** The wall time in milliseconds of the last successful sync. */
  readonly lastSaveMs: number;
  readonly clients: ReadonlyMap<number, Client>;
  readonly pause: ClientPause;
  readonly broker: Broker;
  readonly monitors: Monitors;
  readonly tracking: Tracking;
  readonly blocked: BlockedClients;
  /** Undefined while maxmemory is 0. */
  readonly sizeLimit: SizeLimit | undefined;
  /** What this gateway shares with the other gateways of its cluster. Undefined on a workdir. */
  readonly group: GatewayGroup | undefined;
  /** Makes everything acknowledged so far durable. */
  save(): Promise<void>;
  /** Shuts the server down, as a termination signal would. */
  shutdown(): void;
}
