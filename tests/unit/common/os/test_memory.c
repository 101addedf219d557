#include "common/os/memory.h"
#include "tests/harness/c/temp_dir.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

static char *dir;

static int setup(void **state)
{
    (void)state;
    dir = temp_dir_make();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    temp_dir_remove(dir);
    return 0;
}

static void put(const char *name, const char *text)
{
    file_put(path_in(dir, name), text, strlen(text));
}

static void folder(const char *name)
{
    assert_int_equal(mkdir(path_in(dir, name), 0700), 0);
}

static uint64_t limit(const char *groups)
{
    put("groups", groups);
    return memory_limit_of_groups(path_in(dir, "groups"), dir);
}

static void the_smallest_limit_of_all_ancestors_applies(void **state)
{
    (void)state;
    folder("slice");
    folder("slice/service");
    put("slice/memory.max", "300000000\n");
    put("slice/service/memory.max", "max\n");
    assert_int_equal(limit("0::/slice/service\n"), 300000000);
    put("slice/service/memory.max", "200000000\n");
    assert_int_equal(limit("0::/slice/service\n"), 200000000);
}

/* /proc/self/cgroup names the host's cgroup, which is not visible inside the container. */
static void a_container_sees_its_limit_at_the_root(void **state)
{
    (void)state;
    put("memory.max", "500000000\n");
    assert_int_equal(limit("0::/\n"), 500000000);
    folder("memory");
    put("memory/memory.limit_in_bytes", "400000000\n");
    assert_int_equal(limit("5:cpu,cpuacct:/x\n4:memory:/docker/1234\n"), 400000000);
}

static void the_throttling_limit_counts_too(void **state)
{
    (void)state;
    put("memory.max", "500000000\n");
    put("memory.high", "max\n");
    assert_int_equal(limit("0::/\n"), 500000000);
    put("memory.high", "300000000\n");
    assert_int_equal(limit("0::/\n"), 300000000);
}

static void the_limit_of_an_invisible_parent_applies(void **state)
{
    (void)state;
    folder("memory");
    put("memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("memory/memory.stat", "cache 7\nhierarchical_memory_limit 400000000\nhierarchical_memsw_limit 9\n");
    assert_int_equal(limit("4:memory:/ecs/task/1234\n"), 400000000);
}

static void no_limit_is_none(void **state)
{
    (void)state;
    assert_true(limit("0::/slice\n") == UINT64_MAX);
    assert_true(limit("nonsense") == UINT64_MAX);
    assert_true(memory_limit_of_groups(path_in(dir, "missing"), dir) == UINT64_MAX);
    assert_true(memory_size_bytes() > 0);
}

static uint64_t cpus(const char *groups)
{
    put("groups", groups);
    return cpu_limit_of_groups(path_in(dir, "groups"), dir);
}

static void a_cpu_quota_is_rounded_up_to_whole_cpus(void **state)
{
    (void)state;
    put("cpu.max", "max 100000\n");
    assert_true(cpus("0::/\n") == UINT64_MAX);
    put("cpu.max", "250000 100000\n");
    assert_int_equal(cpus("0::/\n"), 3);
    put("cpu.max", "10000 100000\n");
    assert_int_equal(cpus("0::/\n"), 1);
    folder("cpu");
    put("cpu/cpu.cfs_period_us", "100000\n");
    put("cpu/cpu.cfs_quota_us", "-1\n");
    assert_true(cpus("5:cpu,cpuacct:/docker/1\n") == UINT64_MAX);
    put("cpu/cpu.cfs_quota_us", "200000\n");
    assert_int_equal(cpus("5:cpu,cpuacct:/docker/1\n"), 2);
    assert_true(cpus("5:cpuset:/docker/1\n") == UINT64_MAX);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_smallest_limit_of_all_ancestors_applies),
        TEST(a_container_sees_its_limit_at_the_root),
        TEST(the_throttling_limit_counts_too),
        TEST(the_limit_of_an_invisible_parent_applies),
        TEST(no_limit_is_none),
        TEST(a_cpu_quota_is_rounded_up_to_whole_cpus),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
