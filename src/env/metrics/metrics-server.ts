/**
 * The HTTP endpoint for metrics and profiles, which a process may start alongside its database:
 *
 *   /debug/vars                     expvar: {"cmdline", "memstats", "NoKV.Stats"}, which `nokv stats --expvar` reads
 *   /metrics                        Prometheus text
 *   /debug/pprof/profile?seconds=N  CPU profile of the main thread (default 5, at most 300); stops if the client
 *                                   disconnects
 *   /debug/pprof/heap               heap snapshot
 *   /health                         on a cluster node: 200, or 503 with the reason
 *   /livez, /readyz                 on a cluster node: the probes, which need no client certificate
 *   /tso?batch=N                    on a PD member: N timestamps, as JSON
 *
 * A source may add a site, which takes precedence over these routes, and a gate, which every request must pass first.
 * In any case, profiles require a credential, and the /debug routes check the Host header (http-access.ts).
 *
 * The server listens on 127.0.0.1 by default, and keeps the process alive until it is closed. It can outlive its
 * database, and then responds to requests for stats with 503.
 */

import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { checkNames } from '../../base/arguments/option-names.js';
import { type CallerCheck, type Clock, SILENT_LOG, type TlsMaterial } from '../../base/env.js';
import { NokvError, rangeError, typeError } from '../../base/errors.js';
import { withoutKeyNames } from '../../base/text/key-names.js';
import { PACKAGE_VERSION } from '../../base/version.js';
import { clientNameOf, hasVerifiedCertificate } from '../net/client-name.js';
import { budgetConnections } from '../net/descriptor-budget.js';
import { addressText } from '../net/dial.js';
import { closeServer, listen } from '../net/http-listener.js';
import { contextOptionsOf, followReplacements } from '../net/server-context.js';
import { NodeClock } from '../node-clock.js';
import { commandLine, memoryMetrics, processMetrics } from '../process-facts.js';
import {
  BASIC_CHALLENGE,
  hasPassword,
  type HeldCredentials,
  isOwnHost,
  type ProfileAccess,
  profileAccess,
} from './http-access.js';
import { cpuProfile, heapSnapshot } from './profiler.js';
import { prometheusText } from './prometheus.js';

/** The options of `startMetricsServer`. */
export interface MetricsServerOptions {
  /** The port to listen on. Default: 0, which picks a free port. */
  readonly port?: number | undefined;
  /** The address to listen on. Default: 127.0.0.1. */
  readonly host?: string | undefined;
  /**
   * The password that profiles and the names of hot keys require, by Basic authentication. Without it, profiles require
   * the cluster secret, if this process has used one.
   */
  readonly password?: string | undefined;
}

/** The query parameters of a URL. */
export interface PageQuery {
  get(name: string): string | null;
}

/** The source of the served data: a database, or a server that contains one. */
export interface StatsSource {
  stats(): object;
  /**
   * Returns the reason why the node cannot serve requests, or '' if it is healthy. Without this method, /health
   * responds with 404.
   */
  health?(): string;
  /**
   * Returns the reason why the node is not ready, or '' if it is. Any caller can read the reason. Without this method,
   * /livez and /readyz respond with 404.
   */
  readiness?(): string;
  /** Returns the states that need attention although the node serves. /health lists them after its first line. */
  warnings?(): readonly string[];
  /**
   * Additional JSON routes, by path. A rejection with NOKV_INVALID becomes status 400, and any other NokvError
   * becomes 503.
   */
  readonly pages?: ReadonlyMap<string, (query: PageQuery) => Promise<object>>;
  readonly site?: Site;
  readonly gate?: Gate | undefined;
  /** Decides whose connections may use the routes that are not in KEYLESS_ROUTES. @internal */
  readonly checkCaller?: CallerCheck | undefined;
  /** Returns the credentials that a heap snapshot would reveal, other than the cluster secret. */
  credentials?(): HeldCredentials;
  /**
   * Resolves to true if the caller may read all keys, and so may see the names of the hot ones. Default: as the gate
   * decides.
   */
  mayReadKeys?(request: GateRequest): Promise<boolean>;
}

/** Decides who may use which route. */
export interface Gate {
  /** Resolves to undefined if the request may proceed. A rejection is handled like one from `pages`. */
  refusalOf(request: GateRequest): Promise<SiteAnswer | undefined>;
  /** True if the caller of a request that `refusalOf` has admitted may read all keys. */
  mayReadKeys(request: GateRequest): boolean;
}

export interface GateRequest {
  /** The path without trailing slashes. */
  readonly path: string;
  readonly authorization: string | undefined;
  /** The caller's address, such as "10.0.0.7:52114". */
  readonly address: string;
  /** Returns the common name of the caller's verified certificate. */
  readonly clientName: () => string | undefined;
}

