/** The findings about the plain files that remain in a cluster with encrypted stores. */

import type { ClusterSurvey } from '../survey.js';
import type { Candidate } from './diagnosis.js';

/** A cluster without an encrypted store has none of these findings. */
export function checkEncryption({ stores, plainMembers = [], plainFolders = [] }: ClusterSurvey): Candidate[] {
  if (!stores.some(({ isEncrypted }) => isEncrypted)) return [];
  const plain = stores.filter(({ state, isEncrypted }) => state !== 'down' && !isEncrypted);
  return [
    // PD places replicas without regard to keys, so one plain store exposes the rows.
    {
      id: 'partly-encrypted',
      severity: 'warning',
      summary: 'Some stores are encrypted, but these keep their rows in plain files.',
      evidence: plain.map(({ id, address }) => `store ${id} at ${address}`),
      advice: 'Rejoin each of them with a key, one at a time. See docs/operations/encryption.md.',
    },
    {
      id: 'plain-set-aside',
      severity: 'warning',
      summary: 'Encrypted stores still have their earlier rows in plain files.',
      evidence: plainFolders,
      advice: 'Delete each folder once its store has all its replicas again. See docs/operations/encryption.md.',
    },
    {
      id: 'plain-control-plane',
      severity: 'warning',
      summary: 'Stores are encrypted, but these PD members keep the boundaries of regions in plain files.',
      evidence: plainMembers,
      advice: 'Replace each of them by a member with a key, one at a time. See docs/operations/encryption.md.',
    },
  ];
}
