/** The overrides that send a call with encodings to a view. */

import { expect, it } from 'vitest';
import { overrideEncodedMethods } from '../../../src/library/encoding/encoded-methods.js';

const ENCODED = { valueEncoding: 'json' };
const recorder =
  (name: string) =>
  (...args: unknown[]): unknown[] => [name, ...args.filter((arg) => arg !== undefined)];

class Bytes {
  readonly #record = recorder('base');

  count(range?: object, options?: object): unknown {
    return this.#record(range, options);
  }

  get(key: unknown, options?: object): unknown {
    if (key === undefined) throw new TypeError('no key');
    return this.#record(key, options);
  }

  put(key: unknown, value: unknown, options?: object): unknown {
    return this.#record(key, value, options);
  }

  has(): unknown {
    return this.#record();
  }
}

class Encoded extends Bytes {
  static {
    const view = recorder('view');
    overrideEncodedMethods(this, () => ({ count: view, get: view, put: view, has: view }));
  }

  override has(): unknown {
    return 'own';
  }
}

it('calls the view only if the options of the call name an encoding', () => {
  const rows = new Encoded();
  expect(rows.count(ENCODED, {})).toEqual(['view', ENCODED, {}]);
  expect(rows.get('a', ENCODED)).toEqual(['view', 'a', ENCODED]);
  expect(rows.put('a', 1, ENCODED)).toEqual(['view', 'a', 1, ENCODED]);
  expect(rows.count({}, ENCODED)).toEqual(['base', {}, ENCODED]);
  expect(rows.get(ENCODED)).toEqual(['base', ENCODED]);
  expect(rows.put('a', ENCODED, {})).toEqual(['base', 'a', ENCODED, {}]);
  expect(() => rows.get(undefined)).toThrow('no key');
});

it('defines the overrides like methods of the class, and leaves its own methods alone', () => {
  const descriptors = Object.getOwnPropertyDescriptors(Encoded.prototype);
  expect(Object.keys(descriptors).sort()).toEqual(['constructor', 'count', 'get', 'has', 'put']);
  expect(descriptors.get).toMatchObject({ writable: true, enumerable: false, configurable: true });
  expect(descriptors.get.value?.name).toBe('get');
  expect(new Encoded().has()).toBe('own');
});
