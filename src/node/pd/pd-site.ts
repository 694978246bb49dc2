/**
 * The page of the control plane, at "/" of its HTTP endpoint: three files and what they ask for.
 *
 *   /                   the page; page.js and page.css beside it
 *   /api/cluster        stores, regions and what is under way, as JSON (pd/view-types.ts)
 *   /api/MEASURE        traffic over keys and time
 *
 * Who reaches the port of the member has to know its secret; so has who reads this: it is the password, with any name. TLS asks for
 * certificates before that. Without a secret a page of somebody else must not read it through a browser of this machine, under a name that
 * leads here: only names of this machine are answered at a loopback address.
 */
import { MEASURES } from '../../pd/dashboard/traffic-history.js';
import { CLUSTER_VIEW } from '../../pd/dashboard/views.js';
import { isLoopback } from '../../rpc/net/server.js';
import { BASIC_CHALLENGE, hasPassword, nameOfHost } from '../../metrics/http-access.js';
import type { Site, SiteAnswer, SiteHeaders } from '../../metrics/metrics-server.js';
import type { PageFiles } from './page-files.js';

export interface PdSiteHost {
  readonly files: PageFiles;
  readonly secret: string | undefined;
  /** Does it listen for this machine only? */
  readonly isNear: boolean;
  /** A view, by the member that leads. @throws (rejects) NokvError */
  readonly view: (name: string) => Promise<string>;
}

/** Nothing comes from elsewhere, and nothing that is in a key or a name is run. */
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
const VIEWS: readonly string[] = [CLUSTER_VIEW, ...MEASURES];

export class PdSite implements Site {
  readonly #host: PdSiteHost;

  constructor(host: PdSiteHost) {
    this.#host = host;
  }

  /** undefined: there is no such page here. @throws (rejects) NokvError when nobody leads */
  async answer(path: string, headers: SiteHeaders): Promise<SiteAnswer | undefined> {
    const { files, view } = this.#host;
    const file = new Map([
      ['/', [files.html, 'text/html']],
      ['/page.js', [files.script, 'text/javascript']],
      ['/page.css', [files.style, 'text/css']],
    ]).get(path);
    const name = path.startsWith(API) ? path.slice(API.length) : '';
    if (file === undefined && !VIEWS.includes(name)) return undefined;
    const refusal = this.#refusal(headers);
    if (refusal !== undefined) return refusal;
    const [body = '', type = ''] = file ?? [await view(name), 'application/json'];
    return answerOf(200, body, type);
  }

  #refusal({ authorization, host }: SiteHeaders): SiteAnswer | undefined {
    const { secret, isNear } = this.#host;
    if (secret !== undefined) {
      if (hasPassword(authorization, secret)) return undefined;
      const refused = answerOf(
        401,
        'The password is the secret of the cluster; any name will do\n',
      );
      return { ...refused, headers: { ...refused.headers, ...BASIC_CHALLENGE } };
    }
    if (!isNear || isLoopback(nameOfHost(host))) return undefined;
    return answerOf(403, 'Only for names of this machine, such as localhost, or with a secret\n');
  }
}

const answerOf = (status: number, body: string, type = 'text/plain'): SiteAnswer => {
  return { status, body, headers: { ...HEADERS, 'content-type': `${type}; charset=utf-8` } };
};
