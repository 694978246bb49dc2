/** The table of one page, with a column for each field. The arrow keys move through its rows, and Enter opens one. */

import type { JSX } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { COLUMNS_MAX } from '../../shared/limits.js';
import type { Cell, ListedRow } from '../../shared/messages.js';
import { Icon } from '../controls.js';
import { useShortcuts } from '../hooks.js';
import { expiryText } from '../panel/value-view.js';
import { type Navigate, NO_BOUNDS, type View, withQuery } from '../view.js';
import type { Mark } from './changes.js';
import type { PageState } from './page-loader.js';

interface Columns {
  readonly names: readonly string[];
  /** The fields that hold only numbers, which are aligned on the right. */
  readonly numeric: ReadonlySet<string>;
  readonly isCut: boolean;
  readonly hasType: boolean;
  readonly hasValue: boolean;
  readonly hasExpiry: boolean;
}

export function columnsOf(rows: readonly ListedRow[]): Columns {
  const cells = rows.flatMap(({ fields = [] }) => fields);
  const names = [...new Set(cells.map(([name]) => name))];
  const withKind = (isWanted: (kind: Cell['kind']) => boolean): Set<string> =>
    new Set(cells.filter(([, { kind }]) => isWanted(kind)).map(([name]) => name));
  const other = withKind((kind) => kind !== 'number' && kind !== 'constant');
  return {
    names: names.slice(0, COLUMNS_MAX),
    numeric: new Set([...withKind((kind) => kind === 'number')].filter((name) => !other.has(name))),
    isCut: names.length > COLUMNS_MAX || rows.some(({ isWide }) => isWide),
    hasType: rows.some(({ type }) => type !== undefined),
    hasValue: names.length === 0,
    hasExpiry: rows.some(({ expiresAt }) => expiresAt > 0),
  };
}

interface TableProps {
  readonly view: View;
  readonly page: PageState;
  readonly navigate: Navigate;
}