/**
 * The request headers that a site needs. They are declared here so that the package's types do not depend on Node's.
 */
export interface SiteHeaders {
  readonly authorization?: string | undefined;
  readonly host?: string | undefined;
}

/** A handler that is offered every request before the built-in routes. */
export interface Site {
  /**
   * Resolves to undefined if the site has no such page. A rejection is handled like one from `pages`. `mayReadKeys` is
   * false if the gate has found that the caller may not read all keys.
   */
  answer(path: string, headers: SiteHeaders, mayReadKeys?: boolean): Promise<SiteAnswer | undefined>;
}

export interface SiteAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** A running server of `startMetricsServer`. */
export interface MetricsServer {
  /** The address on which the server listens. */
  readonly host: string;
  /** The port on which the server listens. */
  readonly port: number;
  /** The base URL of the server, such as `http://127.0.0.1:9100`. */
  readonly url: string;
  /** Stops listening and closes the open connections. It may be called repeatedly. */
  close(): Promise<void>;
}

const PROFILE_SECONDS_DEFAULT = 5;
const PROFILE_SECONDS_MAX = 300;
const PORT_MAX = 65_535;

const OPTION_NAMES = new Set(['port', 'host', 'password']);

type Server = ReturnType<typeof createServer> | ReturnType<typeof createTlsServer>;

/**
 * Starts an HTTP server for the metrics and profiles of `source`. With `tls` it serves HTTPS, and if `tls.ca` is set,
 * it requires client certificates from that authority, except for the probes.
 * @throws (rejects) IoError if it cannot listen on the address; TypeError or RangeError for an invalid option
 */
export async function startMetricsServer(
  source: StatsSource,
  options: MetricsServerOptions = {},
  tls?: TlsMaterial,
): Promise<MetricsServer> {
  checkNames(options, OPTION_NAMES);
  const { port = 0, host = '127.0.0.1', password } = options;
  if (!Number.isInteger(port) || port < 0 || port > PORT_MAX) {
    throw rangeError(`Cannot listen: port must be an integer from 0 to ${PORT_MAX}`);
  }
  if (typeof host !== 'string' || host === '') {
    throw typeError('Cannot listen: host must be a name or an address');
  }
  if (password !== undefined && (typeof password !== 'string' || password === '')) {
    throw typeError('Cannot listen: password must be a string that is not empty');
  }
  const guard: DebugGuard = {
    listenHost: host,
    hasTls: tls !== undefined,
    password,
    access: () => (password === undefined ? profileAccess(source.credentials?.()) : { password }),
  };
  const endpoint = new Endpoint(source, new NodeClock(), guard);
  const answer = (request: IncomingMessage, response: ServerResponse): void => {
    void endpoint.answer(request, response);
  };
  const hasProbes = source.readiness !== undefined;
  const server = tls === undefined ? createServer(answer) : httpsServer(tls, hasProbes, answer);
  // By default, Node drops a request whose client ends its side of the connection, as nc does, during the check.
  if (source.checkCaller !== undefined) Object.assign(server, { httpAllowHalfOpen: true });
  budgetConnections(server);
  const actual = await listen(server, host, port);
  const name = host.includes(':') ? `[${host}]` : host;
  return {
    host,
    port: actual,
    url: `${tls === undefined ? 'http' : 'https'}://${name}:${actual}`,
    close: () => closeServer(server),
  };
}

/**
 * Kubernetes cannot present a certificate, so a server with probes checks it for each request instead of in the
 * handshake.
 */
function httpsServer(
  tls: TlsMaterial,
  hasProbes: boolean,
  answer: (request: IncomingMessage, response: ServerResponse) => void,
): Server {
  const requestCert = tls.ca !== undefined;
  const options = { ...contextOptionsOf(tls), requestCert, rejectUnauthorized: !hasProbes };
  const server = createTlsServer(options, (request, response) => {
    const isProbe = PROBES.includes(routeOf(targetOf(request.url ?? '/')?.pathname ?? ''));
    if (!requestCert || !hasProbes || hasVerifiedCertificate(request.socket)) {
      answer(request, response);
      return;
    }
    // An unknown caller must not keep a descriptor of the node.
    response.setHeader('connection', 'close');
    if (isProbe) answer(request, response);
    else send(response, 403, CERTIFICATE_NEEDED);
  });
  followReplacements(server, tls, SILENT_LOG);
  return server;
}

interface DebugGuard {
  readonly listenHost: string;
  readonly hasTls: boolean;
  /** The option `password`. */
  readonly password: string | undefined;
  /** Called for each request, because a password can change while the process runs. */
  access(): ProfileAccess;
}

