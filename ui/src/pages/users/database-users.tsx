/** The users that applications connect as, and their grants. */

import type { DatabaseUser } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { request } from '../../api/client.ts';
import { type Overview, useGet, useOperator } from '../../api/queries.ts';
import { ActionMenu } from '../../components/action-menu.tsx';
import { ask, inform } from '../../components/ask.tsx';
import { Copyable } from '../../components/copyable.tsx';
import { Field, type FormValues, NumberField } from '../../components/fields.tsx';
import { Badge, Card, Table } from '../../components/layout.tsx';
import { Empty, Loaded } from '../../components/states.tsx';
import { dateTime, NONE } from '../../format.ts';
import { editCluster } from '../../kubectl.ts';
import { editGrants } from './edit-grants.ts';
import { GRANTS, GrantFields, grantsOf } from './grants.tsx';

const pathOf = (name: string): string => `database-users/${encodeURIComponent(name)}`;

async function saveGrants({ name, grants }: DatabaseUser, values: FormValues): Promise<unknown> {
  const present = await request<DatabaseUser>('GET', pathOf(name));
  return request('PATCH', pathOf(name), {
    grants: editGrants(grants, grantsOf(values), present.grants),
  });
}

function askToSave(user?: DatabaseUser): void {
  ask({
    title: user ? `Grants of ${user.name}` : 'Add a database user',
    action: 'Save',
    done: 'The database user was saved',
    onSubmit: (values) =>
      user
        ? saveGrants(user, values)
        : request('POST', 'database-users', {
            name: values.text('name'),
            password: values.text('password'),
            grants: grantsOf(values),
          }),
    children: (
      <>
        {!user && (
          <div className="two-columns">
            <Field label="Name" name="name" required />
            <Field
              label="Password"
              name="password"
              type="password"
              autoComplete="new-password"
              required
            />
          </div>
        )}
        <GrantFields initial={user?.grants} />
      </>
    ),
  });
}

function askForPassword(name: string): void {
  ask({
    title: `Change the password of ${name}`,
    action: 'Change password',
    done: 'The password was changed',
    onSubmit: ({ text, number }) =>
      request('PATCH', pathOf(name), {
        password: text('password'),
        graceSeconds: 60 * (number('grace') ?? 0),
      }),
    children: (
      <>
        <Field
          label="New password"
          name="password"
          type="password"
          autoComplete="new-password"
          required
        />
        <NumberField
          label="Grace period (minutes)"
          name="grace"
          step={1}
          defaultValue={0}
          hint="The previous password works for this long."
        />
      </>
    ),
  });
}

function askToRemove(name: string): void {
  ask({
    title: `Remove ${name}?`,
    action: 'Remove',
    isDangerous: true,
    done: `${name} was removed`,
    onSubmit: () => request('DELETE', pathOf(name)),
    children: <p>Programs that connect as this user lose their access.</p>,
  });
}

export function DatabaseUsers({ overview }: { overview: Overview }): ReactNode {
  const query = useGet<{ users: DatabaseUser[] }>('database-users');
  const command = <Copyable text={editCluster(useOperator(overview))} />;
  const actionsOf = (user: DatabaseUser): Parameters<typeof ActionMenu>[0]['actions'] =>
    user.source === 'manifest'
      ? [{ label: 'Change…', run: () => inform('Change it in spec.users of the Cluster', command) }]
      : [
          { label: 'Edit grants…', run: () => askToSave(user) },
          { label: 'Change password…', run: () => askForPassword(user.name) },
          { label: 'Remove…', isDangerous: true, run: () => askToRemove(user.name) },
        ];
  const add = (
    <button type="button" className="button primary" onClick={() => askToSave()}>
      Add database user
    </button>
  );
  return (
    <Card
      title="Database users"
      subtitle="Applications connect as these, over the binary protocol and /crud."
      actions={add}
    >
      <Loaded query={query}>
        {({ users }) =>
          users.length === 0 ? (
            <Empty icon="data" title="There are no database users" />
          ) : (
            <Table
              label="Database users"
              columns={['Name', 'Read', 'Write', 'Execute', '_Actions']}
            >
              {users.map((user) => (
                <tr key={user.name}>
                  <th scope="row">
                    {user.name} {user.source === 'manifest' && <Badge>from the manifest</Badge>}
                    {user.previousPasswordUntil !== null && (
                      <small>previous password until {dateTime(user.previousPasswordUntil)}</small>
                    )}
                  </th>
                  {GRANTS.map(([name]) => (
                    <td key={name} className="wraps">
                      {user.grants[name].join(', ') || NONE}
                    </td>
                  ))}
                  <td className="number">
                    <ActionMenu label={`Actions for ${user.name}`} actions={actionsOf(user)} />
                  </td>
                </tr>
              ))}
            </Table>
          )
        }
      </Loaded>
    </Card>
  );
}
