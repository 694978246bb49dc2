/**
 * The programs that a leader can run for a gateway. Each kind corresponds to one of the gateway's command closures, and
 * calls the same code. This file has both ends of each kind: how the gateway describes it and reads its value, and how
 * the leader runs it.
 */

import { type DataCommand, isScript, runData } from '../command.js';
import type { Blocked } from '../keyspace/blocked.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { LargeRead } from '../large-reads/large-read.js';
import type { Reply } from '../protocol/reply.js';
import { ABANDONED, type Divide } from '../remote-run.js';
import type { CollectionType, ValueType } from '../rows/head.js';
import { runSingle } from '../run-single.js';
import { NotServed, Waiter, type WaitingClient } from '../waiters/waiter.js';
import { runQueued, type Step } from './run-queued.js';

// The kinds are part of the protocol between gateways and stores.
const COMMAND = 0;
const TRANSACTION = 1;
/** The first attempt of a blocking command. */
const BLOCKING = 2;
/** A later attempt of a blocking command, after one of its keys has changed. */
const RETRY = 3;

/** A closure as the gateway describes it. */
export interface Program<T> {
  readonly kind: number;
  readonly steps: readonly Step[];
  /** True for a read that continues in steps if it turns out to be large. Only the gateway's thread can run those. */
  readonly isStepwise?: boolean;
  /** These two are as in RemoteRun. */
  readonly isWithdrawn?: (() => boolean) | undefined;
  readonly divide?: Divide<T>;
  /** Returns what the kind needs beside its commands. */
  details(): Reply;
  /** Converts the value of `runProgram` to the result of the closure. */
  resultOf(value: Reply): T;
}

type BlockedValue = readonly [
  keys: readonly Buffer[],
  type: CollectionType,
  timeoutMs: number,
  timeoutReply: Reply,
  args: readonly Buffer[] | null,
  group: Buffer | null,
  needsKey: boolean,
];
type BlockingValue = readonly [reply: Reply, blocked: BlockedValue | null];
type RetryDetails = readonly [key: Buffer, blocked: BlockedValue, isBehind: boolean];
type RetryValue = readonly [reply: Reply] | readonly [type: ValueType | null, expiresAt: number];

const stepOf = (command: DataCommand, args: readonly Buffer[]): Step[] => [{ entry: { command }, args }];
const noDetails = (): null => null;
const asItIs = (value: Reply): Reply => value;

/** True for a transaction or a script. */
export function hasInnerCommands({ kind, steps }: Program<unknown>): boolean {
  return kind === TRANSACTION || steps.some(({ entry }) => isScript(entry.command));
}

/** `stepBytes` is as for `runSingle`. */
export function commandProgram(command: DataCommand, args: readonly Buffer[], stepBytes = 0): Program<Reply> {
  const details = command.inSteps === undefined ? noDetails : (): number => stepBytes;
  const isStepwise = command.inSteps !== undefined && stepBytes > 0;
  return { kind: COMMAND, steps: stepOf(command, args), isStepwise, details, resultOf: asItIs };
}

export function transactionProgram(steps: readonly Step[]): Program<Reply[]> {
  return { kind: TRANSACTION, steps, details: noDetails, resultOf: (value) => value as Reply[] };
}

export function blockingProgram(
  client: WaitingClient,
  command: DataCommand,
  args: readonly Buffer[],
  isWithdrawn: (() => boolean) | undefined,
): Program<Reply | Waiter> {
  return {
    kind: BLOCKING,
    steps: stepOf(command, args),
    isWithdrawn,
    details: noDetails,
    resultOf: (value) => {
      const [reply, blocked] = value as BlockingValue;
      return blocked === null ? reply : new Waiter(client, command, args, blockedOf(blocked));
    },
  };
}

/** `isBehind` is asked for each attempt; see `Waiter.tryKey`. `onResult` gets the result before anything else does. */
export function retryProgram(
  waiter: Waiter,
  key: Buffer,
  isBehind: () => boolean,
  onResult: (result: Reply | NotServed) => void,
): Program<Reply | NotServed> {
  return {
    kind: RETRY,
    steps: stepOf(waiter.command, waiter.args),
    isWithdrawn: waiter.rivalry === undefined ? undefined : () => waiter.ending !== undefined,
    details: (): RetryDetails => [
      key,
      blockedValue({ ...waiter.blocked, args: [] }),
      isBehind() || waiter.ending !== undefined,
    ],
    resultOf: (value) => {
      const fields = value as RetryValue;
      const result = fields.length === 1 ? fields[0] : new NotServed(fields[0] ?? undefined, fields[1]);
      onResult(result);
      return result;
    },
  };
}

/** Thrown by `runProgram` for a run whose writes and effects must be discarded, but which has a value. */
export class Discarded {
  constructor(readonly value: Reply) {}
}

/** Runs a program at the leader. @throws Discarded; ABANDONED; whatever the commands throw */
export function runProgram(keyspace: Keyspace, kind: number, steps: readonly Step[], details: Reply): Reply {
  if (kind === TRANSACTION) return runQueued(keyspace, steps, '');
  const [{ entry, args }] = steps as [Step];
  const { command } = entry;
  if (command.kind === 'session') throw ABANDONED;
  if (kind === RETRY) return retry(keyspace, command, args, details as RetryDetails);
  if (kind === COMMAND) {
    const result = runSingle(command, keyspace, args, Number(details));
    // Only the gateway can stream a reply.
    if (result instanceof LargeRead) throw ABANDONED;
    return result;
  }
  if (kind !== BLOCKING) throw ABANDONED;
  const reply = runData(command, keyspace, args);
  const { blocked } = keyspace;
  return [reply, blocked === undefined ? null : blockedValue(blocked)] satisfies BlockingValue;
}

function retry(
  keyspace: Keyspace,
  command: DataCommand,
  args: readonly Buffer[],
  [key, blocked, isBehind]: RetryDetails,
): RetryValue {
  const client = { db: keyspace.db, protocol: keyspace.protocol, onUnblocked: () => undefined };
  const waiter = new Waiter(client, command, args, { ...blockedOf(blocked), args });
  const notServed = ({ type, expiresAt }: NotServed): RetryValue => [type ?? null, expiresAt];
  try {
    const result = waiter.tryKey(keyspace, waiter.preferredKey(keyspace, key), isBehind);
    return result instanceof NotServed ? notServed(result) : [result];
  } catch (error) {
    throw error instanceof NotServed ? new Discarded(notServed(error)) : error;
  }
}

function blockedValue(blocked: Blocked): BlockedValue {
  const { keys, type, timeoutMs, timeoutReply, args = null, group = null } = blocked;
  return [keys, type, timeoutMs, timeoutReply, args, group, blocked.needsKey === true];
}

function blockedOf(value: BlockedValue): Blocked {
  const [keys, type, timeoutMs, timeoutReply, args, group, needsKey] = value;
  return {
    ...{ keys, type, timeoutMs, timeoutReply, needsKey },
    ...(args === null ? {} : { args }),
    ...(group === null ? {} : { group }),
  };
}
