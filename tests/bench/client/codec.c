/* The codec without a client: prints the CPU seconds that the load's values take, in blocks of 64 KB.  The
 * name of the topic is that of the codec, lz4 or zstd. */
#include "tests/bench/client/load.h"

#include <err.h>
#include <lz4.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <zstd.h>

#define BLOCK_BYTES 65536

static uint64_t time_codec(const struct client_load *load, bool compressing)
{
    static char packed[2 * BLOCK_BYTES], plain[BLOCK_BYTES];
    ZSTD_CCtx *compressor = ZSTD_createCCtx();
    ZSTD_DCtx *decompressor = ZSTD_createDCtx();
    bool is_lz4 = strcmp(load->topic, "lz4") == 0;
    clock_t ticks = 0;

    for (const char *at = load->sample; at < load->sample + LOAD_SAMPLE_BYTES; at += BLOCK_BYTES) {
        clock_t began, middle;
        size_t bytes;

        memcpy(plain, at, BLOCK_BYTES);
        began = clock();
        bytes = is_lz4 ? (size_t)LZ4_compress_default(plain, packed, BLOCK_BYTES, sizeof packed)
                       : ZSTD_compressCCtx(compressor, packed, sizeof packed, plain, BLOCK_BYTES,
                                           ZSTD_CLEVEL_DEFAULT);
        middle = clock();
        bytes = is_lz4 ? (size_t)LZ4_decompress_safe(packed, plain, (int)bytes, BLOCK_BYTES)
                       : ZSTD_decompressDCtx(decompressor, plain, BLOCK_BYTES, packed, bytes);
        ticks += compressing ? middle - began : clock() - middle;
        if (bytes != BLOCK_BYTES)
            errx(1, "%s has failed", load->topic);
    }
    printf("%f\n",
           (double)ticks / CLOCKS_PER_SEC * (double)(load->records * load->value_bytes) / LOAD_SAMPLE_BYTES);
    return load->records;
}

uint64_t load_produce(const struct client_load *load)
{
    return time_codec(load, true);
}

uint64_t load_consume(const struct client_load *load)
{
    return time_codec(load, false);
}
