import type { ReactNode } from 'react';
import { request } from '../../api/client.ts';
import { type Overview, useSession } from '../../api/queries.ts';
import { ask } from '../../components/ask.tsx';
import { Page, Tabs, useChoice } from '../../components/layout.tsx';
import { Empty, Notice } from '../../components/states.tsx';
import { DatabaseUsers } from './database-users.tsx';
import { Tokens } from './tokens.tsx';
import { Users } from './users.tsx';

const TABS = ['users', 'tokens', 'database users'] as const;

function askToSwitch(enabled: boolean): void {
  ask({
    title: enabled ? 'Require a login?' : 'Turn authentication off?',
    action: enabled ? 'Require a login' : 'Turn off',
    isDangerous: !enabled,
    onSubmit: () => request('PATCH', 'auth/settings', { enabled }),
    children: (
      <p>
        {enabled
          ? 'Requests without credentials are then rejected.'
          : 'Anyone who can reach an HTTP port can then read and change the cluster.'}
      </p>
    ),
  });
}

export function UsersPage({ overview }: { overview: Overview }): ReactNode {
  const { data: session } = useSession();
  const tab = useChoice('tab', TABS);
  if (session?.role !== 'admin') {
    return (
      <Page title="Users">
        <Empty icon="lock" title="Only admins can see users and tokens" />
      </Page>
    );
  }
  const toggle = (
    <button type="button" className="button" onClick={() => askToSwitch(!session.authEnabled)}>
      {session.authEnabled ? 'Turn authentication off…' : 'Require a login…'}
    </button>
  );
  return (
    <Page title="Users" actions={toggle}>
      {!session.authEnabled && (
        <Notice tone="warn">
          Authentication is off: anyone who can reach an HTTP port can change the cluster.
        </Notice>
      )}
      <Tabs label="Views" param="tab" choices={TABS} />
      {tab === 'users' && <Users session={session} />}
      {tab === 'tokens' && <Tokens />}
      {tab === 'database users' && <DatabaseUsers overview={overview} />}
    </Page>
  );
}
