/**
 * Detects whether other machines may share a directory's disk. If so, kernel locks and sockets cannot prove that a holder is
 * dead, because they cover only this machine.
 */
import { statfsSync } from 'node:fs';

/** Magic numbers (linux/magic.h, man 2 statfs) of file systems that belong to one kernel at a time. */
const OWN_DISKS: ReadonlySet<number> = new Set([
  0xef53, // ext2, ext3, ext4
  0x58465342, // xfs
  0x9123683e, // btrfs
  0x2fc12fc1, // zfs
  0xf2f52010, // f2fs
  0xca451a4e, // bcachefs
  0x01021994, // tmpfs
  0x858458f6, // ramfs
  0x794c7630, // overlayfs
  0x61756673, // aufs
  0x3153464a, // jfs
  0x52654973, // reiserfs
  0x24051905, // ubifs
  0x3434, // nilfs2
  0x4d44, // fat
  0x2011bab0, // exfat
  0x7366746e, // ntfs3
]);

/**
 * True unless the file system is known to be local. Network disks, FUSE and folders shared with a VM host count as shared.
 * Outside Linux the type is unavailable, and the result is false.
 */
export function isSharedDisk(directory: string): boolean {
  if (process.platform !== 'linux') return false;
  try {
    // Some platforms extend the sign of 32 bits.
    return !OWN_DISKS.has(statfsSync(directory).type >>> 0);
  } catch {
    return true;
  }
}
