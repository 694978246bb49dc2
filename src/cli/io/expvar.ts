/** Reads the stats of a running process from its HTTP endpoint (`/debug/vars`, as Go's expvar prints it). */
import { NokvError } from '../../base/errors.js';

const STATS_NAME = 'NoKV.Stats';
const PATH = '/debug/vars';
const TIMEOUT_MS = 10_000;
const FORBIDDEN = 403;
const UNAVAILABLE = 503;

/** Completes the address that the user typed: the scheme defaults to http, and the path to /debug/vars. */
export function expvarUrl(text: string): URL {
  const withScheme = /^[a-z][a-z0-9+.-]*:\/\//i.test(text) ? text : `http://${text}`;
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
      hint: 'Write it like 127.0.0.1:6060; reading the stats needs no password',
    });
  }
  const path = url.pathname.replace(/\/+$/, '');
  if (!path.endsWith(PATH)) url.pathname = `${path}${PATH}`;
  return url;
}

/**
 * Returns the field `NoKV.Stats` of the document, or the document itself if it is a bare stats object.
 * @throws NokvError NOKV_BUSY if the request fails or the response is truncated; NOKV_INVALID if the response holds no stats
 */
export async function fetchExpvar(text: string): Promise<Record<string, unknown>> {
  const url = expvarUrl(text);
  const response = await request(url);
  if (!response.ok) {
    throw new NokvError(
      'NOKV_BUSY',
      `Cannot read ${url.href}: expvar request failed: ${response.status}`,
      {
        hint: 'Check the address',
        details: { status: response.status },
      },
    );
  }
  const stats = statsIn(await bodyOf(response, url));
  if (stats !== undefined) return stats;
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot read ${url.href}: the response has no ${STATS_NAME}`,
    {
      hint: 'Give the address of the metrics server of a nokv process',
    },
  );
}

/**
 * Returns the problem that a node's /health page reports, or '' if the node is healthy or has no such page.
 * @throws NokvError NOKV_BUSY
 */
export async function fetchHealthProblem(text: string): Promise<string> {
  const url = new URL('../health', expvarUrl(text));
  const response = await request(url);
  const body = await bodyOf(response, url);
  return response.status === UNAVAILABLE ? body.trim() : '';
}

async function request(url: URL): Promise<Response> {
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const response = await fetch(url, { signal });
    if (response.status !== FORBIDDEN || url.protocol !== 'http:') return response;
    return await fetchByAddress(url, signal).catch(() => response);
  } catch (cause) {
    throw new NokvError('NOKV_BUSY', `Cannot read ${url.href}: no response`, {
      hint: 'Check the address, and that the process serves its metrics',
      cause,
    });
  }
}

/** The server refuses a host name that it does not know, such as an alias in /etc/hosts, but accepts every IP address. */
async function fetchByAddress(url: URL, signal: AbortSignal): Promise<Response> {
  const { lookup } = await import('node:dns/promises');
  const addresses = await lookup(url.hostname, { all: true });
  return Promise.any(
    addresses.map(({ address, family }) => {
      const direct = new URL(url);
      direct.hostname = family === 6 ? `[${address}]` : address;
      return fetch(direct, { signal });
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
  let document: unknown;
  try {
    document = JSON.parse(body);
  } catch {
    return undefined;
  }
  if (!isObject(document)) return undefined;
  const named = document[STATS_NAME];
  if (isObject(named)) return named;
  // Without this check, an unrelated JSON document would print as all zeros.
  return 'lsm' in document && 'wal' in document ? document : undefined;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
