/** Reads the certificate of a TLS client. */

import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';

/** The fields that are read here. A repeated attribute of the subject is an array. */
interface Certificate {
  readonly raw?: unknown;
  readonly subject?: { readonly CN?: unknown };
}

/**
 * Returns the certificate of an accepted socket's client, if the CA has verified it. `authorized` alone does not prove
 * that there is one, because Node also sets it for a resumed TLS 1.3 session that began without a certificate.
 */
function verifiedCertificateOf(socket: Socket): Certificate | undefined {
  const secure = socket as Partial<TLSSocket>;
  // A client of TLS 1.2 can present another certificate later. If the CA rejects that one, Node sets only
  // `authorizationError`.
  const rejection: unknown = secure.authorizationError ?? undefined;
  if (secure.authorized !== true || rejection !== undefined) return undefined;
  // Node returns null for a closed socket, and an empty object if the client has sent no certificate.
  const certificate = secure.getPeerCertificate?.() as Certificate | null | undefined;
  return certificate?.raw === undefined ? undefined : certificate;
}

/** True if the client of an accepted socket has presented a certificate that the CA has verified. */
export const hasVerifiedCertificate = (socket: Socket): boolean => verifiedCertificateOf(socket) !== undefined;

/**
 * Returns the common name of the verified certificate of an accepted socket. Returns undefined for a socket without TLS
 * or without such a certificate, and for a subject with no common name or with several.
 */
export function clientNameOf(socket: Socket): string | undefined {
  const name = verifiedCertificateOf(socket)?.subject?.CN;
  return typeof name === 'string' && name !== '' ? name : undefined;
}
