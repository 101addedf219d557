/* The checks that run while no step does. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_AUDIT_H
#define PENSTOCK_TESTS_SIM_BROKER_AUDIT_H

/* Checks the reported losses and all topics. */
void audit_after_start(void);
/* With room on the disk, every kind of client must succeed, and everything must be accounted for. */
void audit_at_end(void);

#endif
