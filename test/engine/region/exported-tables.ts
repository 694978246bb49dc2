/** Carries an export from one replica to another, as the transfer of a Raft snapshot does. */

import type { RegionExport } from '../../../src/engine/region/region-export.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';

/** Stores all tables of the export on the disk of `there`, closes the export, and returns the paths. */
export async function carry(rows: RegionExport, here: SimEnv, there: SimEnv): Promise<string[]> {
  const paths: string[] = [];
  there.fs.makeDirectory('/in');
  for (let part = 0; rows.isMore; part++) {
    for (const table of await rows.nextPart(`/out${part}`)) {
      const bytes = typeof table === 'string' ? here.fs.readFile(table) : table;
      const copy = there.fs.open(`/in/${paths.length}.sst`, 'create');
      copy.write(bytes, 0, bytes.length, 0);
      copy.close();
      paths.push(copy.path);
    }
  }
  rows.close();
  return paths;
}
