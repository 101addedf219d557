/* Finds the end of a compressed deflate block (RFC 1951) without inflating it. Thread: any. */
#ifndef PENSTOCK_COMMON_CODEC_DEFLATE_SKIP_H
#define PENSTOCK_COMMON_CODEC_DEFLATE_SKIP_H

#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

#define LITERAL_SYMBOLS_MAX  286u /* higher symbols are reserved */
#define DISTANCE_SYMBOLS_MAX 30u
#define HUFFMAN_BITS_MAX     15u

/* The two Huffman codes of a block. Both must be complete. */
struct deflate_codes {
    unsigned literal_count; /* includes the lengths of matches */
    unsigned distance_count;
    uint8_t lengths[LITERAL_SYMBOLS_MAX + DISTANCE_SYMBOLS_MAX + 4]; /* in bits; the literals come first */
};

/* The stream has the most significant bit of a codeword first. */
static inline unsigned deflate_reverse(unsigned codeword, unsigned length)
{
    unsigned reversed = 0;

    for (unsigned bit = 0; bit < length; bit++)
        reversed = reversed << 1 | (codeword >> bit & 1);
    return reversed;
}

/* Advances *position, in bits, from the block's first symbol to the next block. Returns false at a reserved
 * symbol, and if the block has not ended eight bytes before the input does. */
bool deflate_skip_block(const struct deflate_codes *codes, struct str input, size_t *position);

#endif
