/**
 * The furthest region border that the scans of one range have crossed. A repeated scan makes progress only beyond it.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';

export class Frontier {
  #border: Uint8Array | undefined = undefined;

  /** Records a crossed border. Returns true if it lies beyond all earlier ones in scan direction. */
  advance(border: Uint8Array, isReverse: boolean): boolean {
    const order = this.#border && compareArrays(border, this.#border) * (isReverse ? -1 : 1);
    if (order !== undefined && order <= 0) return false;
    this.#border = border;
    return true;
  }
}
