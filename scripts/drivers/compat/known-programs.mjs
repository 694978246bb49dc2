/** The programs that type-programs.mjs cannot generate, and the programs of a release that this build may refuse. */

/** Expressions by release and name. Each must compile with its release. */
export const WRITTEN_PROGRAMS = {
  0.4: {
    'read options on both shapes': `(x: nokv.Db, options: client.ClusterReadOptions) => x.get('a', options)`,
    'scan options on both shapes': `(x: nokv.Db, options: client.ClusterScanOptions) => x.scan(options)`,
    'compression for a table': `(x: nokv.Db) => nokv.openTableWriter('t', { compression: x.options.compression })`,
    'snapshot tells the shapes apart': `(x: nokv.Db | client.ClusterClient) => 'snapshot' in x && x.snapshot().close()`,
    'other operations have a start': `(x: nokv.BatchInput) => (x.type === 'put' || x.type === 'del' ? x.key : x.start)`,
  },
  // Restoring one of the accepted breaks would break one of these programs.
  '0.5.0': {
    'compression may be auto': `(x: nokv.Db) => x.options.compression === 'auto'`,
    'Compression has two members': `(): Record<nokv.Compression, number> => ({ none: 0, lz4: 1 })`,
    'a client has snapshots': `async (x: client.ClusterClient) => (await x.snapshot()).close()`,
    'a batch may add': `(): nokv.BatchInput => ({ type: 'add', key: 'a', value: 1 })`,
    'only a range has a start': `(x: nokv.BatchInput) => 'start' in x && (x.type satisfies 'deleteRange')`,
    'a call has a codec': `(x: client.ClusterClient, c: nokv.Codec<URL>): Promise<URL | undefined> => x.get('a', { valueEncoding: c })`,
    'a call on either shape': `(x: nokv.Db | client.ClusterClient) => x.get('a')`,
    'a batch on either shape': `(x: nokv.Db | client.ClusterClient) => x.batch([{ type: 'add', key: 'a', value: 1 }])`,
  },
};

const BEFORE_0_5 = ['0.3', '0.4'];

/** A break is accepted only if another release conflicts with the program. docs/operations/upgrading.md lists the fixes for users. */
export const ACCEPTED_BREAKS = [
  // Conflicts with 'compression may be auto' beside 'Compression has two members'.
  { releases: BEFORE_0_5, names: /^read \w+\.(Level)?(Open)?Options\.compression$/ },
  // Conflicts with 'a client has snapshots'.
  { releases: ['0.4'], names: /^snapshot tells the shapes apart$/ },
  // Conflicts with 'a batch may add'.
  { releases: BEFORE_0_5, names: /^narrow nokv\.BatchInput$/ },
  // Conflicts with 'only a range has a start'.
  { releases: ['0.4'], names: /^other operations have a start$/ },
  // 'a call has a codec' needs a generic overload, and 'a call on either shape' a plain one.
  // TypeScript infers no parameter types from such a pair.
  {
    releases: ['0.4'],
    names:
      /^wrap client\.(Cluster|Typed)\w+\.(get|getMany|has|scan|put|del|deleteRange|batch|count|estimate|clear|watch)$/,
  },
  // The embedded calls got the same overloads in 0.4.
  {
    releases: ['0.3'],
    names:
      /^wrap nokv\.(Db|Transaction)\.(get|getMany|has|scan|put|del|deleteRange|batch|iterator|versions)$/,
  },
  // Programs for later releases compare with the added error codes, and with the verdict `watched`.
  { releases: BEFORE_0_5, names: /^narrow nokv\.NokvErrorCode$/ },
  { releases: ['0.3'], names: /^read nokv\.SegmentReport\.verdict$/ },
  // Programs for 0.4 read the options that it added to `db.options` as numbers, so those cannot be optional.
  { releases: ['0.3'], names: /^implement nokv\.Options$/ },
  // A file system for an earlier release lacks this method, so it must be optional.
  { releases: ['0.5.0'], names: /^(call|wrap) nokv\.Fs\.syncDirectoryLater$/ },
  // Only the library uses these undocumented members: `run` in its retry loop, and `questions` for the pending calls of a watch.
  { releases: BEFORE_0_5, names: /^(call|wrap) \w+\.(Cluster)?Transaction\.run$/ },
  { releases: ['0.4'], names: /^read client\.ClusterWatch\.questions$/ },
];
