/**
 * Expands `~` in the workdirs of a topology file, which no shell has seen. Releases up to 0.9.0 created a directory
 * named `~` instead. A node that is in such a directory stays there, because the expanded path would look like a lost
 * disk.
 */

import { NokvError } from '../../base/errors.js';
import { CURRENT_NAME, MODE_NAME } from '../../engine/files/file-names.js';
import { createNodeEnv } from '../../env/node-env.js';
import { homeDirectory } from '../../env/node-host.js';
import { realPathOf } from '../../env/real-path.js';
import type { Report } from './topology-parse.js';
import type { Scope } from './topology.js';

/**
 * Returns the directory that a node uses. `base` is the current directory of that node.
 * @throws NokvError NOKV_INVALID for an impossible path, or if the user has no home directory; IoError
 */
export function expandWorkdir(written: string | undefined, report?: Report, base = '.'): string | undefined {
  if (written?.includes('\0') === true) {
    throw new NokvError('NOKV_INVALID', 'Cannot use the workdir: its path has a NUL character', {
      hint: 'Correct the path in the topology file',
    });
  }
  if (written === undefined || !/^~($|[\\/])/.test(written)) return written;
  const { fs } = createNodeEnv();
  const literal = fs.join(base, written);
  const home = homeDirectory();
  const expanded = fs.join(home, written.slice(1));
  if ([MODE_NAME, CURRENT_NAME].some((name) => fs.stat(fs.join(literal, name)) !== undefined)) {
    // The absolute form is safe to paste into a shell.
    const path = realPathOf(literal);
    const move = home === '' ? '' : ` Stop the node and move it to ${expanded}.`;
    report?.(
      'warn',
      `the workdir ${path} stays in use, although it lies in a directory named "~".${move} ` +
        'Never run "rm -rf ~", which deletes your home directory',
    );
    return path;
  }
  if (home !== '') return expanded;
  throw new NokvError('NOKV_INVALID', `Cannot expand ${written}: the user has no home directory`, {
    hint: 'Write an absolute path in the topology file, or set HOME',
  });
}

/**
 * Expands the workdir of a node for display. The home directory inside a container is unknown here, so that scope is
 * left as written.
 */
export function withWorkdirOnHost<T extends { readonly workdir: string | undefined }>(node: T, scope: Scope): T {
  return scope === 'host' ? { ...node, workdir: expandWorkdir(node.workdir) } : node;
}
