/* A file in memory stands for a segment, and a hole in it for evicted pages. */
#include "common/os/intact_ranges.h"

#include "common/os/page_cache.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

enum { UNIT_BYTES = 65536, UNITS = 20, HEADER_BYTES = 61 };

static struct intact_ranges ranges;
static int fd;

static void load_file(void)
{
    static uint8_t unit[UNIT_BYTES];

    for (off_t i = 0; i < UNITS; i++)
        assert_int_equal(pwrite(fd, unit, sizeof unit, i * UNIT_BYTES), sizeof unit);
}

static void evict_unit(off_t unit)
{
    assert_int_equal(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, unit * UNIT_BYTES, UNIT_BYTES),
                     0);
}

static void add_units(int64_t from, int64_t to)
{
    intact_ranges_add(&ranges, from * UNIT_BYTES, to * UNIT_BYTES);
}

static int64_t read_units(int64_t from, int64_t to)
{
    return intact_ranges_check(&ranges, fd, from * UNIT_BYTES, to * UNIT_BYTES) / UNIT_BYTES;
}

static bool read_header(int64_t unit)
{
    return intact_ranges_check(&ranges, fd, unit * UNIT_BYTES, unit * UNIT_BYTES + HEADER_BYTES) > 0;
}

/* The map has a '#' for each intact unit. */
static void expect_map(const char *map)
{
    char found[UNITS + 1] = "";

    load_file();
    for (int i = 0; i < UNITS; i++)
        found[i] = read_header(i) ? '#' : '.';
    assert_string_equal(found, map);
}

static void begin(void)
{
    load_file();
    evict_unit(1);
    if (!page_cache_has_pages(fd, 0, 1) || page_cache_has_pages(fd, UNIT_BYTES, 1))
        skip(); /* before Linux 6.5 */
    intact_ranges_init(&ranges);
    add_units(0, 2);
    add_units(5, 8);
    intact_ranges_note_append(&ranges, 17 * UNIT_BYTES);
    intact_ranges_note_append(&ranges, 18 * UNIT_BYTES);
    expect_map("##...###.........###");
}

static void ranges_that_touch_are_joined(void **state)
{
    (void)state;
    begin();
    add_units(4, 5);
    assert_int_equal(read_units(4, 8), 4);
    add_units(8, 17);
    add_units(2, 5);
    assert_int_equal(read_units(1, UNITS), UNITS - 1);
}

static void the_shortest_range_makes_room(void **state)
{
    (void)state;
    begin();
    add_units(9, 10);
    add_units(11, 13);
    add_units(14, 15);
    expect_map("##...###...##.#..###");
}

static void an_evicted_intact_page_ends_all_trust(void **state)
{
    (void)state;
    begin();
    evict_unit(6);
    assert_int_equal(read_units(5, 8), 0);
    expect_map("....................");
    begin();
    intact_ranges_forget(&ranges, 18 * UNIT_BYTES);
    expect_map("....................");
}

static void a_cold_header_ends_the_trust_in_later_bytes(void **state)
{
    (void)state;
    begin();
    evict_unit(3);
    assert_false(read_header(3));
    expect_map("##..................");
}

static void unverified_batches_may_start_read_ahead_although_they_are_cached(void **state)
{
    (void)state;
    begin();
    assert_int_equal(read_units(1, 3), 1);
    expect_map("##..................");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ranges_that_touch_are_joined),
        cmocka_unit_test(the_shortest_range_makes_room),
        cmocka_unit_test(an_evicted_intact_page_ends_all_trust),
        cmocka_unit_test(a_cold_header_ends_the_trust_in_later_bytes),
        cmocka_unit_test(unverified_batches_may_start_read_ahead_although_they_are_cached),
    };

    fd = memfd_create("segment", MFD_CLOEXEC);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
