import type { ReactNode } from 'react';
import { Page, Tabs, useChoice } from '../../components/layout.tsx';
import { Jobs } from './jobs.tsx';
import { Streams } from './streams.tsx';

const VIEWS = ['jobs', 'streams'] as const;

export function JobsPage(): ReactNode {
  const view = useChoice('view', VIEWS);
  return (
    <Page title="Jobs and streams">
      <Tabs label="Kind of work" param="view" choices={VIEWS} />
      {view === 'jobs' ? <Jobs /> : <Streams />}
    </Page>
  );
}
