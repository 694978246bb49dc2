/**
 * Loads declaration files together with those of the bundled packages that they import. A user's compiler would not
 * find the latter, so they become a part of ours (bundle-types.mjs).
 */

import { readFileSync } from 'node:fs';
import ts from 'typescript';

/**
 * The declarations must also compile without Node's types. With those types, they match what the packages themselves
 * declare: bytes are Buffers, and emitters have all of Node's methods.
 */
const BUFFER = `
type NodeBuffer = typeof globalThis extends { Buffer: { alloc(size: number): infer B } } ? B : Uint8Array;
`;
const EVENTS = `
type Listener = (...args: any[]) => void;
export declare class EventEmitter {
  on(event: string | symbol, listener: Listener): this;
  once(event: string | symbol, listener: Listener): this;
  off(event: string | symbol, listener: Listener): this;
  addListener(event: string | symbol, listener: Listener): this;
  removeListener(event: string | symbol, listener: Listener): this;
  removeAllListeners(event?: string | symbol): this;
  prependListener(event: string | symbol, listener: Listener): this;
  prependOnceListener(event: string | symbol, listener: Listener): this;
  setMaxListeners(count: number): this;
  getMaxListeners(): number;
  listeners(event: string | symbol): Function[];
  rawListeners(event: string | symbol): Function[];
  listenerCount(event: string | symbol, listener?: Function): number;
  eventNames(): (string | symbol)[];
  emit(event: string | symbol, ...args: any[]): boolean;
}
`;

/** The package `events` has no declarations of its own, so the program reads EVENTS from this path. */
const EVENTS_FILE = '/node_modules/events/index.d.ts';

const OPTIONS = {
  noLib: true,
  types: [],
  module: ts.ModuleKind.ESNext,
  moduleResolution: ts.ModuleResolutionKind.Bundler,
};

/** Returns a program of the files and their imports. It has no global types, and serves only to resolve names. */
export function programWithPackages(files) {
  const host = ts.createCompilerHost(OPTIONS, true);
  host.readFile = (path) => {
    if (path === EVENTS_FILE) return EVENTS;
    const text = readFileSync(path, 'utf8');
    return /node_modules.*\.d\.ts$/.test(path) && /\bBuffer\b/.test(text)
      ? text.replaceAll(/(?<!\*.*)\bBuffer\b/g, 'NodeBuffer') + BUFFER
      : text;
  };
  host.resolveModuleNameLiterals = (literals, importer) =>
    literals.map(({ text }) =>
      text === 'events'
        ? { resolvedModule: { resolvedFileName: EVENTS_FILE, extension: ts.Extension.Dts } }
        : ts.resolveModuleName(text, importer, OPTIONS, host),
    );
  return ts.createProgram(files, OPTIONS, host);
}
