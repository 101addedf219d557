/* Decides whether libdeflate may inflate a gzip member in place of zlib.
 *
 * libdeflate accepts some invalid streams that zlib, and so Kafka's Java clients, refuse: reserved symbols,
 * incomplete codes, too many code lengths, a wrong CRC of the header. One such batch would stop every
 * consumer of its partition. The header of a deflate block shows whether any of that can occur in the block.
 * libdeflate does not tell where later blocks begin, so deflate_skip.h finds that out.
 * Thread: any. */
#ifndef PENSTOCK_COMMON_CODEC_GZIP_BLOCK_H
#define PENSTOCK_COMMON_CODEC_GZIP_BLOCK_H

#include "common/str.h"

#include <stdbool.h>

/* Whether the first member is one block with dynamic Huffman codes, which is the cheapest kind to check. */
bool gzip_is_one_block(struct str input);
/* Whether zlib accepts the first member if libdeflate does. It returns false for some valid members too:
 * those with an optional header field, a code of one symbol, or very small blocks. */
bool gzip_has_strict_blocks(struct str input);

#endif
