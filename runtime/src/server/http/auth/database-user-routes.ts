/** Database users, under `/admin/database-users`. */
import type { FastifyInstance } from 'fastify';
import type { DatabaseUserService } from '../../../auth/database-user-service.ts';
import { callerOf, needs } from '../../../auth/route-rights.ts';
import {
  databaseUserChangesSchema,
  newDatabaseUserSchema,
} from '../../../contract/database-users.ts';
import { parseBody } from '../parse-body.ts';

interface Named {
  readonly Params: { readonly name: string };
}

export function addDatabaseUserRoutes(app: FastifyInstance, users: DatabaseUserService): void {
  const admin = needs('admin');
  app.get('/admin/database-users', admin, async (request) => ({
    users: users.list(callerOf(request)),
  }));
  app.post('/admin/database-users', admin, async (request, reply) => {
    const user = await users.add(callerOf(request), parseBody(newDatabaseUserSchema, request.body));
    return reply.code(201).send(user);
  });
  app.get<Named>('/admin/database-users/:name', admin, async (request) =>
    users.get(callerOf(request), request.params.name),
  );
  app.patch<Named>('/admin/database-users/:name', admin, async (request) => {
    const changes = parseBody(databaseUserChangesSchema, request.body);
    return users.edit(callerOf(request), request.params.name, changes);
  });
  app.delete<Named>('/admin/database-users/:name', admin, async (request) =>
    users.remove(callerOf(request), request.params.name),
  );
}
