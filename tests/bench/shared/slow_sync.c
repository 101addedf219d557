/* For LD_PRELOAD: stands in for disks whose syncs take a millisecond and do not delay each other. */
#include <unistd.h>

int fdatasync(int fd)
{
    (void)fd;
    usleep(1000);
    return 0;
}
