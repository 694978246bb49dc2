/** The closure of a transaction. A gateway runs it, or the leader of a region on the gateway's behalf. */

import { selectedDatabase } from '../arguments/database-argument.js';
import { type ClosureCommand, runData } from '../command.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { kept, RedisError, type Reply } from '../protocol/reply.js';

export interface Step {
  readonly entry: { readonly command: ClosureCommand };
  readonly args: readonly Buffer[];
}

/**
 * Runs the data commands. Returns one reply per command, with null as a placeholder for each session command. `source`
 * is the client's address, for MONITOR.
 */
export function runQueued(keyspace: Keyspace, queued: readonly Step[], source: string): Reply[] {
  return queued.map(({ entry: { command }, args }) => {
    if (command.name === 'select') keyspace.db = selectedDatabase(args) ?? keyspace.db;
    keyspace.listener?.onCommand(command, keyspace.db, source, args);
    if (command.kind === 'session') return null;
    try {
      return kept(runData(command, keyspace, args));
    } catch (error) {
      // A command error does not affect the other commands, but a backend failure aborts the whole transaction.
      if (error instanceof RedisError) return error;
      throw error;
    }
  });
}
