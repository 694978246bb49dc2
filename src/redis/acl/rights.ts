/**
 * Decides whether a user may run a command. The decision depends only on the arguments, so it is made before the
 * command starts.
 */

import { word } from '../arguments/arguments.js';
import { isWord } from '../arguments/data-arguments.js';
import type { CommandSpec } from '../command.js';
import type { ScriptRights } from '../keyspace/guard.js';
import { Denial } from '../protocol/denial.js';
import { MatchBudget } from '../protocol/glob-pattern.js';
import { COMMAND_IDS, CONTAINERS } from './categories.js';
import { deniedKeyOf, type KeyRights, type SpecCache } from './key-needs.js';
import { allowedBy, READ, READ_WRITE, type Selector, WRITE } from './rules.js';

const NO_PREFIX = Buffer.alloc(0);
const WITH_CHANNELS = /^(s?publish|[ps]?subscribe)$/;

/**
 * The channels and patterns to which Sentinel clients subscribe. They carry only what the Sentinel queries also tell.
 */
const SENTINEL_TOPIC = /^(\+?switch-master|(\+|-|\[-\+\])[so]down|\+(slave|sentinel|(slave|replica)-reconf-done))$/;
/** Matches a pattern that consists of literal bytes and a final star. */
const PREFIX_PATTERN = /^(?:[^*?[\\]|\\[^])*\*$/;
/** The budget of one match. A command may name many keys, and an earlier match must not affect the result. */
const MATCH_STEPS_MAX = 2 ** 16;

type SelectorJson = [commands: string[], keys: [string, number][], channels: string[]];

interface KeyPattern {
  readonly access: number;
  readonly glob: Buffer;
  /** Set if the pattern matches exactly the keys with this prefix, which is checked without allocating. */
  readonly prefix: Buffer | undefined;
}

const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');

export class Rights implements ScriptRights {
  readonly user: string;
  /** True if no command needs a check. */
  readonly isUnrestricted: boolean;
  /** The form in which the rights travel with a script to a leader or a worker thread. */
  readonly encoded: Buffer;
  readonly #selectors: readonly CompiledSelector[];

  constructor(user: string, selectors: readonly Selector[]) {
    this.user = user;
    this.#selectors = selectors.map((selector) => new CompiledSelector(selector));
    this.isUnrestricted = this.#selectors.some((selector) => selector.allowsEverything);
    const lists = selectors.map((one): SelectorJson => [one.commands, [...one.keys], [...one.channels]]);
    this.encoded = Buffer.from(JSON.stringify([user, lists]));
  }

  /** Takes the text of `encoded`. */
  static decode(encoded: string): Rights {
    const [user, lists] = JSON.parse(encoded) as [string, SelectorJson[]];
    const selectors = lists.map(([commands, keys, channels]) => ({
      commands,
      keys: new Map(keys),
      channels: new Set(channels),
    }));
    return new Rights(user, selectors);
  }

  /** Returns undefined if the call is allowed. `args` must fit the arity of the command. */
  denialOf(command: CommandSpec, args: readonly Buffer[]): Denial | undefined {
    const id = commandIdOf(command, args);
    let closest: Denial | undefined;
    for (const selector of this.#selectors) {
      if (!selector.commands.has(id) && !hasFirstArgument(selector, id, args)) continue;
      const denial = this.#argumentDenialOf(selector, id, command, args);
      if (denial === undefined) return undefined;
      // If all selectors deny the call, the client gets the denial that names the latest argument. Redis does the same.
      if (closest === undefined || positionOf(denial, args) > positionOf(closest, args)) closest = denial;
    }
    if (command.flags.includes('no_auth')) return undefined;
    return closest ?? new Denial(this.user, id, 'command');
  }

  get readsAllKeys(): boolean {
    return this.#selectors.some((selector) => selector.hasGet && selector.readsPrefix(NO_PREFIX));
  }

  /** The check of a GET, or of a SET without options, whose key still lies in the input buffer. */
  allowsQuickly(isSet: boolean, bytes: Uint8Array, start: number, length: number): boolean {
    for (const selector of this.#selectors) {
      const hasCommand = isSet ? selector.hasSet : selector.hasGet;
      if (hasCommand && selector.hasKey(bytes, start, length, isSet ? WRITE : READ)) return true;
    }
    return false;
  }

  #argumentDenialOf(
    selector: CompiledSelector,
    id: string,
    command: CommandSpec,
    args: readonly Buffer[],
  ): Denial | undefined {
    if (command.group === 'pubsub') {
      if (selector.hasAllChannels || !WITH_CHANNELS.test(id)) return undefined;
      const channels = args.slice(1, id.endsWith('publish') ? 2 : undefined);
      const channel = channels.find((one) => !selector.hasChannel(id, one));
      return channel && new Denial(this.user, id, 'channel', channel);
    }
    if (selector.hasAllKeys) return undefined;
    const key =
      id === 'client|tracking'
        ? broadcastPrefixesOf(args).find((prefix) => !selector.readsPrefix(prefix))
        : deniedKeyOf(selector, command, args);
    if (key !== undefined) return new Denial(this.user, id, 'key', key);
    const at = id === 'sort' || id === 'sort_ro' ? findSortLookup(args) : -1;
    if (at < 0 || selector.readsPrefix(NO_PREFIX)) return undefined;
    const text = `ERR ${word(args[at])} option of SORT denied due to insufficient ACL permissions.`;
    return new Denial(this.user, id, 'key', args[at + 1], text);
  }
}

