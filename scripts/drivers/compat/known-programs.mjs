/** The programs that type-programs.mjs cannot generate, and the programs of a release that this build may refuse. */

const SCHEMA = 'nokv.StandardSchema<{ a: string }, { a: number }>';
const TAGGED = `nokv.DefinedCollection<string, { name?: string; tags: string[] }, 'sync'>`;
const TAGGED_VIEW = `nokv.DefinedTransaction<string, { name?: string; tags: string[] }, 'sync'>`;
/** The result of `define` for a schema of the type `S`. */
const rowsOfS = (key) =>
  `Promise<nokv.DefinedCollection<${key}, NonNullable<S['~standard']['types']>['output'], 'sync', ` +
  `NonNullable<S['~standard']['types']>['input']>>`;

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
  // The generator leaves out generic methods, such as `in`, `define` and `index`.
  '0.7.0': {
    'a wrapper wraps its views':
      `(x: nokv.DatabaseTransaction, wrap: <K, V>(view: nokv.DatabaseTransaction<K, V>) => typeof view): ` +
      `typeof x => ({ ...x, in: (place) => wrap(x.in(place)) })`,
    'a wrapper forwards in': `(x: nokv.Transaction): Pick<typeof x, 'in'> => ({ in: (place) => x.in(place) })`,
    'a wrapper reads its view': `(x: nokv.Transaction): Pick<typeof x, 'in'> => ({ in: (p) => ({ ...x.in(p), isOpen: x.in(p).isOpen }) })`,
    'a mock of in': `(x: nokv.Transaction<any, any>): Pick<typeof x, 'in'> => ({ in: () => x })`,
    'the result of in': `(x: ReturnType<nokv.Transaction['in']>) => x.onRollback((reason) => reason.end)`,
    'in takes any': `(x: nokv.Transaction, place: any) => x.in(place).onRollback((reason) => reason.end)`,
    'a view on either shape': `(x: nokv.Transaction | client.ClusterTransaction, c: nokv.Collection) => x.in(c).get('a')`,
    'a generic view': `<K, V, C extends nokv.Collection<K, V>>(x: nokv.Transaction, c: C): nokv.Transaction<K, V> => x.in(c)`,
    'a generic batch': `<V,>(x: nokv.Db, c: nokv.Collection<string, V>, value: V) => x.batch([{ type: 'put', in: c, key: 'a', value }])`,
    'generic rows': `<K, V>(x: nokv.Db, o: nokv.DefineOptions<'json'>): Promise<nokv.DefinedCollection<K, V>> => x.define<K, V>('a', o)`,
    'rows from the result':
      `(x: nokv.Db, o: nokv.DefineOptions<'utf8'>): ` +
      `Promise<nokv.DefinedCollection<string, unknown>> => x.define('a', o)`,
    'unchecked rows':
      `async (x: nokv.Db, o: nokv.DefineOptions) => (await x.define<any, any>('a', o)).page().rows.map((r) => ` +
      `r.key.a + r.value.a)`,
    'a named encoding': `(x: nokv.Db, o: nokv.DefineOptions<'utf8'>) => x.define<'utf8'>('a', o)`,
    'declared encodings': `(o: nokv.DefineOptions): nokv.EncodingName[] => [o.keyEncoding, o.valueEncoding]`,
    'any collection': `(x: nokv.DefinedCollection<string, { a: string }, 'sync'>): nokv.DefinedCollection<any, any> => x`,
    'a generic index':
      `<V, F extends [nokv.FieldPath<V>]>(x: nokv.DefinedCollection<string, V>, o: nokv.IndexOptions<F>): ` +
      `Promise<nokv.Index<string, V, nokv.FieldValues<V, F>>> => x.index('a', o)`,
    'a generic field': `<V,>(x: nokv.DefinedCollection<string, V>, field: nokv.FieldPath<V>) => x.index('a', { fields: [field] })`,
    'declared index options': `(x: nokv.DefinedCollection<string, { a: string }>, o: nokv.IndexOptions<['a']>) => x.index<['a']>('a', o)`,
    'wider index options': `(o: nokv.IndexOptions<['a']>): nokv.IndexOptions => o`,
    'the type of a define':
      `<V,>(x: nokv.Db, c: nokv.DefinedCollection<string, V, 'sync'>): ` +
      `Awaited<ReturnType<typeof x.define<string, V>>> => c`,
    'index options that are passed on':
      `(x: nokv.DefinedCollection<string, { a: string }>, o: Omit<nokv.IndexOptions, 'fields'>) => ` +
      `x.index('a', { ...o, fields: ['a'] })`,
    'a fake of a defined batch':
      `(): Pick<nokv.DefinedCollection<string, number>, 'batch'> => ` +
      `({ batch: async (operations) => operations.forEach(({ key }) => key) })`,
    'a wrapper reads the limit': `(): Pick<nokv.Fs, 'makeDirectory'> => ({ makeDirectory: (path, limit) => void limit?.mode })`,
    'an index has its reads': `(x: nokv.Index<string, number, [string], 'sync'>): nokv.IndexReads<string, number, [string]> => x`,
  },
  // The generator also leaves out the generic `modify`, and the type arguments for a schema.
  '0.8.0': {
    'rows from a schema':
      `async (x: nokv.Db, schema: ${SCHEMA}) => (await x.define('a', { schema })).get('k') satisfies ` +
      `{ a: number } | undefined`,
    'writes take the input of a schema': `async (x: nokv.Db, schema: ${SCHEMA}) => (await x.define('a', { schema })).put('k', { a: '1' })`,
    'keys from an encoding':
      `async (x: nokv.Db, schema: ${SCHEMA}) => (await x.define('a', { keyEncoding: 'utf8', schema })).page().rows[0]!.key ` +
      `satisfies string`,
    'named keys and a schema':
      `(x: nokv.Db, schema: ${SCHEMA}) => x.define<number, typeof schema>('a', { schema }) satisfies ` +
      `Promise<nokv.DefinedCollection<number, { a: number }, 'sync', { a: string }>>`,
    'a named encoding and a schema':
      `(x: nokv.Db, schema: ${SCHEMA}) => x.define<'utf8', typeof schema>('a', { schema }) satisfies ` +
      `Promise<nokv.DefinedCollection<string, { a: number }, 'sync', { a: string }>>`,
    'named rows and a schema':
      `(x: nokv.Db, schema: ${SCHEMA}) => x.define<string, { a: number }>('a', { schema }) satisfies ` +
      `Promise<nokv.DefinedCollection<string, { a: number }, 'sync'>>`,
    'a generic schema':
      `<S extends nokv.StandardSchema>(x: nokv.Db, schema: S) => { const rows = x.define('a', { schema }); ` +
      `rows satisfies ${rowsOfS('string')}; }`,
    'generic keys and a generic schema':
      `<K, S extends nokv.StandardSchema>(x: nokv.Db, schema: S) => x.define<K, S>('a', { schema }) satisfies ` +
      rowsOfS('K'),
    'a generic encoding':
      `<KE extends nokv.EncodingName>(x: nokv.Db, o: nokv.DefineOptions<KE>) => ` +
      `[x.define('a', o), x.define<KE>('a', o)]`,
    'generic options of define':
      `<KE extends nokv.EncodingName, S extends nokv.StandardSchema>(x: nokv.Db, o: Partial<nokv.DefineOptions<KE, S>>) => ` +
      `[x.define('a', o), x.define<KE, S>('a', o)]`,
    'define without options': `async (x: nokv.Db) => (await x.define('a')).page().rows[0]!.key satisfies string`,
    'generic rows without options': `<K, V>(x: nokv.Db) => x.define<K, V>('a') satisfies Promise<nokv.DefinedCollection<K, V>>`,
    'an index of an array':
      `async (x: ${TAGGED}) => ` +
      `(await x.index('a', { fields: ['tags'], each: 'tags', ignoreCase: ['tags'], unique: true })).get(['x'])`,
    'a sparse index':
      `(x: ${TAGGED}) => x.index('a', { fields: ['name'], sparse: true }) satisfies ` +
      `Promise<nokv.IndexReads<string, unknown, readonly [string]>>`,
    'a defined collection in a transaction': `(x: nokv.Transaction, c: ${TAGGED}) => x.in(c).get('a')!.tags satisfies string[]`,
    'an index in a transaction': `(x: nokv.Transaction, i: nokv.Index<string, number, [string], 'sync'>) => x.in(i).get(['a'])?.value`,
    'a defined collection in a batch': `(x: nokv.Db, c: ${TAGGED}) => x.batch([{ type: 'put', in: c, key: 'a', value: { tags: [] } }])`,
    'a wrapper reads the options of a lookup':
      `(x: nokv.Index<string, number, [string]>): Pick<typeof x, 'get'> => ` +
      `({ get: (fields, options) => (options?.snapshot?.close(), x.get(fields, options)) })`,
    'modify of a defined row': `(x: ${TAGGED}) => x.modify('a', (row) => ({ ...row, name: 'b' }))`,
    'modify with an encoding': `(x: nokv.Db) => x.modify('a', (text) => text.trim(), { valueEncoding: 'utf8' })`,
    // These programs have no `modify` in their transactions, or convert between the types that have gained it.
    'a whole fake of a transaction':
      `(x: Pick<nokv.DatabaseTransaction, Exclude<keyof nokv.DatabaseTransaction, 'modify' | 'find'>>): ` +
      `Pick<nokv.DatabaseRows, 'begin' | 'transaction'> => ({ begin: () => x, transaction: async (fn) => fn(x) })`,
    'a wrapper of defined transactions':
      `(x: ${TAGGED}, wrap: (view: ${TAGGED_VIEW}) => typeof view): Pick<typeof x, 'begin' | 'transaction'> => ` +
      `({ begin: () => wrap(x.begin()), transaction: (fn) => x.transaction((view) => fn(wrap(view))) })`,
    'a partial fake of a defined transaction':
      `(x: Pick<${TAGGED_VIEW}, 'get' | 'put'>): Pick<${TAGGED}, 'transaction'> => ` +
      `({ transaction: async (fn) => fn(x as ${TAGGED_VIEW}) })`,
    'a spread of a transaction':
      `(x: nokv.Transaction, y: ${TAGGED_VIEW}): [typeof x, typeof y] => ` + `[{ ...x, del() {} }, { ...y, del() {} }]`,
    'transactions of both shapes':
      `(x: nokv.Transaction<string, number>, y: client.TypedTransaction<string, number>): ` +
      `nokv.DatabaseTransaction<string, number>[] => [x, y]`,
    'a cluster transaction with wider values':
      `(x: client.TypedTransaction<string, number>): ` + `client.TypedTransaction<string, unknown> => x`,
    'a defined transaction with wider values': `(x: ${TAGGED_VIEW}): nokv.DefinedTransaction<string, { tags: string[] }> => x`,
    'a defined batch may delete a range': `(): Parameters<${TAGGED}['batch']>[0] => [{ type: 'deleteRange', start: 'a', end: 'b' }]`,
    'only puts and deletes have a key':
      `(x: Parameters<${TAGGED}['batch']>[0][number]) => ` + `'key' in x && (x.type satisfies 'put' | 'del')`,
  },
  '0.9.0': {
    'modify in a transaction': `(x: nokv.Transaction<string, number>) => x.modify('a', (n) => n + 1)`,
    'modify in a cluster transaction':
      `(x: client.TypedTransaction<string, number>): Promise<number | undefined> => ` + `x.modify('a', (n) => n + 1)`,
    'modify of a defined row in a transaction': `(x: nokv.Transaction, c: ${TAGGED}) => x.in(c).modify('a', (row) => ({ ...row, name: 'b' }))`,
    'modify with an encoding in a transaction': `(x: nokv.Transaction) => x.modify('a', (text) => text.trim(), { valueEncoding: 'utf8' })`,
  },
};

