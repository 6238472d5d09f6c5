/** Implements `tonearm user` and `tonearm token`. */
import { adminRequest, type GrantLists, type UserRole } from '@tonearm/runtime/internal/contract';
import { CommandError } from '../command-error.ts';
import { type AdminCall, callAdmin } from '../connection/admin-client.ts';
import { type AdminTarget, findTarget, type TargetOptions } from '../connection/admin-target.ts';
import { type Console, notify, renderTable } from '../console.ts';
import { printable } from '../terminal/columns.ts';
import { readNewPassword } from '../terminal/read-password.ts';
import {
  findMisspeltGrant,
  type GivenGrants,
  grantWarnings,
  type Known,
  type Login,
} from './grant-warnings.ts';

export interface OutputOptions extends TargetOptions {
  readonly output: 'table' | 'json';
}

export interface GrantOptions extends OutputOptions {
  readonly read?: readonly string[];
  readonly write?: readonly string[];
  readonly execute?: readonly string[];
}

interface LoginOptions extends GrantOptions {
  readonly emptyGrants?: boolean;
}

export interface UserOptions extends LoginOptions {
  readonly removeGrants?: boolean;
  readonly role?: UserRole;
  readonly passwordFile?: string;
  readonly askPassword?: boolean;
  readonly fullname?: string;
  readonly email?: string;
}

export interface TokenOptions extends LoginOptions {
  readonly role?: UserRole;
  readonly expiresIn?: string;
}

const USAGE = 2;
const LISTS_MS = 3000;

const UNIT_SECONDS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400 };

export function listUsers(options: OutputOptions, console: Console): Promise<void> {
  return run(options, console, adminRequest('listUsers'), ({ users }) =>
    renderTable([
      ['NAME', 'ROLE', 'FULL NAME', 'EMAIL', ...grantsColumn(users, 'GRANTS')],
      ...users.map(({ username, role, refusal, fullname, email, builtIn, grants }) => [
        username,
        refusal === undefined ? role : 'none',
        builtIn ? '(built in)' : (fullname ?? ''),
        email ?? '',
        ...grantsColumn(users, grantsCell(grants)),
      ]),
    ]),
  );
}

export async function addUser(
  username: string,
  options: UserOptions,
  console: Console,
): Promise<void> {
  const { role, fullname, email } = options;
  const body = {
    username,
    password: await readNewPassword(options.passwordFile),
    role,
    fullname,
    email,
    grants: grantsOf(options),
  };
  await runForLogin(options, console, adminRequest('addUser', body), (user) => [
    `Added user ${user.username} with the role ${user.role}${describeGrants(user)}.`,
  ]);
}

export async function editUser(
  name: string,
  options: UserOptions,
  console: Console,
): Promise<void> {
  const { role, fullname, email, passwordFile, askPassword = false } = options;
  const password =
    askPassword || passwordFile !== undefined ? await readNewPassword(passwordFile) : undefined;
  const { removeGrants } = options;
  const body = { password, role, fullname, email, grants: grantsOf(options), removeGrants };
  if (Object.values(body).every((value) => value === undefined)) {
    const flags =
      '--role, --ask-password, --password-file, --fullname, --email, --read, --write, --execute, --empty-grants or --remove-grants';
    throw new CommandError(`nothing to change: pass ${flags}`, USAGE);
  }

  await runForLogin(options, console, adminRequest('editUser', name, body), (user) => [
    `Updated user ${user.username}, who has the role ${user.role}${describeGrants(user)}.`,
  ]);
}

export function removeUser(name: string, options: OutputOptions, console: Console): Promise<void> {
  return run(options, console, adminRequest('removeUser', name), () => [`Removed user ${name}.`]);
}

export function listTokens(options: OutputOptions, console: Console): Promise<void> {
  return run(options, console, adminRequest('listTokens'), ({ tokens }) =>
    renderTable([
      ['NAME', 'ROLE', 'CREATED BY', 'CREATED', 'EXPIRES', ...grantsColumn(tokens, 'GRANTS')],
      ...tokens.map(({ name, role, createdBy, createdAt, expiresAt, grants }) => [
        name,
        role,
        createdBy,
        createdAt,
        expiresAt ?? 'never',
        ...grantsColumn(tokens, grantsCell(grants)),
      ]),
    ]),
  );
}

