/**
 * What bundlers load for `import 'nokv'`. For them, `#index` in package.json leads to the ES modules.
 *
 * Nitro, the server of Nuxt, also resolves to this file, but leaves the import to Node and only copies the files that
 * Node needs. It finds those by tracing this file with Node's conditions, under which `#index` leads to index.cjs.
 */
export * from '#index';
