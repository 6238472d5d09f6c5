/** Shows a custom Web UI page that the application supplies as a JavaScript module with a `mount` function. */
import { useQuery } from '@tanstack/react-query';
import { type ReactNode, useEffect, useRef, useState } from 'react';
import { ADMIN_URL, pageRequest, rawGraphql } from '../api/client.ts';
import { useSession } from '../api/queries.ts';
import { Page } from '../components/layout.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { messageOf } from '../format.ts';
import { notify } from '../shell/toasts.tsx';

type Mount = (element: HTMLElement, api: object) => unknown;

async function load(name: string): Promise<{ mount: Mount }> {
  const { mount } = (await import(/* @vite-ignore */ `${ADMIN_URL}ui/pages/${name}`)) as {
    mount?: Mount;
  };
  if (mount === undefined) throw new Error(`The module of page "${name}" does not export mount().`);
  return { mount };
}

export function ApplicationPage({ name, title }: { name: string; title: string }): ReactNode {
  const module = useQuery({ queryKey: ['page', name], queryFn: () => load(name) });
  return (
    <Page title={title}>
      <Loaded query={module}>{({ mount }) => <Mounted mount={mount} />}</Loaded>
    </Page>
  );
}

function Mounted({ mount }: { mount: Mount }): ReactNode {
  const host = useRef<HTMLDivElement>(null);
  const { name, role } = useSession().data ?? {};
  const [failure, setFailure] = useState('');
  useEffect(() => {
    const element = document.createElement('div');
    host.current?.append(element);
    const left = new AbortController();
    const api = {
      request: pageRequest,
      graphql: rawGraphql,
      notify,
      user: { name, role },
      signal: left.signal,
    };
    Promise.resolve(mount(element, api)).catch((error: unknown) => setFailure(messageOf(error)));
    return () => {
      left.abort();
      element.remove();
    };
  }, [mount, name, role]);
  return (
    <>
      {failure && (
        <Notice tone="bad" title="This page has failed">
          {failure}
        </Notice>
      )}
      <div ref={host} data-repeats />
    </>
  );
}
