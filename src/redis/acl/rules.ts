/**
 * The rule language of ACL SETUSER, except for passwords (set-user.ts). Strings hold one character per byte.
 *
 * `User.redisRules` stores the rules in a normal form, one per line. The empty text is a user that `nokv user add` has
 * made: it is on, and has only the rights of its roles (account.ts).
 */

import { CATEGORIES, COMMAND_IDS, CONTAINERS } from './categories.js';

/** The bits of the access that a key pattern gives, or that a command needs. */
export const READ = 1;
export const WRITE = 2;
export const READ_WRITE = READ | WRITE;

const SYNTAX = 'Syntax error';
const UNKNOWN_NAME = 'Unknown command or category name in ACL';
const SPACE = /[ \t-\r\0]/;
const ALIASES: ReadonlyMap<string, string> = new Map([
  ['allkeys', '~*'],
  ['allchannels', '&*'],
  ['allcommands', '+@all'],
  ['nocommands', '-@all'],
]);

/** An invalid rule. The message is the reason, in the words of Redis. */
export class RuleError extends Error {}

/** A set of permissions. A command is allowed if one selector allows its name, all its keys and all its channels. */
export interface Selector {
  /**
   * Rules such as `+get` and `-@admin`, which apply in order. Unless the first is `+@all` or `-@all`, they follow those
   * of the roles.
   */
  commands: string[];
  /** The access that each glob pattern gives. */
  readonly keys: Map<string, number>;
  readonly channels: Set<string>;
}

export interface UserRules {
  isOn: boolean;
  /** Any password is accepted. */
  isNopass: boolean;
  /** This flag is only stored and shown, because RESTORE always checks its payload. */
  skipsSanitizing: boolean;
  root: Selector;
  selectors: Selector[];
}

export const newSelector = (...commands: string[]): Selector => ({
  commands,
  keys: new Map(),
  channels: new Set(),
});

export const isAllRule = (rule: string | undefined): boolean => rule === '+@all' || rule === '-@all';

/** @throws RuleError */
export function decodeRules(text: string): UserRules {
  const flags = { isOn: true, isNopass: false, skipsSanitizing: false };
  const rules: UserRules = { ...flags, root: newSelector(), selectors: [] };
  if (text !== '') for (const rule of text.split('\n')) applyRule(rules, rule);
  return rules;
}

export function encodeRules(rules: UserRules): string {
  const selectors = rules.selectors.map((one) => `(${rulesOf(one).join(' ')})`);
  return [...flagsOf(rules), ...rulesOf(rules.root), ...selectors].join('\n');
}

export function flagsOf({ isOn, isNopass, skipsSanitizing }: UserRules): string[] {
  const sanitizing = skipsSanitizing ? 'skip-sanitize-payload' : 'sanitize-payload';
  return [isOn ? 'on' : 'off', ...(isNopass ? ['nopass'] : []), sanitizing];
}

/** Returns the rules that turn an empty selector into this one. */
export function rulesOf(selector: Selector): string[] {
  const reset = selector.channels.has('*') ? [] : ['resetchannels'];
  return [...keyRulesOf(selector), ...reset, ...channelRulesOf(selector), ...selector.commands];
}

export function keyRulesOf({ keys }: Selector): string[] {
  return Array.from(keys, ([pattern, access]) =>
    access === READ_WRITE ? `~${pattern}` : `%${access === READ ? 'R' : 'W'}~${pattern}`,
  );
}

export const channelRulesOf = ({ channels }: Selector): string[] => Array.from(channels, (pattern) => `&${pattern}`);

/** @throws RuleError */
export function applyRule(rules: UserRules, rule: string): void {
  const word = rule.toLowerCase();
  if (word === 'on' || word === 'off') {
    rules.isOn = word === 'on';
  } else if (word === 'nopass') {
    rules.isNopass = true;
  } else if (word === 'sanitize-payload') {
    rules.skipsSanitizing = false;
  } else if (word === 'skip-sanitize-payload') {
    rules.skipsSanitizing = true;
  } else if (word === 'clearselectors') {
    rules.selectors = [];
  } else if (word === 'reset') {
    Object.assign(rules, decodeRules('off\n-@all'));
  } else if (rule.startsWith('(') && rule.endsWith(')')) {
    const selector = newSelector('-@all');
    for (const inner of rule.slice(1, -1).split(SPACE)) applyToSelector(selector, inner);
    rules.selectors.push(selector);
  } else {
    applyToSelector(rules.root, rule);
  }
}

