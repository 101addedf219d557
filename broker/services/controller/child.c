#include "broker/services/controller/child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define EXIT_NOT_EXECUTED 127
#define NICE_LOWEST       19
#define VARIABLES_MAX     8

/* The other variables may hold secrets, or JVM options that were meant for other programs. */
static void choose_child_variables(char *ret[VARIABLES_MAX])
{
    static const char *const inherited[] = {"PATH=", "LD_LIBRARY_PATH=", "TZ="};
    static char locale[] = "LC_ALL=C.UTF-8";               /* Java decodes file names with it */
    static char arenas[] = "MALLOC_ARENA_MAX=1";           /* otherwise each thread keeps freed memory */
    static char blocks[] = "MALLOC_MMAP_THRESHOLD_=30000"; /* frees the compiler's chunks of 32 KB at once */
    unsigned count = 0;

    ret[count++] = locale;
    ret[count++] = arenas;
    ret[count++] = blocks;
    for (char **variable = environ; *variable != NULL; variable++) {
        for (size_t i = 0; i < sizeof inherited / sizeof inherited[0] && count < VARIABLES_MAX - 1; i++) {
            if (strncmp(*variable, inherited[i], strlen(inherited[i])) == 0)
                ret[count++] = *variable;
        }
    }
    ret[count] = NULL;
}

/* The next four functions run between vfork and exec. They share the daemon's memory, so they only make
 * system calls. */

static void keep_only_standard_descriptors(int output_fd, long descriptor_limit)
{
    int output = output_fd < 0 ? -1 : fcntl(output_fd, F_DUPFD, STDERR_FILENO + 1);
    int null = open("/dev/null", O_RDWR);

    dup2(null, STDIN_FILENO);
    dup2(output < 0 ? null : output, STDOUT_FILENO);
    dup2(STDOUT_FILENO, STDERR_FILENO);
#ifdef SYS_close_range
    if (syscall(SYS_close_range, STDERR_FILENO + 1, ~0u, 0) == 0)
        return;
#endif
    for (int fd = STDERR_FILENO + 1; fd < descriptor_limit; fd++)
        close(fd);
}

static void lower_child_priority(void)
{
    int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    ssize_t written = fd < 0 ? 0 : write(fd, "1000", 4);

    (void)written; /* the work is the same without it */
    (void)setpriority(PRIO_PROCESS, 0, NICE_LOWEST);
}

static void reset_child_signals(void)
{
    struct sigaction action = {.sa_handler = SIG_DFL};
    sigset_t none;

    for (int number = 1; number < NSIG; number++)
        sigaction(number, &action, NULL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

__attribute__((noinline, noreturn)) static void become_child(char *const *argv, char *const *variables,
                                                             pid_t parent, int output_fd,
                                                             long descriptor_limit, bool background)
{
    static const char complaint[] = "ERROR the program cannot be executed\n";
    ssize_t written;

    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) /* the parent may have died already */
        _exit(EXIT_NOT_EXECUTED);
    setpgid(0, 0);
    keep_only_standard_descriptors(output_fd, descriptor_limit);
    if (background)
        lower_child_priority();
    reset_child_signals();
    execve(argv[0], argv, variables);
    written = write(STDERR_FILENO, complaint, sizeof complaint - 1);
    (void)written;
    _exit(EXIT_NOT_EXECUTED);
}

/* fork would lock the address space and then wait for each mapping. While an append hangs on a stalled disk,
 * that stops every thread of the daemon. */
pid_t child_start(char *const *argv, int output_fd, bool background)
{
    long descriptor_limit = sysconf(_SC_OPEN_MAX);
    char *variables[VARIABLES_MAX];
    pid_t parent = getpid();
    pid_t pid;

    choose_child_variables(variables);
    pid = vfork();
    if (pid == 0)
        become_child(argv, variables, parent, output_fd, descriptor_limit, background);
    return pid;
}

int child_kill(pid_t pid)
{
    int status = 0;

    kill(pid, SIGKILL);
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    return status;
}
