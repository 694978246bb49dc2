/**
 * Creates keys and X.509 certificates with @peculiar/x509, because Node can only read certificates. New keys are ECDSA
 * P-256. Import this file only with `import()`: the library is large, and its polyfill changes the global Reflect
 * object.
 */

import 'reflect-metadata';
import { createPrivateKey, KeyObject, randomBytes, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';
import { NokvError } from '../../base/errors.js';
import { certificatesIn, certificateTime, validityOf } from './inspect.js';

/** A certificate and its private key, in PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

export interface Issued extends KeyPair {
  readonly commonName: string;
  /** The last valid time, in milliseconds since 1970. */
  readonly expiresMs: number;
}

/** The period in which a certificate is valid, in milliseconds since 1970. */
export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface CertificateRequest extends Period {
  readonly commonName: string;
  /** The DNS names and IP addresses of a node. A certificate without any is valid only for a client. */
  readonly hosts: readonly string[];
}

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
/** The names of curves in WebCrypto, by their names in OpenSSL. */
const CURVES: Readonly<Record<string, string>> = {
  prime256v1: 'P-256',
  secp384r1: 'P-384',
  secp521r1: 'P-521',
};

/** Creates a self-signed CA. Its name has a random part, so that the old and the new CA differ during a rotation. */
export async function createCa({ fromMs, toMs }: Period): Promise<Issued> {
  const commonName = `NoKV CA ${randomBytes(4).toString('hex')}`;
  const keys = await newKeys();
  const { keyCertSign, cRLSign } = x509.KeyUsageFlags;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: nameOf(commonName),
    notBefore: new Date(fromMs),
    notAfter: new Date(toMs),
    signingAlgorithm: ALGORITHM,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return issuedOf(commonName, certificate, keys);
}

/**
 * Creates a key and a certificate that `ca` has signed, and that does not outlast the CA. `ca.cert` may hold several
 * CAs, of which the one that matches `ca.key` is used. @throws NokvError NOKV_INVALID if there is no such CA, or if it
 * has expired
 */
export async function issueCertificate(ca: KeyPair, request: CertificateRequest): Promise<Issued> {
  const { commonName, hosts, fromMs, toMs } = request;
  const { issuer, signingKey } = await signerOf(ca);
  const keys = await newKeys();
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const names = hosts.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }) as const);
  const keyId = issuer.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const certificate = await x509.X509CertificateGenerator.create({
    subject: nameOf(commonName),
    issuer: issuer.subjectName,
    notBefore: new Date(fromMs),
    notAfter: new Date(Math.min(toMs, issuer.notAfter.getTime())),
    publicKey: keys.publicKey,
    signingKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(hosts.length > 0 ? [serverAuth, clientAuth] : [clientAuth]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      ...(keyId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(keyId)]),
      ...(hosts.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []),
    ],
  });
  return issuedOf(commonName, certificate, keys);
}

const newKeys = (): Promise<webcrypto.CryptoKeyPair> =>
  webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);

/** The object form keeps the library from reading "#" and "\" in the name as escapes. */
const nameOf = (commonName: string): x509.Name => new x509.Name([{ CN: [{ utf8String: commonName }] }]);

function issuedOf(
  commonName: string,
  certificate: x509.X509Certificate,
  { privateKey }: webcrypto.CryptoKeyPair,
): Issued {
  return {
    commonName,
    cert: `${certificate.toString('pem')}\n`,
    key: KeyObject.from(privateKey).export({ type: 'pkcs8', format: 'pem' }),
    expiresMs: certificate.notAfter.getTime(),
  };
}

async function signerOf(ca: KeyPair): Promise<{ issuer: x509.X509Certificate; signingKey: webcrypto.CryptoKey }> {
  const key = parse('key', () => createPrivateKey(ca.key));
  const own = parse('certificate', () => certificatesIn(Buffer.from(ca.cert)))
    .filter((one) => one.ca && one.checkPrivateKey(key))
    .sort((a, b) => validityOf(a).toMs - validityOf(b).toMs)
    .at(-1);
  if (own === undefined) throw badCa('its file has no CA certificate that matches its key');
  const { toMs } = validityOf(own);
  if (toMs < Date.now()) throw badCa(`it expired at ${certificateTime(toMs)}`);
  const namedCurve = CURVES[key.asymmetricKeyDetails?.namedCurve ?? ''];
  if (key.asymmetricKeyType !== 'rsa' && namedCurve === undefined) {
    throw badCa('its key is neither RSA nor ECDSA with a NIST curve');
  }
  const algorithm =
    namedCurve === undefined ? { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' } : { name: 'ECDSA', namedCurve };
  const pkcs8 = key.export({ type: 'pkcs8', format: 'der' });
  return {
    issuer: new x509.X509Certificate(own.toString()),
    signingKey: await webcrypto.subtle.importKey('pkcs8', pkcs8, algorithm, false, ['sign']),
  };
}

function parse<T>(what: string, work: () => T): T {
  try {
    return work();
  } catch {
    throw badCa(`its ${what} is malformed, encrypted, or not in PEM format`);
  }
}

function badCa(problem: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot sign with the CA: ${problem}`, {
    hint: 'Check ca.pem and ca.key in --dir, or create a CA with "nokv cert create-ca"',
  });
}
