/**
 * `nokv redis`: a store, the gateway on it, and listeners in front. Owns all of them: they open in this order, and close in the
 * reverse one.
 */
import type {
  Connection,
  ConnectionHandler,
  ListenAddress,
  Listener,
  Net,
  TlsMaterial,
} from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { decodeText } from '../../base/text.js';
import { readInputFile } from '../../env/input-file.js';
import { createNodeEnv } from '../../env/node-env.js';
import {
  availableMemory,
  descriptorLimit,
  memoryFigures,
  platformFacts,
  processorFigures,
  usedMemoryShare,
} from '../../env/process-facts.js';
import type { ServerFacts } from '../../redis/session/client.js';
import { SCRIPT_TOOLS } from '../../env/script-tools.js';
import { OUTPUT_BYTES_MAX } from '../../redis/session/client-output.js';
import {
  type Compatibility,
  commandTable,
  compatibility,
} from '../../redis/commands/all-commands.js';
import { DATA_COMMANDS } from '../../redis/commands/data-commands.js';
import { type AppendFsync, GatewayConfig } from '../../redis/config.js';
import { Gateway } from '../../redis/gateway.js';
import { parseEventFlags } from '../../redis/push/event-flags.js';
import type { ClusterPlace } from '../../client/connect-to.js';
import type { HeldCredentials } from '../../metrics/http-access.js';
import type { MetricsServer } from '../../metrics/metrics-server.js';
import { mustHaveRoom } from '../../api/open-workdir.js';
import { openClusterStore, openDatabaseStore, optionsOf, type RedisStore } from './redis-store.js';

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

export interface RedisNodeOptions {
  /** Of a database; or `cluster`. */
  readonly workdir: string | undefined;
  readonly cluster?: ClusterPlace | undefined;
  /** TOML file with options of the database. */
  readonly optionsFile?: string | undefined;
  /** Without TLS; port 0: any free one. Absent: none. */
  readonly address?: HostPort | undefined;
  readonly unixSocket?: string | undefined;
  /** Beside or instead of `address`. Files in PEM. */
  readonly tls?: (HostPort & TlsFiles) | undefined;
  readonly metrics?: HostPort | undefined;
  /** Empty or absent: nobody is asked. */
  readonly password?: string | undefined;
  readonly appendFsync: AppendFsync;
  readonly clientsMax: number;
  /** Without a password only clients of this machine are let in. */
  readonly isProtected: boolean;
  readonly timeoutSeconds: number;
  readonly slowlogMicroseconds: number;
  /** The letters of notify-keyspace-events. */
  readonly keyspaceEvents?: string | undefined;
  /** Longest run of a script, milliseconds. */
  readonly scriptMsMax?: number;
  readonly nokvVersion: string;
  /** Begin a database also in a directory that holds other files. */
  readonly amongFiles: boolean;
}

export interface TlsFiles {
  readonly certFile: string;
  readonly keyFile: string;
  /** With it, clients need a certificate that it signed. */
  readonly caFile?: string | undefined;
}

/** Of the files that the process may open, half are kept for the database, but not more or less than this. */
const DESCRIPTORS_OWN_MAX = 256;
const DESCRIPTORS_OWN_MIN = 64;
/** How long clients get at the end to take their replies, milliseconds. */
const GRACE_MS = 3000;

/** Opens and listens. @throws what opening throws; IoError for an address; NokvError NOKV_NOT_FOUND for a file of TLS */
export async function startRedisNode(options: RedisNodeOptions): Promise<RedisNode> {
  // Before a workdir is made.
  eventFlagsOf(options);
  const env = createNodeEnv({ logLevel: 'warn' });
  const tls = options.tls === undefined ? undefined : readTls(env.fs, options.tls);
  const store = await openStoreOf(env, options, tls);
  const node = new RedisNode(options, env, store);
  try {
    await node.start(env.net as Net, tls);
  } catch (error) {
    await node.stop();
    throw error;
  }
  return node;
}

