import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { RegionMap, type RegionRange } from '../../../src/cluster/rpc/region-map.js';
import { seeds } from '../../support/depth.js';

const LAST = 26;
const at = (place: number): Uint8Array | undefined =>
  place === 0 || place === LAST ? undefined : Uint8Array.of(place);

/** A region that covers the keys from one letter up to, but not including, another. */
interface Piece extends RegionRange {
  readonly from: number;
  readonly to: number;
}

const piece = (regionId: number, rangeVersion: number, from: number, to: number): Piece => {
  return { regionId, rangeVersion, from, to, start: at(from), end: at(to) };
};

it('RegionMap agrees with a list under random updates in any order', () => {
  for (const seed of seeds(10, 30)) {
    const prng = new Prng(seed);
    const map = new RegionMap<Piece>((one) => one);
    let model: Piece[] = [];
    for (let step = 0; step < 40; step++) {
      const regionId = 1 + prng.below(8);
      const from = prng.below(LAST);
      // Each range has a unique version.
      const version = 1 + 10 * prng.below(5) + step / 100;
      const next = piece(regionId, version, from, from + 1 + prng.below(LAST - from));
      const isIn = (one: Piece): boolean => one.from < next.to && next.from < one.to;
      const others = model.filter((one) => one.regionId !== regionId && isIn(one));
      const isTaken = others.every(({ rangeVersion }) => rangeVersion <= version);
      if (isTaken) {
        const left = model.filter((one) => one.regionId !== regionId && !others.includes(one));
        model = [...left, next].sort((a, b) => a.from - b.from);
      }
      expect(map.place(next)).toBe(isTaken);
      expect(map.all).toEqual(model);
      const places = Array.from({ length: LAST - 1 }, (_, i) => i + 1);
      expect(places.map((place) => map.find(at(place)))).toEqual(
        places.map((place) => model.find((one) => one.from <= place && place < one.to)),
      );
      expect(places.map((place) => map.findBelow(at(place)))).toEqual(
        places.map((place) => model.find((one) => one.from < place && place <= one.to)),
      );
      expect(map.find(undefined)).toBe(model.find(({ from }) => from === 0));
      expect(map.findBelow(undefined)).toBe(model.find(({ to }) => to === LAST));
    }
  }
});
