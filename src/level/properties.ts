/** Emulates LevelDB's text properties from the database's statistics. */
import type { Db } from '../api/open.js';
import { MIB } from '../base/limits.js';

const FILES_AT_LEVEL = 'leveldb.num-files-at-level';

export function propertyOf(db: Db, name: string): string {
  const { levels } = db.stats().lsm;
  if (name.startsWith(FILES_AT_LEVEL)) {
    const level = levels[Number(name.slice(FILES_AT_LEVEL.length))];
    return level === undefined ? '' : String(level.tables);
  }
  if (name !== 'leveldb.stats' && name !== 'leveldb.sstables') return '';
  const lines = levels
    .filter(({ tables }) => tables > 0)
    .map(({ level, tables, size_bytes }) =>
      [level, tables, (size_bytes / MIB).toFixed(1)]
        .map((cell) => String(cell).padStart(8))
        .join(''),
    );
  return ['   Level   Files Size(MB)', ...lines, ''].join('\n');
}
