/** The form that adds, edits or deletes a row. It always shows the difference before it writes. */

import type { JSX } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { Place, PlaceInfo, RowDetail } from '../../shared/messages.js';
import { Button, Notice, ProblemNotice } from '../controls.js';
import { CodeEditor } from './code-editor.js';
import {
  editableExpiry,
  type EditEvents,
  type EditSession,
  type Intent,
  isJson,
  useEditSession,
} from './edit-session.js';
import { EncodingCheck } from './encoding-check.js';
import { RowDifference } from './row-difference.js';
import { expiryText } from './value-view.js';

const HELP = {
  json: 'The value is JSON.',
  tagged: (
    <>
      The value is JSON, and a date is <code>{'{"$date": "2026-01-31"}'}</code>.
    </>
  ),
  text: 'The value is text, and is stored as UTF-8.',
  bytes: 'Each byte is two hexadecimal digits.',
} as const;

interface FormProps extends EditEvents {
  readonly place: Place;
  /** The place with only the encodings that the user has chosen. */
  readonly chosen: Place;
  readonly info: PlaceInfo;
  readonly intent: Intent;
  readonly onCancel: () => void;
}

const isSameRow = (a: RowDetail, b: RowDetail): boolean =>
  a.text === b.text && a.form === b.form && a.expiresAt === b.expiresAt;

export function RowForm({ place, chosen, info, intent, onCancel, ...events }: FormProps): JSX.Element {
  const session = useEditSession(place, chosen, intent, events);
  const { base, preview, current, problem, isBusy, set } = session;
  const isDelete = intent.kind === 'delete';
  const isReview = isDelete || preview !== undefined;
  const isUnchanged = base !== undefined && preview !== undefined && isSameRow(base, preview);
  const isBlocked =
    isBusy || current !== undefined || isUnchanged || (session.doubts.length > 0 && !session.isConfirmed);
  const submit = (event: Event): void => {
    event.preventDefault();
    if (!isBlocked) (isReview ? session.save : session.review)();
  };
  const onKey = (event: KeyboardEvent): void => {
    // A key that is held down must not pass through the review.
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey) && !event.repeat) submit(event);
  };
  const onClick = (event: MouseEvent): void => {
    // The same holds for a double click, whose second half lands on the button of the next step.
    if (event.detail > 1 && (event.target as Element).closest('[type=submit]')) event.preventDefault();
  };
  const label = isDelete ? 'Delete the row' : !isReview ? 'Review' : base ? 'Save' : 'Add the row';
  return (
    <form class="row-form" onSubmit={submit} onKeyDown={onKey} onClick={onClick}>
      <div class="panel-body">
        {current !== undefined && <Conflict session={session} isDelete={isDelete} />}
        {problem && <ProblemNotice problem={problem} />}
        {!isDelete && current === undefined && session.overwritten.length > 0 && (
          <Notice tone="warning" title={`Your edit replaces the other change of ${session.overwritten.join(', ')}`}>
            Both have changed it, and only your version remains.
          </Notice>
        )}
        {!isDelete && <Fields session={session} info={info} isHidden={isReview} onCancel={onCancel} />}
        {isReview && current === undefined && <Review {...{ session, info, isDelete, isUnchanged }} />}
      </div>
      <footer>
        <Button
          label={label}
          look={isDelete ? 'danger' : 'primary'}
          title={`${label} (Ctrl+Enter)`}
          isDisabled={isBlocked}
        />
        {preview && <Button label="Back" isDisabled={isBusy} onClick={() => set({ preview: undefined })} />}
        <Button label="Cancel" isDisabled={isBusy} onClick={onCancel} />
        {isBusy && <span class="spinner" role="status" aria-label="Waiting for the server" />}
      </footer>
    </form>
  );
}

