/** The schemas of the page's requests. shared/messages.ts describes their fields. */

import * as v from 'valibot';
import { NokvError } from '../../../base/errors.js';
import { KEY_BYTES_MAX } from '../../../base/limits.js';
import { DATABASES } from '../../../redis/rows/row-keys.js';
import { ENCODINGS } from '../shared/encodings.js';
import { PAGE_ROWS, TABLE_ROWS_MAX } from '../shared/limits.js';
import type { Calls, Streams } from '../shared/messages.js';

type Routes = Calls & Streams;
export type RequestOf<N extends keyof Routes> = Parameters<Routes[N]>[0];

/** More than any path, index or filter can have. */
const LIST_MAX = 1000;
/** A key grows sixfold if each of its bytes is escaped in JSON. */
const text = v.pipe(v.string(), v.maxLength(6 * KEY_BYTES_MAX + 2));
const texts = v.pipe(v.array(text), v.maxLength(LIST_MAX));
const id = v.pipe(text, v.regex(/^[\w-]*$/), v.maxLength(Math.ceil((4 * KEY_BYTES_MAX) / 3)));
const integer = (min: number, max: number): v.GenericSchema<number> =>
  v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max));

const place = v.object({
  path: texts,
  redis: v.optional(integer(0, DATABASES - 1)),
  keyEncoding: v.optional(v.picklist(ENCODINGS.keyEncoding)),
  valueEncoding: v.optional(v.picklist(ENCODINGS.valueEncoding)),
});

const query = v.object({
  place,
  index: v.optional(text),
  values: texts,
  from: v.optional(text),
  below: v.optional(text),
  prefix: v.optional(text),
  isDescending: v.boolean(),
  where: texts,
  text,
});

const anchor = v.variant('kind', [
  v.object({ kind: v.picklist(['first', 'last', 'after', 'before']), at: id }),
  v.object({ kind: v.literal('key'), at: text }),
]);

const edit = v.pipe(
  v.object({
    place,
    row: v.union([
      v.object({ id, revision: v.pipe(text, v.nonEmpty()) }),
      v.object({ key: text, expiresAt: v.optional(integer(0, Number.MAX_SAFE_INTEGER)) }),
    ]),
    value: v.optional(v.object({ form: v.picklist(['json', 'tagged', 'text', 'bytes']), text: v.string() })),
    expiry: v.optional(text),
  }),
  v.check(({ row, value }) => 'id' in row || value !== undefined),
);

const nothing = v.object({});
const lastEdit = v.object({ number: v.number() });

const SCHEMAS: { readonly [N in keyof Routes]: v.GenericSchema<unknown, RequestOf<N>> } = {
  session: v.object({ ticket: text }),
  status: nothing,
  catalog: nothing,
  count: v.object({ query }),
  reread: v.object({ query, ids: v.pipe(v.array(id), v.maxLength(TABLE_ROWS_MAX)) }),
  row: v.object({ place, id, from: v.optional(integer(0, Number.MAX_SAFE_INTEGER)) }),
  preview: edit,
  save: edit,
  previewRevert: lastEdit,
  revert: lastEdit,
  dismiss: lastEdit,
  sizes: nothing,
  storage: nothing,
  space: nothing,
  health: v.object({ isThorough: v.boolean() }),
  tree: nothing,
  table: v.object({ number: integer(0, Number.MAX_SAFE_INTEGER) }),
  checkTables: nothing,
  valueLog: nothing,
  rows: v.object({ query, anchor, limit: integer(1, PAGE_ROWS) }),
  download: v.object({ query }),
};

export const isRoute = (name: string): name is keyof Routes => Object.hasOwn(SCHEMAS, name);

/** The error names the field, and never quotes its value. @throws NokvError NOKV_INVALID */
export function parseRequest<N extends keyof Routes>(name: N, body: string): RequestOf<N> {
  let given: unknown;
  try {
    given = JSON.parse(body);
  } catch {
    given = undefined;
  }
  const result = v.safeParse(SCHEMAS[name], given, { abortEarly: true });
  if (result.success) return result.output;
  const field = v.getDotPath(result.issues[0]) ?? 'its body';
  throw new NokvError('NOKV_INVALID', `Cannot use the request: ${field} is malformed or too long`, {
    hint: 'Check the address of the page, or select a collection in the sidebar',
  });
}
