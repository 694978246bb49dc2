/** Helpers that define session commands. */
import type { SessionCommand } from '../session/client.js';
import type { CommandFlag, CommandGroup } from '../command.js';

/** A command without keys. */
export function sessionCommand(
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  group: CommandGroup,
  since: string,
  summary: string,
  run: SessionCommand['run'],
): SessionCommand {
  return { kind: 'session', name, arity, flags, keys: [0, 0, 0], group, since, summary, run };
}

/** Like `sessionCommand`, for a command that scripts may also call. */
export function scriptableCommand(
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  group: CommandGroup,
  since: string,
  summary: string,
  run: NonNullable<SessionCommand['runInScript']>,
): SessionCommand {
  return { ...sessionCommand(name, arity, flags, group, since, summary, run), runInScript: run };
}
