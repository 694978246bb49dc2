/**
 * The section with the last hour of the stores: lanes of events and four charts over one time axis. A cursor selects a
 * slot, and a table and a list show the values and the events of that slot. The table is also the legend.
 */

import type { LoadEventKind, LoadView, StoreSeries } from '../dashboard/view-types.js';
import { byId, element } from './element.js';
import { clockText, countText } from './format.js';
import { CHARTS, colorOf, drawChart } from './line-chart.js';
import { TimeAxis } from './time-axis.js';

const LANES: readonly (readonly [LoadEventKind, string])[] = [
  ['alarm', 'Alarms'],
  ['election', 'Elections'],
  ['move', 'Moves'],
];
/** A mark has its full height at this number of events. */
const FULL_MARK_COUNT = 32;
/** The most stores that the label of an outage names. */
const NAMED_MAX = 3;

/** Consecutive slots in which the same stores have not reported. */
interface Outage {
  readonly from: number;
  to: number;
  readonly label: string;
}

export class LoadCharts {
  readonly #plot = byId('plot', HTMLElement);
  readonly #overlay = byId('overlay', HTMLElement);
  readonly #cursor = byId('moment', HTMLElement);
  #shown: { readonly view: LoadView; readonly axis: TimeAxis } | undefined = undefined;
  /**
   * The wall time under the cursor, which stays in place while the history moves on. Undefined selects the newest slot.
   */
  #cursorMs: number | undefined = undefined;
  /** The store whose lines stand out, if the user has chosen one. */
  #chosen: number | undefined = undefined;

