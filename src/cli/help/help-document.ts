/**
 * Builds the --json form of the help: a list of commands, plus the arguments and flags if the subject is one command.
 */

import type { Config } from '@oclif/core/interfaces';

/** A command as oclif's manifest describes it. */
type ManifestCommand = NonNullable<ReturnType<Config['findCommand']>>;
type ManifestFlag = ManifestCommand['flags'][string];

/** `subject` is the id of an existing command or topic, or undefined to list all commands. */
export function helpDocument(config: Config, subject: string | undefined): object {
  const command = subject === undefined ? undefined : config.findCommand(subject);
  const prefix = subject === undefined ? '' : `${subject}:`;
  const commands = config.commands
    .filter(({ id, hidden }) => !hidden && id.startsWith(prefix))
    .map((known) => ({ command: spaced(known.id), summary: summaryOf(known, config) }))
    .sort((a, b) => (a.command < b.command ? -1 : 1));
  return command === undefined ? { commands } : { ...described(command, config), commands };
}

function described(command: ManifestCommand, config: Config): object {
  const { id, description = '', args, flags, examples = [] } = command;
  return {
    command: spaced(id),
    summary: summaryOf(command, config),
    description: rendered(description, config),
    arguments: Object.entries(args).map(([name, arg]) => ({
      name,
      description: arg.description ?? '',
      is_required: arg.required === true,
    })),
    flags: Object.values(flags)
      .filter(({ hidden }) => hidden !== true)
      .map(describedFlag),
    examples: examples.map((example) => rendered(typeof example === 'string' ? example : example.command, config)),
  };
}

function describedFlag(flag: ManifestFlag): object {
  const { name, char, description, env, type, required } = flag;
  const option = type === 'option' ? flag : undefined;
  return {
    name,
    char: char ?? null,
    description: description ?? '',
    env: env ?? null,
    type: type === 'option' ? 'value' : 'boolean',
    is_required: required === true,
    default: (option?.default as unknown) ?? null,
    options: option?.options ?? null,
  };
}

function summaryOf({ summary, description }: ManifestCommand, config: Config): string {
  return rendered(summary ?? description ?? '', config);
}

/** Expands the only template variable that the help texts use. */
function rendered(text: string, config: Config): string {
  return text.replaceAll('<%= config.bin %>', config.bin);
}

function spaced(id: string): string {
  return id.replaceAll(':', ' ');
}
