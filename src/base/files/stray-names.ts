/** Entries that file systems, desktops and git create in otherwise empty directories, such as `lost+found` on a new ext4 volume. */

const STRAY_NAMES: ReadonlySet<string> = new Set([
  'lost+found',
  '.DS_Store',
  'desktop.ini',
  'Thumbs.db',
  '.gitkeep',
  '.gitignore',
]);

/** True for such an entry. A directory that holds nothing else counts as empty. The entry may belong to root and be unreadable. */
export function isStrayName(name: string): boolean {
  return STRAY_NAMES.has(name);
}
