/** Loads a node's TLS certificate, private key and certificate authority from the files that its flags name. */
import type { ClientTls, Fs, TlsMaterial } from '../base/env.js';
import { NokvError } from '../base/errors.js';
import { readInputFile } from '../env/input-file.js';

export interface TlsFiles {
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  readonly caFile?: string | undefined;
}

/**
 * Returns the TLS settings for serving and for calling other nodes, or neither if no file is given.
 * @throws NokvError NOKV_INVALID if only some of the files are given; IoError
 */
export function tlsOf(
  fs: Fs,
  { certFile, keyFile, caFile }: TlsFiles,
): { tls?: TlsMaterial; peerTls?: ClientTls } {
  if (certFile === undefined && keyFile === undefined && caFile === undefined) return {};
  if (certFile === undefined || keyFile === undefined || caFile === undefined) {
    throw new NokvError(
      'NOKV_INVALID',
      'Cannot use TLS: the certificate, the key or the CA is missing',
      {
        hint: 'Give --tls-cert, --tls-key and --tls-ca together: stores call each other, and need all three',
      },
    );
  }
  const [cert, key, ca] = [certFile, keyFile, caFile].map((file) => readInputFile(fs, file));
  const material = { cert, key, ca } as Required<TlsMaterial> & { ca: Uint8Array };
  return { tls: material, peerTls: material };
}
