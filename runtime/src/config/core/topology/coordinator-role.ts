/** Instances with this role appoint the leaders of mode `stateful`. */
export const COORDINATOR_ROLE = 'failover-coordinator';
