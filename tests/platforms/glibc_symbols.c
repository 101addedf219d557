/* Lets libraries that were compiled for glibc run with musl, for `tests/platforms/toolchain musl`.
 *
 * musl's headers declare none of the names that begin with two underscores, so our own code cannot come to
 * depend on this file. The functions named *_chk leave out the checks of _FORTIFY_SOURCE. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* On x86-64, a function may ignore its last arguments. */
#define FORWARD(type, name, call, ...)                                                                       \
    type name(__VA_ARGS__)                                                                                   \
    {                                                                                                        \
        return call;                                                                                         \
    }
#define FORWARD_FORMAT(name, call, ...)                                                                      \
    int name(__VA_ARGS__, const char *format, ...)                                                           \
    {                                                                                                        \
        va_list values;                                                                                      \
        int result;                                                                                          \
        va_start(values, format);                                                                            \
        result = call;                                                                                       \
        va_end(values);                                                                                      \
        return result;                                                                                       \
    }
#define FAILS(name) FORWARD(int, name, -1, void)
#define NEVER_CALLED(name)                                                                                   \
    void name(void)                                                                                          \
    {                                                                                                        \
        abort();                                                                                             \
    }

FORWARD(void *, __memcpy_chk, memcpy(to, from, size), void *to, const void *from, size_t size)
FORWARD(void *, __memset_chk, memset(to, byte, size), void *to, int byte, size_t size)
FORWARD(char *, __rawmemchr, memchr(text, byte, (size_t)-1 / 2), const char *text, int byte)
FORWARD(char *, __strcat_chk, strcat(to, from), char *to, const char *from)
FORWARD(char *, __strcpy_chk, strcpy(to, from), char *to, const char *from)
FORWARD(char *, __strncat_chk, strncat(to, from, size), char *to, const char *from, size_t size)
FORWARD(char *, __strncpy_chk, strncpy(to, from, size), char *to, const char *from, size_t size)
FORWARD(char *, __strdup, strdup(text), const char *text)
FORWARD(char *, __strtok_r, strtok_r(text, separators, rest), char *text, const char *separators, char **rest)
FORWARD(long, __fdelt_chk, fd / 64, long fd)
FORWARD(size_t, __fread_chk, fread(to, size, count, file), void *to, size_t room, size_t size, size_t count,
        FILE *file)
FORWARD(int, __vasprintf_chk, vasprintf(to, format, values), char **to, int level, const char *format,
        va_list values)
FORWARD(int, __vfprintf_chk, vfprintf(to, format, values), FILE *to, int level, const char *format,
        va_list values)
FORWARD(int, __vsnprintf_chk, vsnprintf(to, size, format, values), char *to, size_t size, int level,
        size_t room, const char *format, va_list values)
FORWARD_FORMAT(__asprintf_chk, vasprintf(to, format, values), char **to, int level)
FORWARD_FORMAT(__fprintf_chk, vfprintf(to, format, values), FILE *to, int level)
FORWARD_FORMAT(__printf_chk, vprintf(format, values), int level)
FORWARD_FORMAT(__snprintf_chk, vsnprintf(to, size, format, values), char *to, size_t size, int level,
               size_t room)
FORWARD_FORMAT(__sprintf_chk, vsprintf(to, format, values), char *to, int level, size_t room)

void __longjmp_chk(jmp_buf place, int value)
{
    longjmp(place, value);
}

/* The libraries do without these: DNS records of KDCs, asynchronous jobs and a source of random bytes. */
FAILS(__res_ninit)
FAILS(getcontext)
FAILS(sysctl)
NEVER_CALLED(__res_nclose)
NEVER_CALLED(__res_nsearch)
NEVER_CALLED(makecontext)
NEVER_CALLED(setcontext)
NEVER_CALLED(__strftime_l)
NEVER_CALLED(__syslog_chk)

/* libgcc_s has these two only in old symbol versions, which musl does not look at. */
unsigned __cpu_model[4];
FAILS(__cpu_indicator_init)
