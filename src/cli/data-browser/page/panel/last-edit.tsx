/**
 * The bar that reports the last edit beside its row. It reverts the edit only after it has shown the difference. The
 * server remembers the edit, so the bar survives a reload.
 */

import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { LastEdit, Place, Problem, Status } from '../../shared/messages.js';
import { call, problemIn } from '../api.js';
import { Button, Icon, ProblemNotice } from '../controls.js';
import { useCall } from '../hooks.js';
import { placeId } from '../view.js';
import { RowDifference } from './row-difference.js';

const VERBS = { edited: 'Saved', added: 'Added', deleted: 'Deleted' } as const;
const REVERTS = {
  edited: ['Restore the earlier row?', 'Revert the edit'],
  added: ['Reverting deletes this row.', 'Delete the added row'],
  deleted: ['Add this row again?', 'Restore the row'],
} as const;

/** Returns the last edit if it has changed a row of this place. */
export function lastEditIn(status: Status | undefined, place: Place): LastEdit | undefined {
  const edit = status?.lastEdit;
  return edit && placeId({ path: edit.path }) === placeId(place) ? edit : undefined;
}

interface BarProps {
  readonly edit: LastEdit;
  /** Called after the edit has been reverted or dismissed. */
  readonly onChanged: () => void;
}

export function LastEditBar({ edit, onChanged }: BarProps): JSX.Element {
  const { number, kind, key } = edit;
  const [isReview, setReview] = useState(false);
  const [isBusy, setBusy] = useState(false);
  const [problem, setProblem] = useState<Problem>();
  const send = (name: 'revert' | 'dismiss'): void => {
    setBusy(true);
    call(name, { number }).then(onChanged, (error: unknown) => {
      setProblem(problemIn(error));
      setBusy(false);
    });
  };
  const review = (isOpen: boolean): void => {
    setProblem(undefined);
    setReview(isOpen);
  };
  // The bar changes its layout at a click, so the second half of a double click would land on another button.
  const onClickCapture = (event: MouseEvent): void => {
    if (event.detail > 1) event.stopPropagation();
  };
  return (
    <section class="last-edit" aria-label="Last change" onClickCapture={onClickCapture}>
      <div class="last-edit-line" role="status">
        <Icon name="check" />
        <p>
          {VERBS[kind]} <code>{key}</code>.
        </p>
        {!isReview && <Button label="Revert…" isDisabled={isBusy} onClick={() => review(true)} />}
        <Button
          label="Dismiss"
          title="The change can then no longer be reverted"
          isDisabled={isBusy}
          onClick={() => send('dismiss')}
        />
      </div>
      {problem && <ProblemNotice problem={problem} />}
      {isReview && (
        <RevertReview {...{ edit, isBusy }} onRevert={() => send('revert')} onCancel={() => review(false)} />
      )}
    </section>
  );
}

function RevertReview(props: {
  readonly edit: LastEdit;
  readonly isBusy: boolean;
  readonly onRevert: () => void;
  readonly onCancel: () => void;
}): JSX.Element {
  const { number, kind } = props.edit;
  const { value, problem } = useCall('previewRevert', { number });
  const [title, label] = REVERTS[kind];
  const heading = useRef<HTMLHeadingElement>(null);
  useLayoutEffect(() => heading.current?.focus(), []);
  return (
    <div class="review">
      <h3 ref={heading} tabIndex={-1}>
        {problem ? 'This change cannot be reverted' : title}
      </h3>
      {problem && <ProblemNotice problem={problem} />}
      {value && (
        <div class="scrolling" tabIndex={0}>
          <RowDifference before={value.current ?? undefined} after={value.restored ?? undefined} />
        </div>
      )}
      <div class="actions">
        <Button
          label={label}
          look={kind === 'added' ? 'danger' : 'primary'}
          isDisabled={props.isBusy || value === undefined}
          onClick={props.onRevert}
        />
        <Button label="Keep the change" isDisabled={props.isBusy} onClick={props.onCancel} />
      </div>
    </div>
  );
}
