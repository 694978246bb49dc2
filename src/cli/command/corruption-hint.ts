/**
 * Corrects the hint for a corrupt file of a node, whichever command has met it. The library's hint assumes an embedded
 * database.
 */

import { NokvError } from '../../base/errors.js';

/**
 * Replaces the advice to repair in the error or its causes, if the corrupt file is in the workdir of a node or of a
 * migration.
 */
export async function refineCorruptionHint(error: unknown): Promise<void> {
  if (!(error instanceof Error)) return;
  if (!(error instanceof NokvError)) return refineCorruptionHint(error.cause);
  const { file } = error.details;
  if (error.code !== 'NOKV_CORRUPTION' || typeof file !== 'string') return;
  if (!error.hint.includes('"nokv repair"')) return;
  const { adviseOnCorruption } = await import('../../tools/diagnose/inspect/corruption-advice.js');
  const { hint } = await adviseOnCorruption({ file }, []);
  if (hint !== undefined) Object.assign(error, { hint });
}
