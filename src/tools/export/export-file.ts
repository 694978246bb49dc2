/** Creates the file of an export. */

import { OWNER_ONLY } from '../../base/files/file-access.js';
import { limitOfWorkdir } from '../../engine/files/workdir-access.js';
import { NodeFs } from '../../env/node-fs.js';
import { OutputFile } from '../../env/output-file.js';

/**
 * The file gives no more access than `workdir`. That is undefined for the export of a cluster, which only its owner may
 * read. @throws IoError; a system error
 */
export function createExportFile(path: string, workdir: string | undefined): Promise<OutputFile> {
  const limit = workdir === undefined ? OWNER_ONLY : limitOfWorkdir(new NodeFs(), workdir);
  return OutputFile.create(path, limit);
}
