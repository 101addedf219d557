#include "common/codec/compress.h"

#include "common/bytes.h"
#include "common/codec/codec_cache.h"
#include "common/codec/gzip_block.h"
#include "common/codec/lz4_size.h"
#include "common/codec/zstd_context.h"
#include "common/minmax.h"

#include <libdeflate.h>
#include <lz4.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <stdlib.h>
#include <zlib.h>
#include <zstd.h>

static const char *const codec_names[COMPRESS_CODEC_COUNT] = {"none", "gzip", "snappy", "lz4", "zstd"};

#define GZIP_WINDOW_BITS      (15 + 16) /* largest window, gzip wrapper */
/* The size of header plus trailer. Trailing bytes no longer than this cannot be a member and are ignored. */
#define GZIP_MEMBER_BYTES_MIN 18u

static const uint8_t gzip_magic[3] = {0x1f, 0x8b, 8};

/* A snappy-java stream has a header (this magic and two versions), then blocks, each an int32 length and
 * raw snappy data. Another stream may follow. */
static const uint8_t snappy_magic[8] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0};
#define SNAPPY_HEAD_BYTES      16u
#define SNAPPY_BLOCK_BYTES     32768u /* snappy-java's default block size */
/* A raw snappy block is decompressed in one piece, so its declared size needs a limit. */
#define SNAPPY_BLOCK_BYTES_MAX (64u * 1024 * 1024)

static const uint8_t lz4_magic[4] = {0x04, 0x22, 0x4d, 0x18};
#define LZ4_FLAG_INDEPENDENT        0x20u /* in the byte after the magic: blocks do not refer to earlier ones */

#define GZIP_LEVEL_DEFAULT          6
#define CACHED_COMPRESSOR_BYTES_MAX (2u << 20) /* zstd needs far more at its high levels */

/* The keys of the codec cache. The level is added to the last one. */
enum { CONTEXT_UNCACHED, CONTEXT_LZ4, CONTEXT_ZSTD, CONTEXT_ZSTD_COMPRESSOR, CONTEXT_GZIP_COMPRESSOR };

const char *compress_name(enum compress_codec codec)
{
    return (unsigned)codec < COMPRESS_CODEC_COUNT ? codec_names[codec] : NULL;
}

bool compress_parse(struct str name, enum compress_codec *ret)
{
    for (int i = 0; i < COMPRESS_CODEC_COUNT; i++) {
        if (str_equal_text(name, codec_names[i])) {
            *ret = (enum compress_codec)i;
            return true;
        }
    }
    return false;
}

static int level_or(int level, int fallback)
{
    return level == COMPRESS_LEVEL_DEFAULT ? fallback : level;
}

static void free_gzip_compressor(void *context)
{
    libdeflate_free_compressor(context);
}

static enum pst_status gzip_append(int level, struct str input, struct buf *out)
{
    unsigned key = CONTEXT_GZIP_COMPRESSOR + (unsigned)level;
    struct libdeflate_compressor *context = codec_cache_take(key);
    size_t bound;
    uint8_t *to;

    if (context == NULL)
        context = libdeflate_alloc_compressor(level);
    if (context == NULL)
        return PST_NOMEM;
    bound = libdeflate_gzip_compress_bound(context, input.length);
    to = buf_reserve(out, bound);
    if (to != NULL)
        out->length += libdeflate_gzip_compress(context, input.at, input.length, to, bound);
    codec_cache_put(key, context, free_gzip_compressor);
    return out->status;
}

static enum pst_status snappy_append(struct str input, struct buf *out)
{
    buf_append(out, snappy_magic, sizeof snappy_magic);
    buf_put_be32(out, 1); /* version */
    buf_put_be32(out, 1); /* oldest compatible version */
    for (size_t from = 0; from < input.length; from += SNAPPY_BLOCK_BYTES) {
        size_t length = input.length - from < SNAPPY_BLOCK_BYTES ? input.length - from : SNAPPY_BLOCK_BYTES;
        size_t packed = snappy_max_compressed_length(length);
        uint8_t *to = buf_reserve(out, 4 + packed);

        if (to == NULL)
            return out->status;
        if (snappy_compress(input.at + from, length, (char *)to + 4, &packed) != SNAPPY_OK)
            return PST_INVALID;
        store_be32(to, (uint32_t)packed);
        out->length += 4 + packed;
    }
    return out->status;
}

