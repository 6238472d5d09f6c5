#!/usr/bin/env node
/** The installed `tonearm-operator` command. An older Node cannot parse `main.ts`, so it is loaded after the check. */
import { exitIfNodeIsTooOld } from '@tonearm/runtime/platform';

exitIfNodeIsTooOld('tonearm-operator');
await import('./main.ts');
