/**
 * The files of the page of the control plane, as texts: the build puts them in place of this module. From source, those of the last build
 * are read.
 */
import { createNodeEnv } from '../../env/node-env.js';
import { fileURLToPath } from 'node:url';

/** src/pd/ui, built. */
export interface PageFiles {
  readonly html: string;
  readonly style: string;
  readonly script: string;
}

/** @throws IoError when there is no build */
export function pageFiles(): PageFiles {
  const path = fileURLToPath(new URL('../../../dist/page.json', import.meta.url));
  const bytes = createNodeEnv().fs.readFile(path);
  return JSON.parse(new TextDecoder().decode(bytes)) as PageFiles;
}