static enum pst_status lz4_append(int level, struct str input, struct buf *out)
{
    LZ4F_preferences_t preferences = {
        .frameInfo = {.blockSizeID = LZ4F_max64KB, .blockMode = LZ4F_blockIndependent},
        .compressionLevel = level == COMPRESS_LEVEL_DEFAULT ? 0 : level,
    };
    size_t bound = LZ4F_compressFrameBound(input.length, &preferences);
    uint8_t *to = buf_reserve(out, bound);
    size_t packed;

    if (to == NULL)
        return out->status;
    packed = LZ4F_compressFrame(to, bound, input.at, input.length, &preferences);
    if (LZ4F_isError(packed))
        return PST_NOMEM;
    out->length += packed;
    return PST_OK;
}

static void free_zstd_compressor(void *context)
{
    ZSTD_freeCCtx(context);
}

static enum pst_status zstd_append(int level, struct str input, struct buf *out)
{
    size_t bound = ZSTD_compressBound(input.length);
    uint8_t *to = buf_reserve(out, bound);
    ZSTD_CCtx *context;
    size_t packed;

    if (to == NULL)
        return out->status;
    context = codec_cache_take(CONTEXT_ZSTD_COMPRESSOR);
    if (context == NULL)
        context = ZSTD_createCCtx();
    if (context == NULL)
        return PST_NOMEM;
    packed =
        ZSTD_compressCCtx(context, to, bound, input.at, input.length, level_or(level, ZSTD_CLEVEL_DEFAULT));
    if (ZSTD_sizeof_CCtx(context) <= CACHED_COMPRESSOR_BYTES_MAX)
        codec_cache_put(CONTEXT_ZSTD_COMPRESSOR, context, free_zstd_compressor);
    else
        ZSTD_freeCCtx(context);
    if (ZSTD_isError(packed))
        return PST_NOMEM;
    out->length += packed;
    return PST_OK;
}

enum pst_status compress_append(enum compress_codec codec, int level, struct str input, struct buf *out)
{
    if (out->status != PST_OK)
        return out->status;
    switch (codec) {
    case COMPRESS_NONE:
        buf_append_str(out, input);
        return out->status;
    case COMPRESS_GZIP:
        return gzip_append(level < 0 ? GZIP_LEVEL_DEFAULT : level, input, out);
    case COMPRESS_SNAPPY:
        return snappy_append(input, out);
    case COMPRESS_LZ4:
        return lz4_append(level, input, out);
    case COMPRESS_ZSTD:
        return zstd_append(level, input, out);
    default:
        return PST_UNSUPPORTED;
    }
}

/* ---- decompression ---- */

/* A context that has produced more than this is not cached, because it keeps the pages that it has used. */
#define CACHED_OUTPUT_BYTES_MAX (1u << 20)
#define CACHED_ZSTD_BYTES_MAX   (9u << 20) /* allocated, for a window of 8 MB */

struct decompressor {
    enum compress_codec codec;
    const uint8_t *at; /* input not consumed yet */
    const uint8_t *end;
    bool ended; /* the end of the stream, or of the gzip member, was reached */
    size_t output_bytes;
    unsigned cache_key; /* of `lz4` or `zstd` */
    z_stream gzip;
    bool gzip_open;
    LZ4F_dctx *lz4;
    bool lz4_begins;
    ZSTD_DCtx *zstd;
    bool snappy_framed;
    char *block; /* snappy: the current decompressed block */
    size_t block_length;
    size_t block_at;
};

static void free_lz4_context(void *context)
{
    LZ4F_freeDecompressionContext(context);
}

static void free_zstd_context(void *context)
{
    ZSTD_freeDCtx(context);
}

/* At the end of a frame, a context is ready for the next one. */
static void release_codec_context(const struct decompressor *d, void *context, void (*destroy)(void *))
{
    bool is_small =
        d->output_bytes <= CACHED_OUTPUT_BYTES_MAX && ZSTD_sizeof_DCtx(d->zstd) <= CACHED_ZSTD_BYTES_MAX;

    if (d->ended && is_small && d->cache_key != CONTEXT_UNCACHED)
        codec_cache_put(d->cache_key, context, destroy);
    else
        destroy(context);
}

