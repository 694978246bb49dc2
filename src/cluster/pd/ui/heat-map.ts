/** The traffic heat map. Each canvas pixel is one minute of one key range, and the browser scales the canvas up. */

import type { TrafficView } from '../dashboard/view-types.js';
import { byId, element } from './element.js';
import { bytesText, clockText, countText } from './format.js';

type Color = readonly [number, number, number];

/** The color scale, from no traffic to the highest. */
const LIGHT: readonly Color[] = [
  [240, 243, 247],
  [190, 216, 237],
  [107, 174, 214],
  [33, 113, 181],
  [8, 42, 92],
];
const DARK: readonly Color[] = [
  [25, 32, 41],
  [27, 58, 92],
  [37, 112, 170],
  [88, 186, 214],
  [236, 250, 205],
];

/** The colors cover rates from the maximum down to 1/256 of it, so that hot ranges stand out. */
const DOUBLINGS_SHOWN = 8;
/** The lowest part of the color scale is reserved for rates that are almost zero. */
const SHARE_MIN = 0.06;
/**
 * The color scale reaches at least this rate per second, so that the background work of an idle cluster does not look
 * hot.
 */
const TOP_RATE_MIN = { bytes: 8192, rows: 1000 } as const;
/** The map shows at least this many minutes, so that the first minute does not fill its whole width. */
const COLUMNS_MIN = 10;
const KEY_LABELS_MAX = 14;
/** In pixels. */
const TIME_LABEL_WIDTH = 70;
const TIME_STEPS_MIN = [1, 2, 5, 10, 15, 30, 60, 120];

export interface HeatMapHost {
  /** Called when the user selects a row, to show the region in which the row starts. */
  readonly onChoose: (start: string) => void;
}

export class HeatMap {
  readonly #host: HeatMapHost;
  readonly #canvas = byId('map', HTMLCanvasElement);
  readonly #cursor = byId('cursor', HTMLElement);
  readonly #cell = byId('cell', HTMLElement);
  readonly #dark = matchMedia('(prefers-color-scheme: dark)');
  #view: TrafficView | undefined = undefined;
  #levels: Uint8Array = new Uint8Array(0);
  #unit: 'bytes' | 'rows' = 'bytes';
  /** The cell under the pointer or the keyboard cursor, if any. */
  #at: { readonly row: number; readonly column: number } | undefined = undefined;

