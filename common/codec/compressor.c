#include "common/codec/compressor.h"

#include "common/bug.h"
#include "common/minmax.h"

#include <lz4frame.h>
#include <snappy-c.h>
#include <stdlib.h>
#include <zlib.h>
#include <zstd.h>

#define PACKED_PIECE_BYTES     (66u << 10) /* holds a block of lz4 or snappy, with its framing */
#define SMALL_CODEC_BYTES      (512u << 10)
/* Without these bounds, the highest levels of zstd take hundreds of megabytes for a large input. */
#define ZSTD_WINDOW_LOG        21
#define ZSTD_TABLE_LOG         20
#define ZSTD_TABLES_BYTES      (10u << 20)
#define ZSTD_STATE_BYTES       (3u << 19)   /* includes the tables up to the default level */
#define ZSTD_SMALL_INPUT_BYTES (256u << 10) /* zstd keeps within the bounds by itself */

struct compressor {
    enum compress_codec codec;
    size_t input_left;
    struct buf *out;
    z_stream gzip;
    LZ4F_cctx *lz4;
    ZSTD_CCtx *zstd;
    char packed[]; /* PACKED_PIECE_BYTES */
};

size_t compressor_memory(enum compress_codec codec, int level, size_t input_bytes)
{
    size_t window_bytes = min_size(input_bytes, 1u << ZSTD_WINDOW_LOG);

    if (codec != COMPRESS_ZSTD)
        return SMALL_CODEC_BYTES;
    if (level <= ZSTD_CLEVEL_DEFAULT)
        return ZSTD_STATE_BYTES + window_bytes;
    return ZSTD_STATE_BYTES + window_bytes + min_size(32 * window_bytes, ZSTD_TABLES_BYTES);
}

static bool take_lz4_output(struct compressor *c, size_t result)
{
    if (LZ4F_isError(result))
        return false;
    buf_append(c->out, c->packed, result);
    return true;
}

static bool begin_lz4_frame(struct compressor *c, int level)
{
    LZ4F_preferences_t preferences = {
        .frameInfo = {.blockSizeID = LZ4F_max64KB, .blockMode = LZ4F_blockIndependent},
        .compressionLevel = level,
    };

    if (LZ4F_isError(LZ4F_createCompressionContext(&c->lz4, LZ4F_VERSION)))
        return false;
    return take_lz4_output(c, LZ4F_compressBegin(c->lz4, c->packed, PACKED_PIECE_BYTES, &preferences));
}

static bool begin_zstd_frame(struct compressor *c, int level)
{
    c->zstd = ZSTD_createCCtx();
    if (c->zstd == NULL)
        return false;
    ZSTD_CCtx_setParameter(c->zstd, ZSTD_c_compressionLevel, level);
    if (level > ZSTD_CLEVEL_DEFAULT && c->input_left > ZSTD_SMALL_INPUT_BYTES) {
        ZSTD_CCtx_setParameter(c->zstd, ZSTD_c_windowLog, ZSTD_WINDOW_LOG);
        ZSTD_CCtx_setParameter(c->zstd, ZSTD_c_hashLog, ZSTD_TABLE_LOG);
        ZSTD_CCtx_setParameter(c->zstd, ZSTD_c_chainLog, ZSTD_TABLE_LOG);
    }
    return !ZSTD_isError(ZSTD_CCtx_setPledgedSrcSize(c->zstd, c->input_left));
}

static bool begin_compression(struct compressor *c, int level)
{
    bool is_default = level == COMPRESS_LEVEL_DEFAULT;

    switch (c->codec) {
    case COMPRESS_GZIP:
        return deflateInit2(&c->gzip, is_default ? Z_DEFAULT_COMPRESSION : level, Z_DEFLATED,
                            MAX_WBITS + 16 /* with the gzip wrapper */, 8, Z_DEFAULT_STRATEGY) == Z_OK;
    case COMPRESS_SNAPPY: /* an empty stream is its header */
        return compress_append(COMPRESS_SNAPPY, level, STR_LITERAL(""), c->out) != PST_NOMEM;
    case COMPRESS_LZ4:
        return begin_lz4_frame(c, is_default ? 0 : level);
    case COMPRESS_ZSTD:
        return begin_zstd_frame(c, is_default ? ZSTD_CLEVEL_DEFAULT : level);
    default:
        return true;
    }
}

