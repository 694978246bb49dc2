/**
 * The process behind `nokv redis`: a backend (an embedded database or a cluster client), the Redis gateway on top of
 * it, and the listeners. They open in this order and close in the reverse order.
 */

import type {
  CallerCheck,
  Connection,
  ConnectionHandler,
  Env,
  Fs,
  ListenAddress,
  Listener,
  Log,
  LogLevel,
  Net,
  TlsMaterial,
} from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { HeldConnection } from '../../base/held-connection.js';
import { loadTls } from '../../cluster/config/tls-files.js';
import { tlsStats } from '../../cluster/config/tls-stats.js';
import { addressOf, isWildcard } from '../../cluster/rpc/address.js';
import { openAuditFile } from '../../env/audit-file.js';
import { readPemFile } from '../../env/input-file.js';
import type { HeldCredentials } from '../../env/metrics/http-access.js';
import type { GateRequest, MetricsServer } from '../../env/metrics/metrics-server.js';
import { clientsRoom } from '../../env/net/descriptor-budget.js';
import { createNodeEnv } from '../../env/node-env.js';
import { memoryMetrics, platformFacts, processorMetrics, usedMemoryShare } from '../../env/process-facts.js';
import { SCRIPT_TOOLS } from '../../env/script-tools.js';
import { mustHaveRoom } from '../../library/embedded/open-workdir.js';
import { type Compatibility, commandTable, compatibility } from '../../redis/all-commands.js';
import type { ServerFacts } from '../../redis/client.js';
import { DATA_COMMANDS } from '../../redis/commands/data-commands.js';
import { type AppendFsync, GatewayConfig } from '../../redis/config/config.js';
import { SENTINEL_NAME, SENTINEL_NAME_RULE } from '../../redis/config/sentinel-name.js';
import { Gateway } from '../../redis/gateway.js';
import type { Transport } from '../../redis/group/access-class.js';
import { parseEventFlags } from '../../redis/push/event-flags.js';
import { type CacheFlags, cacheOptionsOf } from './cache-options.js';
import {
  type BackupSettings,
  type ClusterPlace,
  openClusterStore,
  openDatabaseStore,
  optionsOf,
  type RedisStore,
} from './redis-store.js';

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

export interface RedisNodeOptions {
  /** The directory of an embedded database. Set either this or `cluster`. */
  readonly workdir: string | undefined;
  readonly cluster?: ClusterPlace | undefined;
  /** A TOML file with the options of the embedded database. */
  readonly optionsFile?: string | undefined;
  /** If set, the embedded database writes a change log to this backup target. */
  readonly backup?: BackupSettings | undefined;
  /** The plain TCP listener, if there is one. Port 0 picks a free port. */
  readonly address?: HostPort | undefined;
  readonly unixSocket?: string | undefined;
  /** The TLS listener, which may exist beside the plain one. The files are in PEM format. */
  readonly tls?: (HostPort & (TlsFiles | SharedTls)) | undefined;
  readonly metrics?: HostPort | undefined;
  /** If empty or absent, clients need no password. */
  readonly password?: string | undefined;
  /** Each connection waits for this check before its first command is read. Default: none. */
  readonly checkCaller?: CallerCheck | undefined;
  /** The audit log, or the path of its file. Default: the log of the process, from the first user on. */
  readonly auditLog?: Log | string | undefined;
  readonly appendFsync: AppendFsync;
  readonly clientsMax: number;
  /** The number of clients for which there are file descriptors. Default: all that the process has for clients. */
  readonly clientsRoom?: number;
  /** Redis' protected mode: without a password, only local clients are accepted. */
  readonly isProtected: boolean;
  readonly timeoutSeconds: number;
  readonly slowlogMicroseconds: number;
  /** The value of Redis' notify-keyspace-events setting. */
  readonly keyspaceEvents?: string | undefined;
  readonly cache?: CacheFlags | undefined;
  /** See GatewayConfigInput. */
  readonly sentinelName?: string | undefined;
  readonly announcedAddress?: string | undefined;
  /** The time limit of a script, in milliseconds. */
  readonly scriptMsMax?: number;
  readonly nokvVersion: string;
  /** Allows creating the database in a directory that holds other files. */
  readonly amongFiles: boolean;
  /** Default 'warn'. */
  readonly logLevel?: LogLevel | undefined;
  /** The log of the store in which the gateway runs. Default: standard error, at `logLevel`. */
  readonly log?: Log | undefined;
}

