/**
 * Serves the cluster page on PD's HTTP endpoint.
 *
 *   /                   the page, with page.js and page.css beside it
 *   /api/cluster        stores, their alarms, regions and running operators, as JSON (pd/dashboard/view-types.ts)
 *   /api/member-alarms  the alarms of PD's members
 *   /api/nodes          the versions, latencies and certificates of all nodes, and the state of the backups
 *   /api/load           the last hour of each store, and its moves, elections and alarms
 *   /api/findings       the doctor's findings
 *   /api/MEASURE        traffic by key range and time
 *
 * The views have no keys unless the caller may read all of them.
 *
 * If the cluster has a secret, the gate in ../access/http-gate.ts guards the page. With TLS, the client certificate is
 * checked before that. Without a secret, an endpoint on a loopback address accepts only local host names. That prevents
 * DNS rebinding, in which a foreign web page reads the endpoint through a browser on this machine.
 */

import { viewWithoutKeys } from '../../cluster/pd/dashboard/hidden-keys.js';
import { LOAD_VIEW } from '../../cluster/pd/dashboard/load-history.js';
import { MEASURES } from '../../cluster/pd/dashboard/traffic-history.js';
import { CLUSTER_VIEW, MEMBER_ALARMS_VIEW } from '../../cluster/pd/dashboard/views.js';
import { isLoopback } from '../../cluster/rpc/net/server.js';
import { nameOfHost } from '../../env/metrics/http-access.js';
import type { Site, SiteAnswer, SiteHeaders } from '../../env/metrics/metrics-server.js';
import type { PageFiles } from './page-files.js';

export interface PdSiteHost {
  readonly files: PageFiles;
  /** True if the endpoint listens on a loopback address, and no secret guards it. */
  readonly isLocalOnly: boolean;
  /** Fetches a view as JSON. @throws (rejects) NokvError */
  readonly view: (name: string) => Promise<string>;
}

/**
 * The Content Security Policy. The page loads nothing from other origins, and text in a key or a name cannot run as a
 * script.
 */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  'img-src data:',
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ');

const HEADERS = {
  'content-security-policy': POLICY,
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
};

const API = '/api/';
export const OVERVIEWS = ['nodes', 'findings'] as const;

const VIEWS = new Set<string>([CLUSTER_VIEW, MEMBER_ALARMS_VIEW, LOAD_VIEW, ...OVERVIEWS, ...MEASURES]);

export class PdSite implements Site {
  readonly #host: PdSiteHost;

  constructor(host: PdSiteHost) {
    this.#host = host;
  }

  /** Returns undefined for an unknown path. @throws (rejects) NokvError if PD has no leader */
  async answer(path: string, headers: SiteHeaders, mayReadKeys = true): Promise<SiteAnswer | undefined> {
    const { files, isLocalOnly } = this.#host;
    const file = new Map([
      ['/', [files.html, 'text/html']],
      ['/page.js', [files.script, 'text/javascript']],
      ['/page.css', [files.style, 'text/css']],
    ]).get(path);
    const name = path.startsWith(API) ? path.slice(API.length) : '';
    if (file === undefined && !VIEWS.has(name)) return undefined;
    if (isLocalOnly && !isLoopback(nameOfHost(headers.host))) {
      return answerOf(403, 'Only for names of this machine, such as localhost, or with a secret\n');
    }
    const [body = '', type = ''] = file ?? [await this.#view(name, mayReadKeys), 'application/json'];
    return answerOf(200, body, type);
  }

  async #view(name: string, hasKeys: boolean): Promise<string> {
    const json = await this.#host.view(name);
    return hasKeys ? json : viewWithoutKeys(name, json);
  }
}

const answerOf = (status: number, body: string, type = 'text/plain'): SiteAnswer => {
  return { status, body, headers: { ...HEADERS, 'content-type': `${type}; charset=utf-8` } };
};
