/* Starts and stops the whole broker, as the daemon's main function does. Thread: the first of the life. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_SERVER_H
#define PENSTOCK_TESTS_SIM_BROKER_SERVER_H

/* A failure is a finding, also on a full disk. */
void server_start(const char *root);
void server_stop(void);

#endif
