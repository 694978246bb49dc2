/** Decides whether a user may run a command. The decision depends only on the arguments, so it is made before the command starts. */
import type { CommandSpec } from '../command.js';
import { word } from '../commands/arguments.js';
import { isWord } from '../commands/data-arguments.js';
import { COMMAND_IDS, CONTAINERS } from './categories.js';
import { CompiledSelector } from './compiled-selector.js';
import { Denial } from './denial.js';
import type { ScriptRights } from './guard.js';
import { deniedKeyOf } from './key-needs.js';
import { READ, type Selector, WRITE } from './rules.js';

const NO_PREFIX = Buffer.alloc(0);
const WITH_CHANNELS = /^(s?publish|[ps]?subscribe)$/;

type SelectorJson = [commands: string[], keys: [string, number][], channels: string[]];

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
    const lists = selectors.map((one): SelectorJson => [
      one.commands,
      [...one.keys],
      [...one.channels],
    ]);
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
      if (closest === undefined || positionOf(denial, args) > positionOf(closest, args))
        closest = denial;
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

function hasFirstArgument(
  selector: CompiledSelector,
  id: string,
  args: readonly Buffer[],
): boolean {
  const first = args[1];
  if (first === undefined || first.length > 1024 || CONTAINERS.has(id)) return false;
  return selector.commands.has(`${id}|${first.toString('latin1').toLowerCase()}`);
}

/** Returns the index of the first BY or GET whose pattern names other keys, or -1. Which keys it names depends on the data. */
function findSortLookup(args: readonly Buffer[]): number {
  for (let i = 2; i + 1 < args.length; i++) {
    const option = args[i] as Buffer;
    if (isWord(option, 'by') || isWord(option, 'get')) {
      if ((args[i + 1] as Buffer).includes('*')) return i;
      i++;
    } else if (isWord(option, 'store')) i++;
    else if (isWord(option, 'limit')) i += 2;
  }
  return -1;
}

/** Returns the prefixes of a CLIENT TRACKING call with BCAST, whose invalidations name keys that the client has not read. */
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
