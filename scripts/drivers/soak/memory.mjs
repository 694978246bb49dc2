/**
 * The memory that the index cache of a database holds now: table indexes, filters, and buffers that it keeps for reuse.
 */
export function indexCacheBytes(db) {
  const { indexBytes, freeBytes } = db.stats().cache.index;
  return indexBytes + freeBytes;
}
