/* Starts a child process that inherits nothing by accident and cannot outlive this process. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_CHILD_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_CHILD_H

#include <stdbool.h>
#include <sys/types.h>

/* Runs the program at the path argv[0]. Its standard output and error go to `output_fd`, or nowhere if that
 * is -1. It has no other descriptor, no blocked or ignored signal, and only a few variables. It has its own
 * process group, so a terminal's Ctrl-C does not reach it. A child in the `background` gets the lowest
 * priority, and is the kernel's first choice when memory runs out.
 *
 * The kernel kills the child when the calling *thread* ends. Returns the pid, or -1 with errno. A program
 * that cannot be executed exits with status 127. */
pid_t child_start(char *const *argv, int output_fd, bool background);
/* Sends SIGKILL and waits for the child. Returns its wait status. */
int child_kill(pid_t pid);

#endif
