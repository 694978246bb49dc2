/**
 * A Fastify server that keeps users in an embedded database. User names and email addresses are unique. See README.md.
 */

import Fastify from 'fastify';
import { hasCode, open } from 'nokv';

const db = await open(process.env.DATA_DIR ?? './data', {
  keyEncoding: 'utf8',
  valueEncoding: 'json',
  // During a restart, the previous process may still be finishing its requests.
  lockTimeoutMs: 30_000,
});
const users = db.collection('users');
const namesByEmail = db.collection('emails');

const app = Fastify();
// Fastify runs this hook after the last response.
app.addHook('onClose', () => db.close());

const newUser = {
  type: 'object',
  required: ['name', 'email'],
  properties: {
    name: { type: 'string', pattern: '^[a-z0-9]{1,64}$' },
    email: { type: 'string', format: 'email', maxLength: 254 },
  },
};

app.post('/users', { schema: { body: newUser } }, async (request, reply) => {
  const { name, email } = request.body;
  try {
    // The batch writes both rows or neither.
    await db.batch([
      { type: 'put', in: users, key: name, value: { name, email }, ifAbsent: true },
      { type: 'put', in: namesByEmail, key: email, value: name, ifAbsent: true },
    ]);
  } catch (error) {
    if (!hasCode(error, 'NOKV_CONFLICT')) throw error;
    const field = error.collection === users.name ? 'name' : 'email';
    return reply.code(409).send({ field, message: `${error.userKey} is taken` });
  }
  return reply.code(201).send({ name, email });
});

app.get('/users/:name', async (request, reply) => {
  const user = await users.get(request.params.name);
  return user ?? reply.code(404).send({ message: 'There is no such user' });
});

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => app.close());

const address = await app.listen({ host: '127.0.0.1', port: Number(process.env.PORT ?? 3000) });
console.log(`Listening on ${address}`);
