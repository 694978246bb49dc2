/** Reads the files of the cluster secret and of passwords. Nodes and clients decode them in the same way. */

import { NokvError } from '../../base/errors.js';
import { readInputFile } from '../../env/input-file.js';
import { decodeBytes } from '../../env/input-text.js';
import { createNodeEnv } from '../../env/node-env.js';

const FILE_BYTES_MAX = 1024 * 1024;

/**
 * During a rotation, this line separates two secrets. A plain line break cannot, because one secret may have several
 * lines.
 */
const SEPARATOR = /^[ \t]*--- also accept ---[ \t]*\r?$/m;

/**
 * Returns the secret to use, followed by the one that a node also accepts, if the file has one.
 * @throws NokvError NOKV_INVALID if the file is too large, a secret is empty, or there are more than two; IoError
 */
export function readSecrets(path: string): readonly [string, ...string[]] {
  const text = readText(path, '--secret-file (or NOKV_SECRET_FILE)');
  const [first = '', ...others] = text.split(SEPARATOR).map((part) => part.trim());
  if (text === '') {
    throw new NokvError('NOKV_INVALID', 'Cannot use --secret-file: the file of the secret is empty', {
      hint: 'Write the secret of the cluster into the file',
      details: { path },
    });
  }
  if (first !== '' && others.length <= 1 && others[0] !== '') return [first, ...others];
  throw new NokvError('NOKV_INVALID', 'Cannot use --secret-file: it must hold one secret or two', {
    hint: 'Write one secret above the line "--- also accept ---", and one below it',
    details: { path },
  });
}

/** Returns the secret to use. @throws as `readSecrets` */
export const readSecretFile = (path: string): string => readSecrets(path)[0];

/** `source` names the flag in an error. @throws NokvError NOKV_INVALID if the file is empty or too large; IoError */
export function readPasswordFile(path: string, source = '--password-file'): string {
  const password = readText(path, source);
  if (password !== '') return password;
  throw new NokvError('NOKV_INVALID', `Cannot use ${source}: the file is empty`, {
    hint: 'Write the password into the file',
    details: { path },
  });
}

/**
 * Returns a function that reads the login of a command's flags as "user:password", or undefined if one of the two is
 * missing.
 */
export function lazyLogin(flags: {
  readonly user: string | undefined;
  readonly password: string | undefined;
  readonly 'password-file': string | undefined;
}): () => string | undefined {
  return () => {
    const { user, 'password-file': path } = flags;
    const password = path === undefined ? flags.password : readPasswordFile(path);
    return user === undefined || password === undefined ? undefined : `${user}:${password}`;
  };
}

/** Returns the text of the file without its byte order mark and surrounding white space. */
export function readText(path: string, source: string): string {
  const bytes = readInputFile(createNodeEnv().fs, path, FILE_BYTES_MAX, source);
  // The line endings within a secret are part of it.
  return decodeBytes(bytes, path).trim();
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
