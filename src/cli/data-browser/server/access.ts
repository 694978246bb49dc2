/**
 * Decides which requests the browser's server answers.
 *
 * The server listens on loopback, where other users of the machine and the web pages of its user can reach it. The
 * token keeps out both. The Host check also stops DNS rebinding, and the Origin check stops requests from other pages.
 * The port is not checked, because an SSH tunnel may use another one.
 */

import type { IncomingHttpHeaders } from 'node:http';
import { nameOfHost } from '../../../env/metrics/http-access.js';
import { matchesSecret } from '../../../env/shared-secret.js';

const LOOPBACK_NAMES: readonly string[] = ['127.0.0.1', 'localhost', '::1'];

/** True if the request is addressed to loopback, and no other page has sent it. */
export function isOwnRequest({ host, origin }: IncomingHttpHeaders): boolean {
  if (!LOOPBACK_NAMES.includes(nameOfHost(host))) return false;
  return origin === undefined || origin === `http://${host ?? ''}`;
}

export function hasToken({ authorization = '' }: IncomingHttpHeaders, token: string): boolean {
  return matchesSecret(Buffer.from(authorization), `Bearer ${token}`);
}

/** The headers of every response. `styleNonce` lets the editor insert its style sheet. */
export function securityHeaders(styleNonce?: string): Record<string, string> {
  const policy = [
    "default-src 'none'",
    "script-src 'self'",
    `style-src 'self'${styleNonce === undefined ? '' : ` 'nonce-${styleNonce}'`}`,
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ];
  return {
    'content-security-policy': policy.join('; '),
    'x-content-type-options': 'nosniff',
    'referrer-policy': 'no-referrer',
    'cross-origin-resource-policy': 'same-origin',
    'cross-origin-opener-policy': 'same-origin',
    'cache-control': 'no-store',
  };
}
