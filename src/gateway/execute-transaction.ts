/**
 * EXEC: everything that was queued, in one update of the store. Commands of the connection among it (PING, INFO) see
 * no keys; they run when the update has not met a change of a watched key, and their replies take their places.
 */
import { ALL_KEYS, type Backend, CHANGED, type KeyspaceView, type View } from './backend.js';
import type { Client, Command, Entry } from './client.js';
import { runData } from './command.js';
import { selectedDatabase } from './commands/database-argument.js';
import { keysOf } from './key-positions.js';
import { Keyspace } from './keyspace/keyspace.js';
import { kept, NIL_ARRAY, RedisError, type Reply } from './reply.js';
import type { Protocol } from './resp-writer.js';
import type { QueuedCommand } from './transaction.js';

export interface TransactionHost {
  readonly backend: Backend;
  readonly randomFraction: () => number;
  errorReply(error: unknown): RedisError;
  onQueuedExecuted(entry: Entry, reply: Reply): void;
}

/** Requires: an open transaction. It is over when this returns. */
export function runTransaction(client: Client, host: TransactionHost): Reply | Promise<Reply> {
  const { queued, watched, isBroken } = client.transaction;
  const stamps = new Map(watched);
  client.transaction.end();
  if (isBroken) {
    return new RedisError('EXECABORT Transaction discarded because of previous errors.');
  }
  const run = new Run(client, host, queued);
  const body = (view: KeyspaceView): Reply[] => run.data(view);
  const finish = (replies: Reply[] | typeof CHANGED): Reply | Promise<Reply> =>
    replies === CHANGED ? NIL_ARRAY : run.rest(replies);
  const { backend } = host;
  const keys = keysOfAll(queued, client.db);
  // What `update` does with all keys may be overtaken by later commands.
  const outcome =
    stamps.size > 0 || keys === ALL_KEYS
      ? backend.updateUnchanged(stamps, body, keys, client)
      : backend.update(keys, body as (view: View) => Reply[], client);
  return outcome instanceof Promise ? outcome.then(finish) : finish(outcome);
}

/** The keys of all, where every command names its own. */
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

class Run {
  readonly #client: Client;
  readonly #host: TransactionHost;
  readonly #queued: readonly QueuedCommand<Command>[];
  /** Of the client at EXEC: the body may run later. */
  readonly #db: number;
  readonly #protocol: Protocol;

  constructor(client: Client, host: TransactionHost, queued: readonly QueuedCommand<Command>[]) {
    this.#client = client;
    this.#host = host;
    this.#queued = queued;
    this.#db = client.db;
    this.#protocol = client.protocol;
  }

  /** One reply per command; null where a command of the connection stands. */
  data(view: KeyspaceView): Reply[] {
    const keyspace = new Keyspace(view, this.#db, this.#protocol);
    return this.#queued.map(({ entry, args }) => {
      const { command } = entry;
      if (entry.name === 'select') keyspace.db = selectedDatabase(args) ?? keyspace.db;
      if (command.kind === 'session') return null;
      try {
        return kept(runData(command, keyspace, args));
      } catch (error) {
        // A refused command leaves the others as they are; a failure of the store takes all with it.
        if (error instanceof RedisError) return error;
        throw error;
      }
    });
  }

  rest(replies: Reply[]): Reply | Promise<Reply> {
    let hasPromise = false;
    const all = this.#queued.map(({ entry, args }, i): Reply | Promise<Reply> => {
      const reply =
        entry.command.kind === 'session'
          ? this.#session(entry.command, args)
          : (replies[i] as Reply);
      if (reply instanceof Promise) hasPromise = true;
      else this.#host.onQueuedExecuted(entry, reply);
      return reply;
    });
    return hasPromise ? Promise.all(all.map((one) => Promise.resolve(one))) : (all as Reply[]);
  }

  #session(
    command: Extract<Command, { readonly kind: 'session' }>,
    args: readonly Buffer[],
  ): Reply | Promise<Reply> {
    try {
      const reply = command.run(this.#client, args);
      if (!(reply instanceof Promise)) return reply;
      return reply.catch((error: unknown) => this.#host.errorReply(error));
    } catch (error) {
      return this.#host.errorReply(error);
    }
  }
}
