/** The work of `nokv cert`: keeps a CA in a directory, and writes the certificates of nodes and clients beside it. */

import { NokvError } from '../../base/errors.js';
import { readPemFile } from '../../env/input-file.js';
import { createNodeEnv } from '../../env/node-env.js';
import { replaceFiles } from '../../env/private-files.js';
import { createCa, type Issued, issueCertificate, type Period } from '../../env/x509/issue.js';

export interface CertificateOptions {
  readonly dir: string;
  readonly days: number;
  /** Allows replacing the files of a node or a client. */
  readonly overwrite?: boolean | undefined;
}

/** The result of a command, in the shape that --json prints. */
export interface WrittenCertificate {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  readonly common_name: string;
  readonly hosts: readonly string[];
  readonly expires_ms: number;
  /** True if the certificate is shorter-lived than requested, because its CA expires first. */
  readonly is_limited_by_ca: boolean;
}

const DAY_MS = 86_400_000;
/** Certificates are valid from this long ago, so that a machine with a slower clock accepts them at once. */
const BACKDATE_MS = 3_600_000;
/** The upper bound of a common name in RFC 5280. */
const NAME_LENGTH_MAX = 64;
const HOSTS_MAX = 100;
/** Tools and health checks on the node's own machine connect to these. */
const LOOPBACK = ['localhost', '127.0.0.1', '::1'];
/** The common name of a client is a user name. This prefix keeps the name of a node from being one by accident. */
const NODE_PREFIX = 'node:';
const DNS_NAME = /^(?=.{1,253}$)(\*\.)?(\w[\w-]{0,62}\.)*(?!\d+$)\w[\w-]{0,62}$/;
const IPV4 = /^((25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(\.(?!$)|$)){4}$/;

/** Writes ca.pem and ca.key. @throws NokvError NOKV_INVALID if one of them exists; IoError */
export async function writeCa(options: CertificateOptions): Promise<WrittenCertificate> {
  const hint = 'A CA is never overwritten. To rotate it, create the new one in another --dir';
  mustBeNew(options, 'ca', hint);
  return write(options, 'ca', await createCa(periodOf(options)));
}

/**
 * Writes node-NAME.pem and node-NAME.key. The default name is the first host. @throws NokvError NOKV_INVALID; as
 * `writeSigned`
 */
export function writeNodeCertificate(
  options: CertificateOptions,
  given: readonly string[],
  name?: string,
): Promise<WrittenCertificate> {
  if (given.length === 0 || given.length > HOSTS_MAX) {
    throw invalid(`a node needs from 1 to ${HOSTS_MAX} hosts`, 'Give its names and IP addresses');
  }
  const hosts = [...new Set([...given.map(hostOf), ...LOOPBACK])];
  const own = name ?? hosts[0] ?? '';
  checkName(own, name === undefined ? Infinity : NAME_LENGTH_MAX - NODE_PREFIX.length);
  return writeSigned(options, `node-${own}`, (NODE_PREFIX + own).slice(0, NAME_LENGTH_MAX), hosts);
}

/** Writes client-USER.pem and client-USER.key. @throws NokvError NOKV_INVALID; as `writeSigned` */
export function writeClientCertificate(options: CertificateOptions, user: string): Promise<WrittenCertificate> {
  checkName(user, NAME_LENGTH_MAX);
  if (user.startsWith(NODE_PREFIX)) {
    throw invalid(`only a node's name begins with "${NODE_PREFIX}"`, 'Choose another user name');
  }
  return writeSigned(options, `client-${user}`, user, []);
}

/**
 * @throws NokvError NOKV_INVALID if a file exists, NOKV_NOT_FOUND without a CA; the errors of `issueCertificate`;
 * IoError
 */
async function writeSigned(
  options: CertificateOptions,
  name: string,
  commonName: string,
  hosts: readonly string[],
): Promise<WrittenCertificate> {
  const { fs } = createNodeEnv();
  const read = (path: string): string => {
    if (fs.stat(path) !== undefined) return new TextDecoder().decode(readPemFile(fs, path));
    throw new NokvError('NOKV_NOT_FOUND', `Cannot create a certificate: there is no ${path}`, {
      hint: 'Give the directory of the CA with --dir, or create one with "nokv cert create-ca"',
      details: { path },
    });
  };
  const { cert, key } = pathsOf(options, 'ca');
  const ca = { cert: read(cert), key: read(key) };
  if (options.overwrite !== true) mustBeNew(options, name, 'To renew it, add --overwrite');
  const period = periodOf(options);
  const issued = await issueCertificate(ca, { commonName, hosts, ...period });
  return {
    ...write(options, name, issued),
    hosts,
    is_limited_by_ca: issued.expiresMs < period.toMs,
  };
}

function write(options: CertificateOptions, name: string, issued: Issued): WrittenCertificate {
  const paths = pathsOf(options, name);
  replaceFiles([
    { path: paths.key, text: issued.key, isPrivate: true },
    { path: paths.cert, text: issued.cert, isPrivate: false },
  ]);
  createNodeEnv().fs.syncDirectory(options.dir);
  return {
    ...paths,
    ca: pathsOf(options, 'ca').cert,
    common_name: issued.commonName,
    hosts: [],
    expires_ms: issued.expiresMs,
    is_limited_by_ca: false,
  };
}

function pathsOf({ dir }: CertificateOptions, name: string): { cert: string; key: string } {
  if (dir === '') throw invalid('--dir is empty', 'Give a directory, such as ./certs');
  const stem = createNodeEnv().fs.join(dir, name.replace(/[^\w.@-]/g, '_').slice(0, 200));
  return { cert: `${stem}.pem`, key: `${stem}.key` };
}

function mustBeNew(options: CertificateOptions, name: string, hint: string): void {
  const { fs } = createNodeEnv();
  const path = Object.values(pathsOf(options, name)).find((one) => fs.lstat(one) !== undefined);
  if (path === undefined) return;
  const message = `Cannot create a certificate: ${path} exists`;
  throw new NokvError('NOKV_INVALID', message, { hint, details: { path } });
}

/** Certificates count in whole seconds. */
function periodOf({ days }: CertificateOptions): Period {
  const nowMs = 1000 * Math.floor(createNodeEnv().clock.nowMs() / 1000);
  return { fromMs: nowMs - BACKDATE_MS, toMs: nowMs + days * DAY_MS };
}

/** Returns a host in its canonical form: a DNS name in lower case, or an IP address without brackets. */
function hostOf(text: string): string {
  if (IPV4.test(text) || DNS_NAME.test(text)) return text.toLowerCase();
  const url = `http://[${text.replace(/^\[(.*)\]$/, '$1')}]`;
  if (/^\[?[\da-f:.]+\]?$/i.test(text) && URL.canParse(url)) return new URL(url).hostname.slice(1, -1);
  throw invalid(
    `"${text}" is neither a DNS name nor an IP address`,
    'Give each host as an argument of its own, without a port, such as 10.0.0.1 or db1.example.com',
  );
}

function checkName(name: string, lengthMax: number): void {
  if (name !== '' && name.length <= lengthMax && !/[\p{Cc}\s]/u.test(name)) return;
  const rule = `a name has from 1 to ${lengthMax} characters, and no spaces or control characters`;
  throw invalid(rule, 'Choose another name');
}

function invalid(problem: string, hint: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot create a certificate: ${problem}`, { hint });
}