void decompressor_close(struct decompressor *d)
{
    if (d == NULL)
        return;
    if (d->gzip_open)
        inflateEnd(&d->gzip);
    if (d->lz4 != NULL)
        release_codec_context(d, d->lz4, free_lz4_context);
    if (d->zstd != NULL)
        release_codec_context(d, d->zstd, free_zstd_context);
    free(d->block);
    free(d);
}

static bool input_starts_with(const struct decompressor *d, const void *magic, size_t length)
{
    return (size_t)(d->end - d->at) >= length && memcmp(d->at, magic, length) == 0;
}

static struct str unread_input(const struct decompressor *d)
{
    return str_of_bytes(d->at, (size_t)(d->end - d->at));
}

static bool is_snappy_framed(const struct decompressor *d)
{
    return unread_input(d).length >= SNAPPY_HEAD_BYTES &&
           input_starts_with(d, snappy_magic, sizeof snappy_magic);
}

static bool open_zstd(struct decompressor *d)
{
    if (!zstd_may_share_context(unread_input(d))) {
        d->zstd = zstd_new_zeroed_context();
        return d->zstd != NULL;
    }
    d->cache_key = CONTEXT_ZSTD;
    d->zstd = codec_cache_take(d->cache_key);
    if (d->zstd == NULL)
        d->zstd = ZSTD_createDCtx();
    return d->zstd != NULL;
}

static bool open_codec(struct decompressor *d)
{
    switch (d->codec) {
    case COMPRESS_NONE:
    case COMPRESS_GZIP: /* the first read chooses the library */
        return true;
    case COMPRESS_SNAPPY:
        d->snappy_framed = is_snappy_framed(d);
        return true;
    case COMPRESS_LZ4:
        d->lz4_begins = true;
        d->cache_key = CONTEXT_LZ4;
        d->lz4 = codec_cache_take(d->cache_key);
        return d->lz4 != NULL || !LZ4F_isError(LZ4F_createDecompressionContext(&d->lz4, LZ4F_VERSION));
    case COMPRESS_ZSTD:
        return open_zstd(d);
    default:
        return false;
    }
}

enum pst_status decompressor_open(enum compress_codec codec, struct str input, struct decompressor **ret)
{
    struct decompressor *d;

    if ((unsigned)codec >= COMPRESS_CODEC_COUNT)
        return PST_UNSUPPORTED;
    d = calloc(1, sizeof *d);
    if (d == NULL)
        return PST_NOMEM;
    d->codec = codec;
    d->at = (const uint8_t *)input.at;
    d->end = d->at + input.length;
    if (!open_codec(d)) {
        decompressor_close(d);
        return PST_NOMEM;
    }
    *ret = d;
    return PST_OK;
}

static enum pst_status read_plain(struct decompressor *d, void *to, size_t room, size_t *ret_length)
{
    size_t left = (size_t)(d->end - d->at);
    size_t length = left < room ? left : room;

    if (length == 0)
        return PST_EOF;
    memcpy(to, d->at, length);
    d->at += length;
    *ret_length = length;
    return PST_OK;
}

static enum pst_status read_gzip_stream(struct decompressor *d, void *to, size_t room, size_t *ret_length)
{
    int result;

    for (;;) {
        if (d->ended) {
            if ((size_t)(d->end - d->at) <= GZIP_MEMBER_BYTES_MIN ||
                !input_starts_with(d, gzip_magic, sizeof gzip_magic))
                return PST_EOF;
            if (inflateReset(&d->gzip) != Z_OK) /* another member follows */
                return PST_CORRUPT;
            d->ended = false;
        }
        d->gzip.next_in = (Bytef *)(uintptr_t)d->at;
        d->gzip.avail_in = (uInt)(d->end - d->at);
        d->gzip.next_out = to;
        d->gzip.avail_out = room > UINT32_MAX ? UINT32_MAX : (uInt)room;
        result = inflate(&d->gzip, Z_NO_FLUSH);
        d->at = d->gzip.next_in;
        d->ended = result == Z_STREAM_END;
        if (result != Z_OK && result != Z_STREAM_END)
            return PST_CORRUPT;
        *ret_length = (size_t)((uint8_t *)d->gzip.next_out - (uint8_t *)to);
        if (*ret_length > 0)
            return PST_OK;
        if (!d->ended && d->at == d->end)
            return PST_CORRUPT; /* truncated */
    }
}

