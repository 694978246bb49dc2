/**
 * Tokens of a watcher: a place in the order of all changes of a cluster. That of a change behind which others of the same version follow
 * names its key, too.
 *
 *   c VERSION ~ IDENTITY                  the version in base 36, the identity of the cluster in hexadecimal
 *   c VERSION . FAMILY KEY ~ IDENTITY     a digit, and base64url
 *
 * Older clients, and clients of a cluster that has no identity yet, leave out the identity. Every cluster accepts such a token.
 */
import { NokvError } from '../../base/errors.js';
import type { ChangePlace } from '../../rpc/messages/changes.js';
import { identityText } from '../../rpc/messages/cluster-record.js';

const TOKEN = /^c([0-9a-z]{1,11})(?:\.([0-9a-f])([A-Za-z0-9_-]*))?(?:~([0-9a-f]{13,14}))?$/;

/** `identity` is that of the cluster, or 0 if it is not known. */
export function tokenOf({ version, key }: ChangePlace, family: number, identity: number): string {
  const cluster = identity === 0 ? '' : `~${identityText(identity)}`;
  const whole = `c${version.toString(36)}`;
  if (key === undefined) return whole + cluster;
  const bytes = Buffer.from(key.buffer, key.byteOffset, key.length);
  return `${whole}.${(family >>> 4).toString(16)}${bytes.toString('base64url')}${cluster}`;
}

/** @throws NokvError NOKV_INVALID, also for a token of another cluster; TypeError */
export function placeOf(token: string, family: number, identity: number): ChangePlace {
  if (typeof token !== 'string') throw new TypeError('Cannot watch: after must be a token');
  const [, digits, place, key, cluster] = TOKEN.exec(token) ?? [];
  const version = Number.parseInt(digits ?? '', 36);
  if (!Number.isSafeInteger(version)) {
    throw new NokvError('NOKV_INVALID', 'Cannot watch: that is no token of a cluster', {
      hint: 'Give the token of a change, or the one of a watcher, as it is',
    });
  }
  if (cluster !== undefined && identity !== 0 && cluster !== identityText(identity)) {
    throw new NokvError('NOKV_INVALID', 'Cannot watch: the token belongs to another cluster', {
      hint: 'Check the address. If the cluster was replaced, read its rows again and watch without a token',
      details: { found: cluster, wanted: identityText(identity) },
    });
  }
  if (key === undefined) return { version, key: undefined };
  // Of another family: all of that version come again.
  if (place !== (family >>> 4).toString(16)) return { version: version - 1, key: undefined };
  return { version, key: new Uint8Array(Buffer.from(key, 'base64url')) };
}
