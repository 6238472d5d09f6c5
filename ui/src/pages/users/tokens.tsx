import type { CreatedToken, Token } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { request } from '../../api/client.ts';
import { useGet } from '../../api/queries.ts';
import { ask, inform } from '../../components/ask.tsx';
import { Copyable } from '../../components/copyable.tsx';
import { Field, Select } from '../../components/fields.tsx';
import { Badge, Card, Table } from '../../components/layout.tsx';
import { Empty, Loaded } from '../../components/states.tsx';
import { dateTime, plural } from '../../format.ts';
import { describeGrants, grantsOf, OptionalGrants } from './grants.tsx';
import { RoleSelect } from './role-select.tsx';

export function isExpired({ expiresAt }: Pick<Token, 'expiresAt'>): boolean {
  return expiresAt !== null && Date.parse(expiresAt) <= Date.now();
}

export function revokeToken(name: string): Promise<unknown> {
  return request('DELETE', `auth/tokens/${encodeURIComponent(name)}`);
}

function askToCreate(): void {
  ask({
    title: 'Create an API token',
    action: 'Create token',
    onSubmit: async (values) => {
      const { text, number, has } = values;
      const grants = has('hasGrants') ? grantsOf(values) : undefined;
      const body = { name: text('name'), role: text('role'), expiresIn: number('expires'), grants };
      const { name, token } = await request<CreatedToken>('POST', 'auth/tokens', body);
      inform(
        `Token ${name}`,
        <>
          <p>Copy it now: it is not shown again. Send it in the header Authorization: Bearer.</p>
          <Copyable text={token} />
        </>,
      );
    },
    children: (
      <>
        <Field label="Name" name="name" required />
        <RoleSelect />
        <OptionalGrants />
        <Select label="Expires" name="expires">
          {[30, 1, 7, 90, 365].map((days) => (
            <option key={days} value={days * 86_400}>
              After {plural(days, 'day')}
            </option>
          ))}
          <option value="">Never</option>
        </Select>
      </>
    ),
  });
}

function askToRevoke(name: string): void {
  ask({
    title: `Revoke ${name}?`,
    action: 'Revoke',
    isDangerous: true,
    done: `${name} was revoked`,
    onSubmit: () => revokeToken(name),
    children: <p>Programs that use this token lose their access immediately.</p>,
  });
}

export function Tokens(): ReactNode {
  const query = useGet<{ tokens: Token[] }>('auth/tokens');
  const create = (
    <button type="button" className="button primary" onClick={askToCreate}>
      Create token
    </button>
  );
  return (
    <Card title="API tokens" subtitle="For scripts and CI." actions={create}>
      <Loaded query={query}>
        {({ tokens }) =>
          tokens.length === 0 ? (
            <Empty icon="lock" title="There are no tokens" />
          ) : (
            <Table
              label="API tokens"
              columns={['Name', 'Role', 'Grants', 'Created', 'Expires', '_Actions']}
            >
              {tokens.map(({ name, role, createdAt, createdBy, expiresAt, grants }) => (
                <tr key={name}>
                  <th scope="row">
                    {name} {isExpired({ expiresAt }) && <Badge tone="warn">expired</Badge>}
                  </th>
                  <td>{role}</td>
                  <td className="wraps">{describeGrants(grants)}</td>
                  <td>
                    {dateTime(createdAt)} by {createdBy}
                  </td>
                  <td>{expiresAt === null ? 'Never' : dateTime(expiresAt)}</td>
                  <td className="number">
                    <button
                      type="button"
                      className="button small dangerous"
                      aria-label={`Revoke ${name}`}
                      onClick={() => askToRevoke(name)}
                    >
                      Revoke…
                    </button>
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
