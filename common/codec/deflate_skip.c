/* Inflating spends most of its time on mispredicted branches and on copies. This walk has neither: a table
 * says how many bits to pass, and which of the two codes comes next. */
#include "common/codec/deflate_skip.h"

#include <endian.h>
#include <string.h>

#define INDEX_BITS          12u
#define TABLE_STEPS         (1u << INDEX_BITS)
#define END_OF_BLOCK        256u

/* The fields of a step. A step of 0 stands for a long codeword, a reserved symbol or the end of the block. */
#define STEP_BITS_MASK      63u /* the bits to pass, with the extra bits; at most INDEX_BITS + 13 in a table */
#define STEP_CODEWORD_SHIFT 8u  /* four bits with the length of the codeword alone */
#define STEP_TO_DISTANCE    TABLE_STEPS

struct huffman_code {
    uint16_t counts[HUFFMAN_BITS_MAX + 1];     /* of the codewords of each length */
    uint16_t symbols[LITERAL_SYMBOLS_MAX + 2]; /* in the order of their codewords */
};

struct block_walk {
    struct str input;
    size_t position;                 /* in bits */
    size_t table;                    /* for the next codeword: 0 or STEP_TO_DISTANCE */
    uint16_t steps[2 * TABLE_STEPS]; /* by that table, and by the next bits of the input */
};

static unsigned step_of_symbol(unsigned symbol, unsigned length, bool is_distance)
{
    unsigned step = length << STEP_CODEWORD_SHIFT | length;

    if (is_distance)
        return symbol >= DISTANCE_SYMBOLS_MAX ? 0 : step + (symbol < 4 ? 0 : symbol / 2 - 1);
    if (symbol < END_OF_BLOCK)
        return step;
    if (symbol == END_OF_BLOCK || symbol >= LITERAL_SYMBOLS_MAX)
        return 0;
    return STEP_TO_DISTANCE + step + (symbol < 265 || symbol == 285 ? 0 : (symbol - 261) / 4);
}

static void sort_huffman_symbols(const uint8_t *lengths, unsigned count, struct huffman_code *code)
{
    unsigned next[HUFFMAN_BITS_MAX + 1] = {0};

    memset(code, 0, sizeof *code);
    for (unsigned symbol = 0; symbol < count; symbol++)
        code->counts[lengths[symbol]]++;
    for (unsigned length = 1; length < HUFFMAN_BITS_MAX; length++)
        next[length + 1] = next[length] + code->counts[length];
    for (unsigned symbol = 0; symbol < count; symbol++)
        if (lengths[symbol] != 0)
            code->symbols[next[lengths[symbol]]++] = (uint16_t)symbol;
}

/* The table doubles with each length, which repeats the steps of the shorter codewords. */
static void fill_steps(const struct huffman_code *code, bool is_distance, uint16_t *steps)
{
    const uint16_t *symbol = code->symbols;
    unsigned codeword = 0;

    steps[0] = 0;
    for (unsigned length = 1; length <= INDEX_BITS; length++) {
        size_t half = (size_t)1 << (length - 1);

        memcpy(steps + half, steps, half * sizeof *steps);
        for (unsigned i = 0; i < code->counts[length]; i++)
            steps[deflate_reverse(codeword++, length)] =
                (uint16_t)step_of_symbol(*symbol++, length, is_distance);
        codeword <<= 1;
    }
}

/* Joins two steps wherever an index holds both codewords. It works downward, so the second is
 * still single. */
static void join_steps(uint16_t *steps)
{
    for (unsigned index = TABLE_STEPS; index-- > 0;) {
        unsigned first = steps[index];
        unsigned passed = first & STEP_BITS_MASK;
        unsigned second = steps[(first & STEP_TO_DISTANCE) + (index >> passed)];
        unsigned joins = (second != 0) & (passed + (second >> STEP_CODEWORD_SHIFT & 15) <= INDEX_BITS);

        steps[index] = (uint16_t)(first + joins * (second + passed - first)); /* without a branch */
    }
}

static uint64_t load_deflate_word(const char *at)
{
    uint64_t word;

    memcpy(&word, at, sizeof word);
    return le64toh(word);
}

/* Stops at a step of 0, or near the end of the input. `word` has at least `have` valid bits. */
static void walk_by_table(struct block_walk *walk)
{
    size_t at = walk->position / 8 + 7;
    size_t have = 56 - walk->position % 8;
    const uint16_t *table = walk->steps + walk->table;
    uint64_t word;

    if (at >= walk->input.length)
        return;
    word = load_deflate_word(walk->input.at + walk->position / 8) >> walk->position % 8;
    while (at + sizeof word <= walk->input.length) {
        size_t step = table[word % TABLE_STEPS];

        if (step == 0)
            break;
        word |= load_deflate_word(walk->input.at + at) << have;
        at += (63 - have) / 8;
        have = (have | 56) - (step & STEP_BITS_MASK);
        word >>= step & STEP_BITS_MASK;
        table = walk->steps + (step & STEP_TO_DISTANCE);
    }
    walk->position = 8 * at - have;
    walk->table = (size_t)(table - walk->steps);
}

static unsigned decode_bit_by_bit(const struct huffman_code *code, uint64_t word, unsigned *ret_length)
{
    unsigned shorter = 0;
    unsigned rank = word & 1; /* among the codewords of this length */
    unsigned length = 1;

    for (; rank >= code->counts[length]; length++) {
        shorter += code->counts[length];
        rank = (rank - code->counts[length]) << 1 | (word >> length & 1);
    }
    *ret_length = length;
    return code->symbols[shorter + rank];
}

bool deflate_skip_block(const struct deflate_codes *codes, struct str input, size_t *position)
{
    struct block_walk walk = {.input = input, .position = *position};
    struct huffman_code literals, distances;

    sort_huffman_symbols(codes->lengths, codes->literal_count, &literals);
    sort_huffman_symbols(codes->lengths + codes->literal_count, codes->distance_count, &distances);
    fill_steps(&literals, false, walk.steps);
    fill_steps(&distances, true, walk.steps + STEP_TO_DISTANCE);
    join_steps(walk.steps);
    for (;;) {
        unsigned symbol, length, step;
        uint64_t word;

        walk_by_table(&walk);
        if (walk.position / 8 + sizeof word >= input.length)
            return false;
        word = load_deflate_word(input.at + walk.position / 8) >> walk.position % 8;
        symbol = decode_bit_by_bit(walk.table == 0 ? &literals : &distances, word, &length);
        step = step_of_symbol(symbol, length, walk.table != 0);
        if (step == 0) {
            *position = walk.position + length;
            return symbol == END_OF_BLOCK;
        }
        walk.position += step & STEP_BITS_MASK;
        walk.table = step & STEP_TO_DISTANCE;
    }
}
