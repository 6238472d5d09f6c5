/** `tonearm db-user`. */
import { type DatabaseUser, databaseUserSchema } from '@tonearm/runtime/contract';
import { z } from 'zod';
import { CommandError } from '../command-error.ts';
import { type Console, renderTable } from '../console.ts';
import { readPassword } from './read-password.ts';
import { type OutputOptions, pathOf, run, secondsOf } from './users.ts';

export interface GrantOptions extends OutputOptions {
  readonly read?: readonly string[];
  readonly write?: readonly string[];
  readonly execute?: readonly string[];
}

export interface PasswordOptions extends OutputOptions {
  readonly passwordFile?: string;
  readonly grace?: string;
}

const USAGE = 2;
const USERS = '/admin/database-users';
const answer = databaseUserSchema;

export function listDatabaseUsers(options: OutputOptions, console: Console): Promise<void> {
  const list = z.object({ users: z.array(answer) });
  return run(options, console, { method: 'GET', path: USERS, answer: list }, ({ users }) =>
    table(users),
  );
}

export async function addDatabaseUser(
  name: string,
  options: GrantOptions & PasswordOptions,
  console: Console,
): Promise<void> {
  const { read, write, execute, passwordFile } = options;
  const password = await readPassword(passwordFile);
  const body = { name, password, grants: { read, write, execute } };
  await run(options, console, { method: 'POST', path: USERS, body, answer }, (user) =>
    table([user]),
  );
}

export async function changeGrants(
  change: 'grant' | 'revoke',
  name: string,
  options: GrantOptions,
  console: Console,
): Promise<void> {
  const { read, write, execute } = options;
  if ((read ?? write ?? execute) === undefined)
    throw new CommandError(`nothing to ${change}: pass --read, --write or --execute`, USAGE);
  const body = { [change]: { read, write, execute } };
  const call = { method: 'PATCH', path: pathOf(USERS, name), body, answer } as const;
  await run(options, console, call, (user) => table([user]));
}

export async function changePassword(
  name: string,
  options: PasswordOptions,
  console: Console,
): Promise<void> {
  const graceSeconds = secondsOf(options.grace, '--grace') ?? 0;
  const body = { password: await readPassword(options.passwordFile), graceSeconds };
  const call = { method: 'PATCH', path: pathOf(USERS, name), body, answer } as const;
  await run(options, console, call, ({ previousPasswordUntil: until }) => [
    `Changed the password of ${name}.${until === null ? '' : ` The old one works until ${until}.`}`,
  ]);
}

export function removeDatabaseUser(
  name: string,
  options: OutputOptions,
  console: Console,
): Promise<void> {
  return run(options, console, { method: 'DELETE', path: pathOf(USERS, name), answer }, () => [
    `Removed database user ${name}.`,
  ]);
}

function table(users: readonly DatabaseUser[]): readonly string[] {
  return renderTable([
    ['NAME', 'SOURCE', 'READ', 'WRITE', 'EXECUTE'],
    ...users.map(({ name, source, grants: { read, write, execute } }) => [
      name,
      source,
      ...[read, write, execute].map((names) => names.join(',') || '-'),
    ]),
  ]);
}
