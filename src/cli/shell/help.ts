/** The commands of the shell, for `.help` and for completion. */

import type { OptionNames } from './words.js';

export interface ShellCommand {
  readonly usage: string;
  readonly help: string;
  readonly options: OptionNames;
  /** What the command's arguments are, or the list of words that it accepts. */
  readonly words: 'keys' | 'key and value' | 'prefix' | 'collection' | readonly string[];
}

const RANGE = {
  from: 'value',
  to: 'value',
  index: 'value',
  where: 'value',
  contains: 'value',
} as const;

export const SHELL_COMMANDS: Readonly<Record<string, ShellCommand>> = {
  get: { usage: 'get KEY...', help: 'prints values', options: {}, words: 'keys' },
  put: {
    usage: 'put KEY VALUE [--ttl 10m]',
    help: 'writes a value',
    options: { ttl: 'value' },
    words: 'key and value',
  },
  del: { usage: 'del KEY...', help: 'deletes keys atomically', options: {}, words: 'keys' },
  scan: {
    usage: 'scan [PREFIX] [--from KEY] [--to KEY] [--limit 100] [--reverse] [--keys-only]',
    help: 'prints rows in key order; --to is exclusive',
    options: { ...RANGE, limit: 'value', reverse: 'switch', 'keys-only': 'switch' },
    words: 'prefix',
  },
  count: {
    usage: 'count [PREFIX] [--from KEY] [--to KEY]',
    help: 'counts rows',
    options: RANGE,
    words: 'prefix',
  },
  collections: {
    usage: 'collections',
    help: 'lists the collections that have rows',
    options: {},
    words: [],
  },
  use: {
    usage: 'use [COLLECTION...] [--key-encoding NAME] [--value-encoding NAME]',
    help: 'switches to a collection, or without a name to the rows outside collections',
    options: { 'key-encoding': 'value', 'value-encoding': 'value' },
    words: 'collection',
  },
  indexes: {
    usage: 'indexes',
    help: 'lists the indexes of the collection',
    options: {},
    words: [],
  },
  begin: { usage: 'begin', help: 'starts a transaction', options: {}, words: [] },
  commit: { usage: 'commit', help: 'commits the transaction', options: {}, words: [] },
  rollback: { usage: 'rollback', help: 'discards the transaction', options: {}, words: [] },
  '.help': { usage: '.help', help: 'prints this list', options: {}, words: [] },
  '.mode': {
    usage: '.mode table|lines|json',
    help: 'sets the output format',
    options: {},
    words: ['table', 'lines', 'json'],
  },
  '.timer': {
    usage: '.timer on|off',
    help: 'prints the duration of each command',
    options: {},
    words: ['on', 'off'],
  },
  '.exit': { usage: '.exit', help: 'ends the shell, as Ctrl-D does', options: {}, words: [] },
};

const ALIASES: Readonly<Record<string, string>> = {
  exit: '.exit',
  quit: '.exit',
  '.quit': '.exit',
  help: '.help',
  '?': '.help',
};

/** Looks up a command by its name or alias. Returns undefined if there is none. */
export function shellCommand(typed: string): { readonly name: string; readonly command: ShellCommand } | undefined {
  const name = Object.hasOwn(ALIASES, typed) ? (ALIASES[typed] ?? '') : typed;
  const command = Object.hasOwn(SHELL_COMMANDS, name) ? SHELL_COMMANDS[name] : undefined;
  return command === undefined ? undefined : { name, command };
}

export function helpLines(): string[] {
  const listed = Object.values(SHELL_COMMANDS);
  const lines = listed.flatMap(({ usage, help }) =>
    usage.length > 28 ? [usage, `${' '.repeat(30)}${help}`] : [`${usage.padEnd(30)}${help}`],
  );
  return [
    ...lines,
    '',
    'With --index NAME, scan and count take the values of the first fields: scan --index city London',
    `scan and count filter with --where CONDITION and --contains TEXT: scan --where cents<0 --where 'city="New York"'`,
    'Type keys as they are printed: \\\\ is a backslash, \\x00 a byte. Quote words that contain spaces.',
    'Tab completes commands, names and keys. Ctrl-C stops a command.',
  ];
}
