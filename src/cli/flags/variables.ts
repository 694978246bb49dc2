/**
 * Environment variables as a source of flag values. oclif reads one variable for each flag. This module adds fallback
 * names, strict booleans, lists, and a note when a variable changes which rows a command works on.
 */

import type { FlagInput } from '@oclif/core/interfaces';
import { NokvError } from '../../base/errors.js';
import { parseBoolean } from '../../base/text/boolean-text.js';
import type { Parsed } from './target.js';

/**
 * Each key is a name that several unrelated flags share. It applies to a flag only if that flag's own variable, one of
 * the listed names, is not set. docs/reference/cli.md has the same table.
 */
export const SHARED_VARIABLES: Readonly<Record<string, readonly string[]>> = {
  NOKV_ADDR: ['NOKV_LISTEN_ADDR', 'NOKV_NODE_ADDR', 'NOKV_NEW_STORE_ADDR'],
  NOKV_AS_OF: ['NOKV_READ_AS_OF', 'NOKV_VERIFY_AS_OF'],
  NOKV_FROM: ['NOKV_FROM_KEY'],
  NOKV_HOST: ['NOKV_HOST_LABEL', 'NOKV_CONFIG_HOST'],
  NOKV_LIMIT: ['NOKV_ROW_LIMIT', 'NOKV_DUMP_LIMIT', 'NOKV_VERSION_LIMIT', 'NOKV_WATCH_LIMIT'],
  NOKV_NODES: ['NOKV_NODE_COUNT', 'NOKV_MIGRATE_NODES'],
  NOKV_OUT: ['NOKV_EXPORT_OUT', 'NOKV_REPAIR_OUT', 'NOKV_SST_OUT'],
  NOKV_PEER: ['NOKV_STORE_PEERS', 'NOKV_PD_PEERS'],
  NOKV_PREFIX: ['NOKV_KEY_PREFIX', 'NOKV_DELETE_PREFIX'],
  NOKV_QUICK: ['NOKV_BACKUP_QUICK', 'NOKV_DOCTOR_QUICK'],
  NOKV_REGION: ['NOKV_FIRST_REGION'],
  NOKV_REPLICAS: ['NOKV_REGION_REPLICAS', 'NOKV_MIGRATE_REPLICAS'],
  NOKV_STORE: ['NOKV_FIRST_STORE'],
  NOKV_TO: ['NOKV_TO_KEY', 'NOKV_RESTORE_TO', 'NOKV_LEADER_STORE'],
  NOKV_TOP: ['NOKV_LARGEST_TOP', 'NOKV_REGIONS_TOP'],
  NOKV_YES: ['NOKV_DELETE_YES', 'NOKV_CLUSTER_DOWN_YES'],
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

/** Returns the flag definitions to pass to oclif's parser, each bound to the variable that is in effect. */
export function bindVariables(flags: FlagInput): FlagInput {
  const entries = Object.entries(flags).map(([name, flag]) => [name, bound(flag)] as const);
  return Object.fromEntries(entries);
}

function bound(flag: Flag): Flag {
  const variable = variableOf(flag);
  if (variable === undefined) return flag;
  if (flag.type !== 'boolean') return { ...flag, env: variable };
  const value = parseBoolean(process.env[variable]);
  // A variable that only repeats the default must not conflict with an exclusive flag.
  if (value === undefined || value === (flag.default ?? false)) return { ...flag, env: '' };
  // oclif knows fewer words, and reads every other word as false.
  process.env[variable] = String(value);
  return { ...flag, env: variable };
}

/** Returns the name of the variable that sets the flag. An empty variable counts as not set. */
export function variableOf({ env: own, required }: Pick<Flag, 'env' | 'required'>): string | undefined {
  if (own === undefined) return undefined;
  const shared = Object.keys(SHARED_VARIABLES).filter((name) => SHARED_VARIABLES[name]?.includes(own));
  // A `migrate` command that cannot run without --cluster falls back to the variable of all other commands.
  const last = own === 'NOKV_NODE_ADDR' && required === true ? ['NOKV_CLUSTER'] : [];
  return [own, ...shared, ...last].find((name) => (process.env[name] ?? '') !== '');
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
    const variable = variableOf(flag);
    if (variable === undefined || given.has(name)) continue;
    const text = process.env[variable] ?? '';
    if (flag.type === 'boolean') checkBoolean(variable, text);
    else if (flag.multiple === true) parsed.flags[name] = listOf(parsed.flags[name], flag.delimiter);
    // NOKV_CLUSTER may list several nodes, but the `migrate` commands take one and discover the others.
    else if (variable === 'NOKV_CLUSTER' && flag.env !== variable) parsed.flags[name] = listOf(text, ',')[0];
    if (SELECTING.has(flag.env ?? '')) {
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
