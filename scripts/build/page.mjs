/**
 * The page of the control plane: src/pd/ui as three texts, which the command line contains in the place of src/node/pd/page-files.ts.
 * dist/page.json has them, too, for what runs from source.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';

/** The texts, and what esbuild says of its inputs. */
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

/** A plugin that gives every bundle with a control plane the texts. */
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
