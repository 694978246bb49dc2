/**
 * Reads X.509 certificates with Node's crypto module: their dates, their issuers, and whether they fit a key and a
 * host.
 */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { ClientTls, TlsMaterial } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';

/** The PEM texts of a server or a client. */
export type TlsTexts = ClientTls | TlsMaterial;

export interface Validity {
  /** Such as "CN=node-1". */
  readonly subject: string;
  /** The first and the last valid time, in milliseconds since 1970. */
  readonly fromMs: number;
  readonly toMs: number;
}

/** A block without an end matches too, so that a file that is only half written fails to parse. */
const BLOCK = /-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----[^]*?(?:-----END [A-Z\d ]+-----|$)/g;
const SERVER_AND_CLIENT_AUTH = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];

const parsed = new WeakMap<Uint8Array, readonly X509Certificate[]>();

/**
 * Returns all certificates of a PEM text, which the caller must not change afterwards. @throws Node's error for a
 * malformed one
 */
export function certificatesIn(pem: Uint8Array | undefined): readonly X509Certificate[] {
  if (pem === undefined) return [];
  const blocks = (): string[] => Buffer.from(pem).toString('latin1').match(BLOCK) ?? [];
  return parsed.getOrInsertComputed(pem, () => blocks().map((block) => new X509Certificate(block)));
}

export function validityOf({ subject, validFrom, validTo }: X509Certificate): Validity {
  // Node's types hide that a certificate with an empty subject has none.
  const name = (subject as string | undefined)?.replaceAll('\n', ', ') ?? '';
  return { subject: name, fromMs: Date.parse(validFrom), toMs: Date.parse(validTo) };
}

/**
 * Returns the certificates of the CA file that have signed a certificate of the own chain, or that are part of that
 * chain.
 */
function issuersOf({ cert, ca }: TlsTexts): X509Certificate[] {
  return certificatesIn(ca).filter((issuer) =>
    certificatesIn(cert).some(
      (own) => own.raw.equals(issuer.raw) || (own.checkIssued(issuer) && own.verify(issuer.publicKey)),
    ),
  );
}

/**
 * Returns the dates that limit the use of these files. `own` is the certificate of the own chain that expires first. A
 * CA file may also hold a CA that is being retired, so `ca` is the last to expire of the issuers of that chain, or else
 * of all CAs in the file.
 */
export function validitiesOf(texts: TlsTexts): Record<'own' | 'ca', Validity | undefined> {
  const byExpiry = (certificates: readonly X509Certificate[]): Validity[] =>
    certificates.map(validityOf).sort((a, b) => a.toMs - b.toMs);
  try {
    const issuers = issuersOf(texts);
    return {
      own: byExpiry(certificatesIn(texts.cert))[0],
      ca: byExpiry(issuers.length > 0 ? issuers : certificatesIn(texts.ca)).at(-1),
    };
  } catch {
    // OpenSSL skips the rest of a CA file after a malformed block, so a process can run with such a file.
    return { own: undefined, ca: undefined };
  }
}

/** Checks that a listener or a connection can be made from the texts. @throws NokvError NOKV_INVALID */
export function checkTlsTexts({ cert, key, ca }: TlsTexts): void {
  const own = cert && explained('the certificate file is malformed', () => firstOf(cert));
  if (ca !== undefined) explained('the CA file is malformed', () => firstOf(ca));
  if (own === undefined || cert === undefined || key === undefined) return;
  const pair = { cert: Buffer.from(cert), key: Buffer.from(key) };
  const privateKey = explained('the key file is malformed', () => createPrivateKey(pair.key));
  if (!own.checkPrivateKey(privateKey)) throw badFiles('the key does not match the certificate');
  // This finds what only OpenSSL's policy forbids, such as a short key. The module is loaded late, to keep commands
  // fast.
  const { createSecureContext } = process.getBuiltinModule('node:tls');
  explained('OpenSSL refuses the certificate', () => createSecureContext(pair));
}

function firstOf(pem: Uint8Array): X509Certificate {
  const [first] = certificatesIn(pem);
  if (first === undefined) throw new Error('it has no certificate in PEM format');
  return first;
}

function explained<T>(problem: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw badFiles(`${problem} (${reason.split('::').at(-1) ?? ''})`);
  }
}

export function badFiles(problem: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot use the TLS files: ${problem}`, {
    hint: 'Fix the files, and send SIGHUP again; see docs/operations/certificates.md',
  });
}

/** Returns the reasons why nodes with the same CA file would refuse a node with these texts at `host`. */
export function nodeProblemsOf(texts: TlsTexts, host: string): string[] {
  try {
    const [own] = certificatesIn(texts.cert);
    if (own === undefined) return [];
    const isAddress = process.getBuiltinModule('node:net').isIP(host) !== 0;
    const isNamed = (isAddress ? own.checkIP(host) : own.checkHost(host)) !== undefined;
    // Node calls the extended key usage `keyUsage`. A certificate without the extension may be used for anything.
    const usages = (own.keyUsage as string[] | undefined) ?? SERVER_AND_CLIENT_AUTH;
    return [
      ...(issuersOf(texts).length > 0 ? [] : ['no CA in the CA file has signed the certificate']),
      ...(isNamed ? [] : [`the certificate does not name ${host}`]),
      ...(SERVER_AND_CLIENT_AUTH.every((usage) => usages.includes(usage))
        ? []
        : ['the certificate is not valid for both servers and clients']),
    ];
  } catch {
    return [];
  }
}

/** Formats a time of a certificate, such as "2027-01-31T12:00:00Z". */
export const certificateTime = (ms: number): string => new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');
