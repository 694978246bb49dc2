/**
 * Loads a TLS certificate, private key and certificate authority from the files that flags name, and reloads them on
 * SIGHUP.
 *
 * A reload replaces the fields of the loaded object in one step. Listeners and callers keep that object, and read its
 * fields for each new connection, so nothing else has to learn of the reload. The object is plain data, which can be
 * sent to a worker thread.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { ClientTls, Env, TlsMaterial } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { onReload } from '../../base/reload.js';
import { readPemFile } from '../../env/input-file.js';
import { createNodeEnv } from '../../env/node-env.js';
import { badFiles, checkTlsTexts, nodeProblemsOf, type TlsTexts } from '../../env/x509/inspect.js';
import { hostOf } from '../rpc/address.js';
import { type ReloadedTls, tlsStats } from './tls-stats.js';

export interface TlsFiles {
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  readonly caFile?: string | undefined;
}

/** A node serves and calls other nodes with the same three texts. */
export type NodeTls = TlsMaterial & { readonly ca: Uint8Array };

/** The paths of a client's files. */
export type ClientTlsFlags = Readonly<Record<'tls-ca' | 'tls-cert' | 'tls-key', string | undefined>>;

/**
 * Calls `read` now and at every reload. A reload is refused if the texts are unusable or outside their dates, or if
 * `problemsOf` finds a problem that the old texts do not have. The first texts are not checked, because their first use
 * reports its own errors.
 * @throws the errors of `read`
 */
export function loadTls<T extends TlsTexts>(
  { clock }: Pick<Env, 'clock'>,
  { certFile, caFile }: TlsFiles,
  read: () => T,
  problemsOf: (texts: T) => readonly string[] = () => [],
): T {
  const loaded: T & ReloadedTls = read();
  const allProblemsOf = (texts: T): string[] => {
    const { expired } = tlsStats({ new: texts }, clock.nowMs()) ?? {};
    return [...(expired ? [expired] : []), ...problemsOf(texts)];
  };
  onReload(`TLS files (${certFile ?? caFile ?? ''})`, () => {
    try {
      const texts = read();
      loaded.reloadError = '';
      if (FIELDS.every((field) => isSame(texts[field], loaded[field]))) return false;
      checkTlsTexts(texts);
      const known = allProblemsOf(loaded);
      const added = allProblemsOf(texts).filter((problem) => !known.includes(problem));
      if (added.length > 0) throw badFiles(added.join(', and '));
      Object.assign(loaded, texts);
      return true;
    } catch (error) {
      loaded.reloadError = error instanceof Error ? error.message : String(error);
      throw error;
    }
  });
  return loaded;
}

const FIELDS = ['cert', 'key', 'ca'] as const;

const isSame = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a === undefined || b === undefined ? a === b : compareArrays(a, b) === 0;

/**
 * Returns a node's TLS settings for serving and for calling other nodes, or neither if no file is given. `address` is
 * the one that the node advertises. @throws NokvError NOKV_INVALID if only some of the files are given; IoError
 */
export function tlsOf(
  env: Pick<Env, 'fs' | 'clock'>,
  files: TlsFiles,
  address: string,
): { tls?: NodeTls; peerTls?: NodeTls } {
  const { certFile, keyFile, caFile } = files;
  if (certFile === undefined && keyFile === undefined && caFile === undefined) return {};
  if (certFile === undefined || keyFile === undefined || caFile === undefined) {
    throw new NokvError('NOKV_INVALID', 'Cannot use TLS: the certificate, the key or the CA is missing', {
      hint: 'Give --tls-cert, --tls-key and --tls-ca together: stores call each other, and need all three',
    });
  }
  const read = (path: string): Uint8Array => readPemFile(env.fs, path);
  // Open connections would hide a certificate that the other nodes refuse, until the next restart cuts this node off.
  const tls = loadTls(
    env,
    files,
    () => ({ cert: read(certFile), key: read(keyFile), ca: read(caFile) }),
    (texts) => nodeProblemsOf(texts, hostOf(address)),
  );
  return { tls, peerTls: tls };
}

/**
 * Returns a client's TLS settings, or undefined if no file is given. @throws NokvError NOKV_INVALID for incomplete
 * flags; IoError
 */
export function clientTlsOf(flags: ClientTlsFlags): ClientTls | undefined {
  const { 'tls-ca': caFile, 'tls-cert': certFile, 'tls-key': keyFile } = flags;
  if (caFile === undefined && certFile === undefined && keyFile === undefined) return undefined;
  if (caFile === undefined || (certFile === undefined) !== (keyFile === undefined)) {
    throw new NokvError('NOKV_INVALID', 'Cannot connect with TLS: a flag is missing', {
      hint: 'Give --tls-ca. If the nodes require a client certificate, also give both --tls-cert and --tls-key',
    });
  }
  const env = createNodeEnv();
  const read = (path: string): Uint8Array => readPemFile(env.fs, path);
  return loadTls(env, { certFile, caFile }, (): ClientTls => {
    if (certFile === undefined || keyFile === undefined) return { ca: read(caFile) };
    return { cert: read(certFile), key: read(keyFile), ca: read(caFile) };
  });
}

/**
 * Like `clientTlsOf`, for a command that may turn out not to need TLS. The returned function reads the files at its
 * first call.
 */
export function lazyClientTls(flags: ClientTlsFlags): () => ClientTls | undefined {
  let tls: ClientTls | undefined;
  return () => (tls ??= clientTlsOf(flags));
}
