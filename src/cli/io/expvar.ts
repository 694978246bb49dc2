/** Reads the stats of a running process from its HTTP endpoint (`/debug/vars`, as Go's expvar prints it). */

import type { IncomingMessage } from 'node:http';
import type { ClientTls } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { isJsonObject, parseObject } from '../../base/files/json-file.js';
import { lacksKeyNames } from '../../base/text/key-names.js';

const STATS_NAME = 'NoKV.Stats';
const PATH = '/debug/vars';
const TIMEOUT_MS = 10_000;
const UNAUTHORIZED = 401;
const FORBIDDEN = 403;
const UNAVAILABLE = 503;
const SCHEME = /^[a-z][a-z0-9+.-]*:\/\//i;

/**
 * Returns the texts of the TLS flags. It is called only for HTTPS, because their variables may be set for a plain
 * endpoint too.
 */
export type TlsSource = () => ClientTls | undefined;

/**
 * Returns the user and its password as "user:password". It is called only if the endpoint asks for them, or hides keys.
 */
export type LoginSource = () => string | undefined;

interface Init {
  readonly signal: AbortSignal;
  readonly headers: Record<string, string>;
}

/** Completes the address that the user typed: the scheme defaults to http, and the path to /debug/vars. */
function expvarUrl(text: string): URL {
  const withScheme = SCHEME.test(text) ? text : `http://${text}`;
  let url: URL;
  try {
    url = new URL(withScheme);
  } catch (cause) {
    throw new NokvError('NOKV_INVALID', `Cannot use "${text}": it is not a URL`, {
      hint: 'Write it like 127.0.0.1:6060',
      cause,
    });
  }
  if (url.protocol !== 'http:' && url.protocol !== 'https:') {
    throw new NokvError('NOKV_INVALID', `Cannot use "${text}": it is neither http nor https`, {
      hint: 'Write it like 127.0.0.1:6060',
    });
  }
  if (url.username !== '' || url.password !== '') {
    throw new NokvError('NOKV_INVALID', 'Cannot use a URL with a user name or password', {
      hint: 'Write it like 127.0.0.1:6060. If the cluster has users, give --user and --password-file',
    });
  }
  const path = url.pathname.replace(/\/+$/, '');
  if (!path.endsWith(PATH)) url.pathname = `${path}${PATH}`;
  return url;
}

/**
 * Returns the field `NoKV.Stats` of the document, or the document itself if it is a bare stats object.
 * @throws NokvError NOKV_BUSY if the request fails or the response is truncated; NOKV_INVALID if the response holds no
 * stats; NOKV_DENIED
 */
export async function fetchExpvar(
  text: string,
  tls?: TlsSource,
  loginOf?: LoginSource,
): Promise<Record<string, unknown>> {
  const { url, response: first } = await get(text, '', tls);
  const login = first.status === UNAUTHORIZED ? loginOf?.() : undefined;
  const response = login === undefined ? first : await requestAs(login, url, tls);
  if (first.status === UNAUTHORIZED && [UNAUTHORIZED, FORBIDDEN].includes(response.status)) {
    throw new NokvError('NOKV_DENIED', `Cannot read ${url.href}: it needs a user with the role monitor`, {
      hint: 'Give --user, and --password-file or NOKV_PASSWORD',
    });
  }
  if (first.status === FORBIDDEN && url.protocol === 'https:') {
    throw new NokvError('NOKV_DENIED', `Cannot read ${url.href}: it needs a client certificate`, {
      hint: 'Give --tls-cert and --tls-key with a valid certificate from the CA of the cluster',
    });
  }
  if (!response.ok) {
    throw new NokvError('NOKV_BUSY', `Cannot read ${url.href}: expvar request failed: ${response.status}`, {
      hint: 'Check the address',
      details: { status: response.status },
    });
  }
  const stats = statsIn(await bodyOf(response, url));
  if (stats !== undefined && login === undefined && lacksKeyNames(stats)) {
    // The route needs no credentials, but it names the hot keys only to a caller who may read them.
    const reader = loginOf?.();
    if (reader !== undefined) return statsIn(await bodyOf(await requestAs(reader, url, tls), url)) ?? stats;
  }
  if (stats !== undefined) return stats;
  throw new NokvError('NOKV_INVALID', `Cannot read ${url.href}: the response has no ${STATS_NAME}`, {
    hint: 'Give the address of the metrics server of a nokv process',
  });
}

/**
 * Returns the problem that a node's /health page reports, or '' if the node is healthy or has no such page.
 * @throws NokvError NOKV_BUSY
 */
