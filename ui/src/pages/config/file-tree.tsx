import type { ReactNode } from 'react';
import { Icon } from '../../components/icon.tsx';
import { Badge } from '../../components/layout.tsx';
import { withParams } from '../../shell/route.ts';
import type { Entry } from './files.ts';

interface Props {
  readonly entries: readonly Entry[];
  readonly current: string | undefined;
  readonly depth?: number;
}

export function FileTree({ entries, current, depth = 0 }: Props): ReactNode {
  const nameOf = ({ path }: Entry): string => path.split('/')[depth] ?? '';
  const nested = entries.filter(({ path }) => path.split('/').length > depth + 1);
  return (
    <ul>
      {[...new Set(nested.map(nameOf))].map((folder) => (
        <li key={`${folder}/`}>
          <span className="folder">
            <Icon name="folder" />
            <span className="name">{folder}</span>
          </span>
          <FileTree
            entries={nested.filter((entry) => nameOf(entry) === folder)}
            current={current}
            depth={depth + 1}
          />
        </li>
      ))}
      {entries
        .filter((entry) => !nested.includes(entry))
        .map((entry) => (
          <li key={entry.path}>
            <a
              href={withParams({ file: entry.path })}
              aria-current={entry.path === current ? 'true' : undefined}
            >
              <Icon name={entry.managedBy === null ? 'page' : 'lock'} />
              <span className="name">{nameOf(entry)}</span>
              {entry.change && (
                <Badge tone={entry.change === 'conflict' ? 'bad' : 'warn'}>{entry.change}</Badge>
              )}
            </a>
          </li>
        ))}
    </ul>
  );
}
