/** Reads the metadata of a replica from the engine. */

import { CorruptionError } from '../../base/errors.js';
import { FAMILY_SYSTEM } from '../../engine/key.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import { decodeRegionMeta, type RegionMeta } from './region/metadata.js';
import { regionKey } from './region/store-rows.js';

/** @throws IoError; CorruptionError if the row is missing or malformed */
export function storedRegionOf(db: ClusterDb, regionId: number): RegionMeta {
  const bytes = db.reader.get(FAMILY_SYSTEM, regionKey(regionId), 1);
  const file = `${db.db.workdir} (row of region ${regionId})`;
  if (bytes === undefined) throw new CorruptionError('region metadata is missing', { file, offset: 0 });
  return decodeRegionMeta(bytes, file);
}
