/** The wire format of change feed calls and results (docs/internals/formats/rpc.md). */

import {
  clock,
  type Codec,
  int,
  optional,
  optionalBytes,
  struct,
  variant,
  type Variants,
  when,
} from '../../../base/bytes/schema.js';
import type { ChangedRow, ChangePosition, ChangesCall, ChangesResult } from './changes.js';
import { RANGE } from './common-fields.js';
import { CALL_CHANGES, RESULT_CHANGES } from './tags.js';

export const POSITION = struct<ChangePosition>({ version: int, key: optionalBytes });

/** The versions of a page are close together, so each is encoded as the difference from the previous one. */
export const CHANGED_ROWS: Codec<readonly ChangedRow[]> = {
  write(writer, rows) {
    writer.varint(rows.length);
    let last = 0;
    for (const { version, key, value, expiresAt } of rows) {
      writer.varint(version - last);
      writer.sized(key);
      writer.optional(value);
      if (value !== undefined) writer.varint(expiresAt);
      last = version;
    }
  },
  read(reader) {
    let version = 0;
    return reader.list((from): ChangedRow => {
      version += from.read();
      if (!Number.isSafeInteger(version)) from.ok = false;
      const [key, value] = [from.sized(), from.optional()];
      return { version, key, value, expiresAt: value === undefined ? 0 : from.read() };
    });
  },
};

export const CHANGES_CALLS: Variants<ChangesCall, 'kind'> = {
  changes: variant(CALL_CHANGES, {
    ...RANGE,
    after: optional(POSITION),
    sinceMs: when((call) => call.after === undefined, clock, 0),
    upTo: int,
    waitMs: int,
    bytesMax: int,
  }),
};

export const CHANGES_RESULTS: Variants<ChangesResult, 'kind'> = {
  changes: variant(RESULT_CHANGES, { to: POSITION, closed: int, rows: CHANGED_ROWS }),
};
