/**
 * Builds the web pages of PD and of `nokv ui`. Each becomes three strings, which replace its `page-files.ts` in the
 * command line's bundle. They are also written to a file in dist, for programs that run from source.
 */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';

const PAGES = [
  {
    folder: 'src/cluster/pd/ui',
    main: 'main.ts',
    replaced: /[\\/]src[\\/]server[\\/]pd[\\/]page-files\.ts$/,
    output: 'page.json',
  },
  {
    folder: 'src/cli/data-browser/page',
    main: 'main.tsx',
    replaced: /[\\/]src[\\/]cli[\\/]data-browser[\\/]server[\\/]page-files\.ts$/,
    output: 'browser-page.json',
  },
];

/** Returns each page with its files, and with esbuild's metadata about its inputs. */
export function buildPages(root) {
  return Promise.all(PAGES.map(async (page) => ({ ...page, ...(await buildPage(root, page)) })));
}

async function buildPage(root, { folder, main }) {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: [`${folder}/${main}`, `${folder}/page.css`],
    outdir: 'page',
    write: false,
    metafile: true,
    bundle: true,
    format: 'iife',
    platform: 'browser',
    target: 'es2025',
    minify: true,
    legalComments: 'none',
    logLevel: 'warning',
  });
  const textOf = (ending) => outputFiles.find(({ path }) => path.endsWith(ending)).text;
  const html = readFileSync(join(root, folder, 'page.html'), 'utf8');
  return { files: { html, style: textOf('.css'), script: textOf('.js') }, metafile };
}

/** Returns a plugin that embeds a page in every bundle that serves it. */
export function embedPage({ folder, replaced, files }) {
  const contents = `const FILES = ${JSON.stringify(files)};\nexport const pageFiles = () => FILES;\n`;
  return {
    name: `embed ${folder}`,
    setup: (builder) => builder.onLoad({ filter: replaced }, () => ({ contents })),
  };
}
