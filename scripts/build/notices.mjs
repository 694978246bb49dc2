/**
 * Writes dist/THIRD-PARTY-NOTICES.txt, with the licences of all third-party code in the build, and NOTICE, which has
 * further attributions.
 */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const LICENCE_FILE = /^(licen[cs]e|copying|notice)/i;
const RULE = `\n${'-'.repeat(80)}\n\n`;

/** `packages` is the result of `bundledPackages`. */
export function writeNotices(root, packages) {
  const notices = packages.map(noticeOf);
  const head = readFileSync(join(root, 'NOTICE'), 'utf8');
  writeFileSync(join(root, 'dist', 'THIRD-PARTY-NOTICES.txt'), [head, ...notices].join(RULE));
}

/** Name, version, home and licence of a package, with the text of its licence where it has one. */
function noticeOf({ folder, manifest }) {
  const { name, version, license, author, homepage } = manifest;
  const by = typeof author === 'object' ? author.name : author;
  const lines = [`${name} ${version}`, `Licence: ${license}`];
  if (by) lines.push(`Author: ${by}`);
  if (homepage) lines.push(homepage);
  const texts = readdirSync(folder)
    .filter((file) => LICENCE_FILE.test(file))
    .sort()
    .map((file) => readFileSync(join(folder, file), 'utf8').trim());
  return `${[lines.join('\n'), ...texts].join('\n\n')}\n`;
}
