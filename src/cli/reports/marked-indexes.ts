/**
 * Tells the operator which indexes a command has marked as needing a rebuild, and which collections it has left without
 * a definition.
 */

import { readableKey } from '../../base/text/escaped-text.js';
import { shellWord } from '../../base/text/shell-word.js';
import type { MarkedIndexes } from '../../library/indexes/tools/tools.js';

/** Returns a listener that passes one warning for each collection to `caution`. */
export function markReporter(caution: (text: string) => void): (marked: MarkedIndexes) => void {
  const reported = new Set<string>();
  return ({ path, indexes, lacksDefinition }) => {
    if (lacksDefinition === true) {
      caution(
        `the collection ${path.map(nameWord).join(' > ')} has no readable definition, so define refuses it. ` +
          'See "A lost definition" in docs/operations/disasters.md',
      );
      return;
    }
    const flags = path.map((name) => `--collection ${nameWord(name)}`).join(' ');
    if (reported.has(flags)) return;
    reported.add(flags);
    const names = indexes.length === 0 ? '' : ` (${indexes.map(nameWord).join(', ')})`;
    caution(`indexes${names} cannot be read until you run: nokv index rebuild ${flags}`);
  };
}

function nameWord(name: string): string {
  return shellWord(readableKey(Buffer.from(name)));
}
