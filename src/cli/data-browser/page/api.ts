/** The calls of the page to its server, and the token that they carry. */

import type { Calls, Problem, Streams } from '../shared/messages.js';

/** Storage is separate for each port, and a token is void once its server has stopped. */
const TOKEN_ITEM = 'nokv-token';
const SECRET_NAMES = ['token', 'ticket'];

export const UNREACHABLE: Problem = {
  code: 'UNREACHABLE',
  message: 'The page cannot reach "nokv ui"',
  hint: 'Start the command again, and open the link that it prints',
};

class CallError extends Error {
  readonly problem: Problem;

  constructor(problem: Problem) {
    super(problem.message);
    this.problem = problem;
  }
}

export const problemIn = (error: unknown): Problem => (error instanceof CallError ? error.problem : UNREACHABLE);

/**
 * The token that has worked in this tab. The tab never adopts another one, because the next command on this port may
 * show another database, to which the rows and edits of this tab do not belong.
 */
let ownToken: string | undefined;

function storedToken(): string {
  try {
    return localStorage.getItem(TOKEN_ITEM) ?? '';
  } catch {
    return '';
  }
}

const fragment = (): URLSearchParams => new URLSearchParams(location.hash.slice(1));

export const hasLinkSecret = (): boolean => SECRET_NAMES.some((name) => fragment().has(name));

/** Takes the token from the link, and removes it from the address, which users copy to share a view. */
export async function adoptLink(): Promise<void> {
  const params = fragment();
  const [token, ticket] = SECRET_NAMES.map((name) => params.get(name));
  if (!token && !ticket) return;
  for (const name of SECRET_NAMES) params.delete(name);
  history.replaceState(null, '', `#${params}`);
  try {
    const given = token ?? (await call('session', { ticket: ticket ?? '' })).token;
    // The link of an earlier start must not replace a token that works.
    await post('status', {}, undefined, given);
    localStorage.setItem(TOKEN_ITEM, given);
  } catch {
    // The first call of the page reports a token that is missing or wrong.
  }
}

async function post(
  name: string,
  request: object,
  signal: AbortSignal | undefined,
  token = ownToken ?? storedToken(),
): Promise<Response> {
  const response = await fetch(`/api/${name}`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify(request),
    signal: signal ?? null,
  });
  if (response.ok && name !== 'session') ownToken = token;
  if (response.ok) return response;
  throw new CallError(((await response.json()) as { problem: Problem }).problem);
}

/** @throws (rejects) CallError; any other error means that the server was not reached, or that `signal` has aborted */
export async function call<N extends keyof Calls>(
  name: N,
  request: Parameters<Calls[N]>[0],
  signal?: AbortSignal,
): Promise<ReturnType<Calls[N]>> {
  return (await (await post(name, request, signal)).json()) as ReturnType<Calls[N]>;
}

/** Yields the lines of a response as they arrive. @throws as `call`, also for a line with a problem */
export async function* stream<N extends keyof Streams>(
  name: N,
  request: Parameters<Streams[N]>[0],
  signal: AbortSignal,
): AsyncGenerator<ReturnType<Streams[N]>, void, void> {
  const body = (await post(name, request, signal)).body as NonNullable<Response['body']>;
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    const lines = next.value.split('\n');
    lines[0] = rest + (lines[0] ?? '');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      signal.throwIfAborted();
      const event = JSON.parse(line) as ReturnType<Streams[N]>;
      if (event.problem !== undefined) throw new CallError(event.problem);
      yield event;
    }
  }
}
