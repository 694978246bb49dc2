/**
 * Environment variables as a source of flag values. oclif reads one variable for each flag. This module adds strict
 * booleans, lists, a note when a variable changes which rows a command works on, and the refusal of an ambiguous name.
 */

import type { FlagInput } from '@oclif/core/interfaces';
import { NokvError } from '../../base/errors.js';
import { parseBoolean } from '../../base/text/boolean-text.js';
import type { Parsed } from './target.js';

/**
 * Each key is a name that 0.10.0 applied to all flags with the listed variables. It sets none of them, but a script
 * that still exports it would silently get other rows, files or addresses, so a command refuses it. NOKV_YES and
 * NOKV_QUICK are not listed, because a command that ignores them only asks or checks more.
 */
const AMBIGUOUS: Readonly<Record<string, readonly string[]>> = {
  NOKV_ADDR: ['NOKV_LISTEN_ADDR', 'NOKV_NODE_ADDR', 'NOKV_NEW_STORE_ADDR'],
  NOKV_AS_OF: ['NOKV_READ_AS_OF', 'NOKV_VERIFY_AS_OF'],
  NOKV_FROM: ['NOKV_FROM_KEY'],
  NOKV_HOST: ['NOKV_HOST_LABEL', 'NOKV_CONFIG_HOST'],
  NOKV_LIMIT: ['NOKV_ROW_LIMIT', 'NOKV_DUMP_LIMIT', 'NOKV_VERSION_LIMIT', 'NOKV_WATCH_LIMIT'],
  NOKV_NODES: ['NOKV_NODE_COUNT', 'NOKV_MIGRATE_NODES'],
  NOKV_OUT: ['NOKV_EXPORT_OUT', 'NOKV_REPAIR_OUT', 'NOKV_SST_OUT'],
  NOKV_PEER: ['NOKV_STORE_PEERS', 'NOKV_PD_PEERS'],
  NOKV_PREFIX: ['NOKV_KEY_PREFIX', 'NOKV_DELETE_PREFIX'],
  NOKV_REGION: ['NOKV_FIRST_REGION'],
  NOKV_REPLICAS: ['NOKV_REGION_REPLICAS', 'NOKV_MIGRATE_REPLICAS'],
  NOKV_STORE: ['NOKV_FIRST_STORE'],
  NOKV_TO: ['NOKV_TO_KEY', 'NOKV_RESTORE_TO', 'NOKV_LEADER_STORE'],
  NOKV_TOP: ['NOKV_LARGEST_TOP', 'NOKV_REGIONS_TOP'],
};

/** The variables of flags that choose the rows or records that a command reads or deletes. */
const SELECTING: ReadonlySet<string> = new Set([
  'NOKV_AFTER',
  'NOKV_AS_REDIS',
  'NOKV_COLLECTION',
  'NOKV_COLUMN_FAMILY',
  'NOKV_DELETE_PREFIX',
  'NOKV_DUMP_LIMIT',
  'NOKV_FROM_KEY',
  'NOKV_INDEX_FROM',
  'NOKV_INDEX_TO',
  'NOKV_KEY_PREFIX',
  'NOKV_LAST',
  'NOKV_READ_AS_OF',
  'NOKV_REDIS_DB',
  'NOKV_ROW_CONTAINS',
  'NOKV_ROW_LIMIT',
  'NOKV_ROW_WHERE',
  'NOKV_TO_KEY',
  'NOKV_VERIFY_AS_OF',
  'NOKV_VERSION_LIMIT',
  'NOKV_WATCH_LIMIT',
]);

type Flag = FlagInput[string];

/**
 * Returns the flag definitions to pass to oclif's parser. The parser then throws NOKV_INVALID if only an ambiguous
 * variable gives a value for a flag.
 */
export function bindVariables(flags: FlagInput): FlagInput {
  const entries = Object.entries(flags).map(([name, flag]) => [name, bound(name, flag)] as const);
  return Object.fromEntries(entries);
}

function bound(name: string, flag: Flag): Flag {
  const variable = flag.env;
  if (variable === undefined) return flag;
  if (!isSet(variable)) {
    const ambiguous = ambiguousNameOf(variable);
    // The parser asks for a default only if the flag is not given, and before it reports a missing flag.
    return ambiguous === undefined ? flag : { ...flag, default: () => refuseAmbiguous(ambiguous, name, variable) };
  }
  if (flag.type !== 'boolean') return flag;
  const value = parseBoolean(process.env[variable]);
  // A variable that only repeats the default must not conflict with an exclusive flag.
  if (value === undefined || value === (flag.default ?? false)) return { ...flag, env: '' };
  // oclif knows fewer words, and reads every other word as false.
  process.env[variable] = String(value);
  return flag;
}

/** An empty variable counts as not set. */
export function isSet(variable: string): boolean {
  return (process.env[variable] ?? '') !== '';
}

/** Returns the ambiguous name that is set and may be meant as the variable `own`, if there is one. */
export function ambiguousNameOf(own: string): string | undefined {
  return Object.keys(AMBIGUOUS).find((name) => AMBIGUOUS[name]?.includes(own) === true && isSet(name));
}

function refuseAmbiguous(variable: string, flag: string, own: string): never {
  throw new NokvError('NOKV_INVALID', `Cannot apply ${variable}: it is not the variable of --${flag}`, {
    hint: `Give --${flag}, or set ${own}. If ${variable} is not meant for this command, put ${variable}= in front of it`,
    details: { variable },
  });
}

/**
 * Checks and completes, in place, the values that `parsed` took from variables. Returns notes for standard error.
 * @throws NokvError NOKV_INVALID if a boolean variable has an unknown value
 */
export function applyVariables(parsed: Parsed, flags: FlagInput): string[] {
  const given = new Set(parsed.raw.map(({ flag }) => flag));
  overrideCredentials(parsed, given);
  const notes: string[] = [];
  for (const [name, flag] of Object.entries(flags)) {
    const variable = flag.env;
    if (variable === undefined || !isSet(variable) || given.has(name)) continue;
    const text = process.env[variable] ?? '';
    if (flag.type === 'boolean') checkBoolean(variable, text);
    else if (flag.multiple === true) parsed.flags[name] = listOf(parsed.flags[name], flag.delimiter);
    if (SELECTING.has(variable)) {
      notes.push(`${variable} selects rows: it is applied as --${name} ${JSON.stringify(text)}`);
    }
  }
  return notes;
}

/** A credential on the command line overrides the variables that would take its place. */
function overrideCredentials({ flags }: Parsed, given: ReadonlySet<string | undefined>): void {
  for (const name of ['secret', 'password']) {
    const file = `${name}-file`;
    if (given.has(name) !== given.has(file)) flags[given.has(name) ? file : name] = undefined;
  }
  if (given.has('user') || !(given.has('secret') || given.has('secret-file'))) return;
  for (const name of ['user', 'password', 'password-file']) {
    if (name in flags && !given.has(name)) flags[name] = undefined;
  }
}

function checkBoolean(variable: string, text: string): void {
  if (parseBoolean(text) !== undefined) return;
  throw new NokvError('NOKV_INVALID', `Cannot read ${variable}: "${text}" is not a boolean`, {
    hint: 'Use true, yes, on or 1; or false, no, off or 0',
    details: { variable },
  });
}

/** oclif returns the variable of a repeatable flag as a single value instead of a list. */
function listOf(value: unknown, delimiter: string | undefined): unknown[] {
  if (typeof value !== 'string' || delimiter === undefined) return [value].flat();
  return value.split(delimiter).map((item) => item.trim());
}
