#include "common/os/file_ops.h"
#include "common/os/mapped_copy.h"
#include "common/os/thread.h"
#include "tests/harness/c/temp_dir.h"

#include <fcntl.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#define FILE_BYTES ((size_t)512 << 10)
#define THREADS    4

struct mapped_file {
    int fd;
    uint8_t *at;
};

static uint8_t source[FILE_BYTES];

static struct mapped_file map_file(void)
{
    char *dir = temp_dir_make();
    struct mapped_file file = {posix_files.open(path_in(dir, "file"), O_RDWR | O_CREAT, 0600)};

    temp_dir_remove(dir);
    assert_int_equal(ftruncate(file.fd, FILE_BYTES), 0);
    file.at = posix_files.map(file.fd, 0, FILE_BYTES);
    assert_non_null(file.at);
    return file;
}

static void unmap_file(struct mapped_file file)
{
    posix_files.unmap(file.at, FILE_BYTES);
    close(file.fd);
}

static void copies_exactly_the_bytes_at_every_alignment(void **state)
{
    static const size_t sizes[] = {0, 1, 63, 4095, 4096, 4097, 4159, 4160, 16391};
    struct mapped_file file = map_file();

    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        for (size_t to = 1; to <= 65; to++) {
            memset(file.at, 0, sizes[i] + 200);
            assert_true(mapped_copy(file.at + to, source + to % 7, sizes[i]));
            assert_memory_equal(file.at + to, source + to % 7, sizes[i]);
            assert_int_equal(file.at[to - 1], 0);
            assert_int_equal(file.at[to + sizes[i]], 0);
        }
    }
    unmap_file(file);
}

/* Returns NULL when every copy had the right result. */
static void *fault_repeatedly(void *arg)
{
    uint8_t *end = arg;

    for (size_t i = 0; i < 50; i++) {
        if (mapped_copy(end, source, 10) || mapped_copy(end + i, source, 20000))
            return arg;
    }
    return NULL;
}

static void every_thread_survives_repeated_faults(void **state)
{
    struct mapped_file file = map_file();
    uint8_t *end = file.at + FILE_BYTES / 2;
    pthread_t threads[THREADS];
    void *wrong;

    (void)state;
    assert_int_equal(ftruncate(file.fd, FILE_BYTES / 2), 0);
    for (int i = 0; i < THREADS; i++)
        assert_true(thread_start_without_signals(&threads[i], fault_repeatedly, end + i * 32768));
    for (int i = 0; i < THREADS; i++) {
        assert_int_equal(pthread_join(threads[i], &wrong), 0);
        assert_null(wrong);
    }
    assert_false(mapped_copy(end - 5000, source, 10000));
    assert_true(mapped_copy(end - 5000, source, 5000));
    unmap_file(file);
}

static void a_truncation_within_the_page_is_noticed(void **state)
{
    struct mapped_file file = map_file();

    (void)state;
    assert_true(mapped_copy(file.at + 100, source, 100));
    assert_true(mapped_file_reaches(file.at + 200));
    assert_int_equal(ftruncate(file.fd, 199), 0);
    assert_true(mapped_copy(file.at + 200, source, 100)); /* the page is still there */
    assert_false(mapped_file_reaches(file.at + 300));
    unmap_file(file);
}

static void store_byte(void *address)
{
    *(volatile uint8_t *)address = 1;
}

static void store_after_a_nested_fault(void *address)
{
    if (!mapped_copy(address, source, 1))
        store_byte(address);
}

static void guards_nest(void **state)
{
    struct mapped_file file = map_file();

    (void)state;
    assert_int_equal(ftruncate(file.fd, 0), 0);
    assert_false(mapped_access(file.at, 1, store_after_a_nested_fault, file.at));
    unmap_file(file);
}

static void store_without_a_guard(uint8_t *gone)
{
    if (!mapped_copy(gone, source, 1))
        store_byte(gone);
}

static void copy_from_a_faulting_source(uint8_t *gone)
{
    _exit(mapped_copy(source, gone, 100));
}

static void send_signal(void *unused)
{
    (void)unused;
    raise(SIGBUS);
}

static void send_the_signal_during_an_access(uint8_t *gone)
{
    _exit(mapped_access(NULL, SIZE_MAX, send_signal, gone));
}

static void any_other_bus_error_ends_the_process(void **state)
{
    void (*const causes[])(uint8_t * gone) = {store_without_a_guard, copy_from_a_faulting_source,
                                              send_the_signal_during_an_access};
    struct mapped_file file = map_file();

    (void)state;
    assert_int_equal(ftruncate(file.fd, 0), 0);
    for (size_t i = 0; i < sizeof causes / sizeof causes[0]; i++) {
        pid_t child = fork();
        int status;

        if (child == 0) {
            setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
            signal(SIGBUS, SIG_DFL); /* instead of cmocka's handler */
            mapped_guard_install();
            mapped_guard_install();
            causes[i](file.at);
            _exit(0);
        }
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_true(WIFSIGNALED(status));
        assert_int_equal(WTERMSIG(status), SIGBUS);
    }
    unmap_file(file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(copies_exactly_the_bytes_at_every_alignment),
        cmocka_unit_test(every_thread_survives_repeated_faults),
        cmocka_unit_test(a_truncation_within_the_page_is_noticed),
        cmocka_unit_test(guards_nest),
        cmocka_unit_test(any_other_bus_error_ends_the_process),
    };

    for (size_t i = 0; i < sizeof source; i++)
        source[i] = (uint8_t)(1 + i % 251);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
