/** Bugs that releases have had, each as the edits that put it back. `npm run test:sim-bugs` requires that the simulator finds them. */
import type { Promised } from '../../src/sim/violation.js';

export interface Edit {
  /** Relative to the root of the repository. */
  readonly file: string;
  /** Must occur exactly once in the file. */
  readonly search: string;
  readonly replace: string;
}

export interface KnownBug {
  readonly name: string;
  /** The simulator must report one of these promises as broken. */
  readonly breaks: readonly Promised[];
  readonly edits: readonly Edit[];
}

export const KNOWN_BUGS: readonly KnownBug[] = [
  {
    name: 'a large FLUSHDB runs before the rest of its MULTI',
    breaks: ['outcomes', 'transactions'],
    edits: [
      {
        file: 'src/server/redis-cluster/batch.ts',
        search: 'return flushInSteps(this.#host, call, cleared);',
        replace:
          'return clearInSteps(this.#host, call.clears, new Set()).then(() => calls.run("write", call, 0)).then(({ unmet }) => unmet);',
      },
      {
        file: 'src/server/redis-cluster/batch.ts',
        search: 'import { isTooMuchToClear }',
        replace: 'import { clearInSteps, isTooMuchToClear }',
      },
    ],
  },
];

/** Applies edits to the text of their file. @throws Error unless each search text occurs exactly once */
export function withEdits(source: string, edits: readonly Edit[]): string {
  return edits.reduce((text, { file, search, replace }) => {
    const parts = text.split(search);
    if (parts.length === 2) return parts.join(replace);
    throw new Error(`${file} has this text ${parts.length - 1} times instead of once: ${search}`);
  }, source);
}
