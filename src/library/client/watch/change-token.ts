/**
 * Watch tokens. A token encodes a position in the cluster's order of changes. If more changes of the same version
 * follow, it also contains the key of the last delivered change.
 *
 *   c VERSION ~ IDENTITY                  VERSION in base 36; IDENTITY, the cluster's identity, in hexadecimal
 *   c VERSION . FAMILY KEY ~ IDENTITY     FAMILY as one hexadecimal digit; KEY in base64url
 *
 * A token that a client of 0.4 has issued has no identity. Every cluster accepts such a token.
 */

import { asBuffer } from '../../../base/bytes/bytes.js';
import { NokvError, typeError } from '../../../base/errors.js';
import { KEY_BYTES_MAX } from '../../../base/limits.js';
import type { ChangePosition } from '../../../cluster/rpc/messages/changes.js';
import { identityText } from '../../../cluster/rpc/messages/cluster-record.js';

const TOKEN = /^c([0-9a-z]{1,11})(?:\.([0-9a-f])([A-Za-z0-9_-]*))?(?:~([0-9a-f]{13,14}))?$/;

/** Encodes a position as a token. `identity` is the cluster's identity, or 0 if it is not known. */
export function tokenOf({ version, key }: ChangePosition, family: number, identity: number): string {
  const cluster = identity === 0 ? '' : `~${identityText(identity)}`;
  const whole = `c${version.toString(36)}`;
  if (key === undefined) return whole + cluster;
  const bytes = asBuffer(key);
  return `${whole}.${(family >>> 4).toString(16)}${bytes.toString('base64url')}${cluster}`;
}

/** Decodes a token. @throws NokvError NOKV_INVALID for a malformed token or one from another cluster; TypeError */
export function positionOf(token: string, family: number, identity: number): ChangePosition {
  if (typeof token !== 'string') throw typeError('Cannot watch: after must be a token');
  const [, digits, place, key, cluster] = TOKEN.exec(token) ?? [];
  const version = Number.parseInt(digits ?? '', 36);
  if (!Number.isSafeInteger(version) || Buffer.byteLength(key ?? '', 'base64url') > KEY_BYTES_MAX) {
    throw new NokvError('NOKV_INVALID', 'Cannot watch: the value of after is not a cluster token', {
      hint: 'Pass change.token or watch.token unchanged',
    });
  }
  if (cluster !== undefined && identity !== 0 && cluster !== identityText(identity)) {
    throw new NokvError('NOKV_INVALID', 'Cannot watch: the token belongs to another cluster', {
      hint: 'Check the address. If the cluster was replaced, read its rows again and watch without a token',
      details: { found: cluster, wanted: identityText(identity) },
    });
  }
  if (key === undefined) return { version, key: undefined };
  // The key belongs to another column family and says nothing about this one, so the whole version is delivered again.
  if (place !== (family >>> 4).toString(16)) return { version: version - 1, key: undefined };
  return { version, key: new Uint8Array(Buffer.from(key, 'base64url')) };
}
