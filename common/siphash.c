#include "common/siphash.h"

#include <endian.h>

struct state {
    uint64_t v0, v1, v2, v3;
};

static inline uint64_t rotate(uint64_t v, unsigned bits)
{
    return v << bits | v >> (64 - bits);
}

static inline void rounds(struct state *s, unsigned count)
{
    while (count-- > 0) {
        s->v0 += s->v1;
        s->v1 = rotate(s->v1, 13) ^ s->v0;
        s->v0 = rotate(s->v0, 32);
        s->v2 += s->v3;
        s->v3 = rotate(s->v3, 16) ^ s->v2;
        s->v0 += s->v3;
        s->v3 = rotate(s->v3, 21) ^ s->v0;
        s->v2 += s->v1;
        s->v1 = rotate(s->v1, 17) ^ s->v2;
        s->v2 = rotate(s->v2, 32);
    }
}

static inline void absorb(struct state *s, uint64_t word)
{
    s->v3 ^= word;
    rounds(s, 2);
    s->v0 ^= word;
}

struct hash128 siphash128(const uint64_t key[2], struct str s)
{
    struct state state = {.v0 = key[0] ^ 0x736f6d6570736575u,
                          .v1 = key[1] ^ 0x646f72616e646f6du ^ 0xee,
                          .v2 = key[0] ^ 0x6c7967656e657261u,
                          .v3 = key[1] ^ 0x7465646279746573u};
    const char *at = s.at;
    size_t left = s.length;
    uint64_t word;
    struct hash128 hash;

    for (; left >= 8; left -= 8, at += 8) {
        memcpy(&word, at, 8);
        absorb(&state, le64toh(word));
    }
    word = 0;
    if (left > 0)
        memcpy(&word, at, left);
    absorb(&state, le64toh(word) | (uint64_t)s.length << 56);
    state.v2 ^= 0xee;
    rounds(&state, 4);
    hash.low = state.v0 ^ state.v1 ^ state.v2 ^ state.v3;
    state.v1 ^= 0xdd;
    rounds(&state, 4);
    hash.high = state.v0 ^ state.v1 ^ state.v2 ^ state.v3;
    return hash;
}