export interface TlsFiles {
  readonly certFile: string;
  readonly keyFile: string;
  /** If set, clients must present a certificate that this authority has signed. */
  readonly caFile?: string | undefined;
}

/** The TLS texts of the store that runs this gateway. */
export interface SharedTls {
  readonly material: TlsMaterial;
  /** If false, a client certificate does not replace the password in protected mode. */
  readonly isCertificateEnough: boolean;
}

/** How long clients may take to read their last replies at shutdown. */
const GRACE_MS = 3000;

/**
 * Opens the backend and starts listening.
 * @throws the backend's error; IoError if an address is in use; NokvError NOKV_NOT_FOUND for a missing TLS file
 */
export async function startRedisNode(options: RedisNodeOptions): Promise<RedisNode> {
  // Validate the flags before a workdir is created.
  eventFlagsOf(options);
  cacheOptionsOf(options.cache ?? {});
  checkSentinelOptions(options);
  const env = createNodeEnv({ logLevel: options.logLevel ?? 'warn', ...(options.log && { log: options.log }) });
  const tls = options.tls && materialOf(env, options.tls);
  const { auditLog } = options;
  const audit = typeof auditLog === 'string' ? openAuditFile(auditLog, env.log) : auditLog;
  const store = await openStoreOf(env, options, tls);
  const node = new RedisNode(options, env, store);
  try {
    await node.start(env.net as Net, tls, audit);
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
  throw new NokvError('NOKV_INVALID', `Cannot serve: "${keyspaceEvents}" is not a valid list of keyspace events`, {
    hint: 'Give --notify-keyspace-events letters of Ag$lshzxeKEtmdn, such as Ex or KEA',
  });
}

/** @throws NokvError NOKV_INVALID */
function checkSentinelOptions({ sentinelName: name, announcedAddress }: RedisNodeOptions): void {
  if (name !== undefined && !SENTINEL_NAME.test(name)) {
    throw new NokvError('NOKV_INVALID', `Cannot use "${name}" as the name of a master`, {
      hint: `Give --sentinel-name ${SENTINEL_NAME_RULE}`,
    });
  }
  if (announcedAddress === undefined) return;
  addressOf(announcedAddress);
  if (!isWildcard(announcedAddress)) return;
  const message = `Cannot announce ${announcedAddress}: clients cannot connect to it`;
  throw new NokvError('NOKV_INVALID', message, {
    hint: 'Give the name or an address of this machine',
  });
}

async function openStoreOf(env: Env, options: RedisNodeOptions, tls: TlsMaterial | undefined): Promise<RedisStore> {
  const { workdir, cluster, amongFiles } = options;
  if (cluster !== undefined) return openClusterStore(env, cluster);
  if (workdir === undefined) throw new TypeError('redis node: neither a workdir nor a cluster');
  const given = await optionsOf(options.optionsFile);
  // Check the addresses first, so that a server that cannot listen leaves no new workdir behind.
  if (env.fs.stat(workdir) === undefined) await tryListening(env.net as Net, options, tls);
  if (!amongFiles) mustHaveRoom(env.fs, workdir);
  return openDatabaseStore(env, workdir, given, options.backup);
}

/** Binds all addresses and releases them again. @throws IoError if an address is unavailable */
async function tryListening(
  net: Net,
  { address, unixSocket, tls, metrics }: RedisNodeOptions,
  material: TlsMaterial | undefined,
): Promise<void> {
  const listeners: Listener[] = [];
  const listen = async (where: ListenAddress, secret?: TlsMaterial): Promise<void> => {
    listeners.push(await net.listen(where, secret, rejectConnection));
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

/** Closes the connection of a client that connects during that check. */
function rejectConnection(connection: Connection): ConnectionHandler {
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
  readonly #env: Env;
  readonly #store: RedisStore;
  readonly #listeners: Listener[] = [];
  #plain: Listener | undefined = undefined;
  #secure: Listener | undefined = undefined;
  #tls: TlsMaterial | undefined = undefined;
  #gateway: Gateway | undefined = undefined;
  #metrics: MetricsServer | undefined = undefined;
  #stopping: Promise<void> | undefined = undefined;
  readonly #shutdown = Promise.withResolvers<void>();
  /** Resolves when a client has sent SHUTDOWN. */
  readonly shutdownRequested = this.#shutdown.promise;

  /** Use `startRedisNode`. */
  constructor(options: RedisNodeOptions, env: Env, store: RedisStore) {
    this.#options = options;
    this.#env = env;
    this.#store = store;
  }

  async start(net: Net, tls: TlsMaterial | undefined, auditLog?: Log): Promise<void> {
    const { address, unixSocket, tls: secure, metrics, checkCaller } = this.#options;
    this.#tls = tls;
    const isEnough = secure === undefined || !('material' in secure) || secure.isCertificateEnough;
    const gateway = this.#createGateway(auditLog);
    this.#gateway = gateway;
    this.#store.configure?.(gateway.config);
    this.#warnOfLimit(gateway.config.clientsMax);
    const listen = async (where: ListenAddress, material?: TlsMaterial): Promise<Listener> => {
      const isKnown = isEnough && material?.ca !== undefined;
      const listener = await net.listen(where, material, (connection) => {
        if (checkCaller === undefined) return gateway.accept(connection, isKnown);
        return new HeldConnection(connection, checkCaller(connection), (refusal) =>
          refusal === undefined ? gateway.accept(connection, isKnown) : gateway.deny(connection, refusal),
        );
      });
      this.#listeners.push(listener);
      return listener;
    };
    if (address !== undefined) this.#plain = await listen(address);
    if (unixSocket !== undefined) await listen({ path: unixSocket });
    if (secure !== undefined) {
      this.#secure = await listen({ host: secure.host, port: secure.port }, tls);
    }
    if (metrics !== undefined) {
      // The HTTP module is loaded only if it is needed, to keep the start fast.
      const { startMetricsServer } = await import('../../env/metrics/metrics-server.js');
      const source = {
        stats: () => this.stats(),
        credentials: () => this.#credentials(),
        mayReadKeys: (request: GateRequest) => this.#mayReadKeys(gateway, request),
      };
      this.#metrics = await startMetricsServer(source, metrics);
    }
    gateway.start();
    gateway.loadLuaSoon();
  }

  /** The password that clients must give now; CONFIG SET can change it. Empty if there is none. */
  get password(): string {
    return this.#gateway?.config.password.toString() ?? '';
  }

  /** True if clients need no login. */
  get isOpen(): boolean {
    return this.#gateway?.acl.isOpen === true;
  }

  #credentials(): HeldCredentials {
    const { tls } = this.#options;
    // The heap holds the passwords of users. Like a key, they must not go to a caller that knows only the default
    // user's password.
    const hasClusterKey = this.#store.tls?.key !== undefined || this.#gateway?.acl.hasUsers === true;
    return { password: this.password, hasClusterKey, hasServerKey: tls !== undefined };
  }

  async #mayReadKeys({ acl }: Gateway, { address, authorization }: GateRequest): Promise<boolean> {
    // The metrics port cannot check a client certificate, which may be all that protects the keys.
    const { address: plain, unixSocket } = this.#options;
    if (acl.isOpen && this.#tls?.ca !== undefined && (plain ?? unixSocket) === undefined) return false;
    const { basicCredentialsOf } = await import('../../env/metrics/http-access.js');
    return acl.mayReadAllKeys(address.replace(/^(.*:.*)(:\d+)$/, '[$1]$2'), basicCredentialsOf(authorization));
  }

  #warnOfLimit(clientsMax: number): void {
    const asked = this.#options.clientsMax;
    if (clientsMax < asked) this.#env.log.write('warn', 'redis_maxclients', { asked, clientsMax });
  }

  #createGateway(auditLog: Log | undefined): Gateway {
    const options = this.#options;
    const { group, defaultNeedsPassword } = this.#store;
    return new Gateway({
      backend: this.#store.backend,
      group: group && {
        ...group,
        listener: () => (this.#plain ?? this.#secure)?.address,
        transportOf: (address) => this.#transportOf(address),
      },
      users: { store: this.#store.users, hashes: this.#env.hashes, auditLog, defaultNeedsPassword },
      commands: DATA_COMMANDS,
      scriptTools: SCRIPT_TOOLS,
      clock: this.#env.clock,
      random: this.#env.random,
      log: this.#env.log,
      config: new GatewayConfig({
        appendFsync: options.appendFsync,
        ...(options.password === undefined ? {} : { password: options.password }),
        clientsMax: options.clientsMax,
        clientsRoom: options.clientsRoom ?? clientsRoom(),
        isProtected: options.isProtected,
        scriptMsMax: options.scriptMsMax,
        sentinelName: options.sentinelName,
        announcedAddress: options.announcedAddress?.trim(),
        timeoutSeconds: options.timeoutSeconds,
        slowlogMicroseconds: options.slowlogMicroseconds,
        eventFlags: eventFlagsOf(options),
        cache: cacheOptionsOf(options.cache ?? {}),
        memory: this.#env.host.memory,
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
      onShutdown: () => this.#shutdown.resolve(),
    });
  }

  /**
   * An announced port that is neither of the two is mapped to one of them. It counts as the plain one, if there is one.
   */
  #transportOf(address: string): Transport {
    const isSecure = this.#plain === undefined || address.endsWith(`:${this.#secure?.port}`);
    if (this.#tls === undefined || !isSecure) return 'tcp';
    return this.#tls.ca === undefined ? 'tls' : 'mtls';
  }

  #facts(): ServerFacts {
    const port = (): number => this.#plain?.port ?? 0;
    return {
      nokvVersion: this.#options.nokvVersion,
      pid: this.#env.host.pid,
      get port() {
        return port();
      },
      workdir: this.#options.workdir ?? '',
      ...platformFacts(),
      process: () => ({ ...memoryMetrics(), ...processorMetrics() }),
      store: () => this.#store.figures(),
    };
  }

  /** The listening addresses, each like "127.0.0.1:6380" or the path of a Unix socket. */
  get addresses(): readonly string[] {
    return this.#listeners.map(({ address }) => address);
  }

  /** The plain TCP port, or 0 if there is none. */
  get port(): number {
    return this.#plain?.port ?? 0;
  }

  /** The TLS port, or 0 if there is none. */
  get tlsPort(): number {
    return this.#secure?.port ?? 0;
  }

  get metricsUrl(): string | undefined {
    return this.#metrics?.url;
  }

  /** The number of live keys. For a large cluster it is an estimate. */
  keyCount(): Promise<number> {
    return this.#store.keyCount();
  }

  /** The stats of the database, if there is one, `redis` for the gateway, and `tls` for its certificates. */
  stats(): object {
    const tls = tlsStats({ redis: this.#tls, client: this.#store.tls }, this.#env.clock.nowMs());
    return { ...this.#store.stats(), ...this.gatewayStats(), ...(tls && { tls }) };
  }

  gatewayStats(): object {
    return { redis: this.#gateway?.stats() };
  }

  /** The number of commands executed so far. */
  get commands(): number {
    return this.#gateway?.counters.commands ?? 0;
  }

  /**
   * Answers the commands already received, disconnects the clients, syncs and closes the backend. Idempotent, and
   * bounded in time.
   */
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

function materialOf(env: Env, tls: TlsFiles | SharedTls): TlsMaterial {
  return 'material' in tls ? tls.material : loadTls(env, tls, () => readTls(env.fs, tls));
}

function readTls(fs: Fs, { certFile, keyFile, caFile }: TlsFiles): TlsMaterial {
  return {
    cert: readPem(fs, certFile),
    key: readPem(fs, keyFile),
    ...(caFile === undefined ? {} : { ca: readPem(fs, caFile) }),
  };
}

function readPem(fs: Fs, path: string): Uint8Array {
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
  return readPemFile(fs, path);
}
