/** Converts a stored row into a row of the table, or into the content of the panel. */

import { asBuffer } from '../../../base/bytes/bytes.js';
import type { StoredRow } from '../../../engine/read/row.js';
import { NODE_HASHES } from '../../../env/node-hashes.js';
import { cellOf, cut, parseTree, typed } from '../shared/json-tree.js';
import { CELL_LENGTH_MAX, COLUMNS_MAX } from '../shared/limits.js';
import type { ListedRow, RowDetail } from '../shared/messages.js';
import type { ShownValue, Table } from './table.js';
import { textOf } from './value-text.js';

const REVISION_BYTES = 16;
const CELL_BYTES = 24;

/** Identifies the content and the expiry time of a row. An absent row has the empty revision. */
export function revisionOf(row: Pick<StoredRow, 'value' | 'expiresAt'> | undefined): string {
  if (row === undefined) return '';
  const hash = asBuffer(NODE_HASHES.sha256(row.value)).toString('base64url', 0, REVISION_BYTES);
  return `${hash}.${row.expiresAt}`;
}

function identityOf(
  table: Table,
  row: StoredRow,
  shown: ShownValue,
): Pick<RowDetail, 'id' | 'key' | 'expiresAt' | 'revision'> {
  // The elements of a Redis collection can change while its own row stays the same.
  const content = shown.type !== undefined && shown.notice === undefined ? shown.content : row.value;
  // The row of a large collection holds its size, which also changes with the elements outside the page.
  const value = shown.part === undefined ? content : Buffer.concat([row.value, content]);
  return {
    id: asBuffer(table.idOf(row)).toString('base64url'),
    key: table.keyText(row),
    expiresAt: row.expiresAt,
    revision: revisionOf({ value, expiresAt: row.expiresAt }),
  };
}

/** Resolves to undefined if the row has ceased to exist. */
export async function listedRow(table: Table, row: StoredRow, position: string): Promise<ListedRow | undefined> {
  const shown = await table.show(row);
  if (shown === undefined) return undefined;
  const identity = identityOf(table, row, shown);
  const type = shown.type === undefined ? {} : { type: shown.type };
  return { ...identity, key: cut(identity.key), position, ...type, ...cellsOf(shown) };
}

function cellsOf(shown: ShownValue): Pick<ListedRow, 'fields' | 'isWide' | 'value'> {
  const { form, content, notice } = shown;
  if (form === 'text') {
    const text = cut(asBuffer(content).toString('utf8', 0, 4 * CELL_LENGTH_MAX + 4));
    return { value: { kind: notice === undefined ? 'string' : 'notice', text } };
  }
  if (notice !== undefined) return { value: { kind: 'notice', text: cut(notice) } };
  if (form === 'bytes') {
    const digits = asBuffer(content).toString('hex', 0, CELL_BYTES).match(/../g) ?? [];
    const more = content.length > CELL_BYTES ? ' …' : '';
    return { value: { kind: 'bytes', text: digits.join(' ') + more } };
  }
  const [tree, isTagged] = [parseTree(textOf(shown)), form === 'tagged'];
  const { kind, children = [] } = typed(tree, isTagged);
  // The keys of a Redis database have no fields in common.
  if (kind !== 'object' || children.length === 0 || shown.type !== undefined) return { value: cellOf(tree, isTagged) };
  const fields = children
    .slice(0, COLUMNS_MAX)
    .map((field) => [cut(field.name ?? ''), cellOf(field, isTagged)] as const);
  return children.length > COLUMNS_MAX ? { fields, isWide: true } : { fields };
}

export function rowDetail(table: Table, row: StoredRow, shown: ShownValue): RowDetail {
  const { form, type, notice, content, part } = shown;
  const bytes = type !== undefined && notice === undefined ? content.length : row.value.length;
  return { ...identityOf(table, row, shown), form, text: textOf(shown), bytes, type, notice, part };
}
