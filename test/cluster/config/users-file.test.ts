/** The file of `nokv user export` keeps its bytes, and survives what editors and shells do to text. */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { EMPTY_CATALOG } from '../../../src/base/auth/catalog.js';
import { readUsersFile, writeUsersFile } from '../../../src/cluster/config/users-file.js';
import { suiteDirectory } from '../../env/temp-directory.js';

const directory = suiteDirectory();
const PATH = join(directory, 'users.json');
const TEXT = '{"nokv_users":"AQcAAAAA","sha256":"43908108061484de5248e6ca7914c882af016f3f894a65326b45a6b9ffedc710"}\n';

it('has the released format', () => {
  writeUsersFile(PATH, { ...EMPTY_CATALOG, revision: 7 });
  expect(readFileSync(PATH, 'utf8')).toBe(TEXT);
});

it.each([
  ['as it was written', Buffer.from(TEXT)],
  ['with a byte order mark and CRLF', Buffer.from(`\uFEFF${TEXT.replaceAll('\n', '\r\n')}`)],
  ['as UTF-16', Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
  ['as big-endian UTF-16', Buffer.from(`\uFEFF${TEXT}`, 'utf16le').swap16()],
])('reads the users %s', (_, bytes) => {
  writeFileSync(PATH, bytes);
  expect(readUsersFile(PATH).revision).toBe(7);
});

it.each([TEXT.replace('":"', '":"A'), TEXT.slice(0, -10), 'null', 'a-secret'])(
  'refuses another file without quoting it (%#)',
  (text) => {
    writeFileSync(PATH, text);
    const message = `Cannot read the users: ${PATH} is not an intact export`;
    expect(() => readUsersFile(PATH)).toThrow(expect.objectContaining({ message }));
    expect(() => readUsersFile(PATH)).not.toThrow(expect.objectContaining({ cause: expect.anything() as unknown }));
  },
);
