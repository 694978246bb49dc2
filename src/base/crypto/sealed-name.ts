/**
 * Encrypts and authenticates the name of an object, in the way of SIV: a MAC of the whole name is both its tag and the
 * counter with which its last part is encrypted. The same name therefore always has the same stored name. Folders stay
 * readable, so that they can be listed.
 */

import { createCipheriv, createHmac, timingSafeEqual } from 'node:crypto';
import type { SecretKey } from '../encryption-keys/key-types.js';
import { SEALED_NAME } from '../files/marker-names.js';

const TAG_BYTES = 16;

const folderOf = (name: string): string => name.slice(0, name.lastIndexOf('/') + 1);

export class NameCipher {
  readonly #tagKey: Uint8Array;
  readonly #cipherKey: Uint8Array;

  constructor(dataKey: SecretKey) {
    this.#tagKey = dataKey.derive('name tag');
    this.#cipherKey = dataKey.derive('name cipher');
  }

  seal(name: string): string {
    const [folder, tag] = [folderOf(name), this.#tagOf(name)];
    const sealed = this.#crypt(tag, Buffer.from(name.slice(folder.length)));
    return `${folder}${tag.toString('hex')}${sealed.toString('hex')}.enc`;
  }

  /** Returns undefined unless `seal` has made this name, in this folder and with this key. */
  unseal(stored: string): string | undefined {
    const hex = SEALED_NAME.exec(stored)?.[1];
    if (hex === undefined) return undefined;
    const bytes = Buffer.from(hex, 'hex');
    const tag = bytes.subarray(0, TAG_BYTES);
    const name = folderOf(stored) + this.#crypt(tag, bytes.subarray(TAG_BYTES)).toString();
    // With a slash in the last part, a name could be moved into a parent folder.
    const isInPlace = folderOf(name) === folderOf(stored);
    return timingSafeEqual(this.#tagOf(name), tag) && isInPlace ? name : undefined;
  }

  #tagOf(name: string): Buffer {
    return createHmac('sha256', this.#tagKey).update(name).digest().subarray(0, TAG_BYTES);
  }

  #crypt(counter: Uint8Array, bytes: Uint8Array): Buffer {
    const cipher = createCipheriv('aes-256-ctr', this.#cipherKey, counter);
    return Buffer.concat([cipher.update(bytes), cipher.final()]);
  }
}
