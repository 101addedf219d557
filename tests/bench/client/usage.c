/* Runs a command without its output, and prints its CPU seconds and its peak memory in MB.  The peak of a
 * process includes that of its parent, so Python cannot start the command itself. */
#include <err.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    posix_spawn_file_actions_t actions;
    struct rusage usage;
    struct timeval cpu;
    pid_t child;
    int status;

    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    if (argc < 2 || posix_spawnp(&child, argv[1], &actions, NULL, argv + 1, environ) != 0 ||
        wait4(child, &status, 0, &usage) < 0 || status != 0)
        errx(1, "the command has failed");
    timeradd(&usage.ru_utime, &usage.ru_stime, &cpu);
    printf("%ld.%06ld %f\n", (long)cpu.tv_sec, (long)cpu.tv_usec, (double)usage.ru_maxrss / 1024);
    return 0;
}
