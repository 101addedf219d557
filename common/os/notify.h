/* Reports the service's state to systemd, or to another supervisor that set NOTIFY_SOCKET. */
#ifndef PENSTOCK_COMMON_OS_NOTIFY_H
#define PENSTOCK_COMMON_OS_NOTIFY_H

/* Sends "READY=1", "STOPPING=1" or "STATUS=…". Does nothing without NOTIFY_SOCKET, and ignores failures. */
void notify_service(const char *state);

#endif
