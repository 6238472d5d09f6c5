/** Predicts what a rollout does to jobs, by the rules of `stored-input.ts` and `roles/core/job-names.ts`. */
import type { z } from 'zod';
import type { JobKind } from '../../contract/admin/jobs.ts';
import { compareInputs } from '../../roles/core/compare-inputs.ts';
import {
  describeInput,
  type InputDescription,
  isSameDescription,
} from '../../roles/core/describe-input.ts';
import { type JobNames, namesOf, queueName, storedNameOf } from '../../roles/core/job-names.ts';

interface Definition extends JobNames {
  readonly kind: JobKind;
  readonly input?: z.ZodType;
  readonly upgrade?: unknown;
  readonly ordered?: boolean | string;
  readonly cron?: string;
  readonly onDead?: JobNames;
  readonly forEach?: { readonly name: string };
}

export interface JobDescription {
  readonly name: string;
  readonly formerNames: readonly string[];
  readonly storedAs: string;
  readonly kind: JobKind;
  readonly version: number;
  readonly hasUpgrade: boolean;
  readonly input: InputDescription;
  /** The name of the order that its jobs join, or null if they are not ordered. */
  readonly order: string | null;
  readonly cron: string | null;
  /** The stored name of its compensation, if it has one. */
  readonly onDead?: string;
  /** The space whose rows it visits, if it has `forEach`. */
  readonly forEach?: string;
}

/** A stored job does not say whether it is for a handler or for a worker, and either can run it. */
export interface StoredJobs {
  readonly name: string;
  readonly isMutation: boolean;
  readonly version: number;
  readonly count: number;
}

/** With `waits`, some jobs wait until the rollout has ended. With `unsafe`, some would be stranded or misread for good. */
const VERDICTS = ['unchanged', 'online', 'waits', 'unsafe'] as const;

export interface JobComparison {
  readonly name: string;
  readonly verdict: (typeof VERDICTS)[number];
  /** Full sentences, the most serious first. */
  readonly reasons: readonly string[];
}

type Finding = readonly [verdict: JobComparison['verdict'], reason: string];

const LOST_UPGRADE = 'Jobs of an earlier version are stored, so the new code must keep "upgrade".';

export function describeJob(job: Definition): JobDescription {
  const { name, formerNames = [], kind, version = 1, ordered = false, cron = null } = job;
  const storedAs = storedNameOf(job);
  const order = ordered === true ? `job ${storedAs}` : ordered || null;
  const input = describeInput(job.input);
  const hasUpgrade = job.upgrade !== undefined;
  const onDead = job.onDead && { onDead: storedNameOf(job.onDead) };
  const optional = { ...onDead, ...(job.forEach && { forEach: job.forEach.name }) };
  return {
    name,
    formerNames,
    storedAs,
    kind,
    version,
    hasUpgrade,
    input,
    order,
    cron,
    ...optional,
  };
}

/** Returns an item for each job of `next`, and for each other name that is running or stored. `stored` may repeat a name. */
export function compareJobs(
  running: readonly JobDescription[],
  next: readonly JobDescription[],
  stored: readonly StoredJobs[],
): JobComparison[] {
  const kept = next.map((job) => {
    const names = namesOf(job);
    const own = stored.filter(({ name }) => names.includes(name));
    const earlier = running.filter((old) => isSameJob(old, job));
    const changes = earlier.flatMap((old) => changesOf(old, job));
    if (earlier.length === 0) changes.push(...added(job, own));
    if (earlier.some((old) => losesUpgrade(old, job, own))) changes.push(['unsafe', LOST_UPGRADE]);
    return summary(job.name, [...changes, ...own.flatMap((some) => unreadable(some, job))]);
  });
  const unknown = stored.filter(({ name }) => !next.some((job) => namesOf(job).includes(name)));
  const removed = running.filter((old) => !next.some((job) => isSameJob(old, job)));
  const nameOf = (name: string): string =>
    running.find((old) => namesOf(old).includes(name) && removed.includes(old))?.name ?? name;
  const names = new Set([...removed, ...unknown].map(({ name }) => nameOf(name)));
  const fresh = next.filter((job) => !running.some((old) => isSameJob(old, job)));
  const gone = [...names].map((name) =>
    summary(name, [
      ...undefinedJobs(unknown.filter((some) => nameOf(some.name) === name)),
      ...removed.flatMap((old) => (old.name === name ? probableRename(old, fresh) : [])),
      ...removed.flatMap((old) => (old.name === name ? lostCompensation(old, running) : [])),
    ]),
  );
  return [...kept, ...gone];
}

