/** The frame around every page: navigation, the connection state and the account menu. */
import type { WebUiSettings } from '@tonearm/runtime/internal/contract';
import { type ReactNode, Suspense, useEffect, useRef } from 'react';
import { type Overview, type Session, useGet, useOverview } from '../api/queries.ts';
import { Icon } from '../components/icon.tsx';
import { Page } from '../components/layout.tsx';
import { Empty, ErrorBoundary, Loaded, Loading, Notice } from '../components/states.tsx';
import { dateTime } from '../format.ts';
import logo from '../logo.svg';
import { judgeHealth } from '../pages/cluster/health.ts';
import { AccountMenu } from './account-menu.tsx';
import { loginNotice } from './login-scope.ts';
import { type PageEntry, pagesOf } from './pages.tsx';
import { href, useRoute } from './route.ts';
import { storedValue } from './store.ts';
import { notify } from './toasts.tsx';

const collapsed = storedValue('localStorage', 'collapsed', false);

export function Shell({ session }: { session: Session }): ReactNode {
  const settings = useGet<WebUiSettings>('ui/settings');
  useEffect(() => {
    if (loginNotice.get() !== '') notify(loginNotice.get(), 'warn');
    loginNotice.set('');
  }, []);
  return <Loaded query={settings}>{(data) => <Frame session={session} settings={data} />}</Loaded>;
}

function Frame({ session, settings }: { session: Session; settings: WebUiSettings }): ReactNode {
  const overview = useOverview(true);
  const { page: wanted } = useRoute();
  const pages = pagesOf(settings);
  const page = wanted === '' ? pages[0] : pages.find(({ name }) => name === wanted);
  const main = useRef<HTMLElement>(null);
  const title = [page?.title ?? 'Not found', settings.name, settings.instance, 'Tonearm'];
  useEffect(() => {
    document.title = title.filter(Boolean).join(' · ');
  });
  useEffect(() => {
    scrollTo(0, 0);
  }, [wanted]);
  return (
    <div className="shell" data-collapsed={collapsed.use()}>
      <button type="button" className="skip button" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <header className="sidebar">
        <Brand settings={settings} />
        <nav aria-label="Pages">
          {pages.map((entry) => (
            <a
              key={entry.name}
              href={href(entry.name)}
              title={entry.title}
              aria-current={entry === page ? 'page' : undefined}
            >
              <Icon name={entry.icon} />
              <span className="label">{entry.title}</span>
              {entry.name === 'cluster' && overview.data && <IssueCount overview={overview.data} />}
            </a>
          ))}
        </nav>
        <div className="sidebar-foot">
          <AccountMenu session={session} />
          <button
            type="button"
            className="icon-button collapse"
            aria-label="Collapse the menu"
            aria-pressed={collapsed.get()}
            onClick={() => collapsed.set(!collapsed.get())}
          >
            <Icon name="sidebar" />
          </button>
        </div>
      </header>
      <main ref={main} tabIndex={-1}>
        {overview.isRefetchError && (
          <div className="offline">
            <Notice tone="warn" title="Connection lost">
              {overview.error.message} This is the state of {dateTime(overview.dataUpdatedAt)}.
              Retrying…
            </Notice>
          </div>
        )}
        <Loaded query={overview}>{(data) => <Content page={page} overview={data} />}</Loaded>
      </main>
    </div>
  );
}

function Brand({ settings }: { settings: WebUiSettings }): ReactNode {
  return (
    <div className="brand">
      <img src={logo} alt="" width="30" height="30" />
      <div className="label">
        <strong>{settings.name || 'Tonearm'}</strong>
        {settings.instance && <span title={settings.instance}>via {settings.instance}</span>}
      </div>
    </div>
  );
}

function IssueCount({ overview }: { overview: Overview }): ReactNode {
  const { length } = overview.issues ?? [];
  if (length === 0) return null;
  return (
    <span className={`count ${judgeHealth(overview).tone}`}>
      {length}
      <span className="visually-hidden"> issues</span>
    </span>
  );
}

function Content({
  page,
  overview,
}: {
  page: PageEntry | undefined;
  overview: Overview;
}): ReactNode {
  if (page === undefined) {
    return (
      <Page title="Not found">
        <Empty icon="page" title="There is no such page">
          It may be hidden on this instance. <a href={href('')}>Go to the first page</a>
        </Empty>
      </Page>
    );
  }
  if (!overview.isConfigured && !page.worksUnconfigured) {
    return (
      <Page title={page.title}>
        <Empty icon={page.icon} title="This instance has not joined a cluster yet">
          <a href={href('cluster')}>Set up the cluster</a> first.
        </Empty>
      </Page>
    );
  }
  return (
    <ErrorBoundary key={page.name}>
      <Suspense fallback={<Loading />}>{page.render(overview)}</Suspense>
    </ErrorBoundary>
  );
}
