/** A client whose blocking command has found nothing, and the logic to retry that command. */

import type { Timer } from '../../base/env.js';
import { type CommitSignal, COUNT_NONE, NO_EXPIRY, watchName } from '../backend.js';
import { type DataCommand, runData } from '../command.js';
import type { Blocked } from '../keyspace/blocked.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { ownArguments } from '../protocol/own-arguments.js';
import { kept, type Reply } from '../protocol/reply.js';
import type { Protocol } from '../protocol/resp-writer.js';
import type { ValueType } from '../rows/head.js';

export interface WaitingClient {
  readonly db: number;
  readonly protocol: Protocol;
  /** The wait is over. `reply`: undefined when it was cancelled. `signal`: the commit that the reply waits for. */
  onUnblocked(reply: Reply | undefined, signal: CommitSignal | undefined): void;
}

/** The result of an attempt that found nothing. It describes what the key holds. */
export class NotServed {
  constructor(
    readonly type: ValueType | undefined,
    readonly expiresAt: number,
  ) {}
}

export class Waiter {
  readonly client: WaitingClient;
  readonly command: DataCommand;
  readonly args: readonly Buffer[];
  readonly blocked: Blocked;
  /**
   * Identifies a class of waiters that compete for the same elements: if one finds nothing, so would the others.
   * Undefined for a waiter that consumes nothing, such as XREAD.
   */
  readonly rivalry: string | undefined;
  timer: Timer | undefined = undefined;
  /**
   * The attempt that is in flight on a cluster. It may pop an element, so the wait cannot end before the attempt does.
   */
  trying: Promise<unknown> | undefined = undefined;
  /** How the wait has ended, or will end unless that try serves the client. */
  ending: { readonly reply: Reply | undefined } | undefined = undefined;

  /** Copies keys and arguments. */
  constructor(client: WaitingClient, command: DataCommand, args: readonly Buffer[], blocked: Blocked) {
    this.client = client;
    this.command = command;
    this.args = ownArguments(blocked.args ?? args);
    const { group, ...rest } = blocked;
    this.blocked = { ...rest, keys: ownArguments(blocked.keys), args: this.args };
    this.rivalry = blocked.type === 'stream' ? group && `group ${watchName(group)}` : blocked.type;
  }

  /** True if the waiter must be answered when its key is deleted. */
  get needsKey(): boolean {
    return this.blocked.needsKey === true;
  }

  /** If `key` has an element to pop, returns the first of the waiter's keys that has one. Otherwise returns `key`. */
  preferredKey(keyspace: Keyspace, key: Buffer): Buffer {
    const { keys, type } = this.blocked;
    keyspace.view.counting = COUNT_NONE;
    const isReady = (one: Buffer): boolean => keyspace.facts(one)?.type === type;
    if (keys.length === 1 || type === 'stream' || !isReady(key)) return key;
    return keys.find(isReady) ?? key;
  }

  /**
   * Retries the command on one of its keys. `isBehind` means that an earlier competing waiter has not been served yet.
   * @throws NotServed to discard the writes of an unsuccessful attempt, and whatever the command throws
   */
  tryKey(keyspace: Keyspace, key: Buffer, isBehind = false): Reply | NotServed {
    keyspace.view.counting = COUNT_NONE;
    const facts = keyspace.facts(key);
    const nothing = new NotServed(facts?.type, facts?.expiresAt ?? NO_EXPIRY);
    if (isBehind || this.ending !== undefined) return nothing;
    if (facts?.type !== this.blocked.type && !this.needsKey) return nothing;
    keyspace.readyKey = key;
    const reply = kept(runData(this.command, keyspace, this.args));
    if (keyspace.blocked === undefined) return reply;
    // Throw to discard the writes, which would otherwise wake this waiter again in an endless loop.
    if (keyspace.writes > 0) throw nothing;
    return nothing;
  }
}
