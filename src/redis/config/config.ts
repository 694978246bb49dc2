/**
 * The settings of CONFIG GET and CONFIG SET. Only a few can be changed. The others exist because clients query them,
 * and describe how this server behaves. The error texts are those of Redis.
 */

import { GIB, MIB } from '../../base/limits.js';
import { AMPLE_MEMORY, type MemorySize } from '../../base/memory-size.js';
import { OUTPUT_BYTES_MAX, UNREAD_BYTES_MAX, UNREAD_MS_MAX } from '../client/client-output.js';
import { ConsumerAttempts } from '../keyspace/consumer-attempts.js';
import { DEFAULT_SETTINGS, type KeyAccess } from '../keyspace/settings.js';
import { STEP_BYTES } from '../large-reads/large-read.js';
import { MatchBudget } from '../protocol/glob-pattern.js';
import { BULK_BYTES_MAX } from '../protocol/resp-reader.js';
import { EVENT_FLAGS_PROBLEM, eventFlagsText, parseEventFlags } from '../push/event-flags.js';
import { PUSH_LIMIT_DEFAULT, type PushLimit } from '../push/push-limit.js';
import { DATABASES } from '../rows/row-keys.js';
import { type CacheOptions, CacheSettings } from './cache-settings.js';
import { SENTINEL_NAME, SENTINEL_NAME_RULE } from './sentinel-name.js';
import { number, parseSize, type Setting } from './setting.js';

/**
 * The fsync policies. `always` syncs before each reply, `everysec` syncs once a second, and `no` leaves it to the
 * operating system.
 */
const APPEND_FSYNC = ['always', 'everysec', 'no'] as const;
export type AppendFsync = (typeof APPEND_FSYNC)[number];

const CLIENTS_MAX_DEFAULT = 10_000;
const CLIENTS_MAX_LIMIT = 1_000_000;
const SLOWLOG_LENGTH_LIMIT = 100_000;
const ACL_LOG_LENGTH_LIMIT = 10_000;

export interface GatewayConfigInput {
  /** The name under which Sentinel clients ask for the master. Default: mymaster. */
  readonly sentinelName?: string | undefined;
  /** The HOST:PORT that Sentinel clients are given for this gateway. Default: the address of its listener. */
  readonly announcedAddress?: string | undefined;
  readonly appendFsync?: AppendFsync;
  /** If empty, clients need not authenticate. */
  readonly password?: string;
  readonly clientsMax?: number;
  /** The number of clients that the operating system's limits allow. It caps `clientsMax`. */
  readonly clientsRoom?: number;
  /** Without a password only clients of this machine are let in. Default true. */
  readonly isProtected?: boolean;
  /** Seconds after which an idle client is closed; 0: never. */
  readonly timeoutSeconds?: number;
  /** The slow log threshold in microseconds. A negative value disables the log. */
  readonly slowlogMicroseconds?: number;
  /** The memory budget in bytes for the unread replies of all clients together. */
  readonly outputBytesMax?: number;
  /** The row bytes above which a read runs in steps. Tests lower it. Default: STEP_BYTES. */
  readonly stepBytes?: number;
  /** The memory of the process, from which several limits follow. Default: AMPLE_MEMORY. */
  readonly memory?: MemorySize | undefined;
  /** See KeyspaceSettings. The default always reports that memory is free. */
  readonly usedMemoryShare?: () => number;
  /** notify-keyspace-events, as `parseEventFlags` gives it. */
  readonly eventFlags?: number;
  /** Longest run of a script, milliseconds. */
  readonly scriptMsMax?: number | undefined;
  /** Without it there is no size limit, and CONFIG SET cannot set one. */
  readonly cache?: CacheOptions | undefined;
  /** Settings that cannot change, by name. */
  readonly fixed?: Readonly<Record<string, string>>;
}

const BUSY_MS = 5000;
const SCRIPT_MS_MAX = 20_000;

/** A new value of a setting. Null stands for the value with which the gateway has started. */
export type SettingChange = readonly [name: string, value: string | null];

