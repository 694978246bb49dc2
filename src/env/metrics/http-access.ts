/**
 * Access rules of the HTTP endpoint.
 *
 * A heap snapshot contains every credential of the process, so a caller must prove the strongest of them to get a
 * profile. The Host check stops DNS rebinding, in which a web page points its own domain at this machine and reads the
 * port through a browser.
 */

import { KEY_VARIABLES } from '../../base/encryption-keys/key-names.js';
import { hasUsedEncryptionKey } from '../../base/encryption-keys/key-use.js';
import { findProcessSecrets, hostName } from '../process-facts.js';
import { hasUsedClientKey, hasUsedS3Key, matchesSecret, usedSecrets } from '../shared-secret.js';

/** The credentials of a process other than the cluster secret, which this module finds by itself. */
export interface HeldCredentials {
  /** The current password of the Redis gateway. Empty if there is none. */
  readonly password: string | Uint8Array;
  /** True if the process has a TLS client key that gives access to a cluster. */
  readonly hasClusterKey: boolean;
  /** True if the process has the private key of a TLS listener. */
  readonly hasServerKey: boolean;
}

/**
 * Who may take a profile. `open` means that the process has no credential to protect. `closed` means that no password
 * can prove the strongest credential, because it is a TLS key, an S3 key or an encryption key, or because the process
 * uses the secrets of several clusters.
 */
export type ProfileAccess = { readonly password: string | Uint8Array } | 'open' | 'closed';

/** Picks the strongest credential of this process. */
export function profileAccess(held: HeldCredentials | undefined): ProfileAccess {
  const [used, ...others] = usedSecrets();
  if (others.length > 0) return 'closed';
  // Arguments and variables are on the heap even if the process has no use for them.
  const given = (...names: string[]): string | undefined =>
    findProcessSecrets().find(({ name }) => names.includes(name))?.value;
  const s3Key = given('--s3-secret-access-key', 'NOKV_S3_SECRET_ACCESS_KEY');
  if (hasUsedS3Key() || s3Key !== undefined) return 'closed';
  if (hasUsedEncryptionKey() || given(...Object.values(KEY_VARIABLES)) !== undefined) return 'closed';
  const secret = used ?? given('--secret', 'NOKV_SECRET') ?? given('--password', 'NOKV_PASSWORD');
  if (secret !== undefined) return { password: secret };
  if (held?.hasClusterKey ?? hasUsedClientKey()) return 'closed';
  if (held !== undefined && held.password.length > 0) return { password: held.password };
  const password = given('--requirepass', 'NOKV_REDIS_PASSWORD');
  if (password !== undefined) return { password };
  return held?.hasServerKey === true ? 'closed' : 'open';
}

/** The response header that makes a browser ask for a password. */
export const BASIC_CHALLENGE = { 'www-authenticate': 'Basic realm="NoKV", charset="UTF-8"' };

/** True if the Authorization header gives the password by Basic authentication. The user name is ignored. */
export function hasPassword(authorization: string | undefined, password: string | Uint8Array): boolean {
  const given = basicCredentialsOf(authorization);
  return given !== undefined && matchesSecret(given.password, password);
}

/** Returns undefined unless the Authorization header uses Basic authentication. */
export function basicCredentialsOf(
  authorization: string | undefined,
): { readonly user: string; readonly password: Uint8Array } | undefined {
  const [scheme = '', value = ''] = (authorization ?? '').split(' ');
  if (scheme.toLowerCase() !== 'basic') return undefined;
  const given = Buffer.from(value, 'base64');
  const colon = given.indexOf(':');
  return {
    user: given.toString('utf8', 0, Math.max(colon, 0)),
    password: given.subarray(colon + 1),
  };
}

/** Returns the Host header in lower case, without its port and without the brackets of an IPv6 address. */
export function nameOfHost(header = ''): string {
  return header
    .toLowerCase()
    .replace(/:\d*$/, '')
    .replace(/^\[(.*)\]$/, '$1');
}

/** True if the Host header cannot come from DNS rebinding: it is absent, an IP address, or a name of this machine. */
export function isOwnHost(header: string | undefined, listenHost: string): boolean {
  if (header === undefined || /^(\d+(\.\d+){3}|\[[\da-f:.]+\])(:\d*)?$/i.test(header)) return true;
  const own = ['localhost', listenHost.toLowerCase(), hostName().toLowerCase()];
  return own.includes(nameOfHost(header));
}
