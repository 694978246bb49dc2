/** What a simulated cluster runs: stores, and clients that use them. The product's is nokv-program.ts. */
import type { Env } from '../base/env.js';
import type { Prng } from '../base/prng.js';
import type { StartJob } from '../env/workers/job-channel.js';
import type { MemFs } from './env/mem-fs.js';
import type { Value } from './check/register.js';

/** Every call ends, well or with a NokvError whose `outcome` says whether a write may have happened. */
export interface SimClient {
  get(key: string): Promise<Value>;
  /** `undefined` deletes the row. */
  set(key: string, value: Value): Promise<void>;
  /** Sets the row if it is `expected`; returns whether it was. */
  swap(key: string, expected: Value, value: Value): Promise<boolean>;
  /** Absent: it has no transactions. */
  readonly bank?: SimBank;
  /** Absent likewise. */
  readonly transactions?: SimTransactions;
}

/** How accounts are looked at; each is of one moment. */
export const LOOKS = ['one by one', 'together', 'scan', 'view of a scan', 'of the past'] as const;
export type Look = (typeof LOOKS)[number];

/** Accounts, and transactions over them. */
export interface SimBank {
  /** Gives each account the amount; does nothing when they have something. */
  open(accounts: readonly string[], amount: number): Promise<void>;
  /** As much as there is of it. `onCommit` hears when its commit begins. */
  transfer(from: string, to: string, amount: number, onCommit?: () => void): Promise<void>;
  /** As of one moment. */
  amounts(accounts: readonly string[], look?: Look): Promise<readonly number[]>;
}

/** Rows by key, with their values. */
export type FoundRows = ReadonlyMap<string, string>;

/** A transaction that is open. */
export interface SimTransaction {
  read(keys: readonly string[]): Promise<readonly Value[]>;
  /** From `from` up to `to`; up to `limit`, in one direction or the other. */
  scan(from: string, to: string, limit: number, isReverse: boolean): Promise<FoundRows>;
  write(key: string, value: string): void;
}

export interface SimTransactions {
  /** Of a transaction that is tried once, and committed behind `body`. */
  run(body: (open: SimTransaction) => Promise<void>, isSerializable: boolean): Promise<void>;
  /** One that writes nothing. */
  view(body: (open: SimTransaction) => Promise<void>): Promise<void>;
  /** All or nothing, whatever was there. */
  write(rows: FoundRows): Promise<void>;
  /** Without a transaction. `staleMs`: as it was so long ago; 0: now. */
  read(keys: readonly string[], staleMs: number): Promise<readonly Value[]>;
}

/** A replica of the region, as its leader knows it. */
export interface SimMember {
  readonly peerId: number;
  readonly storeId: number;
  readonly isVoter: boolean;
}

/** What an operator may ask of a cluster. Each rejects with a NokvError when it does not come to its end in time: it may still do so. */
export interface SimOperator {
  /** Ids of all regions that have begun. */
  regions(): Promise<readonly number[]>;
  members(regionId: number): Promise<readonly SimMember[]>;
  /** `replaces`: the store that leaves for it. Returns the members of then. */
  add(
    regionId: number,
    storeId: number,
    address: string,
    replaces?: number,
  ): Promise<readonly SimMember[]>;
  remove(regionId: number, storeId: number): Promise<readonly SimMember[]>;
  lead(regionId: number, storeId: number): Promise<number>;
  /** The region of the key becomes two there. */
  split(key: string): Promise<void>;
  /** The region becomes part of a neighbour. */
  merge(regionId: number): Promise<void>;
  /** Has the replicas of a cluster at rest compare their rows; returns what differs, or ''. */
  compare(): Promise<string>;
}

/** As a new cluster begins with it. */
export interface SimRegion {
  readonly regionId: number;
  /** Keys [start, end); undefined: no bound. */
  readonly start: string | undefined;
  readonly end: string | undefined;
  /** Store ids. */
  readonly members: readonly number[];
}

