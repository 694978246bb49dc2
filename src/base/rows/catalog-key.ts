/**
 * The key of the row that holds the users and roles. It has a module of its own, so that the change log need not load
 * the codec.
 */

/**
 * The key in the notes family of a cluster, and in the system family of a workdir. Only administrators and nodes may
 * access the row.
 */
export const CATALOG_KEY: Uint8Array = new TextEncoder().encode('access/catalog');
