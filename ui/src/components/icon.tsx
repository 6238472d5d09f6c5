import type { ReactNode } from 'react';

const RING = 'M12 3a9 9 0 1 0 0 18a9 9 0 0 0 0-18z';
const SHEET = 'M6 3h8l5 5v13H6zM14 3v5h5';

const paths = {
  cluster: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01',
  buckets: 'M4 4h7v7H4zM15 4h5v7h-5zM4 15h4v5H4zM12 15h8v5h-8z',
  config: 'M4 7h9M17 7h3M15 4.500v5M4 17h3M11 17h9M9 14.500v5',
  data: 'M5 6c0-4 14-4 14 0s-14 4-14 0v12c0 4 14 4 14 0V6M5 12c0 4 14 4 14 0',
  functions: 'M8 7l-5 5l5 5M16 7l5 5l-5 5M13.500 5l-3 14',
  jobs: `${RING}M12 7.500V12l3 2`,
  activity: 'M3 13h4l3-8l4 14l3-6h4',
  backups: 'M3 5h18v4H3zM5 9v10h14V9M10 13h4',
  users: 'M12 4a4 4 0 1 0 0 8a4 4 0 0 0 0-8zM4.500 20c1-6 14-6 15 0',
  page: SHEET,
  folder: 'M3 6h6l2 2.500h10V19H3z',
  good: `${RING}M8.500 12.500l2.500 2.500l4.500-5.500`,
  warn: 'M12 4l9.500 16h-19zM12 10v4.500M12 17.300h.01',
  bad: `${RING}M12 7.500V13M12 16.300h.01`,
  info: `${RING}M12 11v5.500M12 7.700h.01`,
  check: 'M5 12.500l4.500 4.500L19 7.500',
  close: 'M6 6l12 12M18 6L6 18',
  plus: 'M12 5v14M5 12h14',
  more: 'M5 11.500v1M12 11.500v1M19 11.500v1',
  search: 'M10.500 4a6.500 6.500 0 1 0 0 13a6.500 6.500 0 0 0 0-13zM15.500 15.500L20 20',
  leader: 'M4 8l4.500 4L12 5.500l3.500 6.500L20 8l-1.500 10h-13z',
  lock: 'M6 11h12v9H6zM8.500 11V8a3.500 3.500 0 0 1 7 0v3',
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
  up: 'M6 14.500l6-6l6 6',
  down: 'M6 9.500l6 6l6-6',
  arrow: 'M4 12h15M14 7l5 5l-5 5',
  sidebar: 'M4 5h16v14H4zM9.500 5v14',
} as const;

export type IconName = keyof typeof paths;

/** An icon that is hidden from screen readers, because the text beside it or its button's label carries the meaning. */
export function Icon({ name }: { name: IconName }): ReactNode {
  return (
    <svg className={`icon icon-${name}`} viewBox="0 0 24 24" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}
