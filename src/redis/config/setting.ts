/** One setting of CONFIG GET and CONFIG SET (config.ts), and the parsing of numeric settings. */

import { GIB, MIB } from '../../base/limits.js';

export interface Setting {
  readonly get: () => string;
  /** Sets the value and returns undefined, or returns an error text. Absent if the setting is immutable. */
  readonly set?: (text: string) => string | undefined;
  /** Tells the client how an immutable setting can be made mutable. */
  readonly hint?: string;
}

/** Defines a setting that is stored in a numeric field of `config`. */
export function number<Field extends string>(
  name: string,
  min: number,
  max: number,
  config: Record<NoInfer<Field>, number>,
  field: Field,
): [string, Setting] {
  return [
    name,
    {
      get: () => config[field].toString(),
      set: (text) => {
        const value = parseSize(text);
        if (value === undefined) return "argument couldn't be parsed into an integer";
        if (value < min || value > max) {
          return `argument must be between ${min} and ${max} inclusive`;
        }
        config[field] = value;
        return undefined;
      },
    },
  ];
}

/** An integer, maybe with a unit as in redis.conf. */
export function parseSize(text: string): number | undefined {
  const match = /^(-?\d{1,16})(b|k|kb|m|mb|g|gb)?$/i.exec(text);
  if (match === null) return undefined;
  const unit = UNITS[(match[2] ?? 'b').toLowerCase()] ?? 1;
  return Number(match[1]) * unit;
}

const UNITS: Readonly<Record<string, number>> = {
  b: 1,
  k: 1000,
  kb: 1024,
  m: 1_000_000,
  mb: MIB,
  g: 1_000_000_000,
  gb: GIB,
};
