/** Shows how two states of a row differ in their values and in their expiry times. */

import type { JSX } from 'preact';
import type { RowDetail } from '../../shared/messages.js';
import { Difference } from './difference.js';
import { editableExpiry, editableText } from './edit-session.js';

/** An undefined state stands for an absent row. */
export function RowDifference(props: {
  readonly before: RowDetail | undefined;
  readonly after: RowDetail | undefined;
  readonly context?: number;
}): JSX.Element {
  const { before, after, context = 4 } = props;
  const expiryOf = (row: RowDetail | undefined): string | undefined =>
    row && `Expires: ${editableExpiry(row.expiresAt)}`;
  return (
    <>
      {(before?.expiresAt ?? 0) !== (after?.expiresAt ?? 0) && (
        <Difference before={expiryOf(before)} after={expiryOf(after)} />
      )}
      {(before?.text !== after?.text || before?.form !== after?.form) && (
        <Difference before={before && editableText(before)} after={after && editableText(after)} context={context} />
      )}
    </>
  );
}
