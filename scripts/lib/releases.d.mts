/** The types of releases.mjs, for the drivers and tests that are written in TypeScript. */
export interface Release {
  readonly version: string;
  readonly commit: string;
  /** The version in the release's package.json, which its nodes and its command line report. */
  readonly reports: string;
  /** The version of the clusters that the release creates, or 0 if it has no cluster. */
  readonly clusterVersion: number;
}

export const RELEASES: readonly [Release, ...Release[]];
export function releaseOf(name: string): Release;
export function isAtLeast(release: Release, version: string): boolean;
export function isInClone(commit: string): boolean;
export function extractSources(commit: string, folder: string): void;
export function buildOf(commit: string): string;
