/** A selector in the form in which commands are checked against it. */
import { MatchBudget } from '../protocol/glob-pattern.js';
import { COMMAND_IDS } from './categories.js';
import type { KeyRights, SpecCache } from './key-needs.js';
import { allowedBy, READ, READ_WRITE, type Selector } from './rules.js';

/** The channels and patterns to which Sentinel clients subscribe. They carry only what the Sentinel queries also tell. */
const SENTINEL_TOPIC =
  /^(\+?switch-master|(\+|-|\[-\+\])[so]down|\+(slave|sentinel|(slave|replica)-reconf-done))$/;
/** Matches a pattern that consists of literal bytes and a final star. */
const PREFIX_PATTERN = /^(?:[^*?[\\]|\\[^])*\*$/;
/** The budget of one match. A command may name many keys, and an earlier match must not affect the result. */
const MATCH_STEPS_MAX = 2 ** 16;

interface KeyPattern {
  readonly access: number;
  readonly glob: Buffer;
  /** Set if the pattern matches exactly the keys with this prefix, which is checked without allocating. */
  readonly prefix: Buffer | undefined;
}

const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');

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
      prefix: PREFIX_PATTERN.test(pattern)
        ? bytesOf(pattern.slice(0, -1).replace(/\\([^])/g, '$1'))
        : undefined,
    }));
    this.#channels = Array.from(channels, bytesOf);
  }

  get allowsEverything(): boolean {
    if (!this.hasAllKeys || !this.hasAllChannels) return false;
    return [...COMMAND_IDS].every((id) => this.commands.has(id));
  }

  /** True if a single key pattern matches the key and gives all of the needed access. Redis does not combine patterns either. */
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
        (access & READ) !== 0 &&
        prefix !== undefined &&
        startsWith(wanted, 0, wanted.length, prefix),
    );
  }

  /** `command` is the name of a command that publishes or subscribes. The pattern of PSUBSCRIBE must equal an allowed pattern. */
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
