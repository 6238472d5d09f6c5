/** Runs `tonearm job` and `tonearm stream` against a real instance in this process. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { jobStates } from '@tonearm/runtime/internal/contract';
import { defineRole, defineSpace, job, mutation, stream } from '@tonearm/runtime/role';
import { type StartedInstance, startInstance } from '@tonearm/runtime/testing';
import { Command, Option } from 'commander';
import { z } from 'zod';
import type { Console } from '../../console.ts';
import { addJobCommands, STATUSES } from '../declarations/job-commands.ts';
import { addStreamCommands } from '../declarations/stream-commands.ts';

const notes = defineSpace({
  name: 'note',
  fields: { id: 'string' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
let isMailerDown = true;
const sent: number[] = [];
const mail = job({
  name: 'mail',
  input: z.int(),
  attempts: 1,
  run(_context, number) {
    if (isMailerDown) throw new Error('the mailer\nis down');
    sent.push(number);
  },
});
const app = defineRole({
  name: 'app',
  spaces: [notes],
  jobs: [mail],
  streams: [stream({ name: 'search', spaces: [notes], from: 'now' })],
  functions: {
    write: mutation({
      input: z.object({ id: z.string(), mails: z.int(), delayMs: z.int() }),
      by: ({ id }) => id,
      run(tx, { id, mails, delayMs }) {
        tx(notes).replace({ id });
        for (let number = 0; number < mails; number++) tx.enqueue(mail, number, { delayMs });
      },
    }),
  },
});
let write: (mails: number, delayMs?: number) => Promise<unknown>;
const caller = defineRole({
  name: 'caller',
  init(context) {
    write = (mails, delayMs = 0) =>
      context.call(app).write({ id: 'a', mails, delayMs }, { timeoutMs: 60_000 });
  },
});

describe('tonearm job and tonearm stream', () => {
  let instance: StartedInstance;

  async function tonearm(...args: readonly string[]): Promise<string> {
    const lines: string[] = [];
    const console = { line: (text = '') => void lines.push(text) } as Console;
    const program = new Command().exitOverride();
    for (const add of [addJobCommands, addStreamCommands])
      add(program, console, () => new Option('--state <dir>').default('.tonearm'));
    const cookie = path.join(folder, 'cookie');
    const target = ['--url', instance.url, '--cookie-file', cookie];
    await program.parseAsync([...args, ...target], { from: 'user' });
    return lines.join('\n');
  }

  let folder: string;
  before(async () => {
    instance = await startInstance({ roles: [app, caller] });
    folder = mkdtempSync(path.join(tmpdir(), 'tonearm-jobs-'));
    writeFileSync(path.join(folder, 'cookie'), instance.password);
  });
  after(async () => {
    await instance.stop();
    rmSync(folder, { recursive: true });
  });

  it('offers every state of a job as a status', () => {
    assert.deepEqual(STATUSES, jobStates);
  });

  it('lists dead jobs by page, deletes one, and retries the others', async () => {
    await write(3);
    await instance.runDueJobs();
    assert.match(await tonearm('job', 'list'), /\nmail +handler +0 +0 +0 +0 +3 +- +no$/);
    const first = await tonearm('job', 'list', 'mail', '--limit', '2');
    const [, id = '', input] = /\n(\S+) +\S+ +1 +(\d) +.*the mailer is down\n/.exec(first) ?? [];
    const rest = await tonearm('job', 'list', 'mail', /--after=\S+$/.exec(first)?.[0] ?? '');
    assert.equal(rest.split('\n').length, 2);
    const stacks = await tonearm('job', 'list', 'mail', '--stacks');
    assert.match(stacks, new RegExp(`\n${id}:\n  Error: the mailer\n.*\n +at .*jobs.test.ts`));
    assert.equal(await tonearm('job', 'cancel', '--id', id), 'Deleted 1 job.');
    isMailerDown = false;
    assert.equal(await tonearm('job', 'retry', 'mail'), 'Retried 2 jobs.');
    await instance.runDueJobs();
    assert.deepEqual(
      sent.toSorted(),
      [0, 1, 2].filter((number) => number !== Number(input)),
    );
    assert.equal(await tonearm('job', 'list', 'mail'), 'No "mail" job is dead.');
  });

  it('deletes more jobs than one request can', async () => {
    await write(1001, 3_600_000);
    await assert.rejects(tonearm('job', 'cancel', 'mail', '--status=delayed'), /are 1001 now/);
    const result = await tonearm(
      'job',
      'cancel',
      'mail',
      '--status=delayed',
      '--yes',
      '-o',
      'json',
    );
    assert.deepEqual(JSON.parse(result), { changed: 1001, skipped: 0 });
  });

  it('says which names stay paused when all jobs are resumed', async () => {
    sent.length = 0;
    await tonearm('job', 'pause', 'mail');
    await tonearm('job', 'pause');
    assert.match(await tonearm('job', 'list'), /yes\nAll jobs are paused until/);
    await write(1);
    assert.match(await tonearm('job', 'resume'), /"mail" stays paused until/);
    await instance.runDueJobs();
    assert.equal(sent.length, 0);
    assert.equal(await tonearm('job', 'resume', 'mail'), 'Resumed job "mail".');
    await instance.runDueJobs();
    assert.deepEqual(sent, [0]);
  });

  it('rejects a misspelt name and an unclear selection', async () => {
    for (const [args, message] of [
      ['job list mial', /has the name "mial"/],
      ['job retry mial', /no job named "mial"/],
      ['job pause mial', /has the name "mial"/],
      ['job retry', /either the name/],
      ['job cancel mail', /--status dead/],
      ['job list --status dead', /need the name/],
      ['job list mail --state ready', /did you mean --status ready/],
      ['stream drop serch --yes', /No replica set has a stream "serch"/],
    ] as const)
      await assert.rejects(tonearm(...args.split(' ')), message, args);
  });

  it('lists, pauses, resumes and drops a stream', async () => {
    await write(0);
    await tonearm('stream', 'pause', 'search');
    assert.match(
      await tonearm('stream', 'list'),
      /\nsearch +external +note +[1-9] +0% +\w+ +paused$/,
    );
    await tonearm('stream', 'resume', 'search');
    await tonearm('stream', 'drop', 'search', '--yes');
    assert.match(await tonearm('stream', 'list'), /\nsearch +external +note +0 +0% +- +capturing$/);
  });
});
