/**
 * Decides what the backend rehearses before a command, so that the command finds its rows in memory
 * (`Backend.prefetch`).
 */

import { selectedDatabase } from '../arguments/database-argument.js';
import type { View } from '../backend.js';
import type { Client, Command } from '../client.js';
import { runData } from '../command.js';
import { keyArguments } from '../key-positions.js';
import { Keyspace } from '../keyspace/keyspace.js';
import { refusalOf } from './refusal.js';

type Closure = (view: View) => unknown;

/** Only the first commands of a longer transaction are rehearsed. */
const COMMANDS_MAX = 1024;

/**
 * Returns nothing for a command that is refused or only queued. For EXEC, it returns one closure per queued command.
 */
export function closuresToRehearse(client: Client, args: readonly Buffer[]): Closure[] {
  const { transaction, server } = client;
  const entry = server.table.find(args[0] as Buffer);
  if (entry === undefined || refusalOf(client, entry, args) !== undefined) return [];
  if (!transaction.isOpen) return [closureOf(client, client.db, entry.command, args)];
  if (entry.name !== 'exec' || transaction.isBroken) return [];
  let { db } = client;
  return transaction.queued.slice(0, COMMANDS_MAX).map((queued) => {
    if (queued.entry.name === 'select') db = selectedDatabase(queued.args) ?? db;
    return closureOf(client, db, queued.entry.command, queued.args);
  });
}

/**
 * The keyspace of a rehearsal has no listener, so a command on keys has no effect. Any other command, and a script, may
 * have effects outside the keyspace. It does not run, and only the keys that it names are read.
 */
function closureOf(client: Client, db: number, command: Command, args: readonly Buffer[]): Closure {
  return (view) => {
    const keys = keyArguments(command, args);
    if (keys.length === 0 || command.group === 'pubsub') return;
    const keyspace = new Keyspace(view, db, client.protocol, undefined, client.server.config);
    if (command.kind === 'keys' && command.group !== 'scripting') runData(command, keyspace, args);
    else if (command.kind === 'session') for (const key of keys) keyspace.has(key);
    else for (const key of keys) keyspace.findString(key);
  };
}
