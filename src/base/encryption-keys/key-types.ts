/** The types of encryption keys. keys.ts moves keys from options into an Env, and crypto/ uses them. */

/**
 * An encryption key: 32 random bytes, or their hexadecimal or base64 text. `nokv key create` makes one. Passphrases are
 * refused. Any key of a list opens existing data, and a new workdir or backup target gets the first.
 */
export type EncryptionKey = string | Uint8Array | readonly (string | Uint8Array)[];

/** The option that holds the keys of workdirs, and the one for backup targets. */
export type KeyOption = 'encryptionKey' | 'backupKey';

/** What a derived key is for. The label of HKDF is `nokv PURPOSE v1` (docs/internals/formats/encryption.md). */
export type KeyPurpose = 'id' | 'key file' | 'file' | 'object' | 'name tag' | 'name cipher';

/** A user's key or a data key. Its bytes appear neither in `inspect` nor in JSON, and a structured clone loses them. */
export interface SecretKey {
  /** Names the key without revealing it: 8 derived bytes, as 16 hexadecimal digits. */
  readonly id: string;
  /** Returns 32 bytes of HKDF-SHA256. Its info is the label of `purpose`, followed by `context`. */
  derive(purpose: KeyPurpose, salt?: Uint8Array, context?: Uint8Array): Uint8Array;
  /**
   * Returns a copy of the key for another thread, which passes it to `importKey`. The copy hides itself from `inspect`
   * and JSON.
   */
  export(): Uint8Array;
}

export type Keys = readonly SecretKey[];

/** The keys that the user has given. An empty list stands for an explicit `false`. */
export type UserKeys = { readonly [Option in KeyOption]?: Keys | undefined };

/** An unlocked workdir. */
export interface WorkdirEncryption {
  readonly workdir: string;
  readonly dataKey: SecretKey;
  /** The id of the user's key with which the key file was sealed when it was read. */
  readonly keyId: string;
  /** The bytes of that key file. */
  readonly keyFile: Uint8Array;
  /** Describes for an operator how the two key files differ. It is undefined if they agree. */
  readonly difference: string | undefined;
}

/** What another thread needs to read and write an unlocked workdir. It is plain data. */
export interface SentEncryption {
  readonly workdir: string;
  readonly dataKey: Uint8Array;
}
