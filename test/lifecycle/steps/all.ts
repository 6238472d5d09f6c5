/**
 * Lists all steps of the lifecycle test. Adding a step changes the plan that each seed generates, so a failure can be
 * reproduced later only from its list of steps, and not from its seed alone.
 */
import type { Step } from '../step.ts';
import { backup } from './backup.ts';
import { config, refuse, schema } from './config.ts';
import { evolve } from './evolve.ts';
import { fillDisk } from './fill-disk.ts';
import { freeze } from './freeze.ts';
import { importRows } from './import.ts';
import { kill, restart } from './kill.ts';
import { loseSet } from './lose-set.ts';
import { deleteRows, fill, resize } from './memory.ts';
import { merge } from './merge.ts';
import { hibernate, readOnly } from './modes.ts';
import { mutate } from './mutate.ts';
import { destinationDown, destinationUp, etcdDown, etcdUp } from './outages.ts';
import { writeReference } from './reference.ts';
import { restore } from './restore.ts';
import { switchSite } from './site.ts';
import { declare, migrate, moveDestination, replicas, rollout, sets, setting } from './spec.ts';
import { squeeze } from './squeeze.ts';
import { badFunction, overload } from './strain.ts';
import { withhold } from './withhold.ts';
import { write } from './write.ts';

export const steps: readonly Step[] = [
  write,
  mutate,
  writeReference,
  importRows,
  sets,
  replicas,
  setting,
  config,
  refuse,
  schema,
  migrate,
  declare,
  evolve,
  rollout,
  kill,
  freeze,
  merge,
  badFunction,
  overload,
  restart,
  backup,
  moveDestination,
  destinationDown,
  destinationUp,
  etcdDown,
  etcdUp,
  restore,
  loseSet,
  readOnly,
  hibernate,
  switchSite,
  fill,
  deleteRows,
  resize,
  squeeze,
  withhold,
  fillDisk,
];
