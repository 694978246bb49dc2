/** The services that a session needs from its gateway. */

import type { Client, Entry, Server } from '../client.js';
import type { ClientMemory } from '../client/client-memory.js';
import type { OutputBudget } from '../client/client-output.js';
import type { StepPacer } from '../large-reads/steps.js';
import type { NameCache } from '../protocol/name-cache.js';
import type { RedisError } from '../protocol/reply.js';
import type { RespWriter } from '../protocol/resp-writer.js';
import type { Scripts } from '../scripting/scripts.js';
import type { TransactionHost } from './execute-transaction.js';
import type { QuickPath } from './quick-path.js';
import type { SlotPool } from './reply-queue.js';

/** A session that has replies to send. */
export interface Drained {
  drain(): void;
}

/** The gateway, as its sessions see it. */
export interface SessionHost extends Server, TransactionHost {
  /** The writer that all sessions share. It is empty between turns. */
  readonly writer: RespWriter;
  readonly scripts: Scripts | undefined;
  /** The turns that the large reads of all sessions share. */
  readonly stepPacer: StepPacer;
  readonly slots: SlotPool;
  readonly names: NameCache;
  readonly outputBudget: OutputBudget;
  readonly clientMemory: ClientMemory;
  /**
   * Returns the error for a Redis command that is unsupported here, or undefined if Redis does not have the command
   * either.
   */
  unsupported(name: Buffer): RedisError | undefined;
  /** The cached wall time in milliseconds. It is refreshed at the start of a turn and after a slow command. */
  readonly wallMs: number;
  /** The fast path for GET and SET, if the backend supports it. */
  readonly quickPath: QuickPath | undefined;
  /**
   * Restarts the command timer at the beginning of a turn, so that the time before it is not charged to any command.
   */
  onTurn(): void;
  /** A command ran; its reply may still wait for the disk. */
  onExecuted(client: Client, entry: Entry, args: readonly Buffer[]): void;
  onSessionClosed(client: Client): void;
  /** Calls the session's `drain` after the running code and the microtasks that are already queued. */
  drainSoon(session: Drained): void;
  /** Called when a command that may have written data has been answered. */
  onWriteAnswered(): void;
  reportDefect(error: unknown): void;
  /** A client is cut off because it does not read. */
  onUnread(client: Client): void;
  /** A client speaks HTTP; it is cut off. */
  onHttp(client: Client): void;
}
