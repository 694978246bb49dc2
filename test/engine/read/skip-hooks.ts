import type { SimulationHooks } from '../../../src/base/simulation.js';

/** Counts the skips of dead ranges. With the default stride, scans skip even runs of two dead keys. */
export class SkipHooks implements SimulationHooks {
  skips = 0;
  readonly #strideKeys: number;

  constructor(strideKeys = 1) {
    this.#strideKeys = strideKeys;
  }

  readonly buggify = (): boolean => false;
  readonly hit = (): void => undefined;
  readonly knob: SimulationHooks['knob'] = (name, usual) => (name === 'deadStrideKeys' ? this.#strideKeys : usual);
  readonly reach: SimulationHooks['reach'] = (branch) => {
    if (branch === 'scan skips a dead range') this.skips++;
  };
}
