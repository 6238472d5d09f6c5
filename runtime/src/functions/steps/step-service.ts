/** Mutations that span keys, on one instance: as their home, and as a participant. `coordinator.ts` explains the protocol. */
import { serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import { Coordinator } from './coordinator.ts';
import { Deliveries } from './deliveries.ts';
import { Intents } from './intents.ts';
import { answerLossTerm } from './losses.ts';
import { Participant, type ParticipantOptions } from './participant.ts';
import { stepMethods } from './peer-methods.ts';
import { ReadMarks } from './read-marks.ts';
import { Settlement } from './settlement.ts';
import { StepCounters, type StepHost } from './step-host.ts';

export class StepService {
  readonly counters: StepCounters = new StepCounters();
  readonly coordinator: Coordinator;
  readonly participant: Participant;
  readonly intents: Intents;
  readonly deliveries: Deliveries;
  readonly settlement: Settlement;
  readonly marks: ReadMarks;
  readonly host: StepHost;

  constructor(options: Pick<ParticipantOptions, 'host' | 'calls' | 'runner' | 'jobs'>) {
    const { host, calls } = options;
    const { counters } = this;
    const intents = new Intents(host, counters);
    const deliveries = new Deliveries(host, intents.settle);
    const marks = new ReadMarks(host, intents);
    const coordinator = new Coordinator({ host, calls, deliveries, counters, marks });
    const onOvertake = (bucketId: number): void => coordinator.overtaken(bucketId);
    const isRunning = (attemptId: string): boolean => coordinator.isRunning(attemptId);
    this.host = host;
    this.intents = intents;
    this.marks = marks;
    this.deliveries = deliveries;
    this.coordinator = coordinator;
    this.participant = new Participant({ ...options, onOvertake });
    this.settlement = new Settlement({ host, intents, deliveries, isRunning });
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(stepMethods.settle, this.intents.settle),
      serve(stepMethods.ask, this.settlement.answer),
      serve(stepMethods.lossTerm, (question) => answerLossTerm(this.host, question)),
      serve(stepMethods.pause, this.marks.pause),
      serve(stepMethods.resume, this.marks.resume),
    ]);
  }
}