function applyToSelector(selector: Selector, given: string): void {
  const word = given.toLowerCase();
  const rule = ALIASES.get(word) ?? given;
  if (rule === '') return;
  if (SPACE.test(rule)) throw new RuleError(SYNTAX);
  if (word === 'resetkeys') selector.keys.clear();
  else if (word === 'resetchannels') selector.channels.clear();
  else if (/^[~%]/.test(rule)) applyKeyRule(selector, rule);
  else if (rule.startsWith('&')) applyChannelRule(selector, rule.slice(1));
  else if (/^[+-]/.test(rule)) applyCommandRule(selector, rule.toLowerCase());
  else throw new RuleError(SYNTAX);
}

function applyKeyRule(selector: Selector, rule: string): void {
  const match = /^(?:%([RW]+))?~/i.exec(rule);
  if (match === null) throw new RuleError(SYNTAX);
  const letters = (match[1] ?? 'RW').toUpperCase();
  if (selector.keys.get('*') === READ_WRITE && rule !== '~*') throw afterStar('keys', 'patterns');
  const access = (letters.includes('R') ? READ : 0) | (letters.includes('W') ? WRITE : 0);
  addKeyPattern(selector, rule.slice(match[0].length), access);
}

/** Full access to all keys replaces the other patterns. */
export function addKeyPattern({ keys }: Selector, pattern: string, access: number): void {
  keys.set(pattern, access | (keys.get(pattern) ?? 0));
  if (keys.get('*') !== READ_WRITE) return;
  keys.clear();
  keys.set('*', READ_WRITE);
}

function applyChannelRule({ channels }: Selector, pattern: string): void {
  if (pattern === '*') channels.clear();
  else if (channels.has('*')) throw afterStar('channels', 'channels');
  channels.add(pattern);
}

function afterStar(noun: string, items: string): RuleError {
  return new RuleError(
    `Adding a pattern after the * pattern (or the 'all${noun}' flag) is not valid and does not have any effect. ` +
      `Try 'reset${noun}' to start with an empty list of ${items}`,
  );
}

function applyCommandRule(selector: Selector, rule: string): void {
  if (isAllRule(rule)) {
    selector.commands = [rule];
    return;
  }
  const name = rule.slice(1);
  const isKnown = name.startsWith('@') ? CATEGORIES.has(name.slice(1)) : COMMAND_IDS.has(name);
  if (!isKnown) checkFirstArgumentRule(rule);
  // The new rule overrides earlier rules for the same name and for its subcommands.
  const kept = selector.commands.filter((old) => old.slice(1) !== name && !old.startsWith(`${name}|`, 1));
  selector.commands = [...kept, rule];
}

/** A rule such as `+select|0` allows a command without subcommands for one first argument. */
function checkFirstArgumentRule(rule: string): void {
  const bar = rule.lastIndexOf('|');
  const command = rule.slice(1, bar);
  if (bar < 0 || rule.startsWith('-') || !COMMAND_IDS.has(command) || CONTAINERS.has(command)) {
    throw new RuleError(UNKNOWN_NAME);
  }
  if (command.includes('|')) {
    throw new RuleError('Allowing first-arg of a subcommand is not supported');
  }
  if (bar === rule.length - 1) throw new RuleError(SYNTAX);
}

/** Returns the command ids that valid command rules allow, and their `command|argument` pairs. */
export function allowedBy(commands: readonly string[]): Set<string> {
  const allowed = new Set<string>();
  for (const rule of commands) {
    const ids = idsOf(rule.slice(1));
    if (rule.startsWith('+')) {
      for (const id of ids) allowed.add(id);
    } else {
      const removed = new Set(ids);
      for (const id of allowed) {
        const name = COMMAND_IDS.has(id) ? id : id.slice(0, id.indexOf('|'));
        if (removed.has(name)) allowed.delete(id);
      }
    }
  }
  return allowed;
}

function idsOf(name: string): Iterable<string> {
  if (name === '@all') return COMMAND_IDS;
  if (name.startsWith('@')) return CATEGORIES.get(name.slice(1)) ?? [];
  if (!CONTAINERS.has(name)) return [name];
  return [name, ...[...COMMAND_IDS].filter((id) => id.startsWith(`${name}|`))];
}
