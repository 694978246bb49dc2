/**
 * The marker tells a backup target from other data, so that no command writes to or deletes from a place that was named
 * by mistake. It also tells plain targets from encrypted ones, whose marker is one copy of their key file
 * (sealed/target-keys.ts).
 */

import { keyError } from '../../base/encryption-keys/key-errors.js';
import { CorruptionError, hasCode, NokvError } from '../../base/errors.js';
import { isForbidden } from '../../base/files/file-access.js';
import { BACKUPS_NAME, CURRENT_NAME, KEY_NAME, SEALED_RECORD_NAME } from '../../base/files/marker-names.js';
import type { ObjectStore, TargetContent, TargetLock } from '../../base/object-store.js';
import { checkMarker, encodeMarker, keyIdOfMarker, MARKER_HINT, recordId } from '../format.js';
import { ForwardingStore } from './forwarding-store.js';

type Signal = AbortSignal | undefined;

/** Two letters at least, so that a Windows drive is not taken for a scheme. */
export const URL_SCHEME = /^([a-z][a-z0-9+.-]+):\/\//i;

/**
 * A reader that may not list a plain target trusts its marker, because a restore by id needs no listing.
 * @throws (rejects) NokvError NOKV_DENIED if the keys do not fit; FormatError, CorruptionError if the marker exists but
 * is not valid
 */
export async function isMarked(
  store: ObjectStore,
  signal: Signal,
  role: 'reader' | 'writer' = 'writer',
): Promise<boolean> {
  if (store.sealing !== undefined) return (await store.sealing.read(signal)) !== undefined;
  const marker = await store.get(BACKUPS_NAME, signal);
  const listed = await store.listDirect('', signal).catch((error: unknown) => {
    const isRefused = hasCode(error, 'NOKV_REFUSED') || isForbidden(error);
    if (isRefused && role === 'reader' && marker !== undefined) return [];
    throw error;
  });
  const top = listed.map(({ name }) => name);
  checkPlainTarget(store.location, `${store.location}/${BACKUPS_NAME}`, marker, top);
  return marker !== undefined;
}

/**
 * Checks a target for a caller without a key. `top` holds the names at its top. A target with a key file or sealed
 * records is encrypted whatever its marker says, because a plain backup there would expose the data. @throws the errors
 * of `isMarked`
 */
export function checkPlainTarget(
  place: string,
  file: string,
  marker: Uint8Array | undefined,
  top: readonly string[],
): void {
  // A workdir has a key file too, and is reported as what it is.
  const isWorkdir = marker === undefined && top.includes(CURRENT_NAME);
  const isSealed = !isWorkdir && top.some((name) => name === KEY_NAME || SEALED_RECORD_NAME.test(name));
  const keyId = marker && keyIdOfMarker(marker);
  if (keyId !== undefined && !isSealed && top.some((name) => recordId(name) !== undefined)) {
    const what = 'the marker belongs to an encrypted target, but the backups are plain';
    throw new CorruptionError(what, { file, offset: 0 }, { hint: MARKER_HINT });
  }
  if (isSealed || keyId !== undefined) throw keyError(place, 'backupKey', 'key-missing', keyId);
  if (marker !== undefined) checkMarker(marker, file);
}

/**
 * Checks, before the lock is taken, that a place is a target or may become one. @throws (rejects) the errors of
 * `checkTarget`
 */
export async function checkClaimable(store: ObjectStore, signal: Signal): Promise<void> {
  // The content is read first, because another process may create the target between the two reads.
  const content = await store.content(signal);
  const isFree = content === 'absent' || content === 'empty';
  if (await isMarked(store, signal)) return;
  if (!isFree) throw unmarkedTarget(store.location, content);
  store.sealing?.checkCreation();
}

/**
 * Creates the marker if the place is still empty, and repairs the key files of an encrypted target. It reads everything
 * again, because another process may have created the target before the caller got `lock`. @throws (rejects) the errors
 * of `checkTarget`
 */
export async function markTarget(store: ObjectStore, lock: TargetLock, signal: Signal): Promise<void> {
  const { sealing } = store;
  if (await (sealing?.repair(lock, signal) ?? isMarked(store, signal))) return;
  const content = await store.content(signal);
  if (content !== 'absent' && content !== 'empty') throw unmarkedTarget(store.location, content);
  await (sealing?.create(lock, signal) ?? store.put(BACKUPS_NAME, encodeMarker(), signal));
}

/** A plain target that may be used, but not created. Every creator takes a lock first. */
export class ExistingTarget extends ForwardingStore {
  readonly #refuse: () => void;

  /** `refuse` throws the reason. */
  constructor(inner: ObjectStore, refuse: () => void) {
    super(inner);
    this.#refuse = refuse;
  }

  override async lock(folder: string, signal?: AbortSignal): Promise<TargetLock> {
    if ((await this.inner.get(BACKUPS_NAME, signal)) === undefined) this.#refuse();
    return super.lock(folder, signal);
  }
}

/** Returns the error for a place that has no marker. */
export function unmarkedTarget(directory: string, content: TargetContent): NokvError {
  if (content === 'absent' || content === 'empty') {
    const why = content === 'absent' ? 'it is not there' : 'it is empty';
    return new NokvError('NOKV_NOT_FOUND', `Cannot read backups of ${directory}: ${why}`, {
      details: { directory },
      hint: 'Check the path; "nokv backup create" makes the first backup in it',
    });
  }
  const place = URL_SCHEME.test(directory) ? 'prefix' : 'directory';
  return new NokvError('NOKV_INVALID', `Cannot use ${directory} for backups: it is ${content}`, {
    details: { directory },
    hint: `Name a ${place} of backups; to start one, name a ${place} that is empty or absent`,
  });
}
