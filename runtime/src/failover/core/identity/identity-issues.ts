import type { Server } from '../../../contract/cluster-config.ts';
import { type RaisedIssue, raise } from '../../../contract/issues/issue-codes.ts';
import type { Twins } from './sightings.ts';

export function twinIssue({ alias, uri }: Server, [a, b]: Twins): RaisedIssue {
  const message =
    `Two processes run as instance ${alias}, because one has a copy of the other's data directory: ${a.name} at ${a.uri} ` +
    `and ${b.name} at ${b.uri}. Stop the one that the configured address ${uri} does not lead to. ` +
    'To join it as a new instance, start it with an empty data directory.';
  return raise('critical', 'identity-shared', message);
}

export function unprovenIssue({ alias, http_uri: address }: Server): RaisedIssue {
  const message =
    `This process is not found at ${address}, the configured address of instance ${alias}, so it does not lead, vote or ` +
    'acknowledge writes. If it has moved, start it at that address again, or change its address in the config. ' +
    'If it has a copy of the data directory, stop it.';
  return raise('warning', 'address-unproven', message);
}
