/**
 * Builds PD's web page from src/pd/ui into three strings, which replace src/node/pd/page-files.ts in the command line's bundle. They are
 * also written to dist/page.json, for programs that run from source.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';

/** Returns the files of the page, and esbuild's metadata about its inputs. */
export async function buildPage(root) {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['src/pd/ui/main.ts', 'src/pd/ui/page.css'],
    outdir: 'page',
    write: false,
    metafile: true,
    bundle: true,
    format: 'iife',
    platform: 'browser',
    target: 'es2022',
    minify: true,
    legalComments: 'none',
    logLevel: 'warning',
  });
  const textOf = (ending) => outputFiles.find(({ path }) => path.endsWith(ending)).text;
  const html = readFileSync(join(root, 'src/pd/ui/page.html'), 'utf8');
  return { files: { html, style: textOf('.css'), script: textOf('.js') }, metafile };
}

/** Returns a plugin that embeds the page in every bundle that contains PD. */
export function embedPage(files) {
  const contents = `const FILES = ${JSON.stringify(files)};\nexport const pageFiles = () => FILES;\n`;
  return {
    name: 'embed-page',
    setup(builder) {
      const filter = /[\\/]src[\\/]node[\\/]pd[\\/]page-files\.ts$/;
      builder.onLoad({ filter }, () => ({ contents }));
    },
  };
}
