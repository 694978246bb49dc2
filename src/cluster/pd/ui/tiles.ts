/** The summary tiles for the cluster. The tile that counts regions with problems is a button that lists them. */

import { shellWord } from '../../../base/text/shell-word.js';
import type { ClusterView, NodesView, ReportedStore } from '../dashboard/view-types.js';
import { byId, element } from './element.js';
import { backupTexts, countText, recordedAgeMs, sizeText } from './format.js';
import type { Region } from './region.js';

/** The threshold of the alert on the lag of the change log. */
const LAG_MS_MAX = 60_000;

class Tile {
  readonly element: HTMLElement;
  readonly #figure = element('strong', '');
  readonly #label = element('span', '');

  constructor(tag: 'div' | 'button') {
    this.element = element(tag, 'tile', this.#figure, this.#label);
  }

  show(figure: string, label: string, tone: '' | 'bad' | 'warn' = ''): void {
    this.#figure.textContent = figure;
    this.#label.textContent = label;
    this.element.className = `tile ${tone}`;
  }
}

export class Tiles {
  readonly #stores = new Tile('div');
  readonly #regions = new Tile('div');
  readonly #bytes = new Tile('div');
  readonly #writes = new Tile('div');
  readonly #reads = new Tile('div');
  readonly #backup = new Tile('div');
  readonly #log = new Tile('div');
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
      this.#log,
      this.#bad,
    ];
    byId('tiles', HTMLElement).append(...all.map((tile) => tile.element));
    this.#backup.show('-', 'last full backup');
    this.#log.show('-', 'change log');
  }

  showBackup({ lastBackupMs, logLagMs, nowMs }: NodesView): void {
    const isKnown = lastBackupMs !== 0;
    const ageMs = isKnown ? recordedAgeMs(nowMs - lastBackupMs) : null;
    const { full, log } = backupTexts(ageMs, logLagMs ?? null);
    this.#backup.show(full, 'last full backup', ageMs === null || ageMs < 0 ? 'warn' : '');
    this.#log.show(log, 'change log', (logLagMs ?? 0) > LAG_MS_MAX ? 'warn' : '');
    byId('no-backup', HTMLElement).hidden = isKnown;
  }

  show(stores: readonly ReportedStore[], regions: readonly Region[], unlisted?: ClusterView['unlisted']): void {
    const running = stores.filter(({ state }) => state !== 'silent' && state !== 'dead');
    const up = running.length;
    showAddress(running[0]?.address);
    const sum = (at: 'bytes' | 'writes' | 'reads'): string => {
      const all = regions.reduce((so, region) => so + region[at], unlisted?.[at] ?? 0);
      return at === 'bytes' ? sizeText(all) : countText(all);
    };
    const bad = regions.filter(({ problem }) => problem !== '').length + (unlisted?.problems ?? 0);
    const isLess = up < stores.length;
    this.#stores.show(
      isLess ? `${up} of ${stores.length}` : String(up),
      stores.length === 1 ? 'store up' : 'stores up',
      isLess ? 'bad' : '',
    );
    const count = regions.length + (unlisted?.regions ?? 0);
    const listed = unlisted === undefined ? '' : `, ${countText(regions.length)} listed`;
    this.#regions.show(countText(count), count === 1 ? 'region' : `regions${listed}`);
    this.#bytes.show(sum('bytes'), 'per copy, estimated');
    this.#writes.show(sum('writes'), 'rows written a second');
    this.#reads.show(sum('reads'), 'rows read a second');
    this.#bad.show(countText(bad), bad === 1 ? 'region has a problem' : 'regions have a problem', bad > 0 ? 'bad' : '');
  }
}

/**
 * Completes the commands that the page suggests. Unchanged text is left alone, so that a refresh keeps the user's
 * selection.
 */
function showAddress(address: string | undefined): void {
  const word = shellWord(address || 'HOST:PORT');
  for (const element of document.querySelectorAll('.cluster-address')) {
    if (element.textContent !== word) element.textContent = word;
  }
}