/**
 * A busy queue is often empty, so the stored jobs do not show that a name is in use. A job that disappears while one with
 * its kind and input appears has probably been renamed, and the running code enqueues it until the rollout ends.
 */
function probableRename(old: JobDescription, fresh: readonly JobDescription[]): Finding[] {
  const twin = fresh.find(
    ({ kind, input, forEach }) =>
      kind === old.kind &&
      forEach === old.forEach &&
      ['same', 'compatible'].includes(compareInputs(old.input, input).verdict),
  );
  if (twin === undefined || old.cron !== null) return [];
  const names = [...old.formerNames, old.name].map((name) => `'${name}'`).join(', ');
  const reason = `The new code defines "${twin.name}" instead, so jobs that the running code enqueues during the rollout would never start. If it is renamed, give it formerNames: [${names}]. Otherwise, remove "${old.name}" in a later rollout.`;
  return [['unsafe', reason]];
}

/** A job keeps the compensation that it was enqueued with, so that must outlive the `onDead` that names it. */
function lostCompensation(old: JobDescription, running: readonly JobDescription[]): Finding[] {
  return running
    .filter(({ onDead }) => onDead === old.storedAs)
    .map(({ name }) => [
      'unsafe',
      `It is the compensation of "${name}", whose jobs would die without it. Remove that "onDead" first, and "${old.name}" in a later rollout, once those jobs have ended.`,
    ]);
}

function isSameJob(old: JobDescription, job: JobDescription): boolean {
  return namesOf(old).some((name) => namesOf(job).includes(name));
}

function losesUpgrade(
  old: JobDescription,
  job: JobDescription,
  stored: readonly StoredJobs[],
): boolean {
  const upgraded = Math.min(old.version, job.version);
  return old.hasUpgrade && !job.hasUpgrade && stored.some(({ version }) => version < upgraded);
}

function summary(name: string, findings: readonly Finding[]): JobComparison {
  const sorted = findings.toSorted(([a], [b]) => VERDICTS.indexOf(b) - VERDICTS.indexOf(a));
  const reasons = [...new Set(sorted.map(([, reason]) => reason))];
  return { name, verdict: sorted[0]?.[0] ?? 'unchanged', reasons };
}

function added({ kind, forEach }: JobDescription, stored: readonly StoredJobs[]): Finding[] {
  const storage = forEach === undefined ? 'the storage of its key' : 'every storage';
  const findings: Finding[] = [
    kind === 'mutation'
      ? ['waits', `The job is new. It waits until ${storage} has the new code.`]
      : ['online', 'The job is new.'],
  ];
  if (stored.length > 0)
    findings.push(['waits', 'Jobs of this name are stored, and wait for the new code.']);
  return findings;
}

function undefinedJobs(stored: readonly StoredJobs[]): Finding[] {
  if (stored.length === 0) {
    const reason =
      'The job is removed, and none is stored. Any that the running code enqueues from now on is stranded.';
    return [['online', reason]];
  }
  return stored.map(({ name, version }) => {
    const same = stored.filter((some) => some.name === name && some.version === version);
    const count = same.reduce((sum, some) => sum + some.count, 0);
    return [
      'unsafe',
      `The new code does not define "${name}", which would strand its stored jobs (${count}). Add that name to formerNames, or first delete them with "tonearm job cancel ${queueName(name, version)} --status <status>".`,
    ];
  });
}

