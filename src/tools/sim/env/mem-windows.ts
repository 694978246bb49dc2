/**
 * The rules that Windows adds to the names of a simulated disk. env/platform/files.ts has their sources. Where versions
 * differ, this is the strictest one: a deleted file stays listed, and blocks its name, until its last handle is closed.
 * A handle counts for all hard links of its file, except that deleting one of several links takes effect at once.
 */

import type { MemFileNode } from './mem-file-node.js';
import type { Location, MemDirectoryNode, MemNode } from './mem-tree.js';

/**
 * Matches reserved characters, a final dot or space, and the names of devices (Win32, "Naming Files, Paths, and
 * Namespaces").
 */
const FORBIDDEN_NAME = /[<>:"\\|?*\p{Cc}]|[. ]$|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/iu;

export class WindowsNames {
  #deleted: (Location & { readonly node: MemFileNode })[] = [];

  /** Records that an entry was deleted. */
  noteDeleted(location: Location, node: MemFileNode): void {
    if (node.handles > 0 && node.links === 0) this.#deleted.push({ node, ...location });
  }

  /** Returns the names of a directory's deleted files that are still open. */
  pendingIn(directory: MemDirectoryNode): string[] {
    this.#deleted = this.#deleted.filter(({ node }) => node.handles > 0);
    return this.#deleted.filter(({ parent }) => parent === directory).map(({ name }) => name);
  }

  /** Returns the errno with which any use of a name fails, or '' if the name is usable. */
  refusalOf({ parent, name }: Location): string {
    if (FORBIDDEN_NAME.test(name)) return 'ENOENT';
    return this.pendingIn(parent).includes(name) ? 'EPERM' : '';
  }

  /** Windows moves an open file, but no directory with one. It replaces neither an open file nor a directory. */
  refusesRename(node: MemNode, replaced: MemNode | undefined): boolean {
    if (node.kind === 'directory' && this.#isOpen(node)) return true;
    return replaced !== undefined && (replaced.kind === 'directory' || this.#isOpen(replaced));
  }

  #isOpen(node: MemNode): boolean {
    if (node.kind === 'file') return node.handles > 0;
    return this.pendingIn(node).length > 0 || [...node.entries.values()].some((child) => this.#isOpen(child));
  }
}
