/** Asks the user to confirm an encoding that the page has guessed, and that the stored bytes do not prove. */

import type { JSX } from 'preact';
import type { Doubt, Place } from '../../shared/messages.js';
import { Notice } from '../controls.js';

export function EncodingCheck(props: {
  readonly doubts: readonly Doubt[];
  /** The place with the encodings of the edit. */
  readonly place: Place;
  readonly isConfirmed: boolean;
  readonly onChange: (isConfirmed: boolean) => void;
}): JSX.Element {
  const { doubts, place } = props;
  const nounOf = ({ part }: Doubt): string => (part === 'keyEncoding' ? 'key' : 'value');
  const claim = doubts.map((doubt) => `${nounOf(doubt)}s as ${place[doubt.part] ?? ''}`).join(' and ');
  return (
    <Notice tone="warning" title="The encoding is a guess">
      If it is wrong, your application cannot read this row. To use another one, cancel, and choose it above the table.
      {doubts
        .filter(({ readings }) => readings.length > 1)
        .map((doubt) => (
          <dl class="readings" aria-label={`Readings of a stored ${nounOf(doubt)}`}>
            {doubt.readings.map(({ encoding, text }) => (
              <>
                <dt>
                  A stored {nounOf(doubt)} as {encoding}
                </dt>
                <dd>{text}</dd>
              </>
            ))}
          </dl>
        ))}
      <label class="confirmation">
        <input
          type="checkbox"
          checked={props.isConfirmed}
          onChange={({ currentTarget }) => props.onChange(currentTarget.checked)}
        />
        My application stores {claim}
      </label>
    </Notice>
  );
}
