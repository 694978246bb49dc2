/** Reads the format versions from the file headers of a workdir, which a node may be writing. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Manifests, logs and value-log segments all have their version as a u16 at this offset. */
const VERSION_AT = 8;
/** The newest versions that release 0.4 reads. */
const OLD_LOG_VERSION = 4;
const OLD_VALUE_LOG_VERSION = 2;

/** Returns the manifests, logs and value-log segments of a workdir that release 0.4 cannot read. */
export function filesOfNewerFormat(workdir: string): string[] {
  return readdirSync(workdir, { recursive: true, encoding: 'utf8' }).filter((name) => {
    if (!/^MANIFEST-\d+$|\.(wal|rlog|vlog)$/.test(name)) return false;
    const versionMax = name.endsWith('.vlog') ? OLD_VALUE_LOG_VERSION : OLD_LOG_VERSION;
    return versionOf(join(workdir, name)) > versionMax;
  });
}

/** Returns 0 for a file that has been deleted, or has no header yet. */
function versionOf(path: string): number {
  try {
    const bytes = readFileSync(path);
    return bytes.length < VERSION_AT + 2 ? 0 : bytes.readUInt16LE(VERSION_AT);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 0;
    throw error;
  }
}
