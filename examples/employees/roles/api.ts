/** The HTTP API of the tutorial: add an employee, find one, list those who earn at least so much. */
import { ClusterError, defineRole, type RoleContext } from '@tonearm/runtime/role';
import { z } from 'zod';
import { employeeSchema } from './employee.ts';
import { employees } from './employee-space.ts';
import { STORAGE, storageConfigSchema } from './storage.ts';

const salarySchema = z.coerce.number().int().min(0).default(0);
/** Without the bucket, which is nobody's business. */
const fields = employeeSchema.keyof().options;
/** A replica set has another leader by then. */
const timeoutMs = 5000;

export const api = defineRole({
  name: 'app.roles.api',
  dependencies: ['crud-router'],

  init(context) {
    const staff = context.crud.space(employees);
    context.http.register(async (app) => {
      app.post('/employee', async (request, reply) => {
        const employee = parse(employeeSchema, request.body, 'body');
        checkSalary(context, employee.salary);
        await staff.insert(employee, { timeoutMs, fields: [] });
        reply.statusCode = 201;
        return employee;
      });

      app.get<{ Params: { employee_id: string } }>('/employee/:employee_id', async (request) => {
        const id = request.params.employee_id;
        const employee = await staff.get(id, { timeoutMs, fields });
        if (employee === undefined)
          throw new ClusterError('NOT_FOUND', { message: `There is no employee "${id}".` });
        return employee;
      });

      app.get<{ Querystring: { salary?: string } }>('/employees', async (request) => {
        const salary = parse(salarySchema, request.query.salary, 'salary');
        return staff.select([['>=', 'salary', salary]], { timeoutMs, fields, fullscan: true });
      });
    });
  },
});

function checkSalary({ config }: RoleContext, salary: number): void {
  const { maxSalary } = storageConfigSchema.parse(config.get(STORAGE));
  if (salary <= maxSalary) return;
  throw new ClusterError('REQUEST_INVALID', {
    field: 'salary',
    message: `salary: must be at most ${maxSalary}, not ${salary}`,
  });
}

/** Bad input is answered 400 and names the field. */
function parse<T>(schema: z.ZodType<T>, input: unknown, name: string): T {
  const parsed = schema.safeParse(input);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  const unknown = issue?.code === 'unrecognized_keys' ? issue.keys[0] : undefined;
  const field =
    [...(issue?.path ?? []), ...(unknown === undefined ? [] : [unknown])].join('.') || name;
  throw new ClusterError('REQUEST_INVALID', {
    field,
    message: `${field}: ${issue?.message ?? 'is not valid'}`,
  });
}
