/** What a node proves itself with, and what it wants of others, from the files that its flags name. */
import type { ClientTls, Fs, TlsMaterial } from '../base/env.js';
import { NokvError } from '../base/errors.js';
import { readInputFile } from '../env/input-file.js';

export interface TlsFiles {
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  readonly caFile?: string | undefined;
}

/** Nothing without files. @throws NokvError NOKV_INVALID when one is missing, IoError */
export function tlsOf(
  fs: Fs,
  { certFile, keyFile, caFile }: TlsFiles,
): { tls?: TlsMaterial; peerTls?: ClientTls } {
  if (certFile === undefined && keyFile === undefined && caFile === undefined) return {};
  if (certFile === undefined || keyFile === undefined || caFile === undefined) {
    throw new NokvError('NOKV_INVALID', 'Cannot use TLS: something is missing', {
      hint: 'Give --tls-cert, --tls-key and --tls-ca together: stores call each other, and need all three',
    });
  }
  const [cert, key, ca] = [certFile, keyFile, caFile].map((file) => readInputFile(fs, file));
  const material = { cert, key, ca } as Required<TlsMaterial> & { ca: Uint8Array };
  return { tls: material, peerTls: material };
}