struct compressor *compressor_new(enum compress_codec codec, int level, size_t input_bytes, struct buf *out)
{
    struct compressor *c = malloc(sizeof *c + PACKED_PIECE_BYTES);

    if (c == NULL)
        return NULL;
    *c = (struct compressor){.codec = codec, .input_left = input_bytes, .out = out};
    if (begin_compression(c, level))
        return c;
    compressor_free(c);
    return NULL;
}

void compressor_free(struct compressor *compressor)
{
    if (compressor == NULL)
        return;
    if (compressor->codec == COMPRESS_GZIP)
        deflateEnd(&compressor->gzip);
    LZ4F_freeCompressionContext(compressor->lz4);
    ZSTD_freeCCtx(compressor->zstd);
    free(compressor);
}

static bool write_gzip_piece(struct compressor *c, struct str piece)
{
    c->gzip.next_in = (Bytef *)(uintptr_t)piece.at;
    c->gzip.avail_in = (uInt)piece.length;
    do {
        c->gzip.next_out = (Bytef *)c->packed;
        c->gzip.avail_out = PACKED_PIECE_BYTES;
        if (deflate(&c->gzip, c->input_left == 0 ? Z_FINISH : Z_NO_FLUSH) == Z_STREAM_ERROR)
            return false;
        buf_append(c->out, c->packed, PACKED_PIECE_BYTES - c->gzip.avail_out);
    } while (c->gzip.avail_out == 0);
    return true;
}

static bool write_snappy_piece(struct compressor *c, struct str piece)
{
    size_t length = PACKED_PIECE_BYTES;

    if (snappy_compress(piece.at, piece.length, c->packed, &length) != SNAPPY_OK)
        return false;
    buf_put_be32(c->out, (uint32_t)length);
    buf_append(c->out, c->packed, length);
    return true;
}

static bool write_lz4_piece(struct compressor *c, struct str piece)
{
    size_t result = LZ4F_compressUpdate(c->lz4, c->packed, PACKED_PIECE_BYTES, piece.at, piece.length, NULL);

    if (!take_lz4_output(c, result))
        return false;
    return c->input_left > 0 ||
           take_lz4_output(c, LZ4F_compressEnd(c->lz4, c->packed, PACKED_PIECE_BYTES, NULL));
}

static bool write_zstd_piece(struct compressor *c, struct str piece)
{
    ZSTD_inBuffer in = {.src = piece.at, .size = piece.length, .pos = 0};
    bool is_last = c->input_left == 0;
    size_t unwritten;

    do {
        ZSTD_outBuffer out = {.dst = c->packed, .size = PACKED_PIECE_BYTES, .pos = 0};

        unwritten = ZSTD_compressStream2(c->zstd, &out, &in, is_last ? ZSTD_e_end : ZSTD_e_continue);
        if (ZSTD_isError(unwritten))
            return false;
        buf_append(c->out, c->packed, out.pos);
    } while (is_last ? unwritten > 0 : in.pos < in.size);
    return true;
}

static bool write_compressed_piece(struct compressor *c, struct str piece)
{
    switch (c->codec) {
    case COMPRESS_GZIP:
        return write_gzip_piece(c, piece);
    case COMPRESS_SNAPPY:
        return write_snappy_piece(c, piece);
    case COMPRESS_LZ4:
        return write_lz4_piece(c, piece);
    case COMPRESS_ZSTD:
        return write_zstd_piece(c, piece);
    default:
        buf_append_str(c->out, piece);
        return true;
    }
}

enum pst_status compressor_write(struct compressor *compressor, struct str piece)
{
    BUG_ON(piece.length > min_size(compressor->input_left, COMPRESSOR_PIECE_BYTES));
    compressor->input_left -= piece.length;
    return write_compressed_piece(compressor, piece) ? compressor->out->status : PST_NOMEM;
}