/** @throws NokvError NOKV_INVALID for an unknown letter */
function eventFlagsOf({ keyspaceEvents = '' }: RedisNodeOptions): number {
  const flags = parseEventFlags(keyspaceEvents);
  if (flags !== undefined) return flags;
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot serve: "${keyspaceEvents}" names no keyspace events`,
    {
      hint: 'Give --notify-keyspace-events letters of Ag$lshzxeKEtmdn, such as Ex or KEA',
    },
  );
}

async function openStoreOf(
  env: ReturnType<typeof createNodeEnv>,
  options: RedisNodeOptions,
  tls: TlsMaterial | undefined,
): Promise<RedisStore> {
  const { workdir, cluster, amongFiles } = options;
  if (cluster !== undefined) return openClusterStore(env, cluster);
  if (workdir === undefined) throw new TypeError('redis node: neither a workdir nor a cluster');
  const given = await optionsOf(options.optionsFile);
  // A workdir that is not there is not made for a server that could not listen.
  if (env.fs.stat(workdir) === undefined) await tryListening(env.net as Net, options, tls);
  if (!amongFiles) mustHaveRoom(env.fs, workdir);
  return openDatabaseStore(env, workdir, given);
}

/** Listens, and no more. @throws as listening for good does */
async function tryListening(
  net: Net,
  { address, unixSocket, tls, metrics }: RedisNodeOptions,
  material: TlsMaterial | undefined,
): Promise<void> {
  const listeners: Listener[] = [];
  const listen = async (where: ListenAddress, secret?: TlsMaterial): Promise<void> => {
    listeners.push(await net.listen(where, secret, turnedAway));
  };
  try {
    if (address !== undefined) await listen(address);
    if (unixSocket !== undefined) await listen({ path: unixSocket });
    if (tls !== undefined) await listen({ host: tls.host, port: tls.port }, material);
    if (metrics !== undefined) await listen(metrics);
  } finally {
    await Promise.all(listeners.map((listener) => listener.close()));
  }
}

/** Of a client that is too early. */
function turnedAway(connection: Connection): ConnectionHandler {
  connection.destroy();
  const nothing = (): void => undefined;
  return { onData: nothing, onDrain: nothing, onEnd: nothing, onClose: nothing };
}

/** The command matrix of `nokv redis compat`. */
export function redisCompatibility(): Compatibility[] {
  return compatibility(commandTable(DATA_COMMANDS));
}

export class RedisNode {
  readonly #options: RedisNodeOptions;
  readonly #env: ReturnType<typeof createNodeEnv>;
  readonly #store: RedisStore;
  readonly #listeners: Listener[];
  #plain: Listener | undefined;
  #secure: Listener | undefined;
  #gateway: Gateway | undefined;
  #metrics: MetricsServer | undefined;
  #stopping: Promise<void> | undefined;
  #onShutdown: () => void;
  /** SHUTDOWN was called by a client. */
  readonly shutdownAsked: Promise<void>;

  /** Use `startRedisNode`. */
  constructor(options: RedisNodeOptions, env: ReturnType<typeof createNodeEnv>, store: RedisStore) {
    this.#options = options;
    this.#env = env;
    this.#store = store;
    this.#listeners = [];
    this.#plain = undefined;
    this.#secure = undefined;
    this.#gateway = undefined;
    this.#metrics = undefined;
    this.#stopping = undefined;
    this.#onShutdown = () => undefined;
    this.shutdownAsked = new Promise((resolve) => {
      this.#onShutdown = resolve;
    });
  }

  async start(net: Net, tls: TlsMaterial | undefined): Promise<void> {
    const { address, unixSocket, tls: secure, metrics } = this.#options;
    const gateway = this.#createGateway();
    this.#gateway = gateway;
    this.#warnOfLimit(gateway.config.clientsMax);
    const listen = async (where: ListenAddress, material?: TlsMaterial): Promise<Listener> => {
      const isKnown = material?.ca !== undefined;
      const listener = await net.listen(where, material, (connection) =>
        gateway.accept(connection, isKnown),
      );
      this.#listeners.push(listener);
      return listener;
    };
    if (address !== undefined) this.#plain = await listen(address);
    if (unixSocket !== undefined) await listen({ path: unixSocket });
    if (secure !== undefined) {
      this.#secure = await listen({ host: secure.host, port: secure.port }, tls);
    }
    if (metrics !== undefined) {
      // HTTP is loaded for those who ask for it.
      const { startMetricsServer } = await import('../../metrics/metrics-server.js');
      const source = { stats: () => this.stats(), credentials: () => this.#credentials() };
      this.#metrics = await startMetricsServer(source, metrics);
    }
    gateway.start();
  }

  /** The password that clients must give now; CONFIG SET can change it. Empty if there is none. */
  get password(): string {
    return this.#gateway?.config.password.toString() ?? '';
  }

  #credentials(): HeldCredentials {
    const { cluster, tls } = this.#options;
    const hasClusterKey = cluster?.['tls-key'] !== undefined;
    return { password: this.password, hasClusterKey, hasServerKey: tls !== undefined };
  }

  #warnOfLimit(clientsMax: number): void {
    const asked = this.#options.clientsMax;
    if (clientsMax < asked) this.#env.log.write('warn', 'redis_maxclients', { asked, clientsMax });
  }

  #createGateway(): Gateway {
    const options = this.#options;
    return new Gateway({
      backend: this.#store.backend,
      commands: DATA_COMMANDS,
      scriptTools: SCRIPT_TOOLS,
      clock: this.#env.clock,
      random: this.#env.random,
      log: this.#env.log,
      config: new GatewayConfig({
        appendFsync: options.appendFsync,
        ...(options.password === undefined ? {} : { password: options.password }),
        clientsMax: options.clientsMax,
        clientsRoom: clientsRoom(descriptorLimit()),
        isProtected: options.isProtected,
        scriptMsMax: options.scriptMsMax,
        timeoutSeconds: options.timeoutSeconds,
        slowlogMicroseconds: options.slowlogMicroseconds,
        eventFlags: eventFlagsOf(options),
        outputBytesMax: Math.min(OUTPUT_BYTES_MAX, Math.floor(availableMemory() / 4)),
        usedMemoryShare,
        fixed: {
          dir: options.workdir ?? '',
          dbfilename: '',
          bind: options.address?.host ?? '',
          port: String(options.address?.port ?? 0),
          'tls-port': String(options.tls?.port ?? 0),
          unixsocket: options.unixSocket ?? '',
        },
      }),
      facts: this.#facts(),
      onShutdown: () => this.#onShutdown(),
    });
  }

  #facts(): ServerFacts {
    const port = (): number => this.#plain?.port ?? 0;
    return {
      nokvVersion: this.#options.nokvVersion,
      pid: this.#env.host.pid,
      bootId: this.#env.host.bootId,
      get port() {
        return port();
      },
      workdir: this.#options.workdir ?? '',
      ...platformFacts(),
      process: () => ({ ...memoryFigures(), ...processorFigures() }),
      store: () => this.#store.figures(),
    };
  }

  /** Where clients connect, as "127.0.0.1:6380", or the path of a socket. */
  get addresses(): readonly string[] {
    return this.#listeners.map(({ address }) => address);
  }

  /** Without TLS; 0 when there is none. */
  get port(): number {
    return this.#plain?.port ?? 0;
  }

  /** With TLS; 0 when there is none. */
  get tlsPort(): number {
    return this.#secure?.port ?? 0;
  }

  get metricsUrl(): string | undefined {
    return this.#metrics?.url;
  }

  /** Live keys; of a large cluster about. */
  keyCount(): Promise<number> {
    return this.#store.keyCount();
  }

  /** The stats of the database, if there is one, and `redis` for the gateway. */
  stats(): object {
    return { ...this.#store.stats(), redis: this.#gateway?.stats() };
  }

  /** Commands that were executed. */
  get commands(): number {
    return this.#gateway?.counters.commands ?? 0;
  }

  /** Answers what was received, ends every client, makes everything durable and closes. Bounded in time. Idempotent. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    await Promise.all(this.#listeners.map((listener) => listener.close()));
    await this.#gateway?.close(GRACE_MS);
    await this.#metrics?.close();
    await this.#store.close();
  }
}

/** Clients beside which the database still has the files that it needs. */
function clientsRoom(descriptors: number): number {
  const own = Math.min(DESCRIPTORS_OWN_MAX, Math.max(DESCRIPTORS_OWN_MIN, descriptors / 2));
  return Math.max(1, Math.floor(descriptors - own));
}

type Files = ReturnType<typeof createNodeEnv>['fs'];

function readTls(fs: Files, { certFile, keyFile, caFile }: TlsFiles): TlsMaterial {
  return {
    cert: readPem(fs, certFile),
    key: readPem(fs, keyFile),
    ...(caFile === undefined ? {} : { ca: readPem(fs, caFile) }),
  };
}

function readPem(fs: Files, path: string): Uint8Array {
  if (fs.stat(path) === undefined) {
    throw new NokvError('NOKV_NOT_FOUND', `Cannot listen with TLS: there is no ${path}`, {
      details: { path },
      hint: 'Give PEM files with --tls-cert and --tls-key',
    });
  }
  if (fs.stat(path)?.isDirectory === true) {
    throw new NokvError('NOKV_INVALID', `Cannot listen with TLS: ${path} is a directory`, {
      details: { path },
      hint: 'Give PEM files with --tls-cert and --tls-key',
    });
  }
  return new TextEncoder().encode(decodeText(readInputFile(fs, path), path, true));
}
