/** The arguments of GEOSEARCH, GEORADIUS and their relatives. Errors come in the same order as in Redis. */

import { word } from '../../arguments/arguments.js';
import { arg, positionArg } from '../../arguments/data-arguments.js';
import { SYNTAX_ERROR } from '../../protocol/error-text.js';
import { RedisError } from '../../protocol/reply.js';
import type { SortedSet } from '../../types/zset/sorted-set.js';
import type { Shape } from './area.js';
import { coordinatesArg, floatArg, unitArg } from './geo-values.js';
import { decodePosition, type Position } from './geohash.js';

export interface QueryForm {
  /** How the center is given: by an option as in GEOSEARCH, or behind the key as in GEORADIUS. */
  readonly center: 'option' | 'coordinates' | 'member';
  readonly mayStore: boolean;
}

const DETAILS = ['WITHDIST', 'WITHHASH', 'WITHCOORD'];

/** Which argument is the key that is searched. */
export function sourceAt({ center, mayStore }: QueryForm): number {
  return center === 'option' && mayStore ? 2 : 1;
}

export class Query {
  /** Center and shape may be missing when the set is empty. */
  center: Position | undefined;
  shape: Shape | undefined;
  unitMeters = 1;
  order: 'ASC' | 'DESC' | undefined;
  count = Infinity;
  isAny = false;
  /** The options from DETAILS that the command has requested. */
  readonly details = new Set<string>();
  destination: Buffer | undefined;
  storesDistance = false;
  readonly #args: readonly Buffer[];
  readonly #form: QueryForm;
  readonly #set: SortedSet;
  #at: number;
  #origin: 'coordinates' | 'member' | undefined;

  /** @throws RedisError */
  constructor(args: readonly Buffer[], form: QueryForm, set: SortedSet) {
    this.#args = args;
    this.#form = form;
    this.#set = set;
    this.#at = sourceAt(form) + 1;
    if (form.center !== 'option') {
      this.#readCenter(form.center);
      // Without a key, Redis does not look at the radius around a member.
      if (this.center === undefined) this.#take(2);
      else this.#readShape(false);
    } else if (form.mayStore) {
      this.destination = arg(args, 1);
    }
    while (this.#at < args.length) this.#readOption(word(args[this.#take(1)]));
    this.#check();
    if (this.count !== Infinity && !this.isAny) this.order ??= 'ASC';
  }

  /** Consumes `count` arguments, and returns the index of the first. */
  #take(count: number): number {
    this.#at += count;
    if (this.#at > this.#args.length) throw SYNTAX_ERROR;
    return this.#at - count;
  }

  #readOption(option: string): void {
    if (DETAILS.includes(option)) {
      this.details.add(option);
    } else if (option === 'ASC' || option === 'DESC') {
      this.order = option;
    } else if (option === 'ANY') {
      this.isAny = true;
    } else if (option === 'COUNT') {
      this.count = positionArg(this.#args, this.#take(1));
      if (this.count <= 0) throw new RedisError('ERR COUNT must be > 0');
    } else if (this.#form.center === 'option') {
      this.#readSearchOption(option);
    } else if (this.#form.mayStore && (option === 'STORE' || option === 'STOREDIST')) {
      this.destination = arg(this.#args, this.#take(1));
      this.storesDistance = option === 'STOREDIST';
    } else {
      throw SYNTAX_ERROR;
    }
  }

  #readSearchOption(option: string): void {
    if (option === 'FROMMEMBER') this.#readCenter('member');
    else if (option === 'FROMLONLAT') this.#readCenter('coordinates');
    else if (option === 'BYRADIUS' || option === 'BYBOX') this.#readShape(option === 'BYBOX');
    else if (option === 'STOREDIST' && this.#form.mayStore) this.storesDistance = true;
    else throw SYNTAX_ERROR;
  }

  #readCenter(origin: 'coordinates' | 'member'): void {
    this.#origin ??= origin;
    if (this.#origin !== origin) throw SYNTAX_ERROR;
    if (origin === 'coordinates') {
      this.center = coordinatesArg(this.#args, this.#take(2));
      return;
    }
    const score = this.#set.score(arg(this.#args, this.#take(1)));
    if (score !== undefined) this.center = decodePosition(score);
    else if (this.#set.size > 0) throw new RedisError('ERR could not decode requested zset member');
  }

  #readShape(isBox: boolean): void {
    if (this.shape?.isBox === !isBox) throw SYNTAX_ERROR;
    const args = this.#args;
    const at = this.#take(isBox ? 3 : 2);
    const width = floatArg(args, at, `need numeric ${isBox ? 'width' : 'radius'}`);
    const height = isBox ? floatArg(args, at + 1, 'need numeric height') : width;
    if (width < 0 || height < 0) {
      throw new RedisError(`ERR ${isBox ? 'height or width' : 'radius'} cannot be negative`);
    }
    this.unitMeters = unitArg(args, this.#at - 1);
    const scale = isBox ? this.unitMeters / 2 : this.unitMeters;
    this.shape = { isBox, halfWidth: width * scale, halfHeight: height * scale };
  }

  #check(): void {
    const isSearch = this.#form.center === 'option';
    if (this.destination !== undefined && this.details.size > 0) {
      const what = isSearch ? 'GEOSEARCHSTORE' : 'STORE option in GEORADIUS';
      throw new RedisError(`ERR ${what} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`);
    }
    const missing = (options: string): RedisError =>
      new RedisError(`ERR exactly one of ${options} can be specified for ${String(this.#args[0])}`);
    if (this.#origin === undefined) throw missing('FROMMEMBER or FROMLONLAT');
    if (isSearch && this.shape === undefined) throw missing('BYRADIUS and BYBOX');
    if (this.isAny && this.count === Infinity) {
      throw new RedisError('ERR the ANY argument requires COUNT argument');
    }
  }
}
