/** Generates messages of every kind from a seed. Some fields have the extreme values of their ranges. */

import { Prng } from '../../../src/base/prng.js';
import type { Call, Failure, Request, Result, RpcResponse } from '../../../src/cluster/rpc/messages/calls.js';
import type { ChangePosition, ChangesResult } from '../../../src/cluster/rpc/messages/changes.js';
import { type ClusterRecord, ISOLATIONS } from '../../../src/cluster/rpc/messages/cluster-record.js';
import type { ReadSnapshot, RowOperation, Unchanged, WriteCall } from '../../../src/cluster/rpc/messages/kv.js';
import type { PeerMessage } from '../../../src/cluster/rpc/messages/peer.js';
import { REPLICA_STATES } from '../../../src/cluster/rpc/messages/recover.js';
import type { NodeStatus, RegionStatus } from '../../../src/cluster/rpc/messages/status.js';
import type { TransactionId } from '../../../src/cluster/rpc/messages/txn.js';
import { ConfState, Entry, Message, NO_DATA, Snapshot } from '../../../src/raft/core/index.js';

export class RandomMessages {
  readonly #random: Prng;

  constructor(seed: number) {
    this.#random = new Prng(seed);
  }

  #int(): number {
    const bits = this.#random.below(54);
    return Math.min(Number.MAX_SAFE_INTEGER, Math.floor(this.#random.fraction() * 2 ** bits));
  }

  /** Returns a clock value in whole thousandths, as the wire carries it, that a number represents exactly. */
  #clock(): number {
    return Math.floor((this.#random.fraction() - 0.5) * 1e10) / 8;
  }

  /** Returns random bytes, which are occasionally long enough to be sent by reference. */
  #bytes(): Uint8Array {
    const lengthMax = this.#random.chance(1, 40) ? 40_000 : this.#random.chance(1, 4) ? 1 : 200;
    const bytes = new Uint8Array(this.#random.below(lengthMax + 1));
    this.#random.fill(bytes);
    return bytes;
  }

  #maybe<T>(make: () => T): T | undefined {
    return this.#random.chance(1, 2) ? make() : undefined;
  }

  #list<T>(make: () => T): T[] {
    return Array.from({ length: this.#random.below(5) }, make);
  }

  #oneOf<T>(values: readonly T[]): T {
    return values[this.#random.below(values.length)] as T;
  }

  #moment(): ReadSnapshot {
    return { version: this.#int(), timeMs: this.#int(), regionId: this.#int() };
  }

  #operation(): RowOperation {
    const [family, key] = [this.#random.below(256), this.#bytes()];
    if (this.#random.chance(1, 3)) return { type: 'del', family, key };
    const [ttlMs, expiresAt] = [this.#int(), this.#int()];
    return { type: 'put', family, key, value: this.#bytes(), ttlMs, expiresAt };
  }

  #digest(): Call {
    const [family, rowsMax, applied] = [this.#random.below(256), this.#int(), this.#int()];
    const [start, end] = [this.#maybe(() => this.#bytes()), this.#maybe(() => this.#bytes())];
    return { kind: 'digest', family, start, end, rowsMax, applied, at: this.#moment() };
  }

  #members(): Call {
    const [storeId, peerId] = [this.#int(), this.#int()];
    const call = {
      kind: 'members',
      isAdded: true,
      storeId,
      peerId,
      address: 'node-4:20170',
    } as const;
    return this.#oneOf<Call>([call, { ...call, isAdded: false }, { ...call, replaces: 3 }]);
  }

  #call(): Call {
    const family = this.#random.below(256);
    if (this.#random.chance(1, 3)) return this.#clusterCall();
    if (this.#random.chance(1, 8)) return this.#bulkCall(family);
    if (this.#random.chance(1, 30)) return { kind: 'access', offer: this.#maybe(() => this.#bytes()) };
    switch (this.#random.below(4)) {
      case 0:
        return this.#random.chance(1, 2)
          ? this.#random.chance(1, 2)
            ? { kind: 'status' }
            : { kind: 'status', near: { count: this.#int(), keys: [Uint8Array.of(1), undefined] } }
          : this.#random.chance(1, 2)
            ? { kind: 'lead', storeId: this.#int() }
            : this.#random.chance(1, 2)
              ? this.#random.chance(1, 4)
                ? { kind: this.#random.chance(1, 2) ? 'drop-history' : 'realign-time' }
                : this.#digest()
              : this.#random.chance(1, 2)
                ? this.#random.chance(1, 2)
                  ? { kind: 'join', clusterId: 'c-1' }
                  : { kind: 'forget', peerId: this.#int() }
                : this.#members();
      case 1: {
        const at = this.#maybe(() => this.#moment());
        return { kind: 'get', family, keys: this.#list(() => this.#bytes()), bytesMax: 9, at };
      }
      case 2:
        return {
          kind: 'scan',
          family,
          start: this.#maybe(() => this.#bytes()),
          end: this.#maybe(() => this.#bytes()),
          isReverse: this.#random.chance(1, 2),
          rowsMax: this.#int(),
          bytesMax: this.#int(),
          isKeysOnly: this.#random.chance(1, 2),
          at: this.#maybe(() => this.#moment()),
        };
      default:
        return { kind: 'write', ...this.#write() };
    }
  }

  #bulkCall(family: number): Call {
    const [key, bytes] = [this.#bytes(), this.#bytes()];
    return this.#oneOf<Call>([
      { kind: 'ingest', family, first: key, last: this.#bytes(), table: bytes },
      { kind: 'piece', key, bytes },
      {
        kind: 'assemble',
        family,
        key,
        pieces: this.#list(() => this.#int()),
        expiresAt: this.#int(),
      },
    ]);
  }

  #unchanged(): Unchanged[] {
    const value = (): Uint8Array | undefined => this.#maybe(() => this.#bytes());
    return this.#list(() => ({
      family: this.#random.below(256),
      ...(this.#random.chance(1, 2)
        ? { rows: { key: this.#bytes() } }
        : {
            rows: { start: value(), end: value() },
            ...(this.#random.chance(1, 2) ? { listedAtMs: this.#int() } : {}),
          }),
      since: this.#int(),
      expiresAt: this.#int(),
    }));
  }

  #write(): Omit<WriteCall, 'kind'> {
    const family = this.#random.below(256);
    const value = (): Uint8Array | undefined => this.#maybe(() => this.#bytes());
    const unchanged = this.#unchanged();
    const clears = this.#list(() => ({ family, start: value(), end: value() }));
    return {
      conditions: this.#list(() => ({ family, key: this.#bytes(), value: value() })),
      ...(unchanged.length > 0 ? { unchanged } : {}),
      ...(clears.length > 0 ? { clears } : {}),
      ...(this.#random.chance(1, 2) ? { startTs: 1 + this.#random.below(1000) } : {}),
      operations: this.#list(() => this.#operation()),
    };
  }

  /** Returns a random cluster record. */
  #record(): ClusterRecord {
    const [version, revision] = [1 + this.#random.below(9), this.#random.below(1000)];
    const setting = () => ({ value: this.#int(), revision: this.#random.below(1000) });
    return {
      identity: this.#int(),
      version,
      isolation: this.#oneOf(ISOLATIONS),
      revision,
      history: setting(),
      lastBackup: setting(),
      restore: {
        ...setting(),
        run: this.#int(),
        step: this.#int(),
        backup: this.#int(),
        atMs: this.#random.below(2 ** 30),
        finishedId: this.#int(),
        finishedTs: this.#int(),
      },
      bannedStores: this.#list(() => this.#int()).slice(0, 256),
    };
  }

  #clusterCall(): Call {
    const primary = { family: this.#random.below(256), key: this.#bytes() };
    const transaction = { startTs: this.#int(), primary };
    const version = this.#int();
    switch (this.#random.below(14)) {
      case 13:
        if (this.#random.chance(1, 2)) return this.#recoverCall(transaction);
        return { kind: 'record', merge: this.#maybe(() => this.#record()) };
      case 12:
        return {
          ...this.#oneOf([
            { kind: 'estimate' },
            {
              kind: 'backup',
              at: { version, timeMs: this.#int(), regionId: 0 },
              offsetMs: this.#int(),
              bytesMax: this.#int(),
            },
            { kind: 'content-digest', timeMs: version },
          ] as const),
          family: primary.family,
          start: this.#maybe(() => this.#bytes()),
          end: this.#maybe(() => this.#bytes()),
        };
      case 11:
        return this.#random.chance(1, 2) ? this.#changesCall() : this.#followCall();
      case 10:
        return { kind: 'view', name: this.#oneOf(['', 'naïve 🐟']) };
      case 9: {
        const step = this.#oneOf(['look', 'drain', 'return', 'remove'] as const);
        return { kind: 'stores', step, storeId: this.#int() };
      }
      case 8:
        return { kind: 'merge', into: version };
      case 7: {
        const from = { regionId: this.#int(), rangeVersion: version };
        return { kind: 'join', clusterId: 'c-1', from };
      }
      case 6: {
        const peers = this.#list(() => ({ storeId: this.#int(), peerId: this.#int() }));
        return { kind: 'split', key: this.#bytes(), regionId: version, peers };
      }
      case 0:
        return { kind: 'prewrite', transaction, ...this.#write() };
      case 1: {
        const step = this.#oneOf(['commit', 'roll-back', 'ask', 'extend'] as const);
        const key = this.#bytes();
        return {
          kind: 'resolve',
          transaction,
          key,
          step,
          commitTs: version,
          isExpired: this.#random.chance(1, 2),
        };
      }
      case 2:
        return {
          kind: 'validate',
          startTs: this.#int(),
          commitTs: version,
          unchanged: this.#unchanged(),
        };
      case 3:
        return { kind: 'timestamp', count: this.#int(), above: version, oldest: this.#int() };
      case 4:
        return { kind: 'ids', count: this.#int() };
      default:
        return { kind: 'report', status: this.#status(), oldest: this.#int() };
    }
  }

  #recoverCall(transaction: TransactionId): Call {
    const ids = (): number[] => this.#list(() => this.#int());
    const step = this.#oneOf(['survey', 'freeze', 'locks', 'outcomes', 'rebuild', 'identify'] as const);
    if (step === 'identify') return { kind: 'recover', step, identity: this.#int() };
    if (step === 'freeze') return { kind: 'recover', step, peerIds: ids() };
    if (step === 'outcomes') return { kind: 'recover', step, transactions: [transaction] };
    if (step !== 'rebuild') return { kind: 'recover', step };
    const regions = this.#list(() => ({
      ...{ regionId: this.#int(), source: this.#int() },
      start: this.#maybe(() => this.#bytes()),
      end: this.#maybe(() => this.#bytes()),
      learners: this.#list(() => ({ storeId: this.#int(), address: '10.0.0.9:20170' })),
    }));
    const decisions = [{ transaction, commitTs: this.#int() }];
    const numbers = { frozen: ids(), abandoned: ids(), epoch: this.#int(), timestamp: this.#int() };
    return { kind: 'recover', step, regions, decisions, ...numbers };
  }

  #place(): ChangePosition {
    return { version: this.#int(), key: this.#maybe(() => this.#bytes()) };
  }

  #changesCall(): Call {
    const after = this.#maybe(() => this.#place());
    return {
      kind: 'changes',
      family: this.#random.below(256),
      start: this.#maybe(() => this.#bytes()),
      end: this.#maybe(() => this.#bytes()),
      after,
      sinceMs: after === undefined ? this.#clock() : 0,
      upTo: this.#int(),
      waitMs: this.#int(),
      bytesMax: this.#int(),
    };
  }

  #changes(): ChangesResult {
    let version = 0;
    const rows = this.#list(() => {
      version += this.#random.below(2 ** 31);
      const value = this.#maybe(() => this.#bytes());
      const expiresAt = value === undefined ? 0 : this.#int();
      return { version, key: this.#bytes(), value, expiresAt };
    });
    return { kind: 'changes', rows, to: this.#place(), closed: this.#int() };
  }

  #followCall(): Call {
    if (this.#random.chance(1, 2)) return { kind: 'survey', timestamp: this.#int() };
    const parts = this.#list(() => ({
      ...{ regionId: this.#int(), term: this.#int(), family: this.#random.below(256) },
      start: this.#maybe(() => this.#bytes()),
      end: this.#maybe(() => this.#bytes()),
      after: this.#place(),
    }));
    return { kind: 'history', parts, upTo: this.#int(), bytesMax: this.#int() };
  }

  #followResult(): Result {
    const unordered = { from: this.#int(), to: this.#int() };
    const runs = {
      storeId: this.#int(),
      createdMs: this.#int(),
      runs: this.#list(() => ({ id: this.#int(), segment: this.#int(), bytes: this.#int() })),
    };
    if (this.#random.chance(1, 2)) {
      const pages = this.#list(() => {
        const [next, cutAt] = [this.#maybe(() => this.#place()), this.#maybe(() => this.#bytes())];
        return { rows: this.#changes().rows, next, cutAt, unordered };
      });
      return { kind: 'history', pages, runs };
    }
    const primary = { family: this.#random.below(256), key: this.#bytes() };
    return {
      kind: 'survey',
      runs,
      applied: this.#list(() => ({ regionId: this.#int(), index: this.#int(), term: this.#int() })),
      restoreRevision: this.#int(),
      stores: this.#list(() => ({ storeId: this.#int(), address: '[::1]:20170' })),
      ...{ offsetMs: this.#int(), bans: this.#int(), isRestoring: this.#random.chance(1, 2) },
      terms: this.#list(() => ({ regionId: this.#int(), peerId: this.#int(), term: this.#int() })),
      resolved: this.#list(() => ({
        ...{ regionId: this.#int(), rangeVersion: this.#int(), term: this.#int(), unordered },
        ...{ maxVersion: this.#int(), safePoint: this.#int(), ownTimeMs: this.#int() },
        start: this.#maybe(() => this.#bytes()),
        end: this.#maybe(() => this.#bytes()),
        voters: this.#list(() => this.#int()),
        votersOutgoing: this.#list(() => this.#int()),
      })),
      locks: this.#list(() => ({
        transaction: { startTs: this.#int(), primary },
        key: this.#bytes(),
        isExpired: this.#random.chance(1, 2),
      })),
    };
  }

  #status(): NodeStatus {
    const stores = this.#list(() => ({ storeId: this.#int(), address: '[::1]:20170' }));
    const regions = this.#list(() => this.#region());
    const [host, freeBytes] = [this.#oneOf(['', 'host-1']), this.#int()];
    const status = { clusterId: 'c-1', storeId: this.#int(), host, freeBytes, stores, regions };
    const clock = { wallMs: this.#int(), offsetMs: this.#int(), timeMs: this.#int() };
    const alarms = this.#list(() => {
      return { kind: 'disk-full', regionId: this.#int(), detail: 'ENOSPC', ageMs: this.#int() };
    });
    return this.#oneOf([status, { ...status, clock }, { ...status, alarms }, { ...status, clock, alarms }]);
  }

  request(): Request {
    const isRepeated = this.#random.chance(1, 2);
    return {
      leftMs: this.#int(),
      regionId: this.#int(),
      rangeVersion: this.#int(),
      term: this.#int(),
      requestId: this.#maybe(() => {
        const id = { client: this.#int(), number: this.#int(), sentMs: this.#clock(), isRepeated };
        return this.#random.chance(1, 2) ? id : { ...id, predecessors: [this.#int(), this.#int()] };
      }),
      call: this.#call(),
      restoreRun: this.#maybe(() => this.#int()),
    };
  }

  #region(): RegionStatus {
    return {
      regionId: this.#int(),
      start: this.#maybe(() => this.#bytes()),
      end: this.#maybe(() => this.#bytes()),
      rangeVersion: this.#int(),
      memberVersion: this.#int(),
      members: this.#list(() => {
        const role = this.#oneOf(['voter', 'learner'] as const);
        return { peerId: this.#int(), storeId: this.#int(), role };
      }),
      peerId: this.#int(),
      role: this.#oneOf(['leader', 'follower', 'candidate', 'learner', 'failed', 'waiting', 'removed']),
      term: this.#int(),
      leaderStore: this.#int(),
      firstIndex: this.#int(),
      lastIndex: this.#int(),
      committed: this.#int(),
      applied: this.#int(),
      progress: this.#list(() => {
        return { storeId: this.#int(), match: this.#int(), isActive: this.#random.chance(1, 2) };
      }),
      keepsHistory: this.#random.chance(1, 2),
      maxVersion: this.#int(),
      safePoint: this.#int(),
      oldestLock: this.#int(),
      mergesInto: this.#int(),
      bytes: this.#int(),
      traffic: {
        reads: this.#int(),
        writes: this.#int(),
        readBytes: this.#int(),
        writtenBytes: this.#int(),
      },
      problem: this.#oneOf(['', 'the disk is another one', 'naïve 🐟']),
    };
  }

  #stores(): Result {
    const stores = this.#list(() => ({
      storeId: this.#int(),
      address: 'node-4:20170',
      host: this.#oneOf(['', 'host-1']),
      state: this.#oneOf(['up', 'silent', 'dead', 'draining', 'drained'] as const),
      replicas: this.#int(),
      leaders: this.#int(),
      bytes: this.#int(),
      freeBytes: this.#int(),
      silentMs: this.#int(),
    }));
    const operators = this.#list(() => ({
      state: this.#oneOf(['planned', 'running', 'done', 'failed', 'refused'] as const),
      kind: this.#oneOf(['lead', 'move', 'add', 'remove', 'merge'] as const),
      regionId: this.#int(),
      regions: this.#int(),
      from: this.#int(),
      to: this.#int(),
      reason: 'store 3 is drained',
      problem: this.#oneOf(['', 'it took too long']),
      agoMs: this.#int(),
      tookMs: this.#int(),
    }));
    return { kind: 'stores', stores, operators };
  }

  #recoverResult(): Result {
    const ids = (): number[] => this.#list(() => this.#int());
    const copy = () => ({
      start: this.#maybe(() => this.#bytes()),
      end: this.#maybe(() => this.#bytes()),
      ...{ regionId: this.#int(), rangeVersion: this.#int(), timeMs: this.#int() },
      ...{ lastTerm: this.#int(), lastIndex: this.#int() },
    });
    const replica = {
      ...{ regionId: this.#int(), peerId: this.#int(), term: this.#int() },
      ...{ voters: ids(), outgoing: ids(), related: ids(), copies: this.#list(copy) },
      state: this.#oneOf(REPLICA_STATES),
      peers: this.#list(() => ({ peerId: this.#int(), storeId: this.#int() })),
      isCorrupt: this.#random.chance(1, 2),
    };
    const primary = { family: this.#random.below(256), key: this.#bytes() };
    const evidence = [{ commitTs: this.#int(), recorded: this.#maybe(() => this.#int()) }];
    return {
      kind: 'recover',
      replicas: [replica],
      connected: ids(),
      transactions: [{ startTs: this.#int(), primary }],
      evidence,
    };
  }

  #backupResult(): Result {
    const table = this.#maybe(() => ({
      ...{ first: this.#bytes(), last: this.#bytes(), content: this.#bytes() },
      ...{ rows: this.#int(), earliestExpiry: this.#int(), crc32: this.#int() },
      digest: '0123456789abcdef',
    }));
    return { kind: 'backup', table, next: this.#maybe(() => this.#bytes()) };
  }

  #result(): Result {
    if (this.#random.chance(1, 20)) return this.#recoverResult();
    const found = () => ({ value: this.#bytes(), expiresAt: this.#int() });
    if (this.#random.chance(1, 20)) return { kind: 'piece', version: this.#int() };
    if (this.#random.chance(1, 30)) return { kind: 'access', catalog: this.#bytes() };
    switch (this.#random.below(14)) {
      case 13:
        return {
          kind: 'record',
          record: this.#record(),
          versionMax: this.#int(),
          nokvVersion: this.#oneOf(['0.5.0', '12.0.1-rc.1']),
        };
      case 12:
        if (this.#random.below(2) === 0) return this.#backupResult();
        return {
          kind: 'estimate',
          rows: this.#int(),
          bytes: this.#int(),
          next: this.#maybe(() => this.#bytes()),
        };
      case 11:
        return this.#random.chance(1, 2) ? this.#changes() : this.#followResult();
      case 10:
        return { kind: 'view', json: this.#oneOf(['{}', '"🐟"']) };
      case 9:
        return this.#stores();
      case 5:
        return { kind: 'prewrite', unmet: this.#random.below(5) - 1, version: this.#int() };
      case 6: {
        const state = this.#oneOf(['open', 'committed', 'rolled-back'] as const);
        return { kind: 'resolve', state, commitTs: this.#int() };
      }
      case 7:
        return { kind: 'numbers', first: this.#int() };
      case 8:
        return { kind: 'report', safePoint: this.#int(), released: this.#int() };
      case 4: {
        const [low, high, rows, bytes] = [this.#int(), this.#int(), this.#int(), this.#int()];
        const totals = { low, high, rows, bytes, maxVersion: this.#int() };
        return { kind: 'digest', totals, next: this.#maybe(() => this.#bytes()) };
      }
      case 0:
        return { kind: 'write', unmet: this.#random.below(5) - 1 };
      case 1:
        return {
          kind: 'get',
          values: this.#list(() => this.#maybe(found)),
          at: this.#moment(),
          nowMs: this.#int(),
        };
      case 2: {
        const rows = this.#list(() => ({ key: this.#bytes(), ...found() }));
        const [at, nowMs] = [this.#moment(), this.#int()];
        return { kind: 'scan', rows, isEnd: this.#random.chance(1, 2), at, nowMs };
      }
      default:
        return { kind: 'status', status: this.#status() };
    }
  }

  answer(): RpcResponse {
    const place = { clockMs: this.#clock(), leaderStore: this.#int(), term: this.#int() };
    const outcome = this.#oneOf(['done', 'none', 'unknown'] as const);
    if (outcome === 'done') {
      return { outcome, ...place, result: this.#result(), failure: undefined };
    }
    const failure: Failure = {
      code: this.#oneOf(['NOKV_BUSY', 'NOKV_NOT_LEADER']),
      message: 'Cannot do it: señor',
      hint: '',
      isRetryable: this.#random.chance(1, 2),
      details: { key: 'a', limit: 1.5, isSo: true, nothing: null },
    };
    return { outcome, ...place, result: undefined, failure };
  }

  note(): PeerMessage {
    const regionId = this.#int();
    if (this.#random.chance(1, 4)) {
      const pairs = (): Map<number, number> => new Map(this.#list(() => [this.#int(), this.#int()] as const));
      const isStarted = this.#random.chance(1, 2);
      const kept = this.#maybe(pairs);
      const payload = { regionId, storeId: this.#int(), peerId: this.#int(), kept, isStarted };
      return { kind: 'first-start', payload };
    }
    if (this.#random.chance(1, 6)) {
      const [peerId, confVersion] = [this.#int(), this.#int()];
      const isRemoved = this.#random.chance(1, 2);
      return { kind: 'removal', payload: { regionId, peerId, confVersion, isRemoved } };
    }
    if (this.#random.chance(1, 6)) {
      const [into, version, index] = [this.#int(), this.#int(), this.#int()];
      const state = this.#oneOf(['ready', 'waiting', 'over', 'taken', 'free'] as const);
      return { kind: 'merge', payload: { regionId, into, version, index, state } };
    }
    if (this.#random.chance(1, 6)) {
      const payload = { regionId, term: this.#int(), index: this.#int() };
      return {
        kind: 'hibernate',
        payload: payload.term % 2 === 0 ? payload : { ...payload, floor: 1 + this.#random.below(1e9) },
      };
    }
    if (this.#random.chance(1, 12)) {
      return { kind: 'repair', payload: { regionId, peerId: this.#int() } };
    }
    if (this.#random.chance(1, 6)) {
      const [handicap, syncUs] = [this.#int(), this.#int()];
      const spareBytes = this.#oneOf([0, 16_384, Infinity]);
      const unfitRegions = this.#list(() => this.#int());
      return { kind: 'fitness', payload: { handicap, syncUs, spareBytes, unfitRegions } };
    }
    if (this.#random.chance(1, 6)) {
      return { kind: 'clock', payload: { wallMs: this.#int(), offsetMs: this.#int() } };
    }
    if (this.#random.chance(1, 6)) {
      const [from, to, identity] = [this.#int(), this.#int(), this.#int()];
      const isDecided = this.#random.chance(1, 2);
      return { kind: 'identity', payload: { regionId, from, to, identity, isDecided } };
    }
    const [ticket, file, at] = [this.#int(), this.#int(), this.#int()];
    if (this.#random.chance(1, 4)) {
      const isDone = this.#random.chance(1, 2);
      return { kind: 'pull', payload: { regionId, ticket, file, at, isDone } };
    }
    if (this.#random.chance(1, 4)) {
      const state = this.#oneOf(['gone', 'waits', 'data'] as const);
      const [files, fileBytes, data] = [this.#int(), this.#int(), this.#bytes()];
      return {
        kind: 'snapshot-chunk',
        payload: { regionId, ticket, state, files, file, fileBytes, at, data },
      };
    }
    const message = new Message(this.#random.below(24), this.#int());
    message.from = this.#int();
    message.term = this.#int();
    message.logTerm = this.#int();
    message.index = this.#int();
    message.commit = this.#int();
    message.reject = this.#random.chance(1, 2);
    message.rejectHint = this.#int();
    message.context = this.#bytes();
    message.entries = this.#list(() => {
      const data = this.#bytes();
      const type = this.#oneOf([0, 1, 2] as const);
      return new Entry(type, this.#int(), this.#int(), data.length === 0 ? NO_DATA : data);
    });
    const ids = (): number[] => this.#list(() => this.#int());
    message.snapshot = this.#maybe(() => {
      const confState = new ConfState(ids(), ids(), ids(), ids(), this.#random.chance(1, 2));
      return new Snapshot(this.#int(), this.#int(), confState, this.#bytes());
    });
    const versions = { epochVersion: this.#int(), confVersion: this.#int() };
    return { kind: 'raft', envelope: { regionId, ...versions, message } };
  }
}
