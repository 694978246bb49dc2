/**
 * Writes the API reference, docs/reference/api/*.md, from the declarations and doc comments in src. It needs no build.
 *
 *   npm run docs:api               writes the pages
 *   npm run docs:api -- --check    writes nothing, and fails if a page is stale
 *
 * Both fail if a public member has no comment, or a main call has no example. The tag @hidden keeps a member out of the
 * reference.
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { renderPage } from './api-reference/markdown.mjs';
import { readApi } from './api-reference/model.mjs';
import { omissionsOf } from './api-reference/omissions.mjs';
import { PAGES } from './api-reference/pages.mjs';
import { flagsOf } from './lib/usage.mjs';

const { check } = flagsOf(import.meta.url, { check: { type: 'boolean' } });
const root = dirname(dirname(fileURLToPath(import.meta.url)));
const errorCodes = readFileSync(join(root, 'docs/reference/errors.md'), 'utf8').match(/(?<=^## )NOKV_\w+/gm);
const problems = new Set();

for (const { page, exports } of await readApi(root, PAGES)) {
  for (const omission of omissionsOf(page, exports)) problems.add(omission);
  const name = `docs/reference/api/${page.name}.md`;
  const [file, text] = [join(root, name), renderPage(page, exports, errorCodes)];
  if (!check) {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  } else if (!existsSync(file) || readFileSync(file, 'utf8') !== text) {
    problems.add(`${name} is stale; run: npm run docs:api`);
  }
}
for (const problem of problems) console.error(problem);
if (problems.size > 0) process.exitCode = 1;
