/** Helpers that define session commands. */

import { subcommand, type Subcommands } from '../arguments/arguments.js';
import type { SessionCommand } from '../client.js';
import type { CommandFlag } from '../command.js';
import { docsOf } from './command-docs.js';

/** A command without keys. */
export function sessionCommand(
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  run: SessionCommand['run'],
): SessionCommand {
  return { kind: 'session', name, arity, flags, keys: [0, 0, 0], ...docsOf(name), run };
}

/** Like `sessionCommand`, for a command that scripts may also call. */
export function scriptableCommand(
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  run: NonNullable<SessionCommand['runInScript']>,
): SessionCommand {
  return { ...sessionCommand(name, arity, flags, run), runInScript: run };
}

/** A command that only runs one of its subcommands. */
export function containerCommand(
  name: string,
  flags: readonly CommandFlag[],
  subcommands: Subcommands<SessionCommand['run']>,
): SessionCommand {
  const run: SessionCommand['run'] = (client, args) => subcommand(name, subcommands, args)(client, args);
  return { ...sessionCommand(name, -2, flags, run), subcommands };
}
