#!/usr/bin/env node
/** The installed `tonearm-stateboard` command. An older Node cannot parse `main.ts`, so it is loaded after the check. */
import { exitIfNodeIsTooOld } from '../foundation/platform.ts';

exitIfNodeIsTooOld('tonearm-stateboard');
await import('./main.ts');
