/** The finding about the files of nodes that all users of their machines may read. */

import type { Candidate } from './diagnosis.js';

/** `paths` are workdirs, private keys and secret files. */
export function checkExposure(paths: readonly string[] = []): Candidate {
  return {
    id: 'readable-by-all',
    severity: 'note',
    summary: 'All users of the machine may read files of a node.',
    evidence: paths,
    advice: 'Restrict them with "chmod -R o-rwx", and start the node with the umask 077.',
  };
}
