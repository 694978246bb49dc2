/**
 * The static files of the data browser. The build replaces this module with one that embeds them. When the code runs
 * from source, this module reads the files of the last build.
 */

import { fileURLToPath } from 'node:url';
import { createNodeEnv } from '../../../env/node-env.js';
import type { PageFiles } from '../../../server/pd/page-files.js';

/** @throws IoError when there is no build */
export function pageFiles(): PageFiles {
  const path = fileURLToPath(new URL('../../../../dist/browser-page.json', import.meta.url));
  return JSON.parse(new TextDecoder().decode(createNodeEnv().fs.readFile(path))) as PageFiles;
}
