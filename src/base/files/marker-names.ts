/** The files whose presence shows what a directory holds. */

/** Every workdir has this file, which names its manifest. */
export const CURRENT_NAME = 'CURRENT';
/** Marks a backup directory, to distinguish it from a workdir. */
export const BACKUPS_NAME = 'NOKV-BACKUPS';
