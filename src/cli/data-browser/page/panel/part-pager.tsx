/** The controls that page through a large Redis value. Positions count from 0, as in Redis. */

import type { JSX } from 'preact';
import { countText } from '../../../../cluster/pd/ui/format.js';
import type { ValuePart } from '../../shared/messages.js';
import { Button, fieldOf } from '../controls.js';

export function PartPager(props: {
  readonly part: ValuePart;
  readonly noun: 'bytes' | 'elements';
  readonly onGo: (from: number) => void;
}): JSX.Element {
  const { part, noun, onGo } = props;
  const { from, to, total, step } = part;
  const buttons = [
    [`First ${noun}`, 'first', from > 0, 0],
    [`Previous ${noun}`, 'left', from > 0, Math.max(0, from - step)],
    [`Next ${noun}`, 'right', to < total, to],
    [`Last ${noun}`, 'last', to < total, total - step],
  ] as const;
  const jump = (event: Event): void => {
    event.preventDefault();
    onGo(Number(fieldOf(event, 'position')[0]));
  };
  return (
    <form class="part-pager" onSubmit={jump}>
      <p role="status">
        {countText(from)}–{countText(to - 1)} of {countText(total)} {noun}
      </p>
      <input
        name="position"
        type="number"
        required
        min={0}
        max={total - 1}
        aria-label="Go to position"
        placeholder="Go to"
      />
      <div class="pager">
        {buttons.map(([label, icon, isPossible, position]) => (
          <Button {...{ label, icon }} look="icon" isDisabled={!isPossible} onClick={() => onGo(position)} />
        ))}
      </div>
    </form>
  );
}
