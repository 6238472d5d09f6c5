/** The functions `tonearm.jobs.<job>.<verb>`, with which the TypeScript client enqueues jobs and works on them. */
import { JOB_CALLS } from '../../jobs/core/worker-protocol.ts';
import type { JobWorkers } from '../../jobs/job-workers.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import type { CallableFunctions } from './function-calls.ts';
import type { CallFunction } from './iproto-context.ts';

/** Adds `enqueue` to the functions. It is called like a mutation, and so takes effect once however often it is retried. */
export function withEnqueue(workers: JobWorkers, functions: CallableFunctions): CallableFunctions {
  const isEnqueue = (role: string, name: string): boolean =>
    name === 'enqueue' && role.startsWith(JOB_CALLS);
  return {
    find: (role, name) =>
      isEnqueue(role, name) ? { kind: 'mutation' } : functions.find(role, name),
    call: (call) =>
      isEnqueue(call.role, call.name)
        ? workers.enqueue(call.role.slice(JOB_CALLS.length), call).then((id) => encode(id))
        : functions.call(call),
    release: (receipt) => functions.release(receipt),
  };
}

/** Returns a call handler that serves `work` and `cancel`, and otherwise delegates to `next`. */
export function withWorkers(workers: JobWorkers, next: CallFunction): CallFunction {
  return (name, args, caller) => {
    if (!name.startsWith(JOB_CALLS)) return next(name, args, caller);
    const job = name.slice(JOB_CALLS.length, name.lastIndexOf('.'));
    if (name.endsWith('.work')) return workers.work(job, args[0], caller.signal);
    return name.endsWith('.cancel') ? workers.cancel(job, args[0]) : next(name, args, caller);
  };
}
