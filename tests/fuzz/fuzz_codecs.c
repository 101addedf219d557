/* A gzip member or an LZ4 frame. Where libdeflate is trusted, it accepts nothing that zlib refuses. The size
 * that is found without decompressing an LZ4 frame is exact. */
#include "common/bug.h"
#include "common/codec/compress.h"
#include "common/codec/gzip_block.h"
#include "common/codec/lz4_size.h"
#include "tests/fuzz/fuzz.h"

#include <libdeflate.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

enum { GZIP_HEADER_BYTES = 10, PADDING_BYTES = 1 << 14, OUTPUT_BYTES = 1 << 18 };

/* Leaves out the gzip wrapper, whose CRC no mutation would pass. */
static void compare_inflaters(const uint8_t *data, size_t size)
{
    static uint8_t fast[OUTPUT_BYTES], strict[OUTPUT_BYTES];
    struct libdeflate_decompressor *inflater = libdeflate_alloc_decompressor();
    z_stream stream = {.next_in = (Bytef *)(uintptr_t)data,
                       .avail_in = (uInt)size,
                       .next_out = strict,
                       .avail_out = sizeof strict};
    size_t taken, made;

    BUG_ON(inflater == NULL || inflateInit2(&stream, -MAX_WBITS) != Z_OK);
    if (libdeflate_deflate_decompress_ex(inflater, data, size, fast, sizeof fast, &taken, &made) ==
        LIBDEFLATE_SUCCESS) {
        BUG_ON(inflate(&stream, Z_FINISH) != Z_STREAM_END);
        BUG_ON(stream.total_in != taken || stream.total_out != made || memcmp(fast, strict, made) != 0);
    }
    inflateEnd(&stream);
    libdeflate_free_decompressor(inflater);
}

/* Only a long member may have several blocks, so the member is also checked with zeros after it. */
static void check_gzip_member(struct str input)
{
    struct str padded = {.length = input.length + PADDING_BYTES};
    uint8_t *bytes = calloc(1, padded.length);

    BUG_ON(bytes == NULL);
    padded.at = memcpy(bytes, input.at, input.length);
    if (gzip_has_strict_blocks(input) || gzip_has_strict_blocks(padded))
        compare_inflaters(bytes + GZIP_HEADER_BYTES, padded.length - GZIP_HEADER_BYTES);
    free(bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str input = str_of_bytes(data, size);
    size_t lz4_bytes = lz4_content_bytes(input);
    struct buf out;

    check_gzip_member(input);
    buf_init(&out, OUTPUT_BYTES);
    if (decompress_append(COMPRESS_LZ4, input, &out) == PST_OK)
        BUG_ON(out.length != lz4_bytes);
    buf_free(&out);
    return 0;
}
