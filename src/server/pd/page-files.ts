/**
 * The static files of PD's cluster page. The build replaces this module with one that embeds them. When the code runs
 * from source, this module reads the files of the last build.
 */

import { fileURLToPath } from 'node:url';
import { createNodeEnv } from '../../env/node-env.js';

/** The build output of src/cluster/pd/ui. */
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
