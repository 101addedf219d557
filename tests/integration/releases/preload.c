/* A library for LD_PRELOAD, which brings the unchanged broker of any release into two states.
 *
 * The thread that samples the charts finds its clock $SAMPLED_MINUTES ahead, so it takes those samples at
 * once. Each of them has less free space, or one in every $SAMPLES_A_JOB has. And a move between log
 * directories stays in its pause for as long as the file $PAUSE_FILE exists, which the move creates. */
#include <dlfcn.h>
#include <fcntl.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static bool is_sampling_thread(void)
{
    char name[16] = "";

    prctl(PR_GET_NAME, name);
    return strstr(name, "series") != NULL;
}

int clock_gettime(clockid_t clock, struct timespec *ret)
{
    int result = (int)syscall(SYS_clock_gettime, clock, ret);

    if (clock == CLOCK_MONOTONIC && is_sampling_thread())
        ret->tv_sec += 60 * atol(getenv("SAMPLED_MINUTES"));
    return result;
}

int statvfs(const char *path, struct statvfs *ret)
{
    static fsblkcnt_t free_blocks = 4360; /* one goes every ten seconds, so they last for half a day */
    int (*original)(const char *, struct statvfs *);
    const char *period = getenv("SAMPLES_A_JOB");
    int result;

    *(void **)&original = dlsym(RTLD_NEXT, "statvfs");
    result = original(path, ret);
    if (is_sampling_thread()) {
        ret->f_bavail = free_blocks--;
        if (period != NULL)
            ret->f_bavail -= ret->f_bavail % strtoul(period, NULL, 10);
    }
    return result;
}

int rename(const char *from, const char *to)
{
    const char *pause_file = getenv("PAUSE_FILE");

    if (pause_file != NULL && strstr(from, "-future") != NULL && strstr(to, "-future") == NULL) {
        close(creat(pause_file, 0600));
        while (access(pause_file, F_OK) == 0)
            poll(NULL, 0, 5);
    }
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}