export class GatewayConfig {
  appendFsync: AppendFsync;
  password: Buffer;
  sentinelName: string;
  readonly announcedAddress: string | undefined;
  clientsMax: number;
  readonly clientsRoom: number;
  timeoutSeconds: number;
  slowlogMicroseconds: number;
  slowlogLength = 128;
  aclLogLength = 128;
  bulkBytesMax: number = BULK_BYTES_MAX;
  streamNodeEntries: number = DEFAULT_SETTINGS.streamNodeEntries;
  /** Keys that are tracked for the caches of clients; 0: any number. */
  trackedKeysMax = 1_000_000;
  /** The script run time in milliseconds after which other clients get BUSY, or 0 for never. */
  busyMs: number = BUSY_MS;
  scriptMsMax: number;
  readonly #firstScriptMsMax: number;
  readonly outputBytesMax: number;
  readonly stepBytes: number;
  readonly memory: MemorySize;
  readonly usedMemoryShare: () => number;
  pushLimit: PushLimit = PUSH_LIMIT_DEFAULT;
  eventFlags: number;
  /** While there is no password, only clients of this machine are let in. */
  isProtected: boolean;
  /** DEBUG SET-ACTIVE-EXPIRE: expired keys are removed in the background. */
  isExpiryActive = true;
  readonly cache: CacheSettings;
  /** See KeyspaceSettings. The gateway sets it. */
  accessOf: (row: Uint8Array) => KeyAccess = DEFAULT_SETTINGS.accessOf;
  /** Called after something was set. */
  onChange: () => void = () => undefined;
  readonly consumerAttempts = new ConsumerAttempts();
  readonly #settings: ReadonlyMap<string, Setting>;
  readonly #initial: ReadonlyMap<string, string>;

  constructor(input: GatewayConfigInput = {}) {
    this.appendFsync = input.appendFsync ?? 'always';
    this.password = Buffer.from(input.password ?? '');
    this.sentinelName = input.sentinelName ?? 'mymaster';
    this.announcedAddress = input.announcedAddress;
    this.clientsRoom = input.clientsRoom ?? Infinity;
    this.clientsMax = Math.min(input.clientsMax ?? CLIENTS_MAX_DEFAULT, this.clientsRoom);
    this.timeoutSeconds = input.timeoutSeconds ?? 0;
    this.slowlogMicroseconds = input.slowlogMicroseconds ?? 10_000;
    this.scriptMsMax = input.scriptMsMax ?? SCRIPT_MS_MAX;
    this.#firstScriptMsMax = this.scriptMsMax;
    this.usedMemoryShare = input.usedMemoryShare ?? DEFAULT_SETTINGS.usedMemoryShare;
    this.memory = input.memory ?? AMPLE_MEMORY;
    const { heapBytes, totalBytes } = this.memory;
    this.outputBytesMax = input.outputBytesMax ?? Math.floor(Math.min(OUTPUT_BYTES_MAX, totalBytes / 4, heapBytes / 2));
    this.stepBytes = input.stepBytes ?? STEP_BYTES;
    this.eventFlags = input.eventFlags ?? 0;
    this.isProtected = input.isProtected ?? true;
    this.cache = new CacheSettings(input.cache);
    this.#settings = new Map([
      ...this.#changing(),
      number('stream-node-max-entries', 0, Number.MAX_SAFE_INTEGER, this, 'streamNodeEntries'),
      number('tracking-table-max-keys', 0, Number.MAX_SAFE_INTEGER, this, 'trackedKeysMax'),
      ...this.cache.entries(),
      ['nokv-sentinel-name', { get: () => this.sentinelName, set: (text) => this.#setSentinelName(text) }],
      ...tuningSettings(),
      ...fixedSettings(input.fixed ?? {}),
    ]);
    this.#initial = new Map(Array.from(this.#settings, ([name, { get }]) => [name, get()]));
  }

  /**
   * The time limit of a script in a worker thread, where the low default of a gateway inside a store is not needed. It
   * is 0 if scripts must stay in the gateway's thread: a client that lowers busy-reply-threshold expects BUSY and
   * SCRIPT KILL to work.
   */
  get workerScriptMsMax(): number {
    if (this.busyMs > 0 && this.busyMs < BUSY_MS) return 0;
    const isDefault = this.scriptMsMax === this.#firstScriptMsMax;
    return isDefault ? Math.max(SCRIPT_MS_MAX, this.scriptMsMax) : this.scriptMsMax;
  }