/** Answers a request for a /debug route with an error if the caller may not have it. Returns true in that case. */
function refuseDebug(
  guard: DebugGuard,
  path: string,
  { headers, socket }: IncomingMessage,
  response: ServerResponse,
): boolean {
  const access = guard.access();
  if (typeof access === 'object' && hasPassword(headers.authorization, access.password)) return false;
  const isProfile = path.startsWith('/debug/pprof/');
  // Monitoring systems on other machines read /debug/vars under DNS names that this process cannot know.
  const isLocal = /^(::1$|(::ffff:)?127\.)/.test(socket.localAddress ?? '::1');
  // With TLS the client has already checked the name against the certificate.
  if (!guard.hasTls && (isProfile || isLocal) && !isOwnHost(headers.host, guard.listenHost)) {
    send(response, 403, 'Unknown Host header: use localhost or an IP address\n');
    return true;
  }
  if (!isProfile || access === 'open') return false;
  if (access === 'closed') {
    send(response, 403, PROFILES_CLOSED);
  } else {
    response.writeHead(401, { 'content-type': 'text/plain', ...BASIC_CHALLENGE });
    response.end(PASSWORD_NEEDED);
  }
  return true;
}

const PROBES = ['/livez', '/readyz'];
/** These routes show neither keys nor values, and monitoring systems often read them as a user of their own. */
const KEYLESS_ROUTES = [...PROBES, '/health', '/metrics'];
const CERTIFICATE_NEEDED = 'This route needs a valid client certificate from the CA of the cluster\n';
const PASSWORD_NEEDED =
  'A profile requires a password, with any user name: the cluster secret if this process has one, otherwise its own password\n';
const PROFILES_CLOSED =
  'Profiles are disabled: this process holds a credential that this port cannot check. Use node --heapsnapshot-signal or --cpu-prof\n';

class Endpoint {
  readonly #source: StatsSource;
  readonly #clock: Clock;
  readonly #guard: DebugGuard;
  /** The results of `checkCaller`, by socket. */
  readonly #checks = new WeakMap<object, ReturnType<CallerCheck>>();
  #isProfiling = false;

  constructor(source: StatsSource, clock: Clock, guard: DebugGuard) {
    this.#guard = guard;
    this.#source = source;
    this.#clock = clock;
  }

