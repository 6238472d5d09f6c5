/** A form that runs a mutation or a query. */
import { type UseMutationResult, useMutation } from '@tanstack/react-query';
import type { FunctionList } from '@tonearm/runtime/internal';
import { type ReactNode, useRef, useState } from 'react';
import { ApiError, hasCode, request } from '../../api/client.ts';
import { useGet, useRights } from '../../api/queries.ts';
import { Field, formValues, Select, TextArea } from '../../components/fields.tsx';
import { Card } from '../../components/layout.tsx';
import { Notice, Withheld } from '../../components/states.tsx';

interface Call {
  readonly path: string;
  readonly body: object;
  /** Whether the call has the idempotency key of an earlier one. */
  readonly isRepeat: boolean;
}

/** Browsers have `crypto.randomUUID` only on HTTPS and loopback. */
function newKey(): string {
  return `web-ui-${crypto.getRandomValues(new Uint32Array(4)).join('-')}`;
}

export function RunFunction(): ReactNode {
  const { isEditor } = useRights();
  const { functions: all = [], withheld } = useGet<FunctionList>('call').data ?? {};
  const functions = all.filter(({ kind }) => isEditor || kind !== 'mutation');
  const [name, setName] = useState('');
  const [asksForGroup, setAsksForGroup] = useState(false);
  const last = useRef({ call: '', key: '' });
  const run = useMutation({
    mutationFn: ({ path, body }: Call) => request<{ result: unknown }>('POST', path, body),
    onError: (error) =>
      setAsksForGroup((asks) => asks || (error instanceof ApiError && error.field === 'group')),
    networkMode: 'always',
  });
  const chosen = functions.find((one) => one.name === name) ?? functions[0];
  if (chosen === undefined) return null;
  const isMutation = chosen.kind === 'mutation';
  const path = `call/${encodeURIComponent(chosen.name.replace(/\/(?=[^/]*$)/, '.'))}`;

  const start = (form: HTMLFormElement | null, isAgain: boolean): void => {
    if (form === null || run.isPending) return;
    const { text } = formValues(form);
    const [input, group] = [text('input').trim() || undefined, text('group') || undefined];
    const call = JSON.stringify([path, input, group]);
    const isRepeat = isMutation && !isAgain && call === last.current.call;
    if (isMutation && !isRepeat) last.current = { call, key: newKey() };
    const idempotencyKey = isMutation ? last.current.key : undefined;
    const body = { input, group, idempotencyKey, waitFor: text('waitFor') || undefined };
    run.mutate({ path, body, isRepeat });
  };

  return (
    <Card
      title="Run a function"
      subtitle="The application validates the input. The audit log records your name and the function."
    >
      <form
        className="card-body"
        onChange={() => run.reset()}
        onSubmit={(event) => {
          event.preventDefault();
          start(event.currentTarget, false);
        }}
      >
        <Withheld text={withheld} />
        <Select
          label="Function"
          hint={chosen.description}
          value={chosen.name}
          disabled={run.isPending}
          onChange={({ target }) => setName(target.value)}
        >
          {functions.map((one) => (
            <option key={one.name}>{one.name}</option>
          ))}
        </Select>
        <TextArea
          label="Input"
          name="input"
          className="mono"
          rows={3}
          readOnly={run.isPending}
          hint={`As JSON: ${chosen.input}`}
        />
        {isMutation && (
          <Select label="Wait for" name="waitFor" disabled={run.isPending}>
            <option value="">The mutation and its copies</option>
            <option value="mutationJobs">Its jobs</option>
            <option value="none">The mutation only</option>
          </Select>
        )}
        {asksForGroup && <Field label="Vshard group" name="group" readOnly={run.isPending} />}
        <div className="actions">
          <button type="submit" className="button primary" disabled={run.isPending}>
            {isMutation ? 'Run mutation' : 'Run query'}
          </button>
          {isMutation && (run.isSuccess || run.isError) && (
            <button
              type="button"
              className="button"
              onClick={({ currentTarget }) => start(currentTarget.form, true)}
            >
              Run again
            </button>
          )}
        </div>
        <Outcome run={run} isMutation={isMutation} />
      </form>
    </Card>
  );
}

function Outcome(props: {
  run: UseMutationResult<{ result: unknown }, Error, Call>;
  isMutation: boolean;
}): ReactNode {
  const { run, isMutation } = props;
  if (run.isIdle || run.isPending) return null;
  return (
    <>
      {run.variables.isRepeat && (
        <Notice tone="info">
          The input has not changed, so this repeated the earlier call, which takes effect at most
          once. Choose Run again for a new call.
        </Notice>
      )}
      {run.isError ? (
        <Failure error={run.error} isMutation={isMutation} />
      ) : (
        <Notice tone="good" title="Result">
          <pre className="wraps-text">{JSON.stringify(run.data.result, undefined, 2)}</pre>
        </Notice>
      )}
    </>
  );
}

function Failure({ error, isMutation }: { error: Error; isMutation: boolean }): ReactNode {
  const isUnknown = hasCode(error, 'OFFLINE') || hasCode(error, 'OUTCOME_UNKNOWN');
  return (
    <Notice tone="bad" title={error instanceof ApiError ? error.code : error.name}>
      {error.message}
      {isMutation && isUnknown && (
        <p>
          The mutation may have been applied. Run mutation retries it, and applies it only once.
        </p>
      )}
      {error instanceof ApiError && error.details && (
        <pre className="wraps-text">{JSON.stringify(error.details, undefined, 2)}</pre>
      )}
    </Notice>
  );
}