export function RowTable({ view, page, navigate }: TableProps): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  const { rows, marks, isStale } = page;
  const columns = columnsOf(rows);
  const lines = (): HTMLElement[] => [...(box.current?.querySelectorAll<HTMLElement>('tbody tr') ?? [])];
  const open = (id: string | undefined): void => navigate({ ...view, row: id }, { replace: view.row !== undefined });
  const selected = rows.findIndex(({ id }) => id === view.row);
  const move = (step: number): void => {
    // Within the panel, the arrow keys scroll.
    if (document.activeElement?.closest('.panel-body')) return;
    const focused = lines().indexOf(document.activeElement as HTMLElement);
    const at = Math.max(0, Math.min(rows.length - 1, (focused < 0 ? selected : focused) + step));
    lines()[at]?.focus();
    if (view.row !== undefined) open(rows[at]?.id);
  };
  useShortcuts({ ArrowDown: () => move(1), ArrowUp: () => move(-1) });
  useLayoutEffect(() => {
    if (!isStale) box.current?.scrollTo({ top: 0 });
  }, [isStale]);
  // The focus returns to a row when its panel closes.
  const lastSelected = useRef(-1);
  useLayoutEffect(() => {
    if (view.row === undefined) lines()[lastSelected.current]?.focus();
    lastSelected.current = selected;
  }, [view.row, selected]);
  return (
    <div ref={box} class={`table-box ${isStale ? 'is-stale' : ''}`} aria-busy={page.phase === 'loading'}>
      <table class="rows">
        <thead>
          <Headings {...{ view, page, navigate, columns }} />
        </thead>
        <tbody>
          {rows.map((row, at) => (
            <tr
              key={row.position}
              class={`${marks.get(row.id)?.kind ?? ''} ${row.id === view.row ? 'is-selected' : ''}`}
              tabIndex={at === Math.max(0, selected) ? 0 : -1}
              // Selecting text in a cell does not open its row.
              onClick={() => getSelection()?.type === 'Range' || open(row.id)}
              onKeyDown={({ key }) => key === 'Enter' && open(row.id)}
            >
              <Cells {...{ row, columns }} mark={marks.get(row.id)} />
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Headings({ view, page, navigate, columns }: TableProps & { readonly columns: Columns }): JSX.Element {
  const { index, isDescending } = view.query;
  const indexes = page.info?.indexes ?? [];
  const sortable = (name: string, order: string | undefined, className: string): JSX.Element => {
    const isActive = order === index;
    const change = isActive ? { isDescending: !isDescending } : { index: order, ...NO_BOUNDS, isDescending: false };
    return (
      <th scope="col" class={className} aria-sort={isActive ? (isDescending ? 'descending' : 'ascending') : undefined}>
        <button
          type="button"
          title={order === undefined ? 'Order by the key' : `Order by the index ${order}`}
          onClick={() => navigate(withQuery(view, change))}
        >
          <span>{name}</span>
          <Icon name={!isActive ? 'index' : isDescending ? 'down' : 'up'} />
        </button>
      </th>
    );
  };
  const headingOf = (name: string): JSX.Element => {
    const fitting = indexes.filter(({ fields }) => fields[0] === name);
    const order = fitting.find((one) => one.name === index) ?? fitting[0];
    const className = columns.numeric.has(name) ? 'numeric' : '';
    return order ? (
      sortable(name, order.name, className)
    ) : (
      <th scope="col" class={className} title={name}>
        {name}
      </th>
    );
  };
  return (
    <tr>
      {sortable('Key', undefined, 'key')}
      {columns.hasType && <th scope="col">Type</th>}
      {columns.hasValue && <th scope="col">Value</th>}
      {columns.names.map(headingOf)}
      {columns.isCut && (
        <th scope="col" class="own">
          Open a row for its other fields
        </th>
      )}
      {columns.hasExpiry && (
        <th scope="col" class="own">
          Expires
        </th>
      )}
      <td class="rest" />
    </tr>
  );
}

function Cells(props: {
  readonly row: ListedRow;
  readonly columns: Columns;
  readonly mark: Mark | undefined;
}): JSX.Element {
  const { row, columns, mark } = props;
  const fields = new Map(row.fields);
  const cell = (found: Cell | undefined, isChanged: boolean, more = '', span = 1): JSX.Element => (
    <td
      colSpan={span}
      class={`${found?.kind ?? ''} ${more} ${isChanged ? 'is-changed' : ''}`}
      title={found && found.text.length > 30 ? found.text : undefined}
    >
      {found?.kind === 'string' && found.text === '' ? <i>empty</i> : found?.text.replaceAll(/\r?\n/g, '↵')}
    </td>
  );
  // Among numbers, the text "5" would look like the number.
  const quoted = (found: Cell | undefined): Cell | undefined =>
    found?.kind === 'string' && /^(?:-?\d+(?:\.\d+)?|true|false|null)$/.test(found.text)
      ? { ...found, text: `"${found.text}"` }
      : found;
  return (
    <>
      <th scope="row" class="key" title={row.key}>
        {row.key}
        {mark && <span class={`mark ${mark.kind}`}>{mark.kind}</span>}
        {row.isExcluded && mark?.kind !== 'gone' && <span class="badge">no longer matches</span>}
      </th>
      {columns.hasType && (
        <td>
          <span class="badge">{row.type}</span>
        </td>
      )}
      {row.fields === undefined
        ? cell(row.value, mark?.kind === 'changed', 'whole', Math.max(1, columns.names.length))
        : columns.names.map((name) =>
            cell(quoted(fields.get(name)), mark?.fields.has(name) === true, columns.numeric.has(name) ? 'numeric' : ''),
          )}
      {columns.isCut && <td />}
      {columns.hasExpiry && <td class="constant">{row.expiresAt > 0 && expiryText(row.expiresAt)}</td>}
      <td class="rest" />
    </>
  );
}