function unreadable({ name, version, isMutation }: StoredJobs, job: JobDescription): Finding[] {
  if (isMutation !== (job.kind === 'mutation'))
    return [['unsafe', `Stored jobs of "${name}" have another kind, and would never start.`]];
  if (version <= job.version) return [];
  return [['unsafe', `Stored jobs of "${name}" have version ${version}, and would never start.`]];
}

function changesOf(old: JobDescription, job: JobDescription): Finding[] {
  if (isSameDescription(old, job)) return [];
  if ((old.kind === 'mutation') !== (job.kind === 'mutation')) {
    const reason =
      'The kind changes to or from a mutation job, so the jobs that the running code enqueues would never start. Keep the job, and give the new kind a new name.';
    return [['unsafe', reason]];
  }
  if (old.forEach !== job.forEach) {
    const reason =
      'Its "forEach" changes, so the jobs that the running code enqueues would never end. Keep the job, and give the new one a new name.';
    return [['unsafe', reason]];
  }
  const findings = [...nameChanges(old, job), ...inputChanges(old, job)];
  if (old.onDead !== job.onDead)
    findings.push(['online', 'Its "onDead" changes only for the jobs that the new code enqueues.']);
  if (old.order !== job.order && old.order !== null && job.order !== null) {
    const reason = `New jobs would not wait for the stored ones of their key. Keep the order with ${old.order === `job ${old.storedAs}` ? `ordered: true and storedAs: '${old.storedAs}'` : `ordered: '${old.order}'`}.`;
    findings.push(['unsafe', reason]);
  }
  return findings.length > 0 ? findings : [['online', 'Both versions run all of its jobs.']];
}

function nameChanges(old: JobDescription, job: JobDescription): Finding[] {
  const findings: Finding[] = [];
  if (!namesOf(job).includes(old.storedAs)) {
    const reason = `The running code stores its jobs as "${old.storedAs}", which the new code does not know. Keep that name in formerNames.`;
    return [['unsafe', reason]];
  }
  if (old.name !== job.name) findings.push(['online', `It is renamed from "${old.name}".`]);
  if (old.storedAs === job.storedAs) return findings;
  const advice = `To avoid that, set storedAs: '${old.storedAs}'.`;
  if (old.cron !== null && job.cron !== null)
    findings.push([
      'unsafe',
      `Its schedule would start anew, so a run could be repeated or missed. ${advice}`,
    ]);
  if (!namesOf(old).includes(job.storedAs))
    findings.push([
      'waits',
      `New jobs are stored as "${job.storedAs}", and wait for the new code. ${advice}`,
    ]);
  return findings;
}

function inputChanges(old: JobDescription, job: JobDescription): Finding[] {
  if (job.version < old.version) {
    const reason = `The version falls from ${old.version} to ${job.version}, so the jobs that the running code enqueues would never start.`;
    return [['unsafe', reason]];
  }
  if (job.version === old.version) return [...misreadByNew(old, job), ...misreadByOld(old, job)];
  const reason = `Jobs of version ${job.version} wait for the new code, also after a rollback.`;
  return [['waits', reason], ...(job.hasUpgrade ? [] : misreadByNew(old, job))];
}

function misreadByNew(old: JobDescription, job: JobDescription): Finding[] {
  const { verdict, fields } = compareInputs(old.input, job.input);
  if (verdict === 'same' || verdict === 'compatible') return [];
  const reason = `The new code ${verdict === 'all-wait' ? 'would' : 'may'} drop or reject ${fields.join(', ')} in the jobs of the running code, which then never start. Raise "version", and convert them in "upgrade".`;
  return [['unsafe', reason]];
}

function misreadByOld(old: JobDescription, job: JobDescription): Finding[] {
  const { verdict, fields } = compareInputs(job.input, old.input);
  if (verdict === 'same' || verdict === 'compatible') return [];
  const reason = `The running code may drop or reject ${fields.join(', ')}, so such jobs wait for the new code, also after a rollback.`;
  return [['waits', reason]];
}
