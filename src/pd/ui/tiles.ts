/** The summary tiles for the cluster. The tile that counts regions with problems is a button that lists them. */
import type { ClusterView, NodesView, ReportedStore } from '../dashboard/view-types.js';
import { byId, element } from './element.js';
import { countText, durationText, sizeText } from './format.js';
import type { Region } from './region.js';

class Tile {
  readonly element: HTMLElement;
  readonly #figure = element('strong', '');
  readonly #label = element('span', '');

  constructor(tag: 'div' | 'button') {
    this.element = element(tag, 'tile', this.#figure, this.#label);
  }

  show(figure: string, label: string, isBad = false): void {
    this.#figure.textContent = figure;
    this.#label.textContent = label;
    this.element.classList.toggle('bad', isBad);
  }
}

export class Tiles {
  readonly #stores = new Tile('div');
  readonly #regions = new Tile('div');
  readonly #bytes = new Tile('div');
  readonly #writes = new Tile('div');
  readonly #reads = new Tile('div');
  readonly #backup = new Tile('div');
  readonly #bad = new Tile('button');

  constructor(onBad: () => void) {
    this.#bad.element.addEventListener('click', onBad);
    const all = [
      this.#stores,
      this.#regions,
      this.#bytes,
      this.#writes,
      this.#reads,
      this.#backup,
      this.#bad,
    ];
    byId('tiles', HTMLElement).append(...all.map((tile) => tile.element));
    this.#backup.show('-', 'last full backup');
  }

  showBackup({ lastBackupMs, nowMs }: NodesView): void {
    const age = `${durationText(Math.max(0, nowMs - lastBackupMs))} ago`;
    this.#backup.show(lastBackupMs === 0 ? 'none' : age, 'last full backup');
  }

  show(
    stores: readonly ReportedStore[],
    regions: readonly Region[],
    unlisted?: ClusterView['unlisted'],
  ): void {
    const up = stores.filter(({ state }) => state !== 'silent' && state !== 'dead').length;
    const sum = (at: 'bytes' | 'writes' | 'reads'): string => {
      const all = regions.reduce((so, region) => so + region[at], unlisted?.[at] ?? 0);
      return at === 'bytes' ? sizeText(all) : countText(all);
    };
    const bad = regions.filter(({ problem }) => problem !== '').length + (unlisted?.problems ?? 0);
    const isLess = up < stores.length;
    this.#stores.show(
      isLess ? `${up} of ${stores.length}` : String(up),
      stores.length === 1 ? 'store up' : 'stores up',
      isLess,
    );
    const count = regions.length + (unlisted?.regions ?? 0);
    const listed = unlisted === undefined ? '' : `, ${countText(regions.length)} listed`;
    this.#regions.show(countText(count), count === 1 ? 'region' : `regions${listed}`);
    this.#bytes.show(sum('bytes'), 'of data, each copy (estimated)');
    this.#writes.show(sum('writes'), 'rows written a second');
    this.#reads.show(sum('reads'), 'rows read a second');
    this.#bad.show(
      countText(bad),
      bad === 1 ? 'region has a problem' : 'regions have a problem',
      bad > 0,
    );
  }
}
