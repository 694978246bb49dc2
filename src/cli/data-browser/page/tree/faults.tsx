/** Lists corrupt and missing files. */

import type { ComponentChildren, JSX } from 'preact';
import { Notice, sentence } from '../controls.js';
import { useMore } from '../panel/value-view.js';

const FAULTS_STEP = 3;

export function Faults(props: {
  readonly title: string;
  readonly faults: readonly string[];
  readonly advice?: string | undefined;
  readonly children?: ComponentChildren;
}): JSX.Element | null {
  const { title, faults, advice, children } = props;
  const [shown, more] = useMore(faults.length, FAULTS_STEP, 'problems');
  if (faults.length === 0) return null;
  return (
    <Notice tone="error" title={title}>
      {children}
      <ul class="faults">
        {faults.slice(0, shown).map((line) => (
          <li>{line}</li>
        ))}
      </ul>
      {more}
      {advice && <p>{sentence(advice)}</p>}
    </Notice>
  );
}
