/** Resolves the cluster secret from --secret and --secret-file. Nodes and clients decode the file in the same way. */
import { NokvError } from '../base/errors.js';
import { readInputFile } from '../env/input-file.js';
import { createNodeEnv } from '../env/node-env.js';

const FILE_BYTES_MAX = 1024 * 1024;

/**
 * Returns the text of the file without its byte order mark and surrounding white space.
 * @throws NokvError NOKV_INVALID if the file is empty or too large; IoError
 */
export function readSecretFile(path: string): string {
  const source = '--secret-file (or NOKV_SECRET_FILE)';
  const bytes = readInputFile(createNodeEnv().fs, path, FILE_BYTES_MAX, source);
  // decodeText is too strict here: it refuses random bytes, and random text that begins like a compressed file.
  const secret = new TextDecoder(encodingOf(bytes)).decode(bytes).trim();
  if (secret !== '') return secret;
  throw new NokvError('NOKV_INVALID', 'Cannot use --secret-file: the file of the secret is empty', {
    hint: 'Write the secret of the cluster into the file',
    details: { path },
  });
}

function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';
}

/**
 * Returns the secret that a node requires of its callers, or undefined if neither flag is set.
 * @throws the errors of `readSecretFile`; NokvError NOKV_INVALID if the two flags give different secrets
 */
export function nodeSecretOf(flags: {
  readonly secret: string | undefined;
  readonly 'secret-file': string | undefined;
}): string | undefined {
  const { secret, 'secret-file': path } = flags;
  if (path === undefined) return secret;
  const inFile = readSecretFile(path);
  if (secret === undefined || secret === inFile) return inFile;
  throw new NokvError('NOKV_INVALID', 'Cannot serve: --secret and --secret-file differ', {
    hint: 'Give only one of them; NOKV_SECRET and NOKV_SECRET_FILE count as well',
  });
}
