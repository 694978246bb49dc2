/**
 * Writes system rows to a table of their own, so that one manifest edit installs them with a Raft snapshot or a
 * member's ingest.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import type { BatchOperation } from '../batch.js';
import { KIND_PUT } from '../entry.js';
import { encodeKey } from '../key.js';
import { ExternalOutputs, type OutputPlan } from './external-outputs.js';
import { ROW_SEQ } from './table-writer.js';

/** Writes rows of the system to a table; returns its path. @throws IoError; then no file is left */
export async function writeSystemRows(
  env: Env,
  plan: OutputPlan,
  rows: readonly BatchOperation[],
): Promise<readonly string[]> {
  const outputs = new ExternalOutputs(env, plan);
  const encoded = rows.map(({ family, key, value, expiresAt }) => ({
    key: encodeKey(family, key),
    value,
    expiresAt,
  }));
  encoded.sort((a, b) => compareArrays(a.key, b.key));
  try {
    for (const { key, value, expiresAt } of encoded) {
      const { length } = key;
      const numbers = [ROW_SEQ, ROW_SEQ] as const;
      outputs.add(key, 0, length, ...numbers, KIND_PUT, expiresAt, value, 0, value.length);
    }
    return (await outputs.finish()).map(({ path }) => path);
  } catch (error) {
    await outputs.abort();
    throw error;
  }
}
