import {
  Menu,
  MenuButton,
  MenuItem,
  MenuItemRadio,
  MenuProvider,
  MenuSeparator,
} from '@ariakit/react';
import type { ReactNode } from 'react';
import { request } from '../api/client.ts';
import type { Session } from '../api/queries.ts';
import { ask, inform } from '../components/ask.tsx';
import { Field } from '../components/fields.tsx';
import { Icon } from '../components/icon.tsx';
import { plural } from '../format.ts';
import { drafts } from '../pages/config/drafts.ts';
import { describeGrants } from '../pages/users/grants.tsx';
import { changeLogin } from './login-scope.ts';
import { href, navigate } from './route.ts';
import { theme, themes } from './theme.ts';
import { perform } from './toasts.tsx';

async function logOut({ via }: Session): Promise<void> {
  await request('POST', via === 'sso' ? '_tonearm/sso/logout' : 'auth/logout', {});
  changeLogin();
}

function askToLogOut(session: Session): void {
  const { length } = drafts.get();
  if (length === 0) perform(() => logOut(session));
  else
    ask({
      title: 'Log out?',
      action: 'Discard and log out',
      isDangerous: true,
      onSubmit: () => logOut(session),
      children: <p>This discards your unapplied edits of {plural(length, 'config file')}.</p>,
    });
}

function askForPassword(): void {
  ask({
    title: 'Change your password',
    action: 'Change password',
    done: 'Your password was changed',
    onSubmit: ({ text }) =>
      request('POST', 'auth/password', {
        currentPassword: text('current'),
        password: text('password'),
      }),
    children: (
      <>
        <Field
          label="Current password"
          name="current"
          type="password"
          autoComplete="current-password"
          required
        />
        <Field
          label="New password"
          name="password"
          type="password"
          autoComplete="new-password"
          required
        />
      </>
    ),
  });
}

function showGrants({ grants }: Session): void {
  inform(
    'Your grants',
    <>
      <p>
        Grants narrow your role to these spaces and functions. You can watch the cluster, but not
        change its config, schema or topology.
      </p>
      <p>{describeGrants(grants)}</p>
    </>,
  );
}

function describeRole({ role, grants }: Session): ReactNode {
  if (grants !== undefined) return `${role ?? ''} · with grants`;
  return role === 'viewer' ? 'viewer · read-only' : role;
}

export function AccountMenu({ session }: { session: Session }): ReactNode {
  const chosen = theme.use();
  const name = session.fullname ?? session.name;
  const isAnonymous = session.via === 'anonymous';
  return (
    <MenuProvider placement="top-start">
      <MenuButton className="account">
        <span className="visually-hidden">Account: </span>
        <span className="avatar" aria-hidden="true">
          {Array.from(name)[0]}
        </span>
        <span className="label">
          <strong>{name}</strong>
          <span>{describeRole(session)}</span>
        </span>
      </MenuButton>
      <Menu className="menu" gutter={6} portal unmountOnHide>
        {themes.map((one) => (
          <MenuItemRadio
            key={one}
            name="theme"
            value={one}
            checked={one === chosen}
            onChange={() => theme.set(one)}
          >
            <span className="capitalize">{one}</span> theme
            {one === chosen && <Icon name="check" />}
          </MenuItemRadio>
        ))}
        <MenuSeparator />
        {session.grants && <MenuItem onClick={() => showGrants(session)}>Your grants…</MenuItem>}
        {!isAnonymous &&
          session.via !== 'sso' &&
          session.name !== 'admin' &&
          session.backend.editUser && (
            <MenuItem onClick={askForPassword}>Change password…</MenuItem>
          )}
        <MenuItem onClick={() => (isAnonymous ? navigate(href('login')) : askToLogOut(session))}>
          {isAnonymous ? 'Log in' : 'Log out'}
        </MenuItem>
      </Menu>
    </MenuProvider>
  );
}