/** Creates an API token and prints only the token, so that a script can capture it with `$(…)`. */
export function createToken(name: string, options: TokenOptions, console: Console): Promise<void> {
  const body = {
    name,
    role: options.role,
    expiresIn: secondsOf(options.expiresIn, '--expires-in'),
    grants: grantsOf(options),
  };
  const call = adminRequest('createToken', body);
  return runForLogin(options, console, call, ({ token }) => [token]);
}

export function revokeToken(name: string, options: OutputOptions, console: Console): Promise<void> {
  return run(options, console, adminRequest('revokeToken', name), () => [`Revoked token ${name}.`]);
}

function grantsOf({ read, write, execute, emptyGrants }: LoginOptions) {
  return (read ?? write ?? execute ?? emptyGrants) === undefined
    ? undefined
    : { read, write, execute };
}

/** A table has the column only if somebody has grants, so that it stays as scripts know it otherwise. */
function grantsColumn(logins: readonly Login[], cell: string): readonly string[] {
  return logins.some(({ grants }) => grants !== undefined) ? [cell] : [];
}

function grantsCell(grants: GrantLists | undefined): string {
  if (grants === undefined) return '(whole role)';
  const lists = Object.entries(grants).filter(([, names]) => names.length > 0);
  return lists.map(([kind, names]) => `${kind} ${names.join(',')}`).join('; ') || '(empty)';
}

function describeGrants({ grants }: Login): string {
  return grants === undefined ? '' : ` and these grants: ${grantsCell(grants)}`;
}

/** Like `run`, for a request that may set grants. */
async function runForLogin<T extends Login>(
  options: LoginOptions,
  console: Console,
  call: AdminCall<T>,
  render: (answer: T) => readonly string[],
): Promise<void> {
  const target = await findTarget(options, process.env);
  const known = await checkGrants(target, options);
  const login = await callAdmin(target, call);
  print(options, console, login, render);
  if (login.grants === undefined) return;
  for (const warning of grantWarnings(login, known ?? (await knownNames(target))))
    notify(`Warning: ${printable(warning)}`);
}

/** Throws if a grant is misspelt. It returns the names that the cluster has, unless no grant is given. */
export async function checkGrants(
  target: AdminTarget,
  given: GivenGrants,
): Promise<Known | undefined> {
  if ((given.read ?? given.write ?? given.execute) === undefined) return undefined;
  const known = await knownNames(target);
  const problem = findMisspeltGrant(given, known);
  if (problem !== undefined) throw new CommandError(printable(problem), USAGE);
  return known;
}

/** A list that cannot be read only means fewer checks, because logins must be manageable while storages are down. */
async function knownNames(target: AdminTarget): Promise<Known> {
  const signal = AbortSignal.timeout(LISTS_MS);
  const read = <T>(call: AdminCall<T>): Promise<T | undefined> =>
    callAdmin(target, { ...call, signal }).catch(() => undefined);
  const [overview, listed, execute] = await Promise.all([
    read(adminRequest('listSpaces')),
    read(adminRequest('listApplicationFunctions')),
    read(adminRequest('listExecuteGrants')),
  ]);
  return {
    spaces: overview?.missing.length === 0 ? overview.spaces.map(({ name }) => name) : undefined,
    functions: listed?.functions,
    executeGrants: execute?.names,
  };
}

export async function run<T>(
  options: OutputOptions,
  console: Console,
  call: AdminCall<T>,
  render: (answer: T) => readonly string[],
): Promise<void> {
  print(options, console, await callAdmin(await findTarget(options, process.env), call), render);
}

export function print<T>(
  options: OutputOptions,
  console: Console,
  answer: T,
  render: (answer: T) => readonly string[],
): void {
  const lines = options.output === 'json' ? [JSON.stringify(answer, undefined, 2)] : render(answer);
  for (const line of lines) console.line(line);
}

export function secondsOf(duration: string | undefined, flag: string): number | undefined {
  if (duration === undefined) return undefined;
  const [, count, unit = ''] = /^([1-9]\d*)([smhd])$/.exec(duration) ?? [];
  const seconds = UNIT_SECONDS[unit];
  if (seconds !== undefined) return Number(count) * seconds;
  throw new CommandError(
    `${flag} must be a duration such as 15m, 12h or 90d, not "${duration}"`,
    USAGE,
  );
}
