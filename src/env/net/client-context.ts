/**
 * The TLS context of outgoing connections. Parsing the key and the certificates costs more than a handshake, and a
 * process usually makes all its connections with the same ones, so the last context is reused while their bytes stay
 * the same.
 */

import type { X509Certificate } from 'node:crypto';
import type { SecureContext } from 'node:tls';
import type { DialTls } from '../../base/env.js';

export interface ClientContext {
  readonly secureContext: SecureContext;
  /** The client's certificate, if it has one. */
  readonly own: X509Certificate | undefined;
}

let last: { readonly digest: string; readonly context: ClientContext } | undefined;

/** @throws (rejects) the error of Node.js if the key or a certificate is bad */
export async function clientContextOf({ ca, key, cert }: DialTls): Promise<ClientContext> {
  const { createSecureContext } = await import('node:tls');
  const { createHash, X509Certificate } = await import('node:crypto');
  const identity = key === undefined || cert === undefined ? {} : { key: Buffer.from(key), cert: Buffer.from(cert) };
  const options = ca === 'public' ? identity : { ...identity, ca: Buffer.from(ca) };
  const hash = createHash('sha256');
  for (const [name, pem] of Object.entries<Buffer>(options)) hash.update(`${name} ${pem.length} `).update(pem);
  const digest = hash.digest('hex');
  // The public authorities of the process can change, so a context that uses them is not reused.
  if (last?.digest === digest && ca !== 'public') return last.context;
  const own = identity.cert && new X509Certificate(identity.cert);
  // Node would accept a CA file without a certificate, and then refuse every server.
  if (ca !== 'public') new X509Certificate(Buffer.from(ca));
  last = { digest, context: { secureContext: createSecureContext(options), own } };
  return last.context;
}
