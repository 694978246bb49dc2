/** Files of the project, as the build looks for them. */

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

/** Files below a directory, as paths from the root of the project, sorted. */
export function filesBelow(root, directory) {
  const names = [];
  if (!existsSync(join(root, directory))) return names;
  for (const entry of readdirSync(join(root, directory), { withFileTypes: true })) {
    const path = `${directory}/${entry.name}`;
    if (entry.isDirectory()) names.push(...filesBelow(root, path));
    else names.push(path);
  }
  return names.sort();
}
