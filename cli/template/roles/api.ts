import { ClusterError, defineRole } from '@tonearm/runtime/role';
import { z } from 'zod';
import { notes } from '../schema.ts';

const NAME = 'app.roles.api';
const configSchema = z.strictObject({ who: z.string().min(1).default('world') }).prefault({});
const noteSchema = z.strictObject({ id: z.string().min(1).max(100), text: z.string() });

/** The HTTP API. It routes each request to the replica set that stores the row. */
export const api = defineRole({
  name: NAME,
  dependencies: ['crud-router'],
  config: configSchema,

  init(context) {
    const rows = context.crud.space(notes);
    context.http.register(async (app) => {
      app.get('/hello', async () => {
        const { who } = configSchema.parse(context.config.get(NAME));
        return `Hello ${who}!`;
      });

      app.post('/notes', async (request, reply) => {
        const { data, error } = noteSchema.safeParse(request.body);
        if (error) throw new ClusterError('REQUEST_INVALID', { message: z.prettifyError(error) });
        await rows.insert(data);
        return reply.code(201).send(data);
      });

      app.get<{ Params: { id: string } }>('/notes/:id', async ({ params }) => {
        const note = await rows.get(params.id, { fields: ['id', 'text'] });
        if (note) return note;
        throw new ClusterError('NOT_FOUND', { message: `There is no note "${params.id}".` });
      });
    });
  },
});
