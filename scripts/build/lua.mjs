/** Embeds the WebAssembly of the Lua interpreter in the bundle as text, replacing src/env/lua-binary.ts. */

import { readFileSync } from 'node:fs';

const MODULE = `import text from 'wasmoon-lua5.1/dist/liblua5.1.wasm';
export const luaBinary = () => Buffer.from(text, 'base64');
`;

/** An esbuild plugin. The file is imported from its package, so the notices name that package. */
export const embedLua = {
  name: 'embed-lua',
  setup(builder) {
    builder.onLoad({ filter: /[\\/]src[\\/]env[\\/]lua-binary\.ts$/ }, () => ({
      contents: MODULE,
    }));
    builder.onLoad({ filter: /liblua5\.1\.wasm$/ }, ({ path }) => ({
      contents: readFileSync(path),
      loader: 'base64',
    }));
  },
};
