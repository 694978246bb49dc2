/**
 * The messages of the connection handshake (docs/internals/formats/rpc.md). The caller sends a hello and the node
 * replies with a welcome. If the cluster has a secret, both sides then prove that they know it, or the caller logs in
 * as a user.
 */

import type { Salting } from '../../../base/auth/catalog.js';
import { isSalting, randomBytes } from '../../../base/auth/scram.js';
import { equalBytes } from '../../../base/bytes/bytes.js';
import { bool, bytes, checked, clock, type Codec, int, struct, text } from '../../../base/bytes/schema.js';
import type { Host, Random, SharedSecret } from '../../../base/env.js';
import { NokvError, type NokvErrorCode } from '../../../base/errors.js';
import { VERSIONS } from '../../../base/features.js';
import {
  FRAME_HEADER_BYTES,
  KIND_ACCEPTED,
  KIND_CHALLENGE,
  KIND_HELLO,
  KIND_LOGIN,
  KIND_PROOF,
  KIND_REFUSAL,
  KIND_WELCOME,
  MAGIC,
  MESSAGE_HEADER_BYTES,
  NONCE_BYTES,
  protocolViolation,
  PROOF_BYTES,
} from '../format.js';
import { CLUSTER_RECORD, type ClusterRecord, RECORD_TRAILER, withRecordTrailer } from '../messages/cluster-record.js';
import type { FieldReader } from '../messages/field-reader.js';
import { FrameWriter } from './frame-writer.js';

export interface Hello {
  readonly versionMin: number;
  readonly versionMax: number;
  /** The cluster that the caller expects. An empty string accepts any cluster. */
  readonly clusterId: string;
  /** The caller's store id, or 0 for a client. */
  readonly storeId: number;
  /** The store that the caller expects. 0 accepts any store. */
  readonly wantedStoreId: number;
  /**
   * The address that a store advertises, which is empty if it listens on a wildcard address. A client sends the name of
   * its process instead (`programNameOf`), which a node of 0.10.0 ignores.
   */
  readonly address: string;
}

export interface Welcome {
  readonly version: number;
  readonly clusterId: string;
  readonly storeId: number;
  readonly clockMs: number;
  readonly needsProof: boolean;
  /** The node's cluster record when the connection opened. */
  readonly record: ClusterRecord;
}

/** The first two messages of a connection, each with its length and kind. Every proof covers them. */
export interface Greeting {
  readonly hello: Uint8Array;
  readonly welcome: Uint8Array;
}

/** With this message, a client asks to log in as a user. */
export interface LoginRequest {
  /** Without a password it may be empty, which stands for the user that the client certificate names. */
  readonly user: string;
  readonly hasPassword: boolean;
}

export type Prover = 'caller' | 'node';

/** The magic precedes these fields, and a nonce follows them. */
const HELLO = struct<Hello>({
  versionMin: int,
  versionMax: int,
  clusterId: text,
  storeId: int,
  wantedStoreId: int,
  address: text,
});
/** A nonce follows these fields, and then the record. */
const WELCOME = struct<Omit<Welcome, 'record'>>({
  version: int,
  clusterId: text,
  storeId: int,
  clockMs: clock,
  needsProof: bool,
});
const LOGIN = struct<LoginRequest>({ user: text, hasPassword: bool });
const CHALLENGE = checked(struct<Salting>({ salt: bytes, iterations: int }), isSalting);
const REFUSAL = struct<Record<'code' | 'message' | 'hint', string>>({
  code: text,
  message: text,
  hint: text,
});

/** Reads all fields of a message. @throws NokvError NOKV_REFUSED */
function readAll<T>(fields: FieldReader, codec: Codec<T>): T {
  const value = codec.read(fields);
  fields.finish();
  return value;
}

/** Encodes a frame with a single message. */
function frameOf(kind: number, write: (writer: FrameWriter) => void): Uint8Array {
  const writer = new FrameWriter(512);
  writer.begin(kind);
  write(writer);
  writer.end();
  return writer.take()[0] as Uint8Array;
}

/** Returns the message of a single-message frame, which is the input of `proofOf`. */
export function messageOf(frame: Uint8Array): Uint8Array {
  return frame.subarray(FRAME_HEADER_BYTES);
}

