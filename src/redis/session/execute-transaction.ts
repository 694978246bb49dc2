/**
 * EXEC: runs all queued data commands in one atomic update of the backend. Queued session commands (PING, INFO) access
 * no keys. They run after the update, provided that no watched key has changed, and their replies are inserted at their
 * positions.
 */

import { selectedDatabase } from '../arguments/database-argument.js';
import { ALL_KEYS, type Backend, CHANGED } from '../backend.js';
import type { Client, Command, Entry, SessionCommand } from '../client.js';
import type { QueuedCommand } from '../client/transaction.js';
import type { ClosureRunner } from '../closure-runner.js';
import { keysOf } from '../key-positions.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { Denial } from '../protocol/denial.js';
import { NIL_ARRAY, RedisError, type Reply } from '../protocol/reply.js';
import { monitorLine } from '../push/monitors.js';
import { transactionProgram } from '../remote/programs.js';
import { runQueued } from '../remote/run-queued.js';
import type { Scripts } from '../scripting/scripts.js';

const EXEC = { name: 'exec', flags: [] };
const RIGHTS_CHANGED =
  'NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. ' +
  'This command is no longer allowed for the following reason:';
/** Commands that can be queued but fail during EXEC, with the error texts of Redis. */
const REFUSALS: Readonly<Record<string, RedisError>> = {
  monitor: new RedisError("ERR MONITOR isn't allowed for DENY BLOCKING client"),
  ssubscribe: new RedisError("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client"),
};

export interface TransactionHost {
  readonly backend: Backend;
  readonly bodies: ClosureRunner;
  readonly scripts: Scripts | undefined;
  readonly randomFraction: () => number;
  errorReply(error: unknown): RedisError;
  onQueuedExecuted(entry: Entry, reply: Reply): void;
}

/** Runs and ends the client's transaction, which must be open. `args` are the arguments of EXEC. */
export function runTransaction(client: Client, host: TransactionHost, args: readonly Buffer[]): Reply | Promise<Reply> {
  const { queued, watched, isBroken } = client.transaction;
  const stamps = new Map(watched);
  client.transaction.end();
  const discarded = (reply: Reply): Reply => {
    client.server.monitors.show(monitorLine(EXEC, client.db, client.remoteAddress, args));
    return reply;
  };
  if (isBroken) {
    return discarded(new RedisError('EXECABORT Transaction discarded because of previous errors.'));
  }
  // The rights may have changed since the commands were queued.
  for (const { entry, args: queuedArgs } of client.guard === undefined ? [] : queued) {
    const denial = denialOf(client, entry.command, queuedArgs);
    if (denial !== undefined) return discarded(new RedisError(`${RIGHTS_CHANGED} ${denial.explanation}`));
  }
  const finish = (replies: Reply[] | typeof CHANGED): Reply | Promise<Reply> =>
    replies === CHANGED ? discarded(NIL_ARRAY) : completeReplies(client, host, queued, replies);
  const { backend, scripts } = host;
  for (const { entry } of queued) scripts?.loadLuaFor(entry.command);
  const keys = keysOfAll(queued, client.db);
  const runAll = (keyspace: Keyspace): Reply[] => {
    const replies = runQueued(keyspace, queued, client.remoteAddress);
    keyspace.listener?.onCommand(EXEC, keyspace.db, client.remoteAddress, args);
    return replies;
  };
  // ALL_KEYS goes through `updateUnchanged`, because later commands may overtake an `update` of all keys.
  const outcome = host.bodies.runResumable<Reply[], Reply[] | typeof CHANGED>(
    client,
    { run: runAll, program: transactionProgram(queued) },
    (body, remote) =>
      stamps.size > 0 || keys === ALL_KEYS
        ? backend.updateUnchanged(stamps, body, keys, client, remote)
        : backend.update(keys, body, client, remote),
  );
  return outcome instanceof Promise ? outcome.then(finish) : finish(outcome);
}

/** Checks a queued command again, and logs its denial. */
function denialOf(client: Client, command: Command, args: readonly Buffer[]): Denial | undefined {
  const denial = client.guard?.rights.denialOf(command, args);
  if (denial !== undefined) client.server.acl.onDenied(client, denial, 'multi');
  return denial;
}

/** Returns the keys of all queued commands, or ALL_KEYS if one of them may touch any key. */
function keysOfAll(
  queued: readonly QueuedCommand<Command>[],
  firstDb: number,
): readonly Uint8Array[] | typeof ALL_KEYS {
  const keys: Uint8Array[] = [];
  let db = firstDb;
  for (const { entry, args } of queued) {
    if (entry.name === 'select') db = selectedDatabase(args) ?? db;
    if (entry.command.kind === 'session') continue;
    const own = keysOf(entry.command, args, db);
    if (own === ALL_KEYS) return ALL_KEYS;
    for (const key of own) keys.push(key);
  }
  return keys;
}

/** Runs the session commands, and inserts their replies among `replies`, which are those of the data commands. */
function completeReplies(
  client: Client,
  host: TransactionHost,
  queued: readonly QueuedCommand<Command>[],
  replies: readonly Reply[],
): Reply | Promise<Reply> {
  const { group } = client.server;
  const all = queued.map(({ entry, args }, i): Reply | Promise<Reply> => {
    const { command } = entry;
    const reply = command.kind === 'session' ? runSession(client, host, command, args) : (replies[i] as Reply);
    if (reply instanceof Promise) return reply;
    host.onQueuedExecuted(entry, reply);
    return group === undefined ? reply : group.share(entry.name, args, reply);
  });
  const hasPromise = all.some((one) => one instanceof Promise);
  return hasPromise ? Promise.all(all.map((one) => Promise.resolve(one))) : (all as Reply[]);
}

function runSession(
  client: Client,
  host: TransactionHost,
  command: SessionCommand,
  args: readonly Buffer[],
): Reply | Promise<Reply> {
  try {
    // A subscription that began after a revocation would outlast it.
    const refusal = REFUSALS[command.name] ?? denialOf(client, command, args);
    if (refusal !== undefined) return refusal;
    const reply = command.run(client, args);
    if (!(reply instanceof Promise)) return reply;
    return reply.catch((error: unknown) => host.errorReply(error));
  } catch (error) {
    return host.errorReply(error);
  }
}