const BEFORE_0_5 = ['0.3', '0.4'];

/**
 * A break is accepted only if another release conflicts with the program. docs/reference/compatibility.md lists the
 * fixes.
 */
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
    names: /^wrap nokv\.(Db|Transaction)\.(get|getMany|has|scan|put|del|deleteRange|batch|iterator|versions)$/,
  },
  // Programs for later releases compare with the added error codes, and with the verdict `watched`.
  { releases: BEFORE_0_5, names: /^narrow nokv\.NokvErrorCode$/ },
  { releases: ['0.3'], names: /^read nokv\.SegmentReport\.verdict$/ },
  // Programs for 0.4 read the options that it added to `db.options` as numbers, so those cannot be optional.
  { releases: ['0.3'], names: /^implement nokv\.Options$/ },
  // A file system for an earlier release lacks this method, so it must be optional.
  { releases: ['0.5.0'], names: /^(call|wrap) nokv\.Fs\.syncDirectoryLater$/ },
  // This hidden member is never set. Its type made the compiler refuse a defined collection in a transaction.
  { releases: ['0.7.0'], names: /^read nokv\.DefinedCollection\.rowTypes$/ },
  // Programs for later releases pass the added operations as `Parameters<Db['batch']>[0]`.
  {
    releases: ['0.4'],
    names: /^derive \w+\.(Db|(Cluster)?Collection|(Typed|Cluster)Client)\.batch$/,
  },
  // Conflicts with 'a defined batch may delete a range' beside 'only puts and deletes have a key'.
  {
    releases: ['0.7.0'],
    names: /^(derive nokv\.DefinedCollection\.batch|a fake of a defined batch)$/,
  },
  // Programs for later releases pass any `Uint8Array` as this parameter, so it cannot be a `Buffer`.
  { releases: ['0.3'], names: /^derive nokv\.ConnectionHandler\.onData$/ },
  // Conflicts with 'a wrapper reads the limit', whose second parameter can be neither absent nor a number.
  { releases: [...BEFORE_0_5, '0.5.0', '0.6.0'], names: /^map nokv\.Fs\.makeDirectory$/ },
  // Only the library uses these undocumented members: `run` in its retry loop, and `questions` for the pending calls of
  // a watch.
  { releases: BEFORE_0_5, names: /^(call|wrap) \w+\.(Cluster)?Transaction\.run$/ },
  { releases: ['0.4'], names: /^read client\.ClusterWatch\.questions$/ },
];
