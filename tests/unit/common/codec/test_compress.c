#include "common/codec/compress.h"

#include "common/bytes.h"

#include <lz4frame.h>
#include <setjmp.h>
#include <snappy-c.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include <cmocka.h>

enum { TEXT_BYTES = 200000, ROOM_BYTES = 2 * TEXT_BYTES };

static char text[TEXT_BYTES];

static int make_text(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = (char)('a' + i * i % 23);
    return 0;
}

/* Compresses the text as one LZ4 frame, and returns its length. */
static size_t lz4_frame(LZ4F_blockMode_t mode, char *to)
{
    LZ4F_preferences_t preferences = {.frameInfo = {.blockSizeID = LZ4F_max64KB, .blockMode = mode}};
    size_t length = LZ4F_compressFrame(to, ROOM_BYTES, text, sizeof text, &preferences);

    assert_false(LZ4F_isError(length));
    return length;
}

static enum pst_status inflate_lz4(const char *at, size_t length, struct buf *out)
{
    buf_init(out, ROOM_BYTES);
    return decompress_append(COMPRESS_LZ4, (struct str){at, length}, out);
}

static void lz4_blocks_that_refer_to_earlier_ones_are_corrupt(void **state)
{
    char *frame = malloc(ROOM_BYTES);
    struct buf out;

    (void)state;
    assert_non_null(frame);
    assert_int_equal(inflate_lz4(frame, lz4_frame(LZ4F_blockLinked, frame), &out), PST_CORRUPT);
    buf_free(&out);
    free(frame);
}

static void a_skippable_lz4_frame_is_corrupt(void **state)
{
    static const char skippable[] = "\x50\x2a\x4d\x18\x20\0\0\0"
                                    "skipped by the LZ4 library, 32 B.";
    char *frame = malloc(ROOM_BYTES);
    size_t length;
    struct buf out;

    (void)state;
    assert_non_null(frame);
    memcpy(frame, skippable, 8 + 32);
    length = lz4_frame(LZ4F_blockIndependent, frame + 40);
    assert_int_equal(inflate_lz4(frame, 40 + length, &out), PST_CORRUPT);
    buf_free(&out);
    free(frame);
}

static void every_truncated_lz4_header_is_corrupt(void **state)
{
    char *frame = malloc(ROOM_BYTES);
    size_t length;

    (void)state;
    assert_non_null(frame);
    length = lz4_frame(LZ4F_blockIndependent, frame);
    for (size_t cut = 0; cut < 64; cut++) {
        struct buf out;

        assert_int_equal(inflate_lz4(frame, cut, &out), PST_CORRUPT);
        buf_free(&out);
        assert_int_equal(inflate_lz4(frame, length - 1 - cut, &out), PST_CORRUPT);
        buf_free(&out);
    }
    free(frame);
}

/* Appends the compressed text. */
static void pack(enum compress_codec codec, struct buf *to)
{
    assert_int_equal(compress_append(codec, COMPRESS_LEVEL_DEFAULT, str_of_bytes(text, sizeof text), to),
                     PST_OK);
}

/* Returns how many copies of the text the stream decompresses to. */
static size_t texts_in(enum compress_codec codec, const struct buf *packed)
{
    struct buf out;
    size_t count;

    buf_init(&out, 2 * ROOM_BYTES);
    assert_int_equal(decompress_append(codec, buf_view(packed), &out), PST_OK);
    assert_int_equal(out.length % sizeof text, 0);
    count = out.length / sizeof text;
    for (size_t i = 0; i < count; i++)
        assert_memory_equal(out.at + i * sizeof text, text, sizeof text);
    buf_free(&out);
    return count;
}

/* As in Java, a second LZ4 frame is ignored like any other bytes after the first. */
static void trailing_bytes_are_treated_as_in_java(void **state)
{
    static const char foreign[] = "some thirty bytes of another kind";
    static const struct {
        enum compress_codec codec;
        size_t texts_in_two;
        size_t foreign_bytes; /* trailing bytes allowed */
    } cases[] = {
        {COMPRESS_GZIP, 2, sizeof foreign}, {COMPRESS_SNAPPY, 2, 3}, {COMPRESS_LZ4, 1, sizeof foreign}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf packed;

        buf_init(&packed, 2 * ROOM_BYTES);
        pack(cases[i].codec, &packed);
        pack(cases[i].codec, &packed);
        assert_int_equal(texts_in(cases[i].codec, &packed), cases[i].texts_in_two);
        buf_append(&packed, foreign, cases[i].foreign_bytes);
        assert_int_equal(texts_in(cases[i].codec, &packed), cases[i].texts_in_two);
        buf_free(&packed);
    }
}

/* Decompresses an exact-size copy of the first `length` bytes. */
static enum pst_status inflate_prefix(enum compress_codec codec, const uint8_t *at, size_t length)
{
    char *exact = malloc(length + 1);
    enum pst_status status;
    struct buf out;

    assert_non_null(exact);
    if (length > 0)
        memcpy(exact, at, length);
    buf_init(&out, ROOM_BYTES);
    status = decompress_append(codec, str_of_bytes(exact, length), &out);
    buf_free(&out);
    free(exact);
    return status;
}

