/**
 * The permission that each HTTP route requires, on a node that has a secret. A caller gives a user and its password by
 * basic authentication, or the secret with any name, or has a client certificate that names a user.
 */

import type { Authenticator, Session } from '../../base/auth/authenticator.js';
import type { Permissions } from '../../base/auth/permissions.js';
import type { SharedSecret } from '../../base/env.js';
import { BASIC_CHALLENGE, basicCredentialsOf } from '../../env/metrics/http-access.js';
import type { Gate, GateRequest, SiteAnswer } from '../../env/metrics/metrics-server.js';

interface RouteRule {
  /** The permission that the route requires. */
  readonly level: 'public' | 'writer' | 'monitor' | 'admin' | 'peer';
  /** True if the route needs no credentials while the cluster is known to have no users. */
  readonly isOpenWithoutUsers: boolean;
}

const PUBLIC: RouteRule = { level: 'public', isOpenWithoutUsers: true };
const METRICS: RouteRule = { level: 'monitor', isOpenWithoutUsers: true };
const PAGE: RouteRule = { level: 'monitor', isOpenWithoutUsers: false };
/** A heap snapshot contains the secret. */
const PROFILE: RouteRule = { level: 'peer', isOpenWithoutUsers: false };
/** A cluster without users answers an unknown path with 404, as it always has. */
const UNLISTED: RouteRule = { level: 'admin', isOpenWithoutUsers: true };

/** A path that ends with a slash, other than the root, stands for all paths below it. */
const NODE_ROUTES: Readonly<Record<string, RouteRule>> = {
  '/health': PUBLIC,
  '/livez': PUBLIC,
  '/readyz': PUBLIC,
  '/': METRICS,
  '/metrics': METRICS,
  '/debug/vars': METRICS,
  '/debug/pprof/': PROFILE,
};

const PD_ROUTES: Readonly<Record<string, RouteRule>> = {
  ...NODE_ROUTES,
  // Large batches move the time of the cluster (timestamp-pacer.ts).
  '/tso': { level: 'writer', isOpenWithoutUsers: true },
  '/': PAGE,
  '/page.js': PAGE,
  '/page.css': PAGE,
  '/api/': PAGE,
};

/** A request to a node that has just started waits this long for the node to learn whether there are users. */
const CATALOG_WAIT_MS = 1_500;

const NEEDS = {
  writer: 'write access to all keys',
  monitor: 'the role monitor',
  admin: 'the role admin',
  peer: 'the cluster secret',
} as const;

/** Returns undefined for a node without a secret, which does not know its callers. */
export function gateOf(
  { authenticator }: { readonly authenticator: Authenticator | undefined },
  secret: SharedSecret | undefined,
  node: 'store' | 'pd',
): Gate | undefined {
  return authenticator && secret && new HttpGate(authenticator, secret, node);
}

class HttpGate implements Gate {
  readonly #authenticator: Authenticator;
  readonly #secret: SharedSecret;
  readonly #routes: Readonly<Record<string, RouteRule>>;
  /** The logins of the admitted requests. A second login would count a wrong password twice. */
  readonly #sessions = new WeakMap<GateRequest, Session | undefined>();

  constructor(authenticator: Authenticator, secret: SharedSecret, node: 'store' | 'pd') {
    this.#authenticator = authenticator;
    this.#secret = secret;
    this.#routes = node === 'pd' ? PD_ROUTES : NODE_ROUTES;
  }

  async refusalOf(request: GateRequest): Promise<SiteAnswer | undefined> {
    const { path, authorization } = request;
    const [route, { level, isOpenWithoutUsers }] = this.#ruleOf(path);
    if (level === 'public') return undefined;
    const isKnown = await this.#authenticator.awaitCatalog(CATALOG_WAIT_MS);
    if (isOpenWithoutUsers && isKnown && !this.#authenticator.hasUsers) {
      // The server waives its Host check of a /debug route for a caller that gives the secret. The response therefore
      // shows whether a guess was right, so the guess must pass the login throttle.
      if (path.startsWith('/debug/')) this.#sessions.set(request, await this.#logIn(request));
      return undefined;
    }
    const session = await this.#logIn(request);
    const permissions = session?.permissions;
    const need = isKnown ? NEEDS[level] : `${NEEDS.peer} until the node has learned whether there are users`;
    const text = `This route needs ${need}. The secret is accepted as the password of any user name\n`;
    if (session === undefined || permissions === undefined) return answerOf(401, text);
    if (hasLevel(permissions, level)) {
      this.#sessions.set(request, session);
      if (level === 'peer') this.#authenticator.audit.administered(session, route);
      return undefined;
    }
    this.#authenticator.audit.denied(session, route, NEEDS[level]);
    // A browser asks for a password only after a 401, and a caller that has shown only its certificate may know one.
    return answerOf(authorization === undefined ? 401 : 403, text);
  }

  mayReadKeys(request: GateRequest): boolean {
    return this.#sessions.get(request)?.permissions?.readable.isAll === true;
  }

  /**
   * Returns the entry of the table. The audit log shows its name and not the path, which a caller could fill with
   * anything.
   */
  #ruleOf(path: string): readonly [route: string, rule: RouteRule] {
    const isMatch = (route: string): boolean =>
      route === path || (route !== '/' && route.endsWith('/') && path.startsWith(route));
    return Object.entries(this.#routes).find(([route]) => isMatch(route)) ?? ['(other)', UNLISTED];
  }

  /** @throws (rejects) NokvError NOKV_BUSY */
  async #logIn({ authorization, address, clientName }: GateRequest): Promise<Session | undefined> {
    const basic = basicCredentialsOf(authorization);
    if (basic !== undefined) {
      return this.#authenticator.loginByPassword({ ...basic, address, secret: this.#secret });
    }
    const user = this.#authenticator.hasUsers ? clientName() : undefined;
    return user === undefined ? undefined : this.#authenticator.loginByCertificate({ user, address });
  }
}

function hasLevel(permissions: Permissions, level: keyof typeof NEEDS): boolean {
  const { writable, isMonitor, isAdmin, isPeer } = permissions;
  return { writer: writable.isAll, monitor: isMonitor, admin: isAdmin, peer: isPeer }[level];
}

function answerOf(status: 401 | 403, body: string): SiteAnswer {
  const headers = { 'content-type': 'text/plain', 'cache-control': 'no-store' };
  return { status, body, headers: status === 401 ? { ...headers, ...BASIC_CHALLENGE } : headers };
}
