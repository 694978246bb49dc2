/**
 * The S3 operations on the objects below one prefix. Names are relative to the prefix. Every request is retried
 * (s3-connection.ts).
 */

import { createHash } from 'node:crypto';
import { NokvError } from '../../base/errors.js';
import type { ObjectSource, StoredObject } from '../../base/object-store.js';
import type { S3Connection } from './s3-connection.js';
import { failureOf, wrongHostHint } from './s3-failure.js';
import type { S3Settings } from './s3-settings.js';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  UploadPartCommand,
} from './sdk.js';

/** The conditions of a request that changes something. */
export interface Change {
  readonly signal: AbortSignal | undefined;
  /** Runs before each attempt, and rejects if the change is no longer allowed. */
  readonly guard?: () => Promise<void>;
}

export interface Upload {
  readonly name: string;
  readonly id: string;
}

interface Part {
  readonly PartNumber: number;
  readonly ETag: string | undefined;
}

interface Completion {
  readonly ServerSideEncryption?: string | undefined;
}

/** S3 allows no more parts in one upload. */
const PARTS_MAX = 10_000;
const PARTS_IN_FLIGHT = 3;
/** The time that the abort of a failed upload may take. If the upload stays, the next backup or prune discards it. */
const ABORT_MS = 3000;

const md5Of = (bytes: Uint8Array): string => createHash('md5').update(bytes).digest('base64');

export class S3Bucket {
  /** The ids of this object's own failed uploads that it could not abort. */
  readonly abandoned = new Set<string>();
  readonly #connection: S3Connection;
  readonly #settings: S3Settings;

  constructor(connection: S3Connection, settings: S3Settings) {
    this.#connection = connection;
    this.#settings = settings;
  }

