/* The formats are in RFC 1952, and in section 3.2 of RFC 1951. */
#include "common/codec/gzip_block.h"

#include "common/codec/deflate_skip.h"

#include <stdint.h>
#include <string.h>

#define GZIP_HEADER_BYTES    10u
#define GZIP_TRAILER_BYTES   8u
#define BYTES_PER_SKIP       2048u /* a skip builds tables, so zlib is faster for smaller blocks */
#define LENGTH_SYMBOLS       19u   /* of the code in which the other codes' lengths are written */
#define LENGTH_CODE_BITS_MAX 7u

enum { STORED_BLOCK, FIXED_BLOCK, DYNAMIC_BLOCK };
enum { REPEAT_PREVIOUS_LENGTH = 16, FEW_ZERO_LENGTHS, MANY_ZERO_LENGTHS };

struct deflate_bits {
    struct str input;
    size_t position; /* in bits */
};

struct length_code {
    uint8_t lengths[LENGTH_SYMBOLS];
    uint8_t symbols[1u << LENGTH_CODE_BITS_MAX]; /* by the next bits of the input */
};

/* Reads at most 8 bits. The last byte, which is never part of a block, and all after it read as zeros. */
static unsigned peek_deflate_bits(const struct deflate_bits *bits, unsigned count)
{
    const uint8_t *bytes = (const uint8_t *)bits->input.at;
    size_t at = bits->position / 8;
    unsigned word;

    if (at + 1 >= bits->input.length)
        return 0;
    word = bytes[at] | (unsigned)bytes[at + 1] << 8;
    return (word >> bits->position % 8) & ((1u << count) - 1);
}

static unsigned take_deflate_bits(struct deflate_bits *bits, unsigned count)
{
    unsigned value = peek_deflate_bits(bits, count);

    bits->position += count;
    return value;
}

static bool is_complete_code(const uint8_t *lengths, unsigned count)
{
    unsigned used = 0;

    for (unsigned i = 0; i < count; i++)
        if (lengths[i] != 0)
            used += 1u << (HUFFMAN_BITS_MAX - lengths[i]);
    return used == 1u << HUFFMAN_BITS_MAX;
}

static void enter_codeword(struct length_code *code, unsigned symbol, unsigned codeword)
{
    unsigned length = code->lengths[symbol];

    for (unsigned i = deflate_reverse(codeword, length); i < sizeof code->symbols; i += 1u << length)
        code->symbols[i] = (uint8_t)symbol;
}

static bool read_length_code(struct deflate_bits *bits, struct length_code *code)
{
    static const uint8_t order[LENGTH_SYMBOLS] = {16, 17, 18, 0, 8,  7, 9,  6, 10, 5,
                                                  11, 4,  12, 3, 13, 2, 14, 1, 15};
    unsigned count = 4 + take_deflate_bits(bits, 4);
    unsigned codeword = 0;

    for (unsigned i = 0; i < count; i++)
        code->lengths[order[i]] = (uint8_t)take_deflate_bits(bits, 3);
    if (!is_complete_code(code->lengths, LENGTH_SYMBOLS))
        return false;
    for (unsigned length = 1; length <= LENGTH_CODE_BITS_MAX; length++) {
        for (unsigned symbol = 0; symbol < LENGTH_SYMBOLS; symbol++)
            if (code->lengths[symbol] == length)
                enter_codeword(code, symbol, codeword++);
        codeword <<= 1;
    }
    return true;
}

static unsigned take_repeat_count(struct deflate_bits *bits, unsigned symbol)
{
    if (symbol == MANY_ZERO_LENGTHS)
        return 11 + take_deflate_bits(bits, 7);
    return 3 + take_deflate_bits(bits, symbol == FEW_ZERO_LENGTHS ? 3 : 2);
}

