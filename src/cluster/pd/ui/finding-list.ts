/** The list of the doctor's findings. */

import type { FindingView } from '../dashboard/view-types.js';
import { byId, element } from './element.js';

const COLORS = { error: 'bad-text', warning: 'warn-text', note: '' } as const;

export function showFindings(findings: readonly FindingView[]): void {
  const lines = findings.map(({ id, severity, summary, evidence, advice }) =>
    element(
      'li',
      '',
      element('b', COLORS[severity], id),
      ` ${summary}`,
      ...evidence.map((line) => element('div', '', line)),
      element('div', 'help', advice),
    ),
  );
  if (lines.length === 0) lines.push(element('li', '', 'No findings.'));
  byId('findings', HTMLElement).replaceChildren(...lines);
}
