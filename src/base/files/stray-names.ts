/**
 * Entries that file systems, desktops and git create in otherwise empty directories, such as `lost+found` on a new ext4
 * volume.
 */

const STRAY_NAMES: ReadonlySet<string> = new Set([
  'lost+found',
  '.DS_Store',
  '.Spotlight-V100',
  '.TemporaryItems',
  '.Trashes',
  '.fseventsd',
  '$RECYCLE.BIN',
  'System Volume Information',
  'desktop.ini',
  'Thumbs.db',
  '.gitkeep',
  '.gitignore',
]);

/** On a disk without extended attributes, such as exFAT, macOS keeps those of NAME in the AppleDouble file `._NAME`. */
const APPLE_DOUBLE_PREFIX = '._';

/**
 * On Windows, NoKV renames a file to this prefix and a unique id before it deletes the file (env/platform/deletion.ts).
 */
export const DELETED_PREFIX = '.nokv-deleted-';

export function isDeletedName(name: string): boolean {
  return name.startsWith(DELETED_PREFIX) && /^[0-9a-f-]+$/.test(name.slice(DELETED_PREFIX.length));
}

/**
 * True for a stray entry. A directory that holds nothing else counts as empty. The entry may belong to root and be
 * unreadable.
 */
export function isStrayName(name: string): boolean {
  return STRAY_NAMES.has(name) || name.startsWith(APPLE_DOUBLE_PREFIX) || isDeletedName(name);
}