  constructor() {
    this.#plot.addEventListener('pointermove', ({ clientX }) => {
      const { left, width } = this.#overlay.getBoundingClientRect();
      const { columns = 0, blank = 0 } = this.#shown?.axis ?? {};
      this.#moveTo(Math.floor(((clientX - left) / width) * columns) - blank);
    });
    this.#plot.addEventListener('keydown', (event) => {
      if (this.#press(event.key)) event.preventDefault();
    });
  }

  show(view: LoadView): void {
    const axis = new TimeAxis(view, Date.now());
    this.#shown = { view, axis };
    // The labels of the axis depend on its width, which a hidden element does not have.
    byId('load-body', HTMLElement).hidden = false;
    const outages = outagesOf(view);
    const bars = outages.map(({ from, to, label }) => {
      const bar = element('div', 'outage', element('span', '', label));
      // The bar of a short outage is too narrow for its label.
      bar.title = label;
      return axis.place(bar, from, to);
    });
    byId('rows', HTMLElement).replaceChildren(
      ...LANES.map(([kind, title]) => rowOf('lane', title, '', marksOf(kind, view, axis))),
      rowOf('lane', 'No report', '', bars),
      ...CHARTS.map((chart) => {
        return rowOf(`chart ${chart.field}`, chart.title, chart.unit, drawChart(chart, view.stores, axis));
      }),
    );
    this.#overlay.replaceChildren(
      axis.place(element('div', 'before'), -axis.blank, 0),
      ...outages.map(({ from, to }) => axis.place(element('div', 'shade'), from, to)),
      this.#cursor,
    );
    byId('load-times', HTMLElement).replaceChildren(...axis.labels(this.#overlay.clientWidth));
    byId('load-note', HTMLElement).textContent = noteOf(view, axis);
    this.#showSlot();
    this.#highlight();
  }

  /** The slot under the cursor, or -1 while the history has none. */
  get #slot(): number {
    if (this.#shown === undefined) return -1;
    const { view, axis } = this.#shown;
    const slot = Math.floor(((this.#cursorMs ?? Infinity) - axis.timeOf(0)) / view.slotMs);
    return Math.min(view.slots - 1, Math.max(0, slot));
  }

  #moveTo(slot: number): void {
    if (this.#shown === undefined) return;
    const { view, axis } = this.#shown;
    this.#cursorMs = slot >= view.slots - 1 ? undefined : axis.timeOf(slot + 0.5);
    this.#showSlot();
  }

  /** Handles a key press, and returns false if the key has no function here. */
  #press(key: string): boolean {
    const slot = this.#slot;
    const marked = this.#shown?.view.events.map((events) => events.slot) ?? [];
    const targets: Readonly<Record<string, number>> = {
      ArrowLeft: slot - 1,
      ArrowRight: slot + 1,
      PageUp: marked.findLast((one) => one < slot) ?? slot,
      PageDown: marked.find((one) => one > slot) ?? slot,
      Home: 0,
      End: Infinity,
    };
    const target = targets[key];
    if (target !== undefined) this.#moveTo(target);
    return target !== undefined;
  }

  #showSlot(): void {
    const slot = this.#slot;
    byId('readout', HTMLElement).hidden = this.#cursor.hidden = slot < 0;
    if (this.#shown === undefined || slot < 0) return;
    const { view, axis } = this.#shown;
    axis.place(this.#cursor, slot + 0.5, slot + 0.5);
    const time = clockText(axis.timeOf(slot), true);
    const heads = CHARTS.map(({ title }) => element('th', 'number', title));
    const rows = view.stores.map((store, index) => {
      return element('tr', '', element('td', '', this.#button(store, index)), ...cellsOf(store, slot));
    });
    const table = byId('values', HTMLTableElement);
    const focused = [...table.querySelectorAll('button')].findIndex((one) => one.matches(':focus'));
    table.replaceChildren(
      element('thead', '', element('tr', '', element('th', '', time), ...heads)),
      element('tbody', '', ...rows),
    );
    table.querySelectorAll('button')[focused]?.focus({ preventScroll: true });
    byId('events', HTMLElement).replaceChildren(...eventLines(view, slot));
  }

  #button({ storeId }: StoreSeries, index: number): HTMLElement {
    const button = element('button', colorOf(index), `store ${storeId}`);
    button.setAttribute('aria-pressed', String(storeId === this.#chosen));
    button.addEventListener('click', () => {
      this.#chosen = storeId === this.#chosen ? undefined : storeId;
      this.#showSlot();
      this.#highlight();
    });
    return button;
  }

  #highlight(): void {
    const isKnown = this.#shown?.view.stores.some(({ storeId }) => storeId === this.#chosen);
    for (const line of this.#plot.querySelectorAll('path')) {
      const isOther = line.dataset['store'] !== String(this.#chosen);
      line.classList.toggle('faint', isKnown === true && isOther);
    }
  }
}

function rowOf(style: string, title: string, unit: string, parts: readonly Element[]): HTMLElement {
  const label = element('div', 'name', title, element('small', '', unit));
  return element('div', style, label, element('div', 'area', ...parts));
}

function marksOf(kind: LoadEventKind, { events }: LoadView, axis: TimeAxis): HTMLElement[] {
  return events
    .filter((some) => some.kind === kind)
    .map(({ slot, count }) => {
      const mark = axis.place(element('div', `mark ${kind}`), slot + 0.5, slot + 0.5);
      const share = Math.min(1, Math.log(count) / Math.log(FULL_MARK_COUNT));
      mark.style.height = `${55 + 45 * share}%`;
      return mark;
    });
}

const isSilent = ({ from, to, diskBytes }: StoreSeries, slot: number): boolean =>
  slot >= from && slot < to && diskBytes[slot] === null;

function outagesOf({ slots, stores }: LoadView): Outage[] {
  const outages: Outage[] = [];
  for (let slot = 0; slot < slots; slot++) {
    const ids = stores.filter((store) => isSilent(store, slot)).map(({ storeId }) => storeId);
    if (ids.length === 0) continue;
    const named = `store${ids.length === 1 ? '' : 's'} ${ids.join(', ')}`;
    const label = ids.length > NAMED_MAX ? `${ids.length} stores` : named;
    const last = outages.at(-1);
    if (last?.to === slot && last.label === label) last.to++;
    else outages.push({ from: slot, to: slot + 1, label });
  }
  return outages;
}

function noteOf(view: LoadView, axis: TimeAxis): string {
  const { beginsWithTerm, omittedStores } = view;
  const why = beginsWithTerm ? ', when PD elected its present leader' : ', one hour ago';
  return [
    `The history begins at ${clockText(axis.timeOf(0))}${why}.`,
    omittedStores > 0 ? `It has no room for ${countText(omittedStores)} of the stores.` : '',
  ]
    .filter((text) => text !== '')
    .join(' ');
}

function cellsOf(store: StoreSeries, slot: number): HTMLElement[] {
  if (isSilent(store, slot)) {
    const cell = element('td', 'number bad-text', 'no report');
    cell.colSpan = CHARTS.length;
    return [cell];
  }
  return CHARTS.map(({ field, text }) => {
    const value = store[field][slot] ?? null;
    if (value === null) return element('td', 'number none', '-');
    return element('td', 'number', `${text(value)}${field === 'requests' ? '/s' : ''}`);
  });
}

function eventLines({ events }: LoadView, slot: number): HTMLElement[] {
  const lines = events
    .filter((some) => some.slot === slot)
    .flatMap(({ kind, count, texts }) => {
      const more = count > texts.length ? [`and ${countText(count - texts.length)} more`] : [];
      return [...texts, ...more].map((text) => element('li', '', element('b', kind, kind), text));
    });
  const help = 'No events at this time. Point at the charts, or use the arrow keys on them.';
  return lines.length > 0 ? lines : [element('li', 'none', help)];
}
