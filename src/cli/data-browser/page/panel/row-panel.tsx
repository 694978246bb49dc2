/** The panel beside the table. It shows one row, or the form that changes it. */

import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { bytesText } from '../../../../cluster/pd/ui/format.js';
import type { LastEdit, Place, PlaceInfo, RowDetail, Status } from '../../shared/messages.js';
import { Blank, Button, Failed, Notice, ProblemNotice } from '../controls.js';
import { type Loaded, useCall, useCounter, useShortcuts } from '../hooks.js';
import { mayDiscard, type Navigate, NEW_ROW, unsaved, type View } from '../view.js';
import type { Intent } from './edit-session.js';
import { LastEditBar, lastEditIn } from './last-edit.js';
import { PartPager } from './part-pager.js';
import { RowForm } from './row-form.js';
import { expiryText, ValueView, zonedTime } from './value-view.js';

const GONE = 'It has been deleted, or it has expired. Select another row.';

interface PanelProps {
  readonly view: View;
  /** The place of the view, with the encodings that the table uses. */
  readonly place: Place;
  readonly info: PlaceInfo;
  readonly status: Status | undefined;
  /** Changes when the row may have changed. */
  readonly version: string;
  readonly navigate: Navigate;
  readonly onChanged: () => void;
}

/**
 * Moves the focus into the panel, unless the form takes it. A visible table keeps it, so that the arrow keys move from
 * row to row.
 */
export function usePanelFocus(hasForm: boolean): { current: HTMLElement | null } {
  const panel = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    const focusedRow = document.activeElement?.closest('tr');
    if (!hasForm && !focusedRow?.offsetParent) panel.current?.focus();
  }, [hasForm]);
  return panel;
}

/** Reads the open row. A Redis value is read in pages, and each page stays visible until the next one has arrived. */
function useRow(
  place: Place,
  id: string,
  version: string,
): Loaded<RowDetail | null> & { readonly goTo: (from: number) => void } {
  const [from, goTo] = useState(place.redis === undefined ? undefined : 0);
  const loaded = useCall('row', id === NEW_ROW ? null : { place, id, from }, version);
  const shown = useRef(loaded.value);
  if (loaded.value !== undefined || from === undefined) shown.current = loaded.value;
  return { ...loaded, value: shown.current, goTo };
}

export function RowPanel({ view, place, info, status, version, navigate, onChanged }: PanelProps): JSX.Element {
  const id = view.row as string;
  const isNew = id === NEW_ROW;
  const [retries, retry] = useCounter();
  const { value: row, problem, goTo } = useRow(place, id, `${version} ${retries}`);
  const [intent, setIntent] = useState<Intent | undefined>(isNew ? { kind: 'add' } : undefined);
  const panel = usePanelFocus(intent !== undefined);
  const close = (): void => navigate({ ...view, row: undefined });
  const cancel = (): void => {
    if (isNew) close();
    else if (mayDiscard()) setIntent(undefined);
  };
  const isEditable = status !== undefined && !status.refusal && row && !row.refusal && intent === undefined;
  const begin = (kind: 'edit' | 'delete'): (() => void) | undefined =>
    isEditable ? () => setIntent({ kind, row }) : undefined;
  useShortcuts({ Escape: intent ? cancel : close, e: begin('edit') });
  // The user may turn the pages of the table during a save.
  const latestView = useRef(view);
  latestView.current = view;
  const onSaved = (saved: LastEdit): void => {
    unsaved.isSet = false;
    setIntent(undefined);
    onChanged();
    navigate({ ...latestView.current, row: saved.kind === 'deleted' ? undefined : saved.id }, { replace: true });
  };
  const edit = lastEditIn(status, place);
  const title = isNew ? 'New row' : (intent?.row?.key ?? row?.key ?? 'Row');
  const body = (): JSX.Element => {
    if (intent) {
      return (
        <RowForm
          {...{ place, info, intent, onSaved }}
          chosen={view.query.place}
          onCancel={cancel}
          onConflict={onChanged}
        />
      );
    }
    if (problem) return <Failed problem={problem} onRetry={retry} />;
    if (row === undefined) return <Blank title="Loading the row" />;
    if (row === null) return <Blank icon="search" title="This row does not exist" text={GONE} />;
    return <RowContent {...{ row, status, goTo }} onEdit={begin('edit')} onDelete={begin('delete')} />;
  };
  return (
    <aside ref={panel} class="panel" aria-label="Row" tabIndex={-1}>
      <header>
        <h2 class={isNew ? '' : 'key'}>{title}</h2>
        <Button label="Close the row" icon="close" look="icon" onClick={close} />
      </header>
      {!intent && edit?.id === id && <LastEditBar key={edit.number} {...{ edit, onChanged }} />}
      {body()}
    </aside>
  );
}

function RowContent(props: {
  readonly row: RowDetail;
  readonly status: Status | undefined;
  readonly onEdit: (() => void) | undefined;
  readonly onDelete: (() => void) | undefined;
  readonly goTo: (from: number) => void;
}): JSX.Element {
  const { row, status, onEdit, onDelete } = props;
  const { bytes, expiresAt, type, notice, part } = row;
  const refusal = row.refusal ?? status?.refusal;
  return (
    <>
      <dl class="facts">
        {type !== undefined && (
          <div>
            <dt>Type</dt>
            <dd>{type}</dd>
          </div>
        )}
        {part === undefined && (
          <div>
            <dt>Size</dt>
            <dd title={`${bytes} bytes`}>{bytesText(bytes)}</dd>
          </div>
        )}
        <div>
          <dt>Expires</dt>
          <dd>{expiresAt === 0 ? 'never' : `${expiryText(expiresAt)}, ${zonedTime(expiresAt)}`}</dd>
        </div>
      </dl>
      {part && <PartPager part={part} noun={type === 'string' ? 'bytes' : 'elements'} onGo={props.goTo} />}
      <div key={part?.from} class="panel-body" tabIndex={0} role="group" aria-label="Value">
        {notice !== undefined && <Notice tone="warning" title={notice} />}
        <ValueView row={row} />
      </div>
      <footer>
        {refusal && <ProblemNotice problem={refusal} tone="info" />}
        {onEdit && <Button label="Edit" icon="pencil" look="primary" title="Edit this row (e)" onClick={onEdit} />}
        {onDelete && <Button label="Delete" icon="trash" onClick={onDelete} />}
      </footer>
    </>
  );
}