/* Returns false, and consumes nothing, unless all the input is one valid member that fits. */
static bool read_gzip_whole(struct decompressor *d, void *to, size_t room, size_t *ret_length)
{
    struct str input = unread_input(d);
    struct libdeflate_decompressor *inflater;
    enum libdeflate_result result;
    size_t taken = 0;

    if (decompress_guess_size(COMPRESS_GZIP, input) > room || !gzip_has_strict_blocks(input))
        return false;
    inflater = libdeflate_alloc_decompressor();
    if (inflater == NULL)
        return false;
    result = libdeflate_gzip_decompress_ex(inflater, input.at, input.length, to, room, &taken, ret_length);
    libdeflate_free_decompressor(inflater);
    d->ended = result == LIBDEFLATE_SUCCESS && taken == input.length && *ret_length > 0;
    return d->ended;
}

static enum pst_status read_gzip(struct decompressor *d, void *to, size_t room, size_t *ret_length)
{
    if (!d->gzip_open) {
        if (d->ended)
            return PST_EOF;
        if (read_gzip_whole(d, to, room, ret_length))
            return PST_OK;
        d->gzip_open = inflateInit2(&d->gzip, GZIP_WINDOW_BITS) == Z_OK;
    }
    return d->gzip_open ? read_gzip_stream(d, to, room, ret_length) : PST_NOMEM;
}

/* Advances to the next block of a snappy-java stream, skipping any stream headers. */
static enum pst_status enter_snappy_block(struct decompressor *d, size_t *ret_packed)
{
    size_t left;

    while (input_starts_with(d, snappy_magic, 4)) {
        if ((size_t)(d->end - d->at) < SNAPPY_HEAD_BYTES ||
            !input_starts_with(d, snappy_magic, sizeof snappy_magic))
            return PST_CORRUPT;
        d->at += SNAPPY_HEAD_BYTES;
    }
    left = (size_t)(d->end - d->at);
    if (left < 4)
        return PST_EOF;
    *ret_packed = load_be32(d->at);
    if (left - 4 < *ret_packed)
        return PST_CORRUPT;
    d->at += 4;
    return PST_OK;
}

/* Takes the next block from the input, and reads its decompressed length. */
static enum pst_status take_snappy_block(struct decompressor *d, struct str *ret, size_t *ret_length)
{
    size_t packed = (size_t)(d->end - d->at);
    enum pst_status status = packed == 0 ? PST_EOF : PST_OK;

    if (d->snappy_framed)
        status = enter_snappy_block(d, &packed);
    if (status != PST_OK)
        return status;
    if (snappy_uncompressed_length((const char *)d->at, packed, ret_length) != SNAPPY_OK ||
        *ret_length > SNAPPY_BLOCK_BYTES_MAX ||
        *ret_length / 64 > packed) /* a snappy copy expands 2 bytes to at most 64 */
        return PST_CORRUPT;
    *ret = str_of_bytes(d->at, packed);
    d->at += packed;
    return PST_OK;
}

static enum pst_status inflate_snappy_block(struct str packed, void *to, size_t length)
{
    return snappy_uncompress(packed.at, packed.length, to, &length) == SNAPPY_OK ? PST_OK : PST_CORRUPT;
}

static enum pst_status buffer_snappy_block(struct decompressor *d, struct str packed, size_t length)
{
    char *block = realloc(d->block, length + 1);

    if (block == NULL)
        return PST_NOMEM;
    d->block = block;
    d->block_length = length;
    d->block_at = 0;
    return inflate_snappy_block(packed, block, length);
}

static enum pst_status read_snappy(struct decompressor *d, void *to, size_t room, size_t *ret_length)
{
    size_t length;