  #object(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#settings.bucket, Key: this.#settings.prefix + name };
  }

  /**
   * Only the request that creates an object has the headers of server-side encryption. Amazon S3 refuses them in a
   * read.
   */
  #newObject(name: string): CreateMultipartUploadCommand['input'] {
    const { sse } = this.#settings;
    return { ...this.#object(name), ServerSideEncryption: sse?.kind, SSEKMSKeyId: sse?.keyId };
  }

  #action(verb: string, name: string): string {
    return `${verb} ${this.#settings.location}/${name}`;
  }

  async put(name: string, Body: Uint8Array, { signal, guard }: Change): Promise<void> {
    const input = { ...this.#newObject(name), Body, ContentMD5: md5Of(Body) };
    const { ServerSideEncryption } = await this.#connection.request(
      this.#action('write', name),
      signal,
      async (client, options) => {
        await guard?.();
        return client.send(new PutObjectCommand(input), options);
      },
      { change: 'upload' },
    );
    this.#mustBeEncrypted(name, ServerSideEncryption);
  }

  /**
   * A server that encrypts an object names the kind in its answer, and some servers silently ignore the request. A
   * writer stores its lock first, so such a server is refused before it gets any data. @throws NokvError NOKV_REFUSED
   */
  #mustBeEncrypted(name: string, confirmed: string | undefined): void {
    const { sse, location } = this.#settings;
    if (sse === undefined || confirmed === sse.kind) return;
    const why = `the server has not confirmed the requested server-side encryption ${sse.kind}`;
    throw new NokvError('NOKV_REFUSED', `Cannot ${this.#action('write', name)}: ${why}`, {
      hint: 'Enable that encryption on the server, or leave out --s3-sse and the option s3.sse; a backup key encrypts on any server',
      details: { target: location },
    });
  }

  /** Returns undefined if the object does not exist. */
  get(
    name: string,
    range: { readonly start: number; readonly length: number } | undefined,
    signal: AbortSignal | undefined,
  ): Promise<Uint8Array | undefined> {
    const Range = range && `bytes=${range.start}-${range.start + range.length - 1}`;
    return this.#connection.request(this.#action('read', name), signal, async (client, options) => {
      try {
        const command = new GetObjectCommand({ ...this.#object(name), Range });
        const { Body, ContentLength, ContentRange } = await client.send(command, options);
        const bytes = (await Body?.transformToByteArray()) ?? new Uint8Array(0);
        if (bytes.length !== (ContentLength ?? bytes.length)) throw new Error('the body is cut off');
        // HTTP allows a server to ignore the range.
        const isWhole = range !== undefined && ContentRange === undefined;
        return isWhole ? bytes.subarray(range.start, range.start + range.length) : bytes;
      } catch (error) {
        const { code, status } = failureOf(error);
        if (code === 'NoSuchKey') return undefined;
        if (status === 416) return new Uint8Array(0);
        throw error;
      }
    });
  }

  async remove(name: string, { signal, guard }: Change): Promise<void> {
    const action = this.#action('remove', name);
    await this.#connection.request(
      action,
      signal,
      async (client, options) => {
        await guard?.();
        const removal = client.send(new DeleteObjectCommand(this.#object(name)), options);
        await unless('NoSuchKey', removal);
      },
      { change: 'delete' },
    );
  }

  /** Yields the objects whose names begin with `start`, page by page. A page may be empty. */
  async *pages(
    start: string,
    { isDirect, pageKeys }: { readonly isDirect: boolean; readonly pageKeys: number },
    signal: AbortSignal | undefined,
  ): AsyncGenerator<StoredObject[], void, void> {
    const { bucket: Bucket, prefix } = this.#settings;
    const action = this.#action('list', start);
    const query = { Bucket, Prefix: prefix + start, Delimiter: isDirect ? '/' : undefined };
    for (let token: string | undefined; ;) {
      const input = { ...query, MaxKeys: pageKeys, ContinuationToken: token };
      const page = await this.#connection.request(action, signal, (client, options) =>
        client.send(new ListObjectsV2Command(input), options),
      );
      // A prune deletes what no listed record needs, so a listing that may be partial must never pass for a whole one.
      const next = page.NextContinuationToken ?? '';
      if (page.IsTruncated === undefined || (page.IsTruncated && (next === '' || next === token))) {
        throw new NokvError('NOKV_IO', `Cannot ${action}: the answer is not a complete listing`, {
          hint: wrongHostHint(this.#settings) ?? 'Check that the endpoint is an S3 server that supports ListObjectsV2',
        });
      }
      yield (page.Contents ?? []).map(({ Key = '', Size = 0 }) => ({
        name: Key.slice(prefix.length),
        bytes: Size,
      }));
      if (!page.IsTruncated) return;
      token = next;
    }
  }

  /** Stores an object by a multipart upload, which it aborts on any failure. */
  async putInParts(name: string, source: ObjectSource, partBytesMin: number, change: Change): Promise<void> {
    const { UploadId: id = '', ServerSideEncryption } = await this.#connection.request(
      this.#action('write', name),
      change.signal,
      (client, options) => client.send(new CreateMultipartUploadCommand(this.#newObject(name)), options),
      { change: 'upload' },
    );
    const upload = { name, id };
    const partBytes = Math.max(partBytesMin, Math.ceil(source.bytes / PARTS_MAX));
    const parts: Promise<Part>[] = [];
    try {
      for (let at = 0; at < source.bytes; at += partBytes) {
        await parts.at(-PARTS_IN_FLIGHT);
        const bytes = await source.read(at, Math.min(partBytes, source.bytes - at));
        const part = this.#putPart(upload, parts.length + 1, bytes, change.signal);
        // The failure is thrown where the part is awaited.
        part.catch(() => undefined);
        parts.push(part);
      }
      const completed = await this.#complete(upload, await Promise.all(parts), source.bytes, change);
      // A server may confirm the encryption in only one of the two answers, and the last one may have been lost.
      if (completed !== undefined) this.#mustBeEncrypted(name, completed.ServerSideEncryption ?? ServerSideEncryption);
    } catch (error) {
      // S3 may keep a part that arrives after the abort.
      await Promise.allSettled(parts);
      await this.abort(upload, { signal: AbortSignal.timeout(ABORT_MS) }).catch(() => this.abandoned.add(id));
      throw error;
    }
  }

  async #putPart(
    { name, id: UploadId }: Upload,
    PartNumber: number,
    Body: Uint8Array,
    signal: AbortSignal | undefined,
  ): Promise<Part> {
    const input = { ...this.#object(name), UploadId, PartNumber, Body, ContentMD5: md5Of(Body) };
    const { ETag } = await this.#connection.request(this.#action('write', name), signal, (client, options) =>
      client.send(new UploadPartCommand(input), options),
    );
    return { PartNumber, ETag };
  }

  /** Returns undefined if the upload is complete, but the answer was lost. */
  #complete(upload: Upload, Parts: Part[], bytes: number, change: Change): Promise<Completion | undefined> {
    const { name, id: UploadId } = upload;
    const { signal, guard } = change;
    const input = { ...this.#object(name), UploadId, MultipartUpload: { Parts } };
    const action = this.#action('write', name);
    return this.#connection.request(action, signal, async (client, options, attempt) => {
      await guard?.();
      try {
        const answer = await client.send(new CompleteMultipartUploadCommand(input), options);
        // The server sends status 200 before it knows the outcome, and the SDK misses some errors in the body.
        if ((answer.ETag ?? '') !== '') return answer;
        const error = new Error('the server has ended the upload without an ETag');
        throw Object.assign(error, { name: 'IncompleteUpload', $metadata: answer.$metadata });
      } catch (error) {
        // An earlier attempt may have completed the upload although its answer was lost.
        if (attempt === 1 || failureOf(error).code !== 'NoSuchUpload') throw error;
        if ((await this.get(name, { start: bytes - 1, length: 2 }, signal))?.length !== 1) throw error;
        return undefined;
      }
    });
  }

  async abort({ name, id: UploadId }: Upload, { signal, guard }: Change): Promise<void> {
    const input = { ...this.#object(name), UploadId };
    await this.#connection.request(this.#action('abort the upload of', name), signal, async (client, options) => {
      await guard?.();
      await unless('NoSuchUpload', client.send(new AbortMultipartUploadCommand(input), options));
    });
  }

  /**
   * Returns the unfinished multipart uploads in a folder. MinIO takes a prefix for the complete name of one object, and
   * so finds none in a folder. It does list the uploads of the whole bucket, which a policy for one prefix may forbid.
   */
  async uploads(folder: string, signal: AbortSignal | undefined): Promise<Upload[]> {
    const { prefix, endpoint } = this.#settings;
    const found = await this.#listUploads(prefix + folder, folder, signal);
    if (found.length > 0 || endpoint === undefined) return found;
    return this.#listUploads(undefined, folder, signal).catch((error: unknown) => {
      if (error instanceof NokvError && error.details['status'] === 403) return [];
      throw error;
    });
  }

  /** Requests the uploads below `Prefix`, and returns those that are in the folder. */
  async #listUploads(Prefix: string | undefined, folder: string, signal: AbortSignal | undefined): Promise<Upload[]> {
    const { bucket: Bucket, prefix } = this.#settings;
    const action = this.#action('list the uploads in', folder);
    const uploads: Upload[] = [];
    let KeyMarker: string | undefined;
    let UploadIdMarker: string | undefined;
    for (;;) {
      const input = { Bucket, Prefix, KeyMarker, UploadIdMarker };
      // Some servers answer with an error if the bucket has never had an upload.
      const page = await this.#connection.request(action, signal, (client, options) =>
        unless('NoSuchUpload', client.send(new ListMultipartUploadsCommand(input), options)),
      );
      for (const { Key = '', UploadId: id = '' } of page?.Uploads ?? []) {
        if (Key.startsWith(prefix + folder)) uploads.push({ name: Key.slice(prefix.length), id });
      }
      if (page?.IsTruncated !== true) return uploads;
      if (page.NextKeyMarker === KeyMarker && page.NextUploadIdMarker === UploadIdMarker) return uploads;
      [KeyMarker, UploadIdMarker] = [page.NextKeyMarker, page.NextUploadIdMarker];
    }
  }
}

/** Resolves with undefined if the request fails with this error code. */
async function unless<T>(code: string, request: Promise<T>): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    if (failureOf(error).code === code) return undefined;
    throw error;
  }
}
