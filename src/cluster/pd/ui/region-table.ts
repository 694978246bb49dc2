/** The region table, with search, sorting and paging, because a cluster may have ten thousand regions. */

import { byId, element } from './element.js';
import { countText, sizeText } from './format.js';
import type { Region } from './region.js';

const PAGE_ROWS = 50;

interface Column {
  readonly name: string;
  readonly isNumber: boolean;
  /** Undefined keeps the regions in key order. */
  readonly compare: ((a: Region, b: Region) => number) | undefined;
  readonly cell: (region: Region) => HTMLTableCellElement;
}

const keyCell = (text: string, none: string): HTMLTableCellElement => {
  const cell = element('td', text === '' ? 'key none' : 'key', text === '' ? none : text);
  cell.title = text;
  return cell;
};

const number = (name: string, at: 'bytes' | 'writes' | 'reads', text = countText): Column => ({
  name,
  isNumber: true,
  compare: (a, b) => a[at] - b[at],
  cell: (region) => element('td', 'number', text(region[at])),
});

const COLUMNS: readonly Column[] = [
  {
    name: 'Region',
    isNumber: false,
    compare: (a, b) => a.id - b.id,
    cell: ({ id }) => element('td', '', String(id)),
  },
  {
    name: 'From',
    isNumber: false,
    compare: undefined,
    cell: (region) => keyCell(region.start, 'first key'),
  },
  {
    name: 'To before',
    isNumber: false,
    compare: undefined,
    cell: (region) => keyCell(region.end, 'last key'),
  },
  {
    name: 'Leader',
    isNumber: false,
    compare: (a, b) => a.leader - b.leader,
    cell: (region) => element('td', '', region.leader === 0 ? 'none' : `store ${region.leader}`),
  },
  {
    name: 'Stores',
    isNumber: false,
    compare: (a, b) => a.stores.length - b.stores.length,
    cell: (region) => element('td', '', region.stores.join(', ')),
  },
  number('Est. size', 'bytes', sizeText),
  number('Written/s', 'writes'),
  number('Read/s', 'reads'),
  {
    name: 'Problem',
    isNumber: false,
    compare: (a, b) => Number(a.problem !== '') - Number(b.problem !== ''),
    cell: (region) => element('td', colorOf(region.problem), region.problem || '-'),
  },
];

const colorOf = (problem: string): string =>
  problem === '' ? 'none' : problem === 'no leader' ? 'bad-text' : 'warn-text';

export class RegionTable {
  readonly #find = byId('find', HTMLInputElement);
  readonly #on = byId('on', HTMLSelectElement);
  readonly #bad = byId('bad', HTMLInputElement);
  readonly #body = element('tbody', '');
  readonly #heads: readonly HTMLTableCellElement[];
  #regions: readonly Region[] = [];
  #sorted: Column | undefined = undefined;
  #isDescending = false;
  #page = 0;

  constructor() {
    this.#heads = COLUMNS.map((column) => this.#headOf(column));
    const head = element('thead', '', element('tr', '', ...this.#heads));
    byId('regions', HTMLTableElement).append(head, this.#body);
    for (const input of [this.#find, this.#on, this.#bad]) {
      input.addEventListener('input', () => {
        this.#showPage(0);
      });
    }
    byId('previous', HTMLElement).addEventListener('click', () => {
      this.#showPage(this.#page - 1);
    });
    byId('next', HTMLElement).addEventListener('click', () => {
      this.#showPage(this.#page + 1);
    });
  }

  #headOf(column: Column): HTMLTableCellElement {
    const button = element('button', '', column.name);
    button.type = 'button';
    button.addEventListener('click', () => {
      // Numeric columns sort in descending order first, and the others in ascending order.
      this.#isDescending = this.#sorted === column ? !this.#isDescending : column.isNumber;
      this.#sorted = column;
      this.#showPage(0);
    });
    return element('th', column.isNumber ? 'number' : '', button);
  }

  show(regions: readonly Region[], stores: readonly number[]): void {
    this.#regions = regions;
    const known = [...this.#on.options].slice(1).map(({ value }) => Number(value));
    if (known.join() !== stores.join()) {
      const chosen = this.#on.value;
      const options = stores.map((id) => new Option(String(id), String(id)));
      this.#on.replaceChildren(new Option('all', '0'), ...options);
      this.#on.value = stores.includes(Number(chosen)) ? chosen : '0';
    }
    this.#draw();
  }

  /** Applies a search or filter that the user chose elsewhere on the page. */
  find(text: string, isBad = false): void {
    this.#find.value = text;
    this.#on.value = '0';
    this.#bad.checked = isBad;
    this.#showPage(0);
    this.#find.focus();
  }

  #showPage(page: number): void {
    this.#page = page;
    this.#draw();
  }

  #draw(): void {
    const found = this.#bestFirst(this.#sort(this.#regions.filter(this.#wanted())));
    const last = Math.max(0, Math.ceil(found.length / PAGE_ROWS) - 1);
    this.#page = Math.max(0, Math.min(this.#page, last));
    const first = this.#page * PAGE_ROWS;
    const rows = found.slice(first, first + PAGE_ROWS);
    this.#body.replaceChildren(...rows.map((region) => element('tr', '', ...COLUMNS.map(({ cell }) => cell(region)))));
    const to = first + rows.length;
    const range = `${countText(first + 1)} to ${countText(to)} of ${countText(found.length)}`;
    byId('range', HTMLElement).textContent = found.length === 0 ? 'no such region' : range;
    byId('previous', HTMLButtonElement).disabled = this.#page === 0;
    byId('next', HTMLButtonElement).disabled = this.#page === last;
    this.#heads.forEach((head, i) => {
      if (COLUMNS[i] !== this.#sorted) head.removeAttribute('aria-sort');
      else head.setAttribute('aria-sort', this.#isDescending ? 'descending' : 'ascending');
    });
  }

  #wanted(): (region: Region) => boolean {
    const [text, on, isBad] = [this.#find.value.trim(), Number(this.#on.value), this.#bad.checked];
    return (region) =>
      (on === 0 || region.stores.includes(on)) &&
      (!isBad || region.problem !== '') &&
      (text === '' || rankOf(region, text) !== undefined);
  }

  #bestFirst(found: readonly Region[]): readonly Region[] {
    const text = this.#find.value.trim();
    return text === '' ? found : found.toSorted((a, b) => (rankOf(a, text) ?? 0) - (rankOf(b, text) ?? 0));
  }

  #sort(found: Region[]): readonly Region[] {
    const compare = this.#sorted?.compare;
    if (compare !== undefined) found.sort(compare);
    return this.#isDescending ? found.reverse() : found;
  }
}

/**
 * Returns 0 if the search text is the region's id, 1 if it is a key in its range, 2 if it is a part of its bounds, and
 * otherwise undefined.
 */
function rankOf({ id, start, end }: Region, text: string): number | undefined {
  if (String(id) === text) return 0;
  // Escaped keys do not sort in byte order, so only plain text is compared with the bounds.
  const isPlain = [text, start, end].every((key) => /^[ -[\]-~]*$/.test(key));
  if (start === text || (isPlain && start <= text && (end === '' || text < end))) return 1;
  return start.includes(text) || end.includes(text) ? 2 : undefined;
}