    while (d->block_at == d->block_length) {
        struct str packed;
        enum pst_status status = take_snappy_block(d, &packed, &length);

        if (status != PST_OK)
            return status;
        if (length > 0 && length <= room) {
            *ret_length = length;
            return inflate_snappy_block(packed, to, length);
        }
        status = buffer_snappy_block(d, packed, length);
        if (status != PST_OK)
            return status;
    }
    length = d->block_length - d->block_at;
    if (length > room)
        length = room;
    memcpy(to, d->block + d->block_at, length);
    d->block_at += length;
    *ret_length = length;
    return PST_OK;
}

/* Kafka's Java clients read only one frame of independent blocks: no linked blocks, no skippable frames. */
static bool lz4_frame_is_kafkas(const struct decompressor *d)
{
    return (size_t)(d->end - d->at) > sizeof lz4_magic && input_starts_with(d, lz4_magic, sizeof lz4_magic) &&
           (d->at[sizeof lz4_magic] & LZ4_FLAG_INDEPENDENT) != 0;
}

static enum pst_status read_lz4(struct decompressor *d, void *to, size_t room, size_t *ret_length)
{
    for (;;) {
        size_t taken = (size_t)(d->end - d->at);
        size_t made = room;
        size_t hint;

        if (d->ended)
            return PST_EOF;
        if (d->lz4_begins && !lz4_frame_is_kafkas(d))
            return PST_CORRUPT;
        d->lz4_begins = false;
        hint = LZ4F_decompress(d->lz4, to, &made, d->at, &taken, NULL);
        if (LZ4F_isError(hint))
            return PST_CORRUPT;
        d->at += taken;
        d->ended = hint == 0;
        *ret_length = made;
        if (made > 0)
            return PST_OK;
        if (!d->ended && taken == 0)
            return PST_CORRUPT; /* truncated */
    }
}

static enum pst_status read_zstd(struct decompressor *d, void *to, size_t room, size_t *ret_length)
{
    for (;;) {
        ZSTD_inBuffer in = {.src = d->at, .size = (size_t)(d->end - d->at), .pos = 0};
        ZSTD_outBuffer out = {.dst = to, .size = room, .pos = 0};
        size_t hint;

        if (d->ended && in.size == 0)
            return PST_EOF;
        hint = ZSTD_decompressStream(d->zstd, &out, &in);
        if (ZSTD_isError(hint))
            return PST_CORRUPT;
        d->at += in.pos;
        d->ended = hint == 0;
        *ret_length = out.pos;
        if (out.pos > 0)
            return PST_OK;
        if (!d->ended && in.pos == 0)
            return PST_CORRUPT; /* truncated */
    }
}

static enum pst_status read_with_codec(struct decompressor *d, void *to, size_t room, size_t *ret_length)
{
    switch (d->codec) {
    case COMPRESS_NONE:
        return read_plain(d, to, room, ret_length);
    case COMPRESS_GZIP:
        return read_gzip(d, to, room, ret_length);
    case COMPRESS_SNAPPY:
        return read_snappy(d, to, room, ret_length);
    case COMPRESS_LZ4:
        return read_lz4(d, to, room, ret_length);
    case COMPRESS_ZSTD:
        return read_zstd(d, to, room, ret_length);
    default:
        return PST_UNSUPPORTED;
    }
}

enum pst_status decompressor_read(struct decompressor *d, void *to, size_t room, size_t *ret_length)
{
    enum pst_status status = read_with_codec(d, to, room, ret_length);

    if (status == PST_OK)
        d->output_bytes += *ret_length;
    return status;
}

/* ---- estimates ---- */

#define USUAL_COMPRESSION_RATIO 4

static size_t snappy_declared_size(struct str input)
{
    struct decompressor d = {.at = (const uint8_t *)input.at};
    struct str packed;
    size_t length;
    size_t sum = 0;

    d.end = d.at + input.length;
    d.snappy_framed = is_snappy_framed(&d);
    while (take_snappy_block(&d, &packed, &length) == PST_OK)
        sum += length;
    return sum;
}