export interface StoreStart {
  readonly env: Env;
  readonly storeId: number;
  /** The host label; absent: the store's address. */
  readonly host?: string;
  /** Address and port of every store, by id. */
  readonly stores: ReadonlyMap<number, string>;
  /** Absent: one has all keys. */
  readonly regions?: readonly SimRegion[];
  /** Addresses of the control plane; empty: there is none. */
  readonly pd: readonly string[];
  /** The cluster is new: an empty disk becomes a member. Later it is one that was lost. */
  readonly isNew: boolean;
  /** An empty disk waits to be added to the members. */
  readonly isJoining: boolean;
  /** Hears that the store took over a whole copy of a region. */
  readonly onCopy: () => void;
  /** Hears that a change of members came into force there. */
  readonly onMembers: () => void;
  /** Hears that its replica was removed, for good. */
  readonly onRemoved: (peerId: number) => void;
}

/** A member of the control plane. */
export interface PdStart {
  readonly env: Env;
  readonly member: number;
  /** Of all members, by their numbers. */
  readonly members: ReadonlyMap<number, string>;
  /** An empty disk becomes a member. */
  readonly isNew: boolean;
  /** It moves regions. */
  readonly isSpreading: boolean;
  /** Overrides the simulator's usual scheduling options. */
  readonly schedule?: {
    readonly deadMs: number;
    readonly isBalancing?: boolean;
    readonly mergeMs?: number;
    readonly regionsMin?: number;
  };
  /** It has moved one, or its leader. */
  onMove(): void;
}

/** Hears whenever a store begins to lead a region. */
export type OnLeader = (term: number, peerId: number, regionId: number) => void;

/** A version of a row, as it was written. */
export interface WrittenRow {
  readonly key: string;
  readonly version: number;
  readonly value: Value;
}

/** A replica as a disk holds it. */
export interface Replica {
  readonly regionId: number;
  /** Index of the last entry in it. */
  readonly applied: number;
  /** Its rows; two of the same index are equal. */
  readonly content: string;
  /** By which time rows have expired, wall milliseconds. */
  readonly nowMs: number;
  /** Those that were there before the cluster. */
  readonly kept: readonly KeptRow[];
  /** All versions of rows that transactions write: recorded ones, and those that move money. */
  readonly written: readonly WrittenRow[];
}

/** A row that no client of a cluster touches. */
export interface KeptRow {
  readonly text: string;
  /** Wall milliseconds; 0: never. */
  readonly expiresAt: number;
}

/** A database that one program has for itself, in the directory that becomes a store. */
export interface SimDatabase extends SimClient {
  /** Writes rows of every kind: some of the first `keys` registers, and others. */
  fill(random: Prng, keys: number): Promise<void>;
  kept(): readonly KeptRow[];
  /** What was written survives a power cut from here on. */
  sync(): Promise<void>;
  close(): Promise<void>;
}

/** From a database to the first replica of a cluster and back, in place; killed anywhere, both are run again. */
export interface SimMigration {
  open(env: Env): Promise<SimDatabase>;
  init(newEnv: () => Env): Promise<unknown>;
  rollBack(newEnv: () => Env): Promise<unknown>;
}

export interface ClusterProgram {
  readonly startJob?: StartJob;
  /** Runs a store: rejects when it cannot start, or ends by itself. */
  runStore(start: StoreStart, onLeader: OnLeader): Promise<never>;
  /** Likewise for a member of the control plane. Absent: there is none, and one region has all keys. */
  runPd?(start: PdStart, onLeader: OnLeader): Promise<never>;
  /** `isSplit`: there are several regions. */
  connect(
    env: Env,
    addresses: readonly string[],
    isSplit: boolean,
    timeoutMs: number,
  ): Promise<SimClient>;
  /** True if the stores are the product's, so that its client can run the API workloads. */
  readonly hasApi?: boolean;
  /** Absent: its members are always the same. */
  operate?(env: Env, addresses: readonly string[]): SimOperator;
  /** Absent: it always begins with empty disks. */
  readonly migration?: SimMigration;
  /** The disk is the caller's own copy. */
  readReplicas(disk: MemFs): Promise<readonly Replica[]>;
  /** Absent: nothing is ever locked. Returns what is, or ''. */
  findLocks?(env: Env, addresses: readonly string[]): Promise<string>;
}