  /** Responds to a request. It never rejects. */
  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      if (request.method !== 'GET' && request.method !== 'HEAD') {
        send(response, 405, 'only GET\n');
        return;
      }
      const url = targetOf(request.url ?? '/');
      if (url === undefined) {
        send(response, 404, NOT_HERE);
        return;
      }
      const caller = gateRequestOf(url, request);
      const refusal = KEYLESS_ROUTES.includes(caller.path) ? undefined : await this.#checkCaller(request);
      if (refusal !== undefined) {
        response.setHeader('connection', 'close');
        send(response, 403, `${refusal.message}. ${refusal.hint}\n`);
        return;
      }
      const { gate, site } = this.#source;
      const answer =
        (await gate?.refusalOf(caller)) ??
        (await site?.answer(url.pathname, request.headers, gate?.mayReadKeys(caller)));
      if (answer === undefined) await this.#route(url, caller, request, response);
      else response.writeHead(answer.status, answer.headers).end(answer.body);
    } catch (error) {
      if (response.headersSent) {
        response.destroy();
      } else if (error instanceof NokvError) {
        const status = error.code === 'NOKV_INVALID' ? 400 : 503;
        send(response, status, `${error.message}\n`);
      } else {
        send(response, 500, `${String(error)}\n`);
      }
    }
  }

  #checkCaller({ socket }: IncomingMessage): ReturnType<CallerCheck> | undefined {
    const { checkCaller } = this.#source;
    if (checkCaller !== undefined && !this.#checks.has(socket)) {
      const remoteAddress = addressText(socket.remoteAddress, socket.remotePort);
      const localAddress = addressText(socket.localAddress, socket.localPort);
      this.#checks.set(socket, checkCaller({ remoteAddress, localAddress }));
    }
    return this.#checks.get(socket);
  }

  async #route(url: URL, caller: GateRequest, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { path } = caller;
    if (path.startsWith('/debug/') && refuseDebug(this.#guard, path, request, response)) return;
    const page = this.#source.pages?.get(path);
    if (page !== undefined) {
      const found = await page(url.searchParams);
      return send(response, 200, `${JSON.stringify(found)}\n`, 'application/json');
    }
    if (PROBES.includes(path) && this.#source.readiness !== undefined) {
      // A restart helps only a process that no longer responds, so /livez checks nothing else.
      const problem = path === '/readyz' ? this.#source.readiness() : '';
      return send(response, problem === '' ? 200 : 503, `${problem || 'ok'}\n`);
    }
    switch (path) {
      case '/debug/vars':
        return send(response, 200, await this.#vars(caller), 'application/json');
      case '/metrics':
        return send(response, 200, this.#metrics(), PROMETHEUS_TYPE);
      case '/debug/pprof/profile':
        return this.#exclusive(response, () => this.#profile(url, response));
      case '/debug/pprof/heap':
        return this.#exclusive(response, () => sendHeap(response));
      case '/health': {
        const problem = this.#source.health?.();
        if (problem === undefined) return send(response, 404, NOT_HERE);
        const status = problem === '' ? 200 : 503;
        const warnings = (this.#source.warnings?.() ?? []).map((line) => `warning: ${line}\n`);
        return send(response, status, `${problem || 'ok'}\n${warnings.join('')}`);
      }
      case '/':
        return send(response, 200, this.#index());
      default:
        return send(response, 404, `not here; try:\n${this.#index()}`);
    }
  }

  #index(): string {
    const own = [...(this.#source.pages?.keys() ?? [])].map((path) => `${path}\n`);
    return own.join('') + INDEX;
  }

  #metrics(): string {
    return prometheusText({ ...this.#source.stats(), process: processMetrics() });
  }

  async #statsFor(caller: GateRequest): Promise<object> {
    const stats = this.#source.stats();
    const hidden = withoutKeyNames(stats);
    if (hidden === stats) return stats;
    const { password } = this.#guard;
    const mayRead =
      (await this.#source.mayReadKeys?.(caller)) ??
      this.#source.gate?.mayReadKeys(caller) ??
      (password === undefined || hasPassword(caller.authorization, password));
    return mayRead ? stats : hidden;
  }

  async #vars(caller: GateRequest): Promise<string> {
    const stats = await this.#statsFor(caller);
    const { rss, heapTotal, heapUsed, external, arrayBuffers } = memoryMetrics();
    const vars = {
      cmdline: commandLine(),
      memstats: {
        Alloc: heapUsed,
        Sys: rss,
        HeapAlloc: heapUsed,
        HeapSys: heapTotal,
        External: external,
        ArrayBuffers: arrayBuffers,
      },
      'NoKV.Stats': stats,
      'NoKV.Version': PACKAGE_VERSION,
    };
    return `${JSON.stringify(vars, null, 2)}\n`;
  }

  /** Allows one profile at a time, because concurrent profiles would measure each other. */
  async #exclusive(response: ServerResponse, work: () => Promise<void>): Promise<void> {
    if (this.#isProfiling) {
      send(response, 409, 'another profile is being taken\n');
      return;
    }
    this.#isProfiling = true;
    try {
      await work();
    } finally {
      this.#isProfiling = false;
    }
  }

  async #profile(url: URL, response: ServerResponse): Promise<void> {
    const text = url.searchParams.get('seconds');
    const seconds = text === null ? PROFILE_SECONDS_DEFAULT : Number(text);
    if (!(seconds > 0 && seconds <= PROFILE_SECONDS_MAX)) {
      send(response, 400, `seconds is from 0 to ${PROFILE_SECONDS_MAX}\n`);
      return;
    }
    // The profile stops when its client disconnects, so that the next client need not wait for it.
    const gone = new AbortController();
    response.once('close', () => gone.abort());
    const profile = await cpuProfile(this.#clock, seconds * 1000, gone.signal);
    if (gone.signal.aborted) return;
    download(response, 'nokv.cpuprofile');
    response.end(profile);
  }
}

const PROMETHEUS_TYPE = 'text/plain; version=0.0.4';
const INDEX = '/debug/vars\n/metrics\n/debug/pprof/profile?seconds=5\n/debug/pprof/heap\n';
const NOT_HERE = `not here; try:\n${INDEX}`;

const routeOf = (pathname: string): string => pathname.replace(/(.)\/+$/, '$1');

function gateRequestOf({ pathname }: URL, { headers, socket }: IncomingMessage): GateRequest {
  return {
    path: routeOf(pathname),
    authorization: headers.authorization,
    address: `${socket.remoteAddress ?? ''}:${socket.remotePort ?? 0}`,
    clientName: () => clientNameOf(socket),
  };
}

/** Parses a request target, which is a path or, as sent to proxies, a full URL. Returns undefined if it is neither. */
function targetOf(text: string): URL | undefined {
  // A host is prepended, because a path such as "//metrics" would otherwise be parsed as a host name.
  const whole = text.startsWith('/') ? `http://localhost${text}` : text;
  return URL.canParse(whole) ? new URL(whole) : undefined;
}

async function sendHeap(response: ServerResponse): Promise<void> {
  download(response, 'nokv.heapsnapshot');
  await heapSnapshot((text) => response.write(text));
  response.end();
}

function download(response: ServerResponse, name: string): void {
  response.writeHead(200, {
    'content-type': 'application/json',
    'content-disposition': `attachment; filename="${name}"`,
  });
}

function send(response: ServerResponse, status: number, body: string, type = 'text/plain'): void {
  response.writeHead(status, { 'content-type': type, 'cache-control': 'no-store' });
  response.end(body);
}
