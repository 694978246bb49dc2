/** The flag of a file that a command writes. It refuses the files of a database or a backup target. */

import { custom } from '@oclif/core/flags';

export const outputFileFlag = custom({
  helpValue: 'FILE',
  parse: async (path) => {
    if (path === '' || path === '-') return path;
    const { ownerOfPath } = await import('../io/stored-path.js');
    const owner = ownerOfPath(path);
    if (owner === undefined) return path;
    throw new Error(`${path} belongs to ${owner}, which writing it could corrupt. Name a file outside that directory`);
  },
});
