/** The form that filters events by person, space, function and text. */
import type { FunctionList } from '@tonearm/runtime/internal';
import type { SpacesOverview } from '@tonearm/runtime/internal/contract';
import { type ReactNode, useEffect, useRef } from 'react';
import { useGet } from '../../api/queries.ts';
import { Field, formValues } from '../../components/fields.tsx';
import { SuggestingField } from '../../components/suggesting-field.tsx';
import { href, setParams, useRoute } from '../../shell/route.ts';

const TYPED = ['actor', 'space', 'function', 'search'];
/** These are parameters of both the page and `GET /admin/events`. */
const FILTERS = ['kind', 'instance', ...TYPED];

export function useEventFilters(): Readonly<Record<string, string>> {
  const { params } = useRoute();
  return Object.fromEntries([...params].filter(([name, value]) => FILTERS.includes(name) && value));
}

export function EventFilters({ actors }: { actors: readonly string[] }): ReactNode {
  const filters = useEventFilters();
  const minutes = useRoute().params.get('minutes');
  const spaces = useGet<SpacesOverview>('spaces').data?.spaces ?? [];
  const functions = useGet<FunctionList>('call').data?.functions ?? [];
  const form = useRef<HTMLFormElement>(null);
  const typed = JSON.stringify(TYPED.map((name) => filters[name]));
  // The fields follow a link or Back. Unlike a new form, a reset keeps the focus.
  // biome-ignore lint/correctness/useExhaustiveDependencies: The fields read `typed` as their defaults.
  useEffect(() => form.current?.reset(), [typed]);
  const fieldOf = (name: string): { name: string; defaultValue: string } => ({
    name,
    defaultValue: filters[name] ?? '',
  });
  return (
    <form
      ref={form}
      className="card-body"
      onSubmit={(event) => {
        event.preventDefault();
        const { text } = formValues(event.currentTarget);
        setParams(Object.fromEntries(TYPED.map((name) => [name, text(name).trim()])));
      }}
    >
      <div className="two-columns">
        <SuggestingField label="Person" {...fieldOf('actor')} suggestions={actors} />
        <SuggestingField
          label="Space"
          {...fieldOf('space')}
          suggestions={spaces.map(({ name }) => name)}
        />
        <SuggestingField
          label="Function"
          {...fieldOf('function')}
          suggestions={functions.map(({ name }) => name.replace('/', '.'))}
        />
        <Field label="Search" {...fieldOf('search')} maxLength={200} />
      </div>
      <div className="actions">
        <button type="submit" className="button primary">
          Filter
        </button>
        {Object.keys(filters).length > 0 && (
          <a href={href('activity', { minutes })}>Clear filters</a>
        )}
      </div>
    </form>
  );
}
