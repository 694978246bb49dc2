/** The programs that type-programs.mjs cannot generate, and the programs of a release that this build may refuse. */

/** Expressions by release and name. Each must compile with its release. */
export const WRITTEN_PROGRAMS = {
  '880dfc0': {
    'read options on both shapes': `(x: nokv.Db, options: client.ClusterReadOptions) => x.get('a', options)`,
    'scan options on both shapes': `(x: nokv.Db, options: client.ClusterScanOptions) => x.scan(options)`,
    'compression for a table': `(x: nokv.Db) => nokv.openTableWriter('t', { compression: x.options.compression })`,
    'snapshot tells the shapes apart': `(x: nokv.Db | client.ClusterClient) => 'snapshot' in x && x.snapshot().close()`,
    'other operations have a start': `(x: nokv.BatchInput) => (x.type === 'put' || x.type === 'del' ? x.key : x.start)`,
  },
  // Restoring one of the accepted breaks would break one of these programs.
  70023639: {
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

const BEFORE_0_5 = ['a603e5d', '880dfc0'];

/** A break is accepted only if another release conflicts with the program. docs/operations/upgrading.md lists the fixes for users. */
export const ACCEPTED_BREAKS = [
  // Conflicts with 'compression may be auto' beside 'Compression has two members'.
  { releases: BEFORE_0_5, names: /^read \w+\.(Level)?(Open)?Options\.compression$/ },
  // Conflicts with 'a client has snapshots'.
  { releases: ['880dfc0'], names: /^snapshot tells the shapes apart$/ },
  // Conflicts with 'a batch may add'.
  { releases: BEFORE_0_5, names: /^narrow nokv\.BatchInput$/ },
  // Conflicts with 'only a range has a start'.
  { releases: ['880dfc0'], names: /^other operations have a start$/ },
  // 'a call has a codec' needs a generic overload, and 'a call on either shape' a plain one.
  // TypeScript infers no parameter types from such a pair.
  {
    releases: ['880dfc0'],
    names:
      /^wrap client\.(Cluster|Typed)\w+\.(get|getMany|has|scan|put|del|deleteRange|batch|count|estimate|clear|watch)$/,
  },
  // The embedded calls got the same overloads in 880dfc0.
  {
    releases: ['a603e5d'],
    names:
      /^wrap nokv\.(Db|Transaction)\.(get|getMany|has|scan|put|del|deleteRange|batch|iterator|versions)$/,
  },
  // Programs for later releases compare with the added error codes, and with the verdict `watched`.
  { releases: BEFORE_0_5, names: /^narrow nokv\.NokvErrorCode$/ },
  { releases: ['a603e5d'], names: /^read nokv\.SegmentReport\.verdict$/ },
  // Programs for 880dfc0 read the options that it added to `db.options` as numbers, so those cannot be optional.
  { releases: ['a603e5d'], names: /^implement nokv\.Options$/ },
  // A file system for an earlier release lacks this method, so it must be optional.
  { releases: ['70023639'], names: /^(call|wrap) nokv\.Fs\.syncDirectoryLater$/ },
  // Only the library uses these undocumented members: `run` in its retry loop, and `questions` for the pending calls of a watch.
  { releases: BEFORE_0_5, names: /^(call|wrap) \w+\.(Cluster)?Transaction\.run$/ },
  { releases: ['880dfc0'], names: /^read client\.ClusterWatch\.questions$/ },
];
