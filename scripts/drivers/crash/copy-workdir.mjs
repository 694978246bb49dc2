/** Copies the workdir of a killed process, but for the socket of its lock, which `cpSync` refuses. */

import { cpSync, lstatSync } from 'node:fs';

export function copyWorkdir(from, to) {
  cpSync(from, to, { recursive: true, filter: (path) => !lstatSync(path).isSocket() });
}
