/** The files whose presence shows what a directory holds. */

/** Every workdir has this file, which names its manifest. */
export const CURRENT_NAME = 'CURRENT';
/** Exists while a process holds a workdir or a backup directory. */
export const LOCK_NAME = 'LOCK';
/** Begins the temporary name of an entry that is being prepared. Nothing depends on such a draft, so it may be deleted after a crash. */
export const DRAFT_PREFIX = `${LOCK_NAME}.new-`;
/** Marks a backup directory, to distinguish it from a workdir. */
export const BACKUPS_NAME = 'NOKV-BACKUPS';