/** Returns a copy of a received message, in the form of `messageOf`. Call it before reading any field. */
export function messageIn(fields: FieldReader): Uint8Array {
  return Uint8Array.from(fields.bytes.subarray(fields.at - MESSAGE_HEADER_BYTES, fields.end));
}

const nonceOf = (random: Random): Uint8Array => randomBytes(random, NONCE_BYTES);

/** The name by which `nokv clients` shows a process, such as "4711@web-1". */
export const programNameOf = ({ pid, name }: Host): string => `${pid}@${name}`;

export function helloFrame(hello: Omit<Hello, 'versionMin' | 'versionMax'>, random: Random) {
  return frameOf(KIND_HELLO, (writer) => {
    writer.raw(MAGIC);
    HELLO.write(writer, { ...hello, versionMin: VERSIONS.wire.oldest, versionMax: VERSIONS.wire.newest });
    writer.raw(nonceOf(random));
  });
}

export function readHello(fields: FieldReader): Hello {
  const magic = fields.raw(MAGIC.length);
  if (!fields.ok || !equalBytes(magic, 0, MAGIC, 0, MAGIC.length)) throw protocolViolation('no greeting');
  const hello = HELLO.read(fields);
  fields.raw(NONCE_BYTES);
  fields.finish();
  return hello;
}

export function welcomeFrame(welcome: Welcome, random: Random): Uint8Array {
  return frameOf(KIND_WELCOME, (writer) => {
    WELCOME.write(writer, welcome);
    writer.raw(nonceOf(random));
    CLUSTER_RECORD.write(writer, welcome.record);
    RECORD_TRAILER.write(writer, welcome.record, welcome.version);
  });
}

/** Also sets the protocol version of `fields`, for this message and all later ones. */
export function readWelcome(fields: FieldReader): Welcome {
  const welcome = WELCOME.read(fields);
  fields.raw(NONCE_BYTES);
  fields.protocol = welcome.version;
  const record = withRecordTrailer(CLUSTER_RECORD.read(fields), fields);
  fields.finish();
  return { ...welcome, record };
}

/**
 * Computes one side's proof of the secret. It covers both handshake messages, including their nonces, so it cannot be
 * replayed.
 */
export function proofOf(secret: SharedSecret, prover: Prover, { hello, welcome }: Greeting): Uint8Array {
  const transcript = new Uint8Array(1 + hello.length + welcome.length);
  transcript[0] = prover === 'caller' ? 1 : 2;
  transcript.set(hello, 1);
  transcript.set(welcome, 1 + hello.length);
  return secret.proof(transcript);
}

export function proofFrame(proof: Uint8Array): Uint8Array {
  return frameOf(KIND_PROOF, (writer) => writer.raw(proof));
}

/** Returns a copy of the proof. */
export function readProof(fields: FieldReader): Uint8Array {
  const proof = Uint8Array.from(fields.raw(PROOF_BYTES));
  fields.finish();
  return proof;
}

export function loginFrame(login: LoginRequest): Uint8Array {
  return frameOf(KIND_LOGIN, (writer) => LOGIN.write(writer, login));
}

export const readLogin = (fields: FieldReader): LoginRequest => readAll(fields, LOGIN);

export function challengeFrame(salting: Salting): Uint8Array {
  return frameOf(KIND_CHALLENGE, (writer) => CHALLENGE.write(writer, salting));
}

export function readChallenge(fields: FieldReader): Salting {
  const { salt, iterations } = readAll(fields, CHALLENGE);
  return { salt: Uint8Array.from(salt), iterations };
}

export const acceptedFrame = (): Uint8Array => frameOf(KIND_ACCEPTED, () => undefined);

export function refusalFrame(error: NokvError): Uint8Array {
  return frameOf(KIND_REFUSAL, (writer) => REFUSAL.write(writer, error));
}

export function readRefusal(fields: FieldReader): NokvError {
  const { code, message, hint } = readAll(fields, REFUSAL);
  return new NokvError(code as NokvErrorCode, message, { hint, retryable: code === 'NOKV_BUSY' });
}