static bool read_code_lengths(struct deflate_bits *bits, uint8_t *lengths, unsigned count)
{
    struct length_code code = {0};

    if (!read_length_code(bits, &code))
        return false;
    for (unsigned done = 0; done < count;) {
        uint8_t symbol = code.symbols[peek_deflate_bits(bits, LENGTH_CODE_BITS_MAX)];
        unsigned repeats;

        bits->position += code.lengths[symbol];
        if (symbol < REPEAT_PREVIOUS_LENGTH) {
            lengths[done++] = symbol;
            continue;
        }
        repeats = take_repeat_count(bits, symbol);
        if (repeats > count - done || (symbol == REPEAT_PREVIOUS_LENGTH && done == 0))
            return false;
        memset(lengths + done, symbol == REPEAT_PREVIOUS_LENGTH ? lengths[done - 1] : 0, repeats);
        done += repeats;
    }
    return true;
}

/* If this succeeds, every sequence of bits in the block decodes to valid symbols. */
static bool read_dynamic_codes(struct deflate_bits *bits, struct deflate_codes *codes)
{
    unsigned literals = 257 + take_deflate_bits(bits, 5);
    unsigned distances = 1 + take_deflate_bits(bits, 5);

    *codes = (struct deflate_codes){.literal_count = literals, .distance_count = distances};
    if (literals > LITERAL_SYMBOLS_MAX || distances > DISTANCE_SYMBOLS_MAX ||
        !read_code_lengths(bits, codes->lengths, literals + distances))
        return false;
    return is_complete_code(codes->lengths, literals) &&
           is_complete_code(codes->lengths + literals, distances);
}

/* Each of these codes has two reserved symbols. */
static void set_fixed_codes(struct deflate_codes *codes)
{
    codes->literal_count = LITERAL_SYMBOLS_MAX + 2;
    codes->distance_count = DISTANCE_SYMBOLS_MAX + 2;
    memset(codes->lengths, 8, codes->literal_count);
    memset(codes->lengths + 144, 9, 256 - 144);
    memset(codes->lengths + 256, 7, 280 - 256);
    memset(codes->lengths + codes->literal_count, 5, codes->distance_count);
}

static void skip_stored_block(struct deflate_bits *bits)
{
    size_t length;

    bits->position = (bits->position + 7) / 8 * 8;
    length = take_deflate_bits(bits, 8);
    length |= take_deflate_bits(bits, 8) << 8;
    bits->position += 8 * (2 + length); /* libdeflate checks the length's complement */
}

bool gzip_is_one_block(struct str input)
{
    struct deflate_bits bits = {input, 8 * GZIP_HEADER_BYTES};

    return peek_deflate_bits(&bits, 3) == (DYNAMIC_BLOCK << 1 | 1);
}

bool gzip_has_strict_blocks(struct str input)
{
    static const uint8_t without_flags[] = {0x1f, 0x8b, 8, 0};
    struct deflate_bits bits = {input, 8 * GZIP_HEADER_BYTES};
    size_t skips_left = input.length / BYTES_PER_SKIP;

    if (input.length < GZIP_HEADER_BYTES || memcmp(input.at, without_flags, sizeof without_flags) != 0)
        return false;
    while (bits.position / 8 + GZIP_TRAILER_BYTES < input.length) {
        bool is_final = take_deflate_bits(&bits, 1) == 1;
        unsigned kind = take_deflate_bits(&bits, 2);
        struct deflate_codes codes;

        if (kind == STORED_BLOCK)
            skip_stored_block(&bits);
        else if (kind == FIXED_BLOCK)
            set_fixed_codes(&codes);
        else if (kind != DYNAMIC_BLOCK || !read_dynamic_codes(&bits, &codes))
            return false;
        if (kind == FIXED_BLOCK || (kind == DYNAMIC_BLOCK && !is_final)) {
            if (skips_left-- == 0 || !deflate_skip_block(&codes, input, &bits.position))
                return false;
        }
        if (is_final)
            return true;
    }
    return false;
}
