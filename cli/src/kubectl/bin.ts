#!/usr/bin/env node
/** The installed `kubectl-tonearm` command. An older Node cannot parse `main.ts`, so it is loaded after the check. */
import { exitIfNodeIsTooOld } from '@tonearm/runtime/platform';

exitIfNodeIsTooOld('kubectl-tonearm');
await import('./main.ts');
