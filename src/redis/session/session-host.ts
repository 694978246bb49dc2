/** What a session asks of its gateway. */
import type { Client, Entry, Server } from './client.js';
import type { OutputBudget } from './client-output.js';
import type { TransactionHost } from './execute-transaction.js';
import type { NameCache } from '../protocol/name-cache.js';
import type { QuickGet } from './quick-get.js';
import type { RedisError } from '../protocol/reply.js';
import type { SlotPool } from './reply-queue.js';
import type { RespWriter } from '../protocol/resp-writer.js';
import type { Scripts } from '../scripting/scripts.js';

/** Has replies to send. */
export interface Drained {
  drain(): void;
}

/** The gateway, as its sessions see it. */
export interface SessionHost extends Server, TransactionHost {
  /** Empty between turns. */
  readonly writer: RespWriter;
  readonly scripts: Scripts | undefined;
  readonly slots: SlotPool;
  readonly names: NameCache;
  readonly outputBudget: OutputBudget;
  /** Why a command of Redis is not here; undefined for one that Redis has not either. */
  unsupported(name: Buffer): RedisError | undefined;
  /** Wall milliseconds when the turn began, or a command that took more than a moment ended. */
  readonly wallMs: number;
  /** undefined where the store has no quick way. */
  readonly quickGet: QuickGet | undefined;
  /** A turn begins: what went before is nobody's time. */
  onTurn(): void;
  /** A command ran; its reply may still wait for the disk. */
  onExecuted(client: Client, entry: Entry, args: readonly Buffer[]): void;
  onSessionClosed(client: Client): void;
  /** Calls its `drain` when the running code, and the microtasks that wait by now, are over. */
  drainSoon(session: Drained): void;
  /** Something that may have been written was answered. */
  onWriteAnswered(): void;
  reportDefect(error: unknown): void;
  /** A client is cut off because it does not read. */
  onUnread(client: Client): void;
  /** A client speaks HTTP; it is cut off. */
  onHttp(client: Client): void;
}