  constructor(host: HeatMapHost) {
    this.#host = host;
    this.#dark.addEventListener('change', () => {
      this.#draw();
    });
    this.#canvas.addEventListener('pointermove', (event) => {
      this.#pointAt(event);
    });
    this.#canvas.addEventListener('click', () => {
      this.#choose();
    });
    this.#canvas.addEventListener('keydown', (event) => {
      if (this.#press(event.key)) event.preventDefault();
    });
  }

  show(view: TrafficView, unit: 'bytes' | 'rows'): void {
    this.#view = view;
    this.#unit = unit;
    this.#levels = Uint8Array.from(atob(view.levels), (character) => character.charCodeAt(0));
    // The style sheet derives the height of the map from the number of its rows.
    byId('field', HTMLElement).style.setProperty('--rows', String(view.starts.length));
    this.#draw();
    this.#explainBlank(view);
    this.#labelKeys(view);
    this.#labelTimes(view);
    // The map shrinks when a new PD leader begins its history.
    if (this.#at !== undefined) this.#moveTo(this.#at.row, this.#at.column);
  }

  /** The number of minutes that fill the width of the map. The last one is the newest with data. */
  get #columns(): number {
    return Math.max(COLUMNS_MIN, this.#recordedColumns);
  }

  /** The number of minutes from the first with data to the last. */
  get #recordedColumns(): number {
    const { from = [], spanMs = 1 } = this.#view ?? {};
    const [first = 0, last = 0] = [from[0], from.at(-1)];
    return Math.round((last - first) / spanMs) + 1;
  }

  /** Returns the wall time at which a column starts. */
  #timeOf(column: number): number {
    const { from = [], spanMs = 0 } = this.#view ?? {};
    return (from.at(-1) ?? 0) - (this.#columns - 1 - column) * spanMs;
  }

  #draw(): void {
    const context = this.#canvas.getContext('2d');
    const view = this.#view;
    if (context === null || view === undefined) return;
    const [columns, rows] = [this.#columns, Math.max(1, view.starts.length)];
    Object.assign(this.#canvas, { width: columns, height: rows });
    const least = Math.round(view.levelsPerDoubling * Math.log2(1 + TOP_RATE_MIN[this.#unit]));
    const most = this.#levels.reduce((a, b) => Math.max(a, b), least);
    const palette = this.#paletteUpTo(most);
    const image = context.createImageData(columns, rows);
    // Minutes without data stay transparent.
    const pixels = new Uint32Array(image.data.buffer);
    view.from.forEach((fromMs, span) => {
      const column = Math.round((fromMs - this.#timeOf(0)) / view.spanMs);
      for (let row = 0; row < rows; row++) {
        const level = this.#levels[span * rows + row] ?? 0;
        pixels[row * columns + column] = palette[level] ?? 0;
      }
    });
    context.putImageData(image, 0, 0);
    this.#drawRamp(palette, most);
  }

  /** Says why the map is blank, if all of it is or if at least half of it lies before the history. */
  #explainBlank({ from: [firstMs] }: TrafficView): void {
    const note = byId('empty', HTMLElement);
    const recordedShare = this.#recordedColumns / this.#columns;
    const isYoung = firstMs !== undefined && recordedShare <= 0.5;
    note.hidden = !isYoung && this.#levels.some((level) => level > 0);
    note.style.right = isYoung ? `${100 * recordedShare}%` : '0';
    note.textContent = isYoung
      ? `The history begins at ${clockText(firstMs)}. Each minute adds a column.`
      : 'There has been no such traffic yet.';
  }

  #paletteUpTo(most: number): Uint32Array {
    const doublings = this.#view?.levelsPerDoubling ?? 1;
    const floor = Math.max(0, most - DOUBLINGS_SHOWN * doublings);
    return paletteOf(this.#dark.matches ? DARK : LIGHT, most, floor);
  }

  #drawRamp(palette: Uint32Array, most: number): void {
    const ramp = byId('ramp', HTMLCanvasElement);
    const context = ramp.getContext('2d');
    const image = context?.createImageData(ramp.width, 1);
    if (context === null || image === undefined) return;
    const pixels = new Uint32Array(image.data.buffer);
    pixels.forEach((_, i) => {
      pixels[i] = palette[Math.round((i / ramp.width) * most)] ?? 0;
    });
    context.putImageData(image, 0, 0);
    byId('most', HTMLElement).textContent = this.#rateText(most);
  }

  #rateText(level: number): string {
    const rate = 2 ** (level / (this.#view?.levelsPerDoubling ?? 1)) - 1;
    return this.#unit === 'bytes' ? `${bytesText(rate)}/s` : `${countText(rate)}/s`;
  }

  #labelKeys({ starts }: TrafficView): void {
    const step = Math.ceil(starts.length / KEY_LABELS_MAX);
    const labels = starts.flatMap((start, row) => {
      if (row % step !== 0) return [];
      const label = element('li', '', start === '' ? 'first key' : start);
      label.style.top = `${(100 * row) / starts.length}%`;
      return [label];
    });
    byId('keys', HTMLElement).replaceChildren(...labels);
  }

  #labelTimes({ spanMs, from }: TrafficView): void {
    const columns = from.length === 0 ? 0 : this.#columns;
    const minutes = (columns * spanMs) / 60_000;
    const count = Math.max(1, this.#canvas.clientWidth / TIME_LABEL_WIDTH);
    const step = TIME_STEPS_MIN.find((one) => minutes / one <= count) ?? 180;
    const labels: HTMLElement[] = [];
    for (let column = 0; column < columns; column++) {
      const date = new Date(this.#timeOf(column));
      if ((60 * date.getHours() + date.getMinutes()) % step !== 0) continue;
      const label = element('span', '', clockText(date.getTime()));
      label.style.left = `${(100 * (column + 0.5)) / columns}%`;
      labels.push(label);
    }
    byId('times', HTMLElement).replaceChildren(...labels);
  }

  #pointAt({ offsetX, offsetY }: PointerEvent): void {
    const { clientWidth, clientHeight, width, height } = this.#canvas;
    this.#moveTo((offsetY * height) / clientHeight, (offsetX * width) / clientWidth);
  }

  /** Handles a key press, and returns false if the key has no function here. */
  #press(key: string): boolean {
    const { row, column } = this.#at ?? { row: 0, column: this.#columns - 1 };
    const steps: Readonly<Record<string, readonly [rows: number, columns: number]>> = {
      ArrowUp: [-1, 0],
      ArrowDown: [1, 0],
      ArrowLeft: [0, -1],
      ArrowRight: [0, 1],
      PageUp: [-16, 0],
      PageDown: [16, 0],
      Home: [0, -this.#columns],
      End: [0, this.#columns],
    };
    const step = steps[key];
    if (step !== undefined) this.#moveTo(row + step[0], column + step[1]);
    else if (key === 'Enter') this.#choose();
    return step !== undefined || key === 'Enter';
  }

  #moveTo(row: number, column: number): void {
    const within = (value: number, count: number): number => Math.max(0, Math.min(count - 1, Math.floor(value)));
    const { width, height } = this.#canvas;
    this.#at = { row: within(row, height), column: within(column, width) };
    this.#showCursor();
  }

  #choose(): void {
    const start = this.#view?.starts[this.#at?.row ?? -1];
    if (start !== undefined) this.#host.onChoose(start);
  }

  #showCursor(): void {
    const [view, at] = [this.#view, this.#at];
    this.#cursor.hidden = at === undefined;
    if (view === undefined || at === undefined) return;
    const { width, height } = this.#canvas;
    const { row, column } = at;
    const { style } = this.#cursor;
    style.left = `${(100 * column) / width}%`;
    style.top = `${(100 * row) / height}%`;
    style.width = `${100 / width}%`;
    style.height = `${100 / height}%`;
    const fromMs = this.#timeOf(column);
    const span = view.from.findIndex((ms) => Math.abs(ms - fromMs) < view.spanMs / 2);
    const level = this.#levels[span * height + row] ?? 0;
    const [start = '', end] = [view.starts[row], view.starts[row + 1]];
    const keys = `${start === '' ? 'first key' : start} to ${end === undefined ? 'last key' : `before ${end}`}`;
    const what = span < 0 ? 'not known' : this.#rateText(level);
    this.#cell.textContent = `${clockText(fromMs)}  ${what}  ${keys}`;
  }
}

/** Returns the color of each level as a canvas pixel: alpha, blue, green, red. */
function paletteOf(stops: readonly Color[], most: number, floor: number): Uint32Array {
  return Uint32Array.from({ length: most + 1 }, (_, level) => {
    const share = level === 0 ? 0 : Math.max(SHARE_MIN, (level - floor) / (most - floor));
    const place = share * (stops.length - 1);
    const first = Math.min(stops.length - 2, Math.floor(place));
    const [from = [0, 0, 0], to = [0, 0, 0]] = [stops[first], stops[first + 1]];
    const [red = 0, green = 0, blue = 0] = from.map((value, i) =>
      Math.round(value + ((to[i] ?? 0) - value) * (place - first)),
    );
    return ((255 << 24) | (blue << 16) | (green << 8) | red) >>> 0;
  });
}
