/**
 * Lists the pages of the Web UI. The code of each page except the first is downloaded only when that page is opened.
 */
import type { BuiltInPage, WebUiSettings } from '@tonearm/runtime/internal/contract';
import { type ComponentType, lazy, type ReactNode } from 'react';
import type { Overview } from '../api/queries.ts';
import type { IconName } from '../components/icon.tsx';
import { ApplicationPage } from '../pages/application-page.tsx';
import { ClusterPage } from '../pages/cluster/cluster-page.tsx';

type View = ComponentType<{ readonly overview: Overview }>;

export interface PageEntry {
  readonly name: string;
  readonly title: string;
  readonly icon: IconName;
  /** Whether the page has something to show on an instance that has not joined a cluster. */
  readonly worksUnconfigured: boolean;
  readonly render: (overview: Overview) => ReactNode;
}

const loaded = (load: () => Promise<View>): View => lazy(async () => ({ default: await load() }));

const builtIn: Readonly<Record<BuiltInPage, readonly [title: string, view: View]>> = {
  cluster: ['Cluster', ClusterPage],
  buckets: [
    'Buckets',
    loaded(async () => (await import('../pages/buckets/buckets-page.tsx')).BucketsPage),
  ],
  config: [
    'Config',
    loaded(async () => (await import('../pages/config/config-page.tsx')).ConfigPage),
  ],
  data: ['Data', loaded(async () => (await import('../pages/data/data-page.tsx')).DataPage)],
  functions: [
    'Functions',
    loaded(async () => (await import('../pages/functions/functions-page.tsx')).FunctionsPage),
  ],
  jobs: ['Jobs', loaded(async () => (await import('../pages/jobs/jobs-page.tsx')).JobsPage)],
  activity: [
    'Activity',
    loaded(async () => (await import('../pages/activity/activity-page.tsx')).ActivityPage),
  ],
  backups: [
    'Backups',
    loaded(async () => (await import('../pages/backups/backups-page.tsx')).BackupsPage),
  ],
  users: ['Users', loaded(async () => (await import('../pages/users/users-page.tsx')).UsersPage)],
};

export function pagesOf({ pages, hiddenPages }: WebUiSettings): readonly PageEntry[] {
  const kept = Object.entries(builtIn).filter(
    ([name]) => !pages.some((page) => page.name === name),
  );
  const all: PageEntry[] = [
    ...kept.map(([name, [title, Page]]) => ({
      name,
      title,
      icon: name as BuiltInPage,
      worksUnconfigured: name === 'cluster',
      render: (overview: Overview) => <Page overview={overview} />,
    })),
    ...pages.map((page) => ({
      ...page,
      icon: 'page' as const,
      worksUnconfigured: true,
      render: () => <ApplicationPage {...page} />,
    })),
  ];
  return all.filter(({ name }) => !hiddenPages.includes(name));
}