  /** Formats client-output-buffer-limit as Redis does: hard limit, soft limit and seconds for each class. */
  #outputLimit(): string {
    const normal = `${UNREAD_BYTES_MAX} ${this.outputBytesMax} ${UNREAD_MS_MAX / 1000}`;
    const { hardBytes, softBytes, softSeconds } = this.pushLimit;
    return `normal ${normal} slave 0 0 0 pubsub ${hardBytes} ${softBytes} ${softSeconds}`;
  }

  /** Only the class pubsub can change. Limits for replicas are accepted: there are none. */
  #setOutputLimit(text: string): string | undefined {
    const words = text.toLowerCase().split(' ');
    if (words.length % 4 !== 0) return 'Wrong number of arguments in buffer limit configuration.';
    let limit = this.pushLimit;
    for (let i = 0; i < words.length; i += 4) {
      const [name = '', ...numbers] = words.slice(i, i + 4);
      if (!['normal', 'slave', 'replica', 'pubsub'].includes(name)) {
        return 'Invalid client class specified in buffer limit configuration.';
      }
      const [hardBytes = -1, softBytes = -1, softSeconds = -1] = numbers.map(parseSize);
      if (Math.min(hardBytes, softBytes, softSeconds) < 0) {
        return 'Error in hard, soft or soft_seconds setting in buffer limit configuration.';
      }
      if (name === 'pubsub') limit = { hardBytes, softBytes, softSeconds };
      const isSame = this.#outputLimit().startsWith(`normal ${hardBytes} ${softBytes} ${softSeconds} `);
      if (name === 'normal' && !isSame) return "can't set the limits of the class normal";
    }
    this.pushLimit = limit;
    return undefined;
  }

  #setSentinelName(text: string): string | undefined {
    if (!SENTINEL_NAME.test(text)) return `argument must be ${SENTINEL_NAME_RULE}`;
    this.sentinelName = text;
    return undefined;
  }

  #setEventFlags(text: string): string | undefined {
    const flags = parseEventFlags(text);
    if (flags === undefined) return EVENT_FLAGS_PROBLEM;
    this.eventFlags = flags;
    return undefined;
  }

  /** Returns the names and values of the settings whose name matches one of the patterns. */
  matching(patterns: readonly Buffer[]): [name: string, value: string][] {
    const lower = patterns.map((pattern) => Buffer.from(pattern.toString('latin1').toLowerCase()));
    const found: [string, string][] = [];
    const budget = new MatchBudget();
    for (const [name, setting] of this.#settings) {
      const bytes = Buffer.from(name);
      // Monitoring tools record the reply to CONFIG GET *, so the password is returned only when it is asked for by
      // name.
      const isSecret = name === 'requirepass' && this.password.length > 0;
      const matches = (pattern: Buffer): boolean => (isSecret ? pattern.equals(bytes) : budget.matches(pattern, bytes));
      if (lower.some(matches)) found.push([name, setting.get()]);
    }
    return found;
  }

  isMutable(name: string): boolean {
    return this.#settings.get(name)?.set !== undefined;
  }

  /** Sets all or none. Returns the text of an error, without its code. */
  setAll(changes: readonly SettingChange[]): string | undefined {
    const pairs = changes.map(([name, value]) => [name, value ?? this.#initial.get(name) ?? ''] as const);
    const names = new Set<string>();
    for (const [name, value] of pairs) {
      const problem = this.#problemOf(name, value, names);
      if (problem !== undefined) return problem;
    }
    const undo: (() => void)[] = [];
    for (const [name, value] of pairs) {
      const setting = this.#settings.get(name);
      const before = setting?.get() ?? '';
      const problem = setting?.set?.(value);
      if (problem !== undefined) {
        for (const step of undo.reverse()) step();
        return failed(name, problem);
      }
      undo.push(() => setting?.set?.(before));
    }
    this.onChange();
    return undefined;
  }

  #problemOf(name: string, value: string, names: Set<string>): string | undefined {
    const setting = this.#settings.get(name);
    if (setting === undefined) {
      return `Unknown option or number of arguments for CONFIG SET - '${name}'`;
    }
    if (names.has(name)) return failed(name, 'duplicate parameter');
    names.add(name);
    // An immutable setting may be set to its current value.
    if (setting.set === undefined && setting.get() !== value) {
      const hint = setting.hint === undefined ? '' : `: ${setting.hint}`;
      return failed(name, `can't set immutable config${hint}`);
    }
    return undefined;
  }

  #clientsSetting(): Setting {
    const [, setting] = number('maxclients', 1, CLIENTS_MAX_LIMIT, this, 'clientsMax');
    const set = (text: string): string | undefined => {
      const before = this.clientsMax;
      const problem = setting.set?.(text);
      if (problem !== undefined || this.clientsMax <= this.clientsRoom) return problem;
      this.clientsMax = before;
      return `The operating system is not able to handle the specified number of clients, try with ${this.clientsRoom}`;
    };
    return { get: setting.get, set };
  }

  #changing(): [string, Setting][] {
    return [
      [
        'appendfsync',
        {
          get: () => this.appendFsync,
          set: (text) => {
            const chosen = APPEND_FSYNC.find((one) => one === text.toLowerCase());
            if (chosen === undefined) {
              return 'argument(s) must be one of the following: everysec, always, no';
            }
            this.appendFsync = chosen;
            return undefined;
          },
        },
      ],
      [
        'requirepass',
        {
          get: () => this.password.toString(),
          set: (text) => {
            this.password = Buffer.from(text);
            return undefined;
          },
        },
      ],
      [
        'protected-mode',
        {
          get: () => (this.isProtected ? 'yes' : 'no'),
          set: (text) => {
            const word = text.toLowerCase();
            if (word !== 'yes' && word !== 'no') return "argument must be 'yes' or 'no'";
            this.isProtected = word === 'yes';
            return undefined;
          },
        },
      ],
      ['client-output-buffer-limit', { get: () => this.#outputLimit(), set: (text) => this.#setOutputLimit(text) }],
      [
        'notify-keyspace-events',
        { get: () => eventFlagsText(this.eventFlags), set: (text) => this.#setEventFlags(text) },
      ],
      ['maxclients', this.#clientsSetting()],
      number('timeout', 0, 2 ** 31 - 1, this, 'timeoutSeconds'),
      number('slowlog-log-slower-than', -1, 2 ** 53 - 1, this, 'slowlogMicroseconds'),
      number('slowlog-max-len', 0, SLOWLOG_LENGTH_LIMIT, this, 'slowlogLength'),
      number('acllog-max-len', 0, ACL_LOG_LENGTH_LIMIT, this, 'aclLogLength'),
      number('proto-max-bulk-len', MIB, BULK_BYTES_MAX, this, 'bulkBytesMax'),
      number('busy-reply-threshold', 0, 2 ** 53 - 1, this, 'busyMs'),
      number('lua-time-limit', 0, 2 ** 53 - 1, this, 'busyMs'),
      number('nokv-script-time-limit', 1, 2 ** 31 - 1, this, 'scriptMsMax'),
    ];
  }
}

function failed(name: string, why: string): string {
  return `CONFIG SET failed (possibly related to argument '${name}') - ${why}`;
}

/** Immutable settings that describe this server in the terms of redis.conf. */
const FIXED: Readonly<Record<string, string>> = {
  save: '',
  'acl-pubsub-default': 'resetchannels',
  appendonly: 'yes',
  'aof-use-rdb-preamble': 'no',
  databases: String(DATABASES),
  'tcp-keepalive': '60',
  'tcp-backlog': '511',
  'cluster-enabled': 'no',
  'client-query-buffer-limit': GIB.toString(),
  'io-threads': '1',
  hz: '10',
  'rename-command': '',
  'lazyfree-lazy-user-flush': 'no',
};

function fixedSettings(given: Readonly<Record<string, string>>): [string, Setting][] {
  return Object.entries({ ...FIXED, ...given }).map(([name, value]) => [name, { get: () => value }]);
}

/**
 * Settings that tune the memory encodings of Redis, with their defaults. Applications set them, so they are stored, but
 * they have no effect.
 */
const TUNING: Readonly<Record<string, number>> = {
  'hash-max-listpack-entries': 512,
  'hash-max-listpack-value': 64,
  'hll-sparse-max-bytes': 3000,
  'list-compress-depth': 0,
  'list-max-listpack-size': -2,
  'set-max-intset-entries': 512,
  'stream-node-max-bytes': 4096,
  'set-max-listpack-entries': 128,
  'set-max-listpack-value': 64,
  'zset-max-listpack-entries': 128,
  'zset-max-listpack-value': 64,
};

function tuningSettings(): [string, Setting][] {
  return Object.entries(TUNING).flatMap(([name, value]) => {
    const min = value < 0 ? Number.MIN_SAFE_INTEGER : 0;
    const [, setting] = number(name, min, Number.MAX_SAFE_INTEGER, { value }, 'value');
    const names = new Set([name, name.replace(/^(hash|list|zset)-max-listpack/, '$1-max-ziplist')]);
    return Array.from(names, (one): [string, Setting] => [one, setting]);
  });
}