size_t decompress_guess_size(enum compress_codec codec, struct str input)
{
    unsigned long long declared = ZSTD_CONTENTSIZE_UNKNOWN;

    if (codec == COMPRESS_SNAPPY)
        return snappy_declared_size(input);
    if (codec == COMPRESS_LZ4 && lz4_block_bytes_max(input) > LZ4_USUAL_BLOCK_BYTES)
        return lz4_content_bytes(input);
    if (codec == COMPRESS_GZIP && input.length >= GZIP_MEMBER_BYTES_MIN)
        declared = __builtin_bswap32(load_be32((const uint8_t *)input.at + input.length - 4));
    else if (codec == COMPRESS_ZSTD)
        declared = ZSTD_getFrameContentSize(input.at, input.length);
    return declared <= UINT32_MAX ? (size_t)declared : input.length * USUAL_COMPRESSION_RATIO;
}

#define CODEC_STATE_BYTES 65536u     /* without a window or blocks */
#define ZSTD_AHEAD_BYTES  (3u << 17) /* zstd decodes a block ahead, and buffers its input and literals */

static size_t snappy_memory_after(const struct decompressor *d)
{
    struct decompressor ahead = *d;
    size_t packed = (size_t)(d->end - d->at);
    size_t length;

    if (d->block_at < d->block_length)
        return d->block_length;
    if (d->snappy_framed && enter_snappy_block(&ahead, &packed) != PST_OK)
        return 0;
    if (snappy_uncompressed_length((const char *)ahead.at, packed, &length) != SNAPPY_OK)
        return 0;
    if (length == 0) /* the same read goes on to the next block */
        length = (size_t)(d->end - d->at) * 64;
    return length < SNAPPY_BLOCK_BYTES_MAX ? length : SNAPPY_BLOCK_BYTES_MAX;
}

/* The frame's header names the largest block, for which lz4 has two buffers. Pages count once they are used,
 * and a byte of input yields at most 255. */
static size_t lz4_memory_after(const struct decompressor *d)
{
    size_t left = (size_t)(d->end - d->at);
    size_t block_bytes;

    if (!d->lz4_begins || left <= sizeof lz4_magic + 1)
        return 0;
    block_bytes = lz4_block_bytes_max(unread_input(d));
    if (left < block_bytes / 256)
        return left * 256;
    return block_bytes + (left < block_bytes ? left : block_bytes);
}

/* A frame may declare a window of 128 MB for a few bytes, but uses no more of it than it has written. */
static size_t zstd_memory_after(const struct decompressor *d, size_t output_bytes)
{
    size_t allocated = ZSTD_sizeof_DCtx(d->zstd);

    return allocated < output_bytes + ZSTD_AHEAD_BYTES ? allocated : output_bytes + ZSTD_AHEAD_BYTES;
}

size_t decompressor_memory_after(const struct decompressor *d, size_t output_bytes)
{
    switch (d->codec) {
    case COMPRESS_SNAPPY:
        return snappy_memory_after(d);
    case COMPRESS_LZ4:
        return lz4_memory_after(d);
    case COMPRESS_ZSTD:
        return zstd_memory_after(d, output_bytes);
    default:
        return CODEC_STATE_BYTES;
    }
}

#define TRUSTED_COMPRESSION_RATIO 64

/* The extra byte lets the last read find the end without growing the buffer. */
static size_t first_output_bytes(enum compress_codec codec, struct str input)
{
    return min_size(decompress_guess_size(codec, input), input.length * TRUSTED_COMPRESSION_RATIO) + 1;
}

enum pst_status decompress_append(enum compress_codec codec, struct str input, struct buf *out)
{
    struct decompressor *d;
    enum pst_status status = decompressor_open(codec, input, &d);

    if (status != PST_OK)
        return status;
    for (size_t wanted = first_output_bytes(codec, input);; wanted = 1) {
        size_t room = out->length_max - out->length;
        uint8_t beyond;
        size_t length;
        uint8_t *to;

        if (room == 0) { /* the buffer is full, which is fine only if no output follows */
            status = decompressor_read(d, &beyond, 1, &length);
            if (status == PST_OK)
                status = PST_FULL;
            break;
        }
        to = buf_reserve(out, min_size(room, wanted)); /* a full buffer doubles */
        if (to == NULL) {
            status = out->status;
            break;
        }
        status = decompressor_read(d, to, out->capacity - out->length, &length);
        if (status != PST_OK)
            break;
        out->length += length;
    }
    decompressor_close(d);
    return status == PST_EOF ? PST_OK : status;
}
