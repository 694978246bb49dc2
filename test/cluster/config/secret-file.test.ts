/** The errors for a path that names no input file. */

import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { readSecretFile } from '../../../src/cluster/config/secret-file.js';
import { readInputFile } from '../../../src/env/input-file.js';
import { createNodeEnv } from '../../../src/env/node-env.js';

const FILE = fileURLToPath(import.meta.url);

it.each([
  ['is absent', `${FILE}.absent`],
  ['is a directory', join(FILE, '..')],
  ['is below a file', join(FILE, 'secret')],
])('the hint for an input file that %s asks to check the path', (_name, path) => {
  const failure = (hint: string): Error => expect.objectContaining({ code: 'NOKV_IO', path, hint }) as Error;
  expect(() => readSecretFile(path)).toThrow(
    failure('Check that --secret-file (or NOKV_SECRET_FILE) names an existing file'),
  );
  expect(() => readInputFile(createNodeEnv().fs, path)).toThrow(failure('Check that the path names an existing file'));
});
