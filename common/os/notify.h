/* Tells systemd, or another supervisor that set NOTIFY_SOCKET, the state of the service. */
#ifndef PENSTOCK_COMMON_OS_NOTIFY_H
#define PENSTOCK_COMMON_OS_NOTIFY_H

/* "READY=1", "STOPPING=1", "STATUS=…".  Does nothing without NOTIFY_SOCKET; failures are ignored.
 */
void notify_service(const char *state);

#endif