export async function fetchHealthProblem(text: string, tls?: TlsSource): Promise<string> {
  const { url, response } = await get(text, '../health', tls);
  const body = await bodyOf(response, url);
  return response.status === UNAVAILABLE ? body.trim() : '';
}

/**
 * Requests a path relative to /debug/vars. With TLS flags, an address without a scheme is tried with HTTP, and then
 * with HTTPS.
 */
async function get(
  text: string,
  path: string,
  tlsOf: TlsSource = () => undefined,
): Promise<{ url: URL; response: Response }> {
  const url = new URL(path, expvarUrl(text));
  try {
    return { url, response: await request(url, url.protocol === 'https:' ? tlsOf() : undefined) };
  } catch (error) {
    if (SCHEME.test(text) || !isClosedByServer(error) || tlsOf() === undefined) throw error;
    return get(`https://${text}`, path, tlsOf);
  }
}

/**
 * True if the server has accepted the connection and closed it without a response, as an HTTPS server does with a plain
 * request.
 */
function isClosedByServer(error: unknown): boolean {
  const code = rootCodeOf(error) ?? '';
  return ['UND_ERR_SOCKET', 'ECONNRESET', 'EPIPE'].includes(code) || code.startsWith('HPE_');
}

/** Returns the code of the innermost cause that has one. The numeric code of a timeout does not count. */
function rootCodeOf(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code } = error as { code?: unknown };
  return rootCodeOf(error.cause) ?? (typeof code === 'string' ? code : undefined);
}

function requestAs(login: string, url: URL, tlsOf?: TlsSource): Promise<Response> {
  const headers = { authorization: `Basic ${Buffer.from(login).toString('base64')}` };
  return request(url, url.protocol === 'https:' ? tlsOf?.() : undefined, headers);
}

async function request(url: URL, tls: ClientTls | undefined, headers: Record<string, string> = {}): Promise<Response> {
  try {
    const init = { signal: AbortSignal.timeout(TIMEOUT_MS), headers };
    if (tls !== undefined) return await fetchWithTls(url, tls, init);
    const response = await fetch(url, init);
    if (response.status !== FORBIDDEN || url.protocol !== 'http:') return response;
    return await fetchByAddress(url, init).catch(() => response);
  } catch (cause) {
    const isSecure = url.protocol === 'https:';
    const code = isSecure ? rootCodeOf(cause) : undefined;
    const reason = code === undefined ? '' : ` (${code})`;
    throw new NokvError('NOKV_BUSY', `Cannot read ${url.href}: no response${reason}`, {
      hint:
        isSecure || isClosedByServer(cause)
          ? 'Check the address. A node with TLS needs --tls-ca, --tls-cert and --tls-key'
          : 'Check the address, and that the process serves its metrics',
      cause,
    });
  }
}

/** Node's `fetch` has no options for a CA or a client certificate. */
async function fetchWithTls(url: URL, tls: ClientTls, init: Init): Promise<Response> {
  const https = await import('node:https');
  const [ca, cert, key] = [tls.ca, tls.cert, tls.key].map((pem) => pem && Buffer.from(pem));
  const message = await new Promise<IncomingMessage>((resolve, reject) => {
    https.get(url, { ca, cert, key, ...init, agent: false }, resolve).on('error', reject);
  });
  return new Response(message, { status: message.statusCode ?? UNAVAILABLE });
}

/**
 * The server refuses a host name that it does not know, such as an alias in /etc/hosts, but accepts every IP address.
 */
async function fetchByAddress(url: URL, init: Init): Promise<Response> {
  const { lookup } = await import('node:dns/promises');
  const addresses = await lookup(url.hostname, { all: true });
  return Promise.any(
    addresses.map(({ address, family }) => {
      const direct = new URL(url);
      direct.hostname = family === 6 ? `[${address}]` : address;
      return fetch(direct, init);
    }),
  );
}

async function bodyOf(response: Response, url: URL): Promise<string> {
  try {
    return await response.text();
  } catch (cause) {
    throw new NokvError('NOKV_BUSY', `Cannot read ${url.href}: the response was truncated`, {
      hint: 'Check that the process still runs, and run the command again',
      cause,
    });
  }
}

function statsIn(body: string): Record<string, unknown> | undefined {
  const document = parseObject(body);
  const named = document[STATS_NAME];
  if (isJsonObject(named)) return named;
  // Without this check, an unrelated JSON document would print as all zeros.
  return 'lsm' in document && 'wal' in document ? document : undefined;
}
