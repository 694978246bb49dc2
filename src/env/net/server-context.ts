/** The TLS context of a listener, which follows the replacement of its certificate, key and CA. */

import type { X509Certificate } from 'node:crypto';
import type { SecureContextOptions, Server } from 'node:tls';
import type { Log, TlsMaterial } from '../../base/env.js';

export function contextOptionsOf({ cert, key, ca }: TlsMaterial): SecureContextOptions {
  const own = { cert: Buffer.from(cert), key: Buffer.from(key) };
  return ca === undefined ? own : { ...own, ca: Buffer.from(ca) };
}

/**
 * Makes each new connection use the current fields of `tls`. Open connections are not affected. A new context also has
 * new session ticket keys, so a client cannot resume a session that a removed CA has verified. Returns a function that
 * gives the certificate in use.
 */
export function followReplacements(server: Server, tls: TlsMaterial, log: Log): () => X509Certificate {
  const crypto = process.getBuiltinModule('node:crypto');
  let own = new crypto.X509Certificate(Buffer.from(tls.cert));
  let used: TlsMaterial = { cert: tls.cert, key: tls.key, ca: tls.ca };
  // This listener must run before Node's own, which starts the handshake.
  server.prependListener('connection', () => {
    // Without a CA, a server that requests certificates would accept those of every public CA.
    const { cert, key, ca = used.ca } = tls;
    if (cert === used.cert && key === used.key && ca === used.ca) return;
    used = { cert, key, ca };
    try {
      server.setSecureContext(contextOptionsOf(used));
      own = new crypto.X509Certificate(Buffer.from(cert));
    } catch (error) {
      log.write('error', 'cannot use the new certificate', { reason: String(error) });
    }
  });
  return () => own;
}
