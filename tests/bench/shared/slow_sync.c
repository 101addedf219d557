/* For LD_PRELOAD: stands in for disks whose syncs take SYNC_US microseconds and do not delay each other. */
#include <stdlib.h>
#include <unistd.h>

int fdatasync(int fd)
{
    (void)fd;
    usleep((useconds_t)atoi(getenv("SYNC_US")));
    return 0;
}
