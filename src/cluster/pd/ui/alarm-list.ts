/** The list of the alarms of stores and PD members. It is hidden while there are none. */

import type { AlarmView } from '../dashboard/view-types.js';
import { byId, element } from './element.js';
import { countText, durationText } from './format.js';

/** The most alarms that the page lists. */
const ALARMS_MAX = 12;

export function showAlarms(alarms: readonly AlarmView[]): void {
  const rank = ({ severity }: AlarmView): number => Number(severity !== 'failure');
  const lines = alarms
    .toSorted((a, b) => rank(a) - rank(b))
    .slice(0, ALARMS_MAX)
    .map(lineOf);
  if (alarms.length > ALARMS_MAX) {
    lines.push(element('li', 'hint', `and ${countText(alarms.length - ALARMS_MAX)} more: nokv doctor`));
  }
  byId('trouble', HTMLElement).hidden = alarms.length === 0;
  byId('alarms', HTMLElement).replaceChildren(...lines);
}

function lineOf({ kind, severity, text, help, ageMs }: AlarmView): HTMLElement {
  const label = element('b', severity === 'failure' ? 'bad-text' : 'warn-text', kind);
  const since = ageMs === 0 ? '' : ` (for ${durationText(ageMs)})`;
  return element('li', '', label, ` ${text}${since}`, element('div', 'help', help));
}
