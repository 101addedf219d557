/* What zlib writes for a large batch takes the fast path, which shows that the walk finds every block. */
#include "common/codec/gzip_block.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <zlib.h>

#include <cmocka.h>

enum { PLAIN_BYTES = 400000 };

static uint8_t plain[PLAIN_BYTES], packed[2 * PLAIN_BYTES];

/* Rare bytes give long codewords, and the repeats have all lengths and distances. */
static void fill_plain(unsigned seed)
{
    for (int at = 0; at < PLAIN_BYTES;) {
        int length = rand_r(&seed) % 8 == 0 ? rand_r(&seed) % (2 << rand_r(&seed) % 9) : 0;
        int distance = 1 + rand_r(&seed) % (1 << rand_r(&seed) % 16);

        plain[at++] = (uint8_t)(rand_r(&seed) % (rand_r(&seed) % 100 == 0 ? 256 : 40));
        for (; length > 0 && distance <= at && at < PLAIN_BYTES; length--, at++)
            plain[at] = plain[at - distance];
    }
}

static struct str pack(int level, int memory_level, int strategy, int flush)
{
    z_stream stream = {
        .next_in = plain, .avail_in = PLAIN_BYTES, .next_out = packed, .avail_out = sizeof packed};

    assert_int_equal(deflateInit2(&stream, level, Z_DEFLATED, MAX_WBITS + 16, memory_level, strategy), Z_OK);
    assert_int_equal(deflate(&stream, flush), Z_OK);
    assert_int_equal(deflate(&stream, Z_FINISH), Z_STREAM_END);
    deflateEnd(&stream);
    return str_of_bytes(packed, stream.total_out);
}

static void members_of_several_blocks_qualify(void **state)
{
    (void)state;
    for (int seed = 0; seed < 20; seed++) {
        struct str member;

        fill_plain((unsigned)seed);
        member = pack(seed % 7, 8, seed % 5, seed % 2 == 0 ? Z_NO_FLUSH : Z_SYNC_FLUSH);
        assert_false(gzip_is_one_block(member));
        assert_true(gzip_has_strict_blocks(member));
        member.length /= 4;
        assert_false(gzip_has_strict_blocks(member));
    }
}

static void many_small_blocks_are_left_to_zlib(void **state)
{
    (void)state;
    fill_plain(1);
    assert_false(gzip_has_strict_blocks(pack(6, 1, Z_DEFAULT_STRATEGY, Z_NO_FLUSH)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_of_several_blocks_qualify),
        cmocka_unit_test(many_small_blocks_are_left_to_zlib),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
