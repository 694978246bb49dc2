/** Positions and lengths, as arguments and as replies. */

import { word } from '../../arguments/arguments.js';
import { arg, parseDouble } from '../../arguments/data-arguments.js';
import { Double, RedisError, type Reply } from '../../protocol/reply.js';
import { decodePosition, LATITUDE_MAX, LONGITUDE_MAX, type Position } from './geohash.js';

const METERS = new Map(Object.entries({ M: 1, KM: 1000, FT: 0.3048, MI: 1609.34 }));

/** @throws RedisError with this message */
export function floatArg(args: readonly Buffer[], at: number, message = 'value is not a valid float'): number {
  const value = parseDouble(arg(args, at));
  if (value === undefined) throw new RedisError(`ERR ${message}`);
  return value;
}

/** Reads two arguments. @throws RedisError */
export function coordinatesArg(args: readonly Buffer[], at: number): Position {
  const longitude = floatArg(args, at);
  const latitude = floatArg(args, at + 1);
  if (Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX) {
    return { longitude, latitude };
  }
  throw new RedisError(`ERR invalid longitude,latitude pair ${fixed(longitude, 6)},${fixed(latitude, 6)}`);
}

/** Parses a unit, and returns its length in meters. @throws RedisError */
export function unitArg(args: readonly Buffer[], at: number): number {
  const meters = METERS.get(word(args[at]));
  if (meters !== undefined) return meters;
  throw new RedisError('ERR unsupported unit provided. please use M, KM, FT, MI');
}

export function distanceReply(distance: number): Reply {
  return fixed(distance, 4);
}

export function coordinatesReply(score: number): Reply {
  const { longitude, latitude } = decodePosition(score);
  return [longitude, latitude].map((degrees) => new Double(degrees, fixed(degrees, 17).replace(/\.?0+$/, '')));
}

/** Formats like `%.{digits}f` in C, which rounds a tie to the even digit. */
function fixed(value: number, digits: number): string {
  if (!Number.isFinite(value)) return value < 0 ? '-inf' : 'inf';
  const isTie = Math.abs(value * 2 ** (digits + 1)) % 2 === 1;
  const cut = isTie ? value.toFixed(digits + 1).slice(0, -1) : '';
  return /[02468]$/.test(cut) ? cut : value.toFixed(digits);
}
