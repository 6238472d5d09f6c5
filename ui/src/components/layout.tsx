/** Building blocks of pages. */
import type { ReactNode } from 'react';
import { useRoute, withParams } from '../shell/route.ts';
import { SteadyTable } from './steady-table.tsx';

export type Tone = 'good' | 'warn' | 'bad' | 'info' | 'neutral';

interface Titled {
  readonly title: ReactNode;
  readonly subtitle?: ReactNode;
  readonly actions?: ReactNode;
  readonly children: ReactNode;
}

export function Page({ title, subtitle, actions, children }: Titled): ReactNode {
  return (
    <div className="page">
      <div className="page-head">
        <div>
          <h1>{title}</h1>
          {subtitle && <p className="muted">{subtitle}</p>}
        </div>
        <div className="actions">{actions}</div>
      </div>
      {children}
    </div>
  );
}

export function Card({ title, subtitle, actions, children }: Titled): ReactNode {
  return (
    <section className="card">
      <div className="card-head">
        <div>
          <h2>{title}</h2>
          {subtitle && <p className="muted small">{subtitle}</p>}
        </div>
        <div className="actions">{actions}</div>
      </div>
      {children}
    </section>
  );
}

/**
 * A table that scrolls sideways, or on a phone becomes a list if it has many columns or a cell of the class `wraps`. A
 * column name that begins with `>` is right-aligned, and one that begins with `_` has a hidden heading. With a column
 * `_Actions`, its rows do not move under the pointer.
 */
export function Table(props: {
  label: string;
  columns: readonly string[];
  children: ReactNode;
}): ReactNode {
  const head = (
    <tr>
      {props.columns.map((column) => (
        <th key={column} scope="col" className={column.startsWith('>') ? 'number' : undefined}>
          <span className={column.startsWith('_') ? 'visually-hidden' : undefined}>
            {column.replace(/^[>_]/, '')}
          </span>
        </th>
      ))}
    </tr>
  );
  const labels = props.columns.map((column, at): [string, string] => [
    `--column-${at + 1}`,
    JSON.stringify(column.replace(/^(>|_.*)/, '')),
  ]);
  return (
    <div
      className="table-scroll"
      role="group"
      aria-label={props.label}
      tabIndex={0}
      style={Object.fromEntries(labels)}
    >
      <SteadyTable head={head} isSteady={props.columns.includes('_Actions')}>
        {props.children}
      </SteadyTable>
    </div>
  );
}

export function Badge({
  tone = 'neutral',
  children,
}: {
  tone?: Tone;
  children: ReactNode;
}): ReactNode {
  return <span className={`badge ${tone}`}>{children}</span>;
}

export function Status({ tone, children }: { tone: Tone; children: ReactNode }): ReactNode {
  return <span className={`status ${tone}`}>{children}</span>;
}

export function Progress(props: {
  label: string;
  value: number;
  max: number;
  tone?: Tone;
}): ReactNode {
  const { label, value, max, tone = 'info' } = props;
  const percent = max > 0 ? Math.min(100, (100 * value) / max) : 0;
  return (
    <div
      className={`progress ${tone}`}
      role="progressbar"
      aria-label={label}
      aria-valuenow={Math.round(percent)}
    >
      <div style={{ width: `${percent}%` }} />
    </div>
  );
}

export function Stat(props: { label: string; value: ReactNode; note?: ReactNode }): ReactNode {
  return (
    <div className="stat">
      <dt>{props.label}</dt>
      <dd>
        <strong>{props.value}</strong>
        <span>{props.note}</span>
      </dd>
    </div>
  );
}

/** A list of labels and values. Entries without a value are left out. */
export function Facts({ of }: { of: Readonly<Record<string, ReactNode>> }): ReactNode {
  const known = Object.entries(of).filter(([, value]) => (value ?? '') !== '');
  return (
    <dl className="facts">
      {known.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Returns the value of a URL parameter if it is one of `choices`, and otherwise the first choice. */
export function useChoice<Choice extends string>(
  param: string,
  choices: readonly [Choice, ...Choice[]],
): Choice {
  const given = useRoute().params.get(param);
  return choices.find((one) => one === given) ?? choices[0];
}

/** Tabs that switch between the views of a page. They are links, so each view has its own URL. */
export function Tabs(props: {
  label: string;
  param: string;
  choices: readonly [string, ...string[]];
}): ReactNode {
  const { label, param, choices } = props;
  const current = useChoice(param, choices);
  return (
    <nav className="tabs" aria-label={label}>
      {choices.map((choice) => (
        <a
          key={choice}
          href={withParams({ [param]: choice })}
          aria-current={choice === current ? 'true' : undefined}
        >
          {choice.replace(/^./, (first) => first.toUpperCase())}
        </a>
      ))}
    </nav>
  );
}
