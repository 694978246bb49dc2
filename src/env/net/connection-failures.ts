/** Explains why a connection could not be opened (DNS, TCP or TLS), or why it broke. */

import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Server, TLSSocket } from 'node:tls';
import { IoError, NokvError } from '../../base/errors.js';
import type { ThrottledLog } from '../../base/throttled-log.js';

/** How far a dial has come. */
export type DialStage = 'dns' | 'tcp' | 'tls';

const DNS_REASONS: Readonly<Record<string, string>> = {
  ENOTFOUND: 'DNS does not know the host name',
  EAI_AGAIN: 'DNS cannot resolve the host name at the moment',
  ETIMEDOUT: 'the DNS lookup of the host name did not finish in time',
};

const UNTRUSTED = 'the certificate of the other side is not signed by a trusted CA';
const NO_TLS = 'the other side does not speak TLS';

/** By the error code of OpenSSL or Node. */
const TLS_REASONS: Readonly<Record<string, string>> = {
  ERR_TLS_CERT_ALTNAME_INVALID: 'the certificate of the other side does not name its host',
  CERT_HAS_EXPIRED: 'the certificate of the other side, or that of its CA, has expired',
  CERT_NOT_YET_VALID: 'the certificate of the other side, or that of its CA, is not valid yet',
  CERT_SIGNATURE_FAILURE: UNTRUSTED,
  DEPTH_ZERO_SELF_SIGNED_CERT: UNTRUSTED,
  SELF_SIGNED_CERT_IN_CHAIN: UNTRUSTED,
  UNABLE_TO_GET_ISSUER_CERT: UNTRUSTED,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNTRUSTED,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNTRUSTED,
  INVALID_PURPOSE: 'the extended key usage of the certificate of the other side does not allow its role',
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE: 'the other side has sent no certificate',
  ERR_SSL_WRONG_VERSION_NUMBER: NO_TLS,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: NO_TLS,
  ERR_SSL_HTTP_REQUEST: NO_TLS,
  ERR_TLS_HANDSHAKE_TIMEOUT: 'the other side did not finish the handshake in time',
};

const tlsReasonOf = (code: string): string => `${TLS_REASONS[code] ?? 'the handshake failed'} (${code})`;

/**
 * Converts the error of a dial. System error codes are capitals without "ERR_"; codes such as CERT_HAS_EXPIRED come
 * from TLS.
 */
export function dialFailure(path: string, stage: DialStage, errno: string, cause: Error | undefined): Error {
  const info = { op: 'connect', path, errno };
  if (stage === 'dns') {
    const hint = 'Check the host name, /etc/hosts and the name servers of this machine';
    return new IoError(info, {
      cause,
      hint,
      reason: DNS_REASONS[errno] ?? 'the DNS lookup failed',
    });
  }
  if (stage === 'tcp') {
    return new IoError(info, { cause, hint: 'Check the address, and whether a node runs there' });
  }
  if (/^E(?!RR_)[A-Z]+$/.test(errno)) {
    const hint = 'Check that the node runs, that it has TLS, and its log';
    return new IoError(info, { cause, hint, reason: 'during the TLS handshake' });
  }
  const names = (cause as { cert?: { subjectaltname?: string } } | undefined)?.cert?.subjectaltname;
  const why = tlsReasonOf(errno) + (names === undefined ? '' : `; it names ${names}`);
  return new NokvError('NOKV_REFUSED', `Cannot connect to ${path}: TLS was not agreed upon: ${why}`, {
    hint: 'Check that both sides have TLS, and certificates that the other side accepts',
    details: { address: path, reason: errno },
    cause,
  });
}

/** Converts the error of an open socket. Callers retry only a NokvError, and take any other error for a defect. */
export function brokenConnection(path: string, cause: NodeJS.ErrnoException): IoError {
  const info = { op: cause.syscall ?? 'read', path, errno: cause.code ?? 'EIO' };
  return new IoError(info, {
    cause,
    hint: 'The other side has stopped, or the network has failed',
  });
}

/** Says why the other side would reject this side's certificate because of its dates, or returns undefined. */
export function validityProblem({ validFrom, validTo }: X509Certificate): string | undefined {
  const nowMs = Date.now();
  if (nowMs > Date.parse(validTo)) return `the TLS certificate of this side expired on ${validTo}`;
  if (nowMs < Date.parse(validFrom)) return `the TLS certificate of this side is not valid before ${validFrom}`;
  return undefined;
}

/** Closes the connections whose TLS handshake fails, and logs the reasons. `own` returns the server's certificate. */
export function logHandshakeFailures(server: Server, own: () => X509Certificate, log: ThrottledLog): void {
  server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
    // Node has closed the TLS socket if it rejected the certificate. The TCP socket below it still knows the address.
    const { remoteAddress: address = '' } = (socket as { _parent?: Socket })._parent ?? socket;
    const reason = handshakeReason(error.code ?? 'EIO', socket, own());
    socket.destroy();
    if (reason === undefined) return;
    log.write(`${address} ${reason}`, 'warn', 'a TLS handshake failed', { address, reason });
  });
}

/** Returns undefined for a caller that left without a visible cause, as port scans and TCP health checks do. */
function handshakeReason(code: string, socket: TLSSocket, own: X509Certificate): string | undefined {
  const { authorizationError, servername } = socket as {
    authorizationError?: unknown;
    servername?: unknown;
  };
  if (typeof authorizationError === 'string') return tlsReasonOf(authorizationError);
  if (code !== 'ECONNRESET') return tlsReasonOf(code);
  // A Node client that rejects the server's certificate closes the connection without a TLS alert.
  const isOtherName =
    typeof servername === 'string' && !servername.includes('\0') && own.checkHost(servername) === undefined;
  return (
    validityProblem(own) ?? (isOtherName ? `the TLS certificate of this side does not name ${servername}` : undefined)
  );
}