const positionOf = ({ argument }: Denial, args: readonly Buffer[]): number =>
  argument === undefined ? 0 : args.indexOf(argument);

/** An unknown subcommand counts as its command, which then refuses it. */
export function commandIdOf({ name }: CommandSpec, args: readonly Buffer[]): string {
  if (!CONTAINERS.has(name)) return name;
  const id = `${name}|${word(args[1]).toLowerCase()}`;
  return COMMAND_IDS.has(id) ? id : name;
}

function hasFirstArgument(selector: CompiledSelector, id: string, args: readonly Buffer[]): boolean {
  const first = args[1];
  if (first === undefined || first.length > 1024 || CONTAINERS.has(id)) return false;
  return selector.commands.has(`${id}|${first.toString('latin1').toLowerCase()}`);
}

/**
 * Returns the index of the first BY or GET whose pattern names other keys, or -1. Which keys it names depends on the
 * data.
 */
function findSortLookup(args: readonly Buffer[]): number {
  for (let i = 2; i + 1 < args.length; i++) {
    const option = args[i] as Buffer;
    if (isWord(option, 'by') || isWord(option, 'get')) {
      if ((args[i + 1] as Buffer).includes('*')) return i;
      i++;
    } else if (isWord(option, 'store')) {
      i++;
    } else if (isWord(option, 'limit')) {
      i += 2;
    }
  }
  return -1;
}

/**
 * Returns the prefixes of a CLIENT TRACKING call with BCAST, whose invalidations name keys that the client has not
 * read.
 */
function broadcastPrefixesOf(args: readonly Buffer[]): Buffer[] {
  const prefixes: Buffer[] = [];
  let isBroadcast = false;
  for (let i = 3; i < args.length; i++) {
    const option = word(args[i]);
    if (option === 'BCAST') isBroadcast = true;
    else if (option === 'REDIRECT') i++;
    else if (option === 'PREFIX') prefixes.push(args[++i] ?? NO_PREFIX);
  }
  if (!isBroadcast || word(args[2]) !== 'ON') return [];
  return prefixes.length === 0 ? [NO_PREFIX] : prefixes;
}

/** A selector in the form in which commands are checked against it. */
export class CompiledSelector implements KeyRights {
  /** See `allowedBy`. */
  readonly commands: ReadonlySet<string>;
  /** The fast path reads these two instead of `commands`. */
  readonly hasGet: boolean;
  readonly hasSet: boolean;
  readonly hasAllKeys: boolean;
  readonly hasAllChannels: boolean;
  readonly specs: SpecCache = new Map();
  readonly #keys: readonly KeyPattern[];
  readonly #channels: readonly Buffer[];

  constructor({ commands, keys, channels }: Selector) {
    this.commands = allowedBy(commands);
    this.hasGet = this.commands.has('get');
    this.hasSet = this.commands.has('set');
    this.hasAllKeys = keys.get('*') === READ_WRITE;
    this.hasAllChannels = channels.has('*');
    this.#keys = Array.from(keys, ([pattern, access]) => ({
      access,
      glob: bytesOf(pattern),
      prefix: PREFIX_PATTERN.test(pattern) ? bytesOf(pattern.slice(0, -1).replace(/\\([^])/g, '$1')) : undefined,
    }));
    this.#channels = Array.from(channels, bytesOf);
  }

  get allowsEverything(): boolean {
    if (!this.hasAllKeys || !this.hasAllChannels) return false;
    return [...COMMAND_IDS].every((id) => this.commands.has(id));
  }

  /**
   * True if a single key pattern matches the key and gives all of the needed access. Redis does not combine patterns
   * either.
   */
  hasKey(bytes: Uint8Array, start: number, length: number, need: number): boolean {
    for (const { access, glob, prefix } of this.#keys) {
      if ((access & need) !== need) continue;
      const isMatch =
        prefix === undefined
          ? grants(glob, bytes.subarray(start, start + length))
          : startsWith(bytes, start, length, prefix);
      if (isMatch) return true;
    }
    return false;
  }

  /** True if one pattern gives read access to every key that begins with `wanted`. */
  readsPrefix(wanted: Uint8Array): boolean {
    return this.#keys.some(
      ({ access, prefix }) =>
        (access & READ) !== 0 && prefix !== undefined && startsWith(wanted, 0, wanted.length, prefix),
    );
  }

  /**
   * `command` is the name of a command that publishes or subscribes. The pattern of PSUBSCRIBE must equal an allowed
   * pattern.
   */
  hasChannel(command: string, channel: Buffer): boolean {
    const isListed = this.#channels.some((pattern) =>
      command === 'psubscribe' ? pattern.equals(channel) : grants(pattern, channel),
    );
    if (isListed || !command.endsWith('subscribe')) return isListed;
    const isSentinelClient = this.commands.has('sentinel|get-master-addr-by-name');
    return isSentinelClient && SENTINEL_TOPIC.test(channel.toString('latin1', 0, 64));
  }
}

/** A pattern that takes too long to match gives no access. */
function grants(pattern: Uint8Array, name: Uint8Array): boolean {
  return new MatchBudget(MATCH_STEPS_MAX).tryMatch(pattern, name) === true;
}

function startsWith(bytes: Uint8Array, start: number, length: number, prefix: Buffer): boolean {
  if (length < prefix.length) return false;
  for (let i = 0; i < prefix.length; i++) if (bytes[start + i] !== prefix[i]) return false;
  return true;
}
