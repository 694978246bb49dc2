/**
 * Treats unreadable sectors as corruption. A read that fails with EIO throws a CorruptionError with the offset, so
 * readers can skip it as they skip a checksum mismatch.
 */

import type { Fs, FsFile } from '../../base/env.js';
import { CorruptionError, IoError, type NokvError } from '../../base/errors.js';

const UNREADABLE = 'the disk cannot read it';

/**
 * Converts the error of a bad sector in a table or a value-log segment, or of a missing one. Returns undefined for any
 * other error.
 */
export function unreadableFileOf({
  code,
  details: { op, path, errno },
}: Pick<NokvError, 'code' | 'details'>): CorruptionError | undefined {
  const isUnreadable = (op === 'read' && errno === 'EIO') || (op === 'open' && errno === 'ENOENT');
  if (code !== 'NOKV_IO' || !isUnreadable || !/\.(?:sst|vlog)$/.test(String(path))) return undefined;
  return new CorruptionError(UNREADABLE, { file: String(path), offset: 0 });
}

/** The same disk, to read from. */
export function withBadSectors(fs: Fs): Fs {
  return overriding(fs, {
    open: (path, mode) => {
      const file = fs.open(path, mode);
      const read: FsFile['read'] = (target, start, length, position) => {
        try {
          return file.read(target, start, length, position);
        } catch (cause) {
          if (!(cause instanceof IoError) || cause.errno !== 'EIO') throw cause;
          const place = { file: path, offset: position };
          throw new CorruptionError(UNREADABLE, place, { cause });
        }
      };
      return overriding(file, { read });
    },
  });
}

/** `target` with some methods of its own; the others are called on `target` itself. */
function overriding<T extends object>(target: T, own: Partial<T>): T {
  return new Proxy(target, {
    get(_, name) {
      const value: unknown = Reflect.get(name in own ? own : target, name);
      return typeof value === 'function' && !(name in own) ? (value.bind(target) as unknown) : value;
    },
  });
}