/** The editor stays mounted during the review, so that it keeps its cursor and its undo history. */
function Fields(props: {
  readonly session: EditSession;
  readonly info: PlaceInfo;
  readonly isHidden: boolean;
  readonly onCancel: () => void;
}): JSX.Element {
  const { base, key, form, text, expiry, replacements, isBusy, set } = props.session;
  const keptExpiry = editableExpiry((base ?? props.session).expiresAt);
  const keyInput = useRef<HTMLInputElement>(null);
  const { keyFields } = props.info;
  const wantsKey = base === undefined && key === '' && keyFields === undefined;
  useLayoutEffect(() => (wantsKey ? keyInput.current?.focus() : undefined), []);
  return (
    <div class="fields" hidden={props.isHidden}>
      {base === undefined && keyFields !== undefined && <p class="soft">The key comes from {keyFields.join(', ')}.</p>}
      {base === undefined && keyFields === undefined && (
        <label>
          Key
          <input
            ref={keyInput}
            required
            autocomplete="off"
            spellcheck={false}
            readOnly={isBusy}
            value={key}
            onInput={({ currentTarget }) => set({ key: currentTarget.value })}
          />
        </label>
      )}
      <CodeEditor
        key={replacements}
        initial={text}
        isJson={isJson(form)}
        isActive={!props.isHidden}
        wantsFocus={!wantsKey}
        onChange={(next) => set({ text: next })}
        onEscape={props.onCancel}
      />
      <p class="soft">{HELP[form]} Your application's schema is not applied.</p>
      <label>
        Expires
        <input
          autocomplete="off"
          spellcheck={false}
          required
          placeholder="never, 12h, 7d, or a time with a zone"
          title="never, a duration such as 30m, 12h or 7d, or a time such as 2030-01-31 12:00:00Z"
          readOnly={isBusy}
          value={expiry ?? keptExpiry}
          onInput={({ currentTarget: { value } }) => set({ expiry: value === keptExpiry ? undefined : value })}
          onKeyDown={(event) => event.key === 'Escape' && props.onCancel()}
        />
      </label>
    </div>
  );
}

function Review(props: {
  readonly session: EditSession;
  readonly info: PlaceInfo;
  readonly isDelete: boolean;
  readonly isUnchanged: boolean;
}): JSX.Element {
  const { base, preview, place, doubts, isConfirmed, set } = props.session;
  const expiresAt = preview?.expiresAt ?? 0;
  const { valueEncoding } = props.info;
  const heading = useRef<HTMLHeadingElement>(null);
  useLayoutEffect(() => heading.current?.focus(), []);
  const hasIndexes = props.info.indexes.length > 0;
  const title = props.isDelete
    ? 'Delete this row?'
    : base
      ? 'Review your change'
      : `Add the row ${preview?.key ?? ''}?`;
  return (
    <div class="review">
      <h3 ref={heading} tabIndex={-1}>
        {title}
      </h3>
      {props.isUnchanged ? (
        <Notice tone="info">The row is the same as before, so there is nothing to save.</Notice>
      ) : (
        <RowDifference before={base} after={preview} />
      )}
      {doubts.length > 0 && !props.isUnchanged && (
        <EncodingCheck {...{ doubts, place, isConfirmed }} onChange={(isSet) => set({ isConfirmed: isSet })} />
      )}
      {preview && preview.text !== base?.text && (
        <Notice tone="warning" title="Your application's schema is not applied">
          Make sure that the application can read this value.
          {!props.info.isDefined && props.info.recorded?.includes('valueEncoding') !== true && doubts.length === 0 && (
            <>
              {' '}
              It is stored with the encoding <code>{valueEncoding}</code>. If your application uses another one, cancel,
              and choose it above the table.
            </>
          )}
        </Notice>
      )}
      <p class="soft">
        {!props.isDelete &&
          (expiresAt > 0
            ? `The row ${expiresAt === base?.expiresAt ? 'still ' : ''}expires ${expiryText(expiresAt)}. `
            : 'The row does not expire. ')}
        {hasIndexes && 'The indexes change with the row. '}
        You can revert the last change.
      </p>
    </div>
  );
}

function Conflict({ session, isDelete }: { readonly session: EditSession; readonly isDelete: boolean }): JSX.Element {
  const { base, current, form, rebase } = session;
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => box.current?.querySelector('button')?.focus(), []);
  const kept = isDelete ? 'Nothing was deleted.' : 'Nothing was written, and your edit is still below.';
  const onward = isDelete
    ? 'Review the current row'
    : isJson(form)
      ? 'Apply my edit to the current row'
      : 'Keep my edit';
  const isSameValue = base !== undefined && current?.text === base.text;
  return (
    <div ref={box} class="conflict">
      <Notice
        tone="error"
        title={current ? 'The row has changed meanwhile' : 'The row has been deleted, or has expired'}
      >
        {kept} {current && (isSameValue ? 'Only its expiry time has changed.' : 'This is the other change:')}
      </Notice>
      {base && current && <RowDifference before={base} after={current} context={1} />}
      {(current || !isDelete) && <Button label={current ? onward : 'Add my edit as a new row'} onClick={rebase} />}
    </div>
  );
}
