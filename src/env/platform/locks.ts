/**
 * The means of locking a workdir that differ between platforms, each with its source. lock/directory-lock.ts combines
 * them.
 */

const IS_LINUX = process.platform === 'linux';

/**
 * True if the type of a file system shows whether other machines may share it. Only Linux has fixed numbers for the
 * types (statfs(2)). Elsewhere any disk may be shared, so a different inode number or a refused socket does not prove
 * that the holder of a lock is dead.
 */
export const IS_DISK_KNOWN: boolean = IS_LINUX;

/** True if a Unix socket can have a name that exists only while the socket is open (Linux, unix(7)). */
export const HAS_ABSTRACT_SOCKETS: boolean = IS_LINUX;

/**
 * The bytes that a kernel lock covers. A length of 0 means the whole file, which is all that flock(2) offers on macOS.
 * Windows forbids other processes to read a locked range (Win32, LockFileEx). They must read the holder's name, so that
 * lock lies far beyond the content.
 */
export const KERNEL_LOCK_RANGE: { readonly offset: number; readonly length: number } =
  process.platform === 'win32' ? { offset: 1 << 30, length: 1 } : { offset: 0, length: 0 };

/** The folder under `prebuilds` in which the package fs-native-extensions has its add-on for this machine. */
export const ADDON_FOLDER: string = `${process.platform}-${process.arch}`;
