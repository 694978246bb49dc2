/** Implements `db.watch()`, which streams the changes to a key range from now on or after a token. */

import { familyOf } from '../../base/arguments/families.js';
import { checkNames } from '../../base/arguments/option-names.js';
import type { Key } from '../../base/arguments/types.js';
import { typeError } from '../../base/errors.js';
import type { WatchOptions } from '../../base/rows/change.js';
import type { OpenWatch } from '../core/member-link.js';
import type { FamilyName } from '../options.js';
import type { DbParts } from '../parts.js';
import { rangeOf } from '../requests.js';
import { hubOf } from './hub.js';
import { Watcher } from './watcher.js';

const NAMES = new Set(['prefix', 'gte', 'gt', 'lte', 'lt', 'columnFamily', 'after', 'signal']);

/**
 * `isTransient` is that of `WatchStart`. @throws TypeError, RangeError for bad options; ClosedError, ReadOnlyError,
 * IoError
 */
export function watch(parts: DbParts, options: WatchOptions<Key, FamilyName> = {}, isTransient = false): OpenWatch {
  checkNames(options, NAMES);
  const { after, signal, ...range } = options;
  if (after !== undefined && typeof after !== 'string') {
    throw typeError('Cannot watch: after must be the token of a change');
  }
  if (signal !== undefined && !(signal instanceof AbortSignal)) {
    throw typeError('Cannot watch: signal must be an AbortSignal');
  }
  const bounds = rangeOf(familyOf(options), range);
  const start = { after, signal, isTransient };
  const member = parts.writer('watch').isRemote ? parts.core.member : undefined;
  return member?.watch(bounds, start) ?? new Watcher(parts, hubOf(parts), bounds, start);
}