static void a_complete_stream_decompresses_and_a_truncated_one_does_not(void **state)
{
    (void)state;
    for (int i = COMPRESS_GZIP; i < COMPRESS_CODEC_COUNT; i++) {
        enum compress_codec codec = (enum compress_codec)i;
        struct buf packed;
        struct buf out;

        buf_init(&packed, ROOM_BYTES);
        buf_init(&out, ROOM_BYTES);
        assert_int_equal(
            compress_append(codec, COMPRESS_LEVEL_DEFAULT, str_of_bytes(text, sizeof text), &packed), PST_OK);
        assert_int_equal(decompress_append(codec, buf_view(&packed), &out), PST_OK);
        assert_true(str_equal(buf_view(&out), str_of_bytes(text, sizeof text)));
        for (size_t cut = 1; cut < packed.length; cut += cut < 100 ? 1 : packed.length / 50) {
            if (codec == COMPRESS_SNAPPY && cut >= 16 && cut < 20)
                continue; /* a header without a complete length is a valid empty stream */
            if (inflate_prefix(codec, packed.at, packed.length - cut) == PST_OK ||
                inflate_prefix(codec, packed.at, cut) == PST_OK)
                fail_msg("%s decompresses although truncated at %zu of %zu", compress_name(codec), cut,
                         packed.length);
        }
        buf_free(&packed);
        buf_free(&out);
    }
}

static void snappy_is_read_with_and_without_the_framing_of_java(void **state)
{
    static const char head[] = "\x82SNAPPY\0\0\0\0\1\0\0\0\1";
    size_t packed = snappy_max_compressed_length(sizeof text);
    struct buf framed;
    struct buf out;

    (void)state;
    buf_init(&framed, 2 * ROOM_BYTES);
    buf_init(&out, 2 * ROOM_BYTES);
    buf_append(&framed, head, sizeof head - 1);
    for (int block = 0; block < 2; block++) {
        uint8_t *to = buf_reserve(&framed, 4 + packed);

        assert_non_null(to);
        packed = snappy_max_compressed_length(sizeof text);
        assert_int_equal(snappy_compress(text, sizeof text, (char *)to + 4, &packed), SNAPPY_OK);
        store_be32(to, (uint32_t)packed);
        framed.length += 4 + packed;
        if (block == 0) { /* as librdkafka and others write it */
            assert_int_equal(decompress_append(COMPRESS_SNAPPY, str_of_bytes(to + 4, packed), &out), PST_OK);
            assert_true(str_equal(buf_view(&out), str_of_bytes(text, sizeof text)));
            buf_reset(&out);
        }
    }
    assert_int_equal(decompress_append(COMPRESS_SNAPPY, buf_view(&framed), &out), PST_OK);
    assert_int_equal(out.length, 2 * sizeof text);
    assert_memory_equal(out.at, text, sizeof text);
    assert_memory_equal(out.at + sizeof text, text, sizeof text);
    buf_free(&framed);
    buf_free(&out);
}

static void a_zlib_stream_is_not_accepted_as_gzip(void **state)
{
    uLongf length = compressBound(sizeof text);
    uint8_t *wrapped = malloc(length);

    (void)state;
    assert_non_null(wrapped);
    assert_int_equal(compress(wrapped, &length, (const Bytef *)text, sizeof text), Z_OK);
    assert_int_equal(inflate_prefix(COMPRESS_GZIP, wrapped, length), PST_CORRUPT);
    free(wrapped);
}

/* An event loop relies on this, because it cannot stop within a block. */
static void the_size_of_a_large_block_is_known_beforehand(void **state)
{
    static char packed[ROOM_BYTES];
    LZ4F_preferences_t preferences = {
        .frameInfo = {.blockSizeID = LZ4F_max4MB, .blockMode = LZ4F_blockIndependent}};
    size_t length = LZ4F_compressFrame(packed, sizeof packed, text, sizeof text, &preferences);

    (void)state;
    assert_false(LZ4F_isError(length));
    assert_int_equal(decompress_guess_size(COMPRESS_LZ4, str_of_bytes(packed, length)), sizeof text);
    length = sizeof packed;
    assert_int_equal(snappy_compress(text, sizeof text, packed, &length), SNAPPY_OK);
    assert_int_equal(decompress_guess_size(COMPRESS_SNAPPY, str_of_bytes(packed, length)), sizeof text);
}

static void a_small_input_gets_a_small_buffer(void **state)
{
    static const char zeros[1000];

    (void)state;
    for (enum compress_codec codec = COMPRESS_GZIP; codec < COMPRESS_CODEC_COUNT; codec++) {
        struct buf packed, out;

        buf_init(&packed, 1 << 20);
        buf_init(&out, 1 << 20);
        assert_int_equal(
            compress_append(codec, COMPRESS_LEVEL_DEFAULT, str_of_bytes(zeros, sizeof zeros), &packed),
            PST_OK);
        assert_int_equal(decompress_append(codec, buf_view(&packed), &out), PST_OK);
        assert_int_equal(out.length, sizeof zeros);
        assert_in_range(out.capacity, sizeof zeros, 2 * sizeof zeros);
        buf_free(&packed);
        buf_free(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_small_input_gets_a_small_buffer),
        cmocka_unit_test(lz4_blocks_that_refer_to_earlier_ones_are_corrupt),
        cmocka_unit_test(a_skippable_lz4_frame_is_corrupt),
        cmocka_unit_test(every_truncated_lz4_header_is_corrupt),
        cmocka_unit_test(trailing_bytes_are_treated_as_in_java),
        cmocka_unit_test(a_complete_stream_decompresses_and_a_truncated_one_does_not),
        cmocka_unit_test(snappy_is_read_with_and_without_the_framing_of_java),
        cmocka_unit_test(a_zlib_stream_is_not_accepted_as_gzip),
        cmocka_unit_test(the_size_of_a_large_block_is_known_beforehand),
    };

    return cmocka_run_group_tests(tests, make_text, NULL);
}
