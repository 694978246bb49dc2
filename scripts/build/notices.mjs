/**
 * Writes dist/THIRD-PARTY-NOTICES.txt, with the licences of all third-party code in the build, and NOTICE, which has further attributions.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const LICENCE_FILE = /^(licen[cs]e|copying|notice)/i;
const RULE = `\n${'-'.repeat(80)}\n\n`;

/** `metafiles` are esbuild's. */
export function writeNotices(root, metafiles) {
  const folders = new Set(metafiles.flatMap(packagesIn));
  const notices = [...folders].sort().map((folder) => noticeOf(join(root, folder)));
  const head = readFileSync(join(root, 'NOTICE'), 'utf8');
  writeFileSync(join(root, 'dist', 'THIRD-PARTY-NOTICES.txt'), [head, ...notices].join(RULE));
}

/** Folders of the packages of which something is in the output. */
function packagesIn({ outputs }) {
  const inputs = Object.values(outputs).flatMap((output) => Object.entries(output.inputs));
  return inputs
    .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
    .filter(([path]) => !path.startsWith('root:'))
    .map(([path]) => /^(.*\bnode_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(path)?.[1])
    .filter((folder) => folder !== undefined);
}

/** Name, version, home and licence of a package, with the text of its licence where it has one. */
function noticeOf(folder) {
  const { name, version, license, author, homepage } = JSON.parse(
    readFileSync(join(folder, 'package.json'), 'utf8'),
  );
  if (typeof license !== 'string') throw new Error(`${name} does not say its licence`);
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
