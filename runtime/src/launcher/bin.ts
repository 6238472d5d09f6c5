#!/usr/bin/env node
/** The installed `tonearm-instance` command. An older Node cannot parse `main.ts`, so it is loaded after the check. */
import { exitIfNodeIsTooOld } from '../foundation/platform.ts';

exitIfNodeIsTooOld('tonearm-instance');
await import('./main.ts');
