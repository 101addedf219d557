/* ISA-L could do this, but Debian ships no static ISA-L library, and programs may link libpenstock
 * statically. */
#include "common/crc32c.h"

#include "common/bytes.h"

#include <stdbool.h>

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__aarch64__)
#include <sys/auxv.h>
#endif

#define POLYNOMIAL 0x82f63b78u /* Castagnoli, reflected */

static uint32_t tables[8][256];

/* Three independent lanes hide the latency of the crc32 instruction. To combine their results, a lane's
 * CRC is multiplied by the power of x for the bytes after it. The lane_shift table does this: it appends
 * LANE_BYTES zero bytes to a CRC. Lanes are short so that a batch with one 1 KB record fills all three. */
#define LANE_BYTES 256u

static uint32_t lane_shift[4][256];

static uint32_t times_x8(uint32_t crc)
{
    for (int bit = 0; bit < 8; bit++)
        crc = (crc >> 1) ^ ((crc & 1) != 0 ? POLYNOMIAL : 0);
    return crc;
}

static uint32_t crc32c_table(uint32_t crc, const void *bytes, size_t length)
{
    const uint8_t *at = bytes;

    crc = ~crc;
    while (length >= 8) {
        uint64_t word;

        memcpy(&word, at, sizeof word);
        word = le64toh(word) ^ crc;
        crc = tables[7][word & 0xff] ^ tables[6][word >> 8 & 0xff] ^ tables[5][word >> 16 & 0xff] ^
              tables[4][word >> 24 & 0xff] ^ tables[3][word >> 32 & 0xff] ^ tables[2][word >> 40 & 0xff] ^
              tables[1][word >> 48 & 0xff] ^ tables[0][word >> 56];
        at += 8;
        length -= 8;
    }
    while (length-- > 0)
        crc = (crc >> 8) ^ tables[0][(crc ^ *at++) & 0xff];
    return ~crc;
}

#if defined(__x86_64__)

static uint32_t shift_lane(uint32_t crc)
{
    return lane_shift[0][crc & 0xff] ^ lane_shift[1][crc >> 8 & 0xff] ^ lane_shift[2][crc >> 16 & 0xff] ^
           lane_shift[3][crc >> 24];
}

__attribute__((target("sse4.2"))) static uint32_t crc32c_sse42(uint32_t start, const void *bytes,
                                                               size_t length)
{
    const uint8_t *at = bytes;
    uint64_t crc = (uint32_t)~start;

    while (length >= 3 * LANE_BYTES) {
        uint64_t second = 0;
        uint64_t third = 0;

#pragma GCC unroll 8
        for (size_t i = 0; i < LANE_BYTES; i += 8) {
            uint64_t a;
            uint64_t b;
            uint64_t c;

            memcpy(&a, at + i, sizeof a);
            memcpy(&b, at + LANE_BYTES + i, sizeof b);
            memcpy(&c, at + 2 * LANE_BYTES + i, sizeof c);
            crc = _mm_crc32_u64(crc, a);
            second = _mm_crc32_u64(second, b);
            third = _mm_crc32_u64(third, c);
        }
        crc = shift_lane((uint32_t)crc) ^ second;
        crc = shift_lane((uint32_t)crc) ^ third;
        at += 3 * LANE_BYTES;
        length -= 3 * LANE_BYTES;
    }
    while (length >= 8) {
        uint64_t word;

        memcpy(&word, at, sizeof word);
        crc = _mm_crc32_u64(crc, word);
        at += 8;
        length -= 8;
    }
    while (length-- > 0)
        crc = _mm_crc32_u8((uint32_t)crc, *at++);
    return ~(uint32_t)crc;
}

/* Folding: the CRC does not change if 16 bytes are removed, their two halves are multiplied by x^(D+64)
 * and x^D, and the products are added to the 16 bytes that come D bits later. Four 64-byte registers
 * process 256 bytes per step. At the end everything is folded into the last 16 bytes, whose CRC is that of
 * the whole input. */
#define FOLD_CPU           __attribute__((target("avx512f,avx512vl,avx512dq,vpclmulqdq,pclmul,sse4.2")))
#define FOLD_STEP_BYTES    256u
#define FOLD_BYTES_MIN     (2 * FOLD_STEP_BYTES) /* below this, crc32c_sse42 is as fast */

/* With 32-byte registers, folding is no faster than the crc32 instruction, but the CPU can run both at
 * once. So each block has a part that is folded, followed by three lanes for the instruction. */
#define MIXED_CPU          __attribute__((target("avx2,vpclmulqdq,pclmul,sse4.2")))
#define MIXED_STEP_BYTES   128u
#define MIXED_STEPS        8u
#define MIXED_FOLDED_BYTES (MIXED_STEPS * MIXED_STEP_BYTES)
#define MIXED_BLOCK_BYTES  (MIXED_FOLDED_BYTES + 3 * LANE_BYTES)
#define MIXED_AHEAD_BYTES  (2 * MIXED_BLOCK_BYTES)

struct fold_factors {
    uint64_t first; /* for the half that comes first in the message */
    uint64_t second;
};

static struct fold_factors fold_past_lanes;
static struct fold_factors fold_2048;
static struct fold_factors fold_1024;
static struct fold_factors fold_512;
static struct fold_factors fold_384;
static struct fold_factors fold_256;
static struct fold_factors fold_128;

/* Returns x^power modulo the polynomial, as a factor for 64-bit halves. Bits are reflected, so a 32-bit
 * remainder in the low half of a register carries an extra factor of x^32, and a product of two registers
 * lacks a factor of x. The exponent and the shift compensate for this. */
static uint64_t fold_factor(unsigned power)
{
    uint32_t remainder = 0x80000000u; /* x^0 */

    for (unsigned i = 0; i < power - 32; i++)
        remainder = (remainder >> 1) ^ ((remainder & 1) != 0 ? POLYNOMIAL : 0);
    return (uint64_t)remainder << 1;
}

static struct fold_factors fold_factors(unsigned distance_bits)
{
    return (struct fold_factors){.first = fold_factor(distance_bits + 64),
                                 .second = fold_factor(distance_bits)};
}

static void make_fold_factors(void)
{
    fold_past_lanes = fold_factors(8 * (MIXED_STEP_BYTES + 3 * LANE_BYTES));
    fold_2048 = fold_factors(2048);
    fold_1024 = fold_factors(1024);
    fold_512 = fold_factors(512);
    fold_384 = fold_factors(384);
    fold_256 = fold_factors(256);
    fold_128 = fold_factors(128);
}

FOLD_CPU static inline __m512i fold_64(__m512i from, const struct fold_factors *factors, __m512i onto)
{
    __m512i by = _mm512_broadcast_i64x2(_mm_set_epi64x((int64_t)factors->second, (int64_t)factors->first));

    return _mm512_ternarylogic_epi64(_mm512_clmulepi64_epi128(from, by, 0x00),
                                     _mm512_clmulepi64_epi128(from, by, 0x11), onto, 0x96 /* a ^ b ^ c */);
}

__attribute__((target("pclmul"))) static inline __m128i
fold_16(__m128i from, const struct fold_factors *factors, __m128i onto)
{
    __m128i by = _mm_set_epi64x((int64_t)factors->second, (int64_t)factors->first);

    return _mm_xor_si128(
        onto, _mm_xor_si128(_mm_clmulepi64_si128(from, by, 0x00), _mm_clmulepi64_si128(from, by, 0x11)));
}

__attribute__((target("sse4.2"))) static inline uint32_t crc_of_folded(__m128i last)
{
    uint64_t crc = _mm_crc32_u64(0, (uint64_t)_mm_extract_epi64(last, 0));

    return ~(uint32_t)_mm_crc32_u64(crc, (uint64_t)_mm_extract_epi64(last, 1));
}

FOLD_CPU static uint32_t crc32c_avx512(uint32_t start, const void *bytes, size_t length)
{
    const uint8_t *at = bytes;
    __m512i lanes[4];
    __m128i last;

    if (length < FOLD_BYTES_MIN)
        return crc32c_sse42(start, bytes, length);
    for (int i = 0; i < 4; i++)
        lanes[i] = _mm512_loadu_si512(at + 64 * i);
    lanes[0] = _mm512_xor_si512(lanes[0], _mm512_zextsi128_si512(_mm_cvtsi32_si128((int)~start)));
    for (at += FOLD_STEP_BYTES, length -= FOLD_STEP_BYTES; length >= FOLD_STEP_BYTES;
         at += FOLD_STEP_BYTES, length -= FOLD_STEP_BYTES) {
        for (int i = 0; i < 4; i++)
            lanes[i] = fold_64(lanes[i], &fold_2048, _mm512_loadu_si512(at + 64 * i));
    }
    for (int i = 0; i < 3; i++)
        lanes[i + 1] = fold_64(lanes[i], &fold_512, lanes[i + 1]);
    last = _mm512_extracti32x4_epi32(lanes[3], 3);
    last = fold_16(_mm512_extracti32x4_epi32(lanes[3], 0), &fold_384, last);
    last = fold_16(_mm512_extracti32x4_epi32(lanes[3], 1), &fold_256, last);
    last = fold_16(_mm512_extracti32x4_epi32(lanes[3], 2), &fold_128, last);
    return crc32c_sse42(crc_of_folded(last), at, length);
}

MIXED_CPU static inline __m256i fold_32(__m256i from, const struct fold_factors *factors, __m256i onto)
{
    __m256i by =
        _mm256_broadcastsi128_si256(_mm_set_epi64x((int64_t)factors->second, (int64_t)factors->first));

    return _mm256_xor_si256(onto, _mm256_xor_si256(_mm256_clmulepi64_epi128(from, by, 0x00),
                                                   _mm256_clmulepi64_epi128(from, by, 0x11)));
}

/* `crc` covers the bytes before `at` that are not in the registers. */
MIXED_CPU static inline void fold_step(__m256i folded[4], const struct fold_factors *factors,
                                       const uint8_t *at, uint32_t crc)
{
    const __m256i *next = (const void *)at;

    folded[0] = fold_32(folded[0], factors,
                        _mm256_xor_si256(_mm256_loadu_si256(next), _mm256_set_epi64x(0, 0, 0, crc)));
    folded[1] = fold_32(folded[1], factors, _mm256_loadu_si256(next + 1));
    folded[2] = fold_32(folded[2], factors, _mm256_loadu_si256(next + 2));
    folded[3] = fold_32(folded[3], factors, _mm256_loadu_si256(next + 3));
}

MIXED_CPU static inline uint64_t crc_of_32_bytes(uint64_t crc, const uint8_t *at)
{
    uint64_t words[4];

    memcpy(&words[0], at, 8);
    memcpy(&words[1], at + 8, 8);
    memcpy(&words[2], at + 16, 8);
    memcpy(&words[3], at + 24, 8);
    return _mm_crc32_u64(_mm_crc32_u64(_mm_crc32_u64(_mm_crc32_u64(crc, words[0]), words[1]), words[2]),
                         words[3]);
}

/* The CPU's own prefetcher does not follow a block's four short streams. A prefetch beyond the input is
 * harmless. */
MIXED_CPU static inline void prefetch_step(uintptr_t address)
{
#pragma GCC unroll 4
    for (unsigned line = 0; line < MIXED_BLOCK_BYTES / MIXED_STEPS; line += 64)
        __builtin_prefetch((const void *)(address + line));
}

MIXED_CPU static uint32_t crc32c_avx2(uint32_t start, const void *bytes, size_t length)
{
    const uint8_t *at = bytes;
    __m256i folded[4] = {0};
    uint32_t crc = ~start;
    __m128i last;

    _Static_assert(LANE_BYTES == MIXED_STEPS * 32, "a step takes 32 bytes of each lane");
    if (length < MIXED_BLOCK_BYTES + MIXED_STEP_BYTES)
        return crc32c_sse42(start, bytes, length);
    for (; length >= MIXED_BLOCK_BYTES + MIXED_STEP_BYTES;
         at += MIXED_BLOCK_BYTES, length -= MIXED_BLOCK_BYTES) {
        const uint8_t *lanes = at + MIXED_FOLDED_BYTES;
        uint64_t a = 0, b = 0, c = 0;

#pragma GCC unroll 8
        for (unsigned i = 0; i < MIXED_STEPS; i++) {
            prefetch_step((uintptr_t)at + MIXED_AHEAD_BYTES + i * (MIXED_BLOCK_BYTES / MIXED_STEPS));
            fold_step(folded, i == 0 ? &fold_past_lanes : &fold_1024, at + i * MIXED_STEP_BYTES,
                      i == 0 ? crc : 0);
            a = crc_of_32_bytes(a, lanes + 32 * i);
            b = crc_of_32_bytes(b, lanes + LANE_BYTES + 32 * i);
            c = crc_of_32_bytes(c, lanes + 2 * LANE_BYTES + 32 * i);
        }
        crc = shift_lane(shift_lane((uint32_t)a) ^ (uint32_t)b) ^ (uint32_t)c;
    }
    fold_step(folded, &fold_past_lanes, at, crc);
    folded[2] = fold_32(folded[0], &fold_512, folded[2]);
    folded[3] = fold_32(folded[1], &fold_512, folded[3]);
    folded[3] = fold_32(folded[2], &fold_256, folded[3]);
    last = fold_16(_mm256_castsi256_si128(folded[3]), &fold_128, _mm256_extracti128_si256(folded[3], 1));
    return crc32c_sse42(crc_of_folded(last), at + MIXED_STEP_BYTES, length - MIXED_STEP_BYTES);
}

static bool cpu_folds_32(void)
{
    return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("vpclmulqdq") &&
           __builtin_cpu_supports("pclmul");
}

static bool cpu_folds_64(void)
{
    return __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512vl") &&
           __builtin_cpu_supports("avx512dq");
}

#elif defined(__aarch64__)

#include <arm_acle.h>

__attribute__((target("+crc"))) static uint32_t crc32c_armv8(uint32_t crc, const void *bytes, size_t length)
{
    const uint8_t *at = bytes;

    crc = ~crc;
    while (length >= 8) {
        uint64_t word;

        memcpy(&word, at, sizeof word);
        crc = __crc32cd(crc, word);
        at += 8;
        length -= 8;
    }
    while (length-- > 0)
        crc = __crc32cb(crc, *at++);
    return ~crc;
}

#endif

/* The implementations that this CPU can run, the fastest last. */
static struct crc32c_variant variants[4] = {{"table", crc32c_table}};
static unsigned variant_count = 1;
static uint32_t (*fastest)(uint32_t crc, const void *bytes, size_t length) = crc32c_table;

static void add_variant(const char *name, uint32_t (*run)(uint32_t crc, const void *bytes, size_t length))
{
    variants[variant_count++] = (struct crc32c_variant){name, run};
    fastest = run;
}

static uint32_t append_lane(uint32_t crc)
{
    for (size_t n = 0; n < LANE_BYTES; n++)
        crc = (crc >> 8) ^ tables[0][crc & 0xff];
    return crc;
}

static void make_tables(void)
{
    for (uint32_t i = 0; i < 256; i++)
        tables[0][i] = times_x8(i);
    for (uint32_t i = 0; i < 256; i++) {
        for (int k = 1; k < 8; k++)
            tables[k][i] = (tables[k - 1][i] >> 8) ^ tables[0][tables[k - 1][i] & 0xff];
    }
    /* The shift is linear: a byte's entry is the XOR of the entries of its bits. */
    for (int byte = 0; byte < 4; byte++) {
        for (uint32_t i = 1; i < 256; i++) {
            uint32_t rest = i & (i - 1); /* without the lowest bit */

            lane_shift[byte][i] = rest == 0 ? append_lane(i << (8 * byte))
                                            : lane_shift[byte][rest] ^ lane_shift[byte][i ^ rest];
        }
    }
}

/* Runs before main, so no thread can see partly built tables. */
__attribute__((constructor)) static void choose(void)
{
    make_tables();
#if defined(__x86_64__)
    __builtin_cpu_init();
    if (__builtin_cpu_supports("sse4.2")) {
        add_variant("sse4.2", crc32c_sse42);
        if (cpu_folds_32()) {
            make_fold_factors();
            add_variant("avx2", crc32c_avx2);
            if (cpu_folds_64())
                add_variant("avx512", crc32c_avx512);
        }
    }
#elif defined(__aarch64__)
    if ((getauxval(AT_HWCAP) & (1u << 7)) != 0) /* HWCAP_CRC32 */
        add_variant("armv8", crc32c_armv8);
#endif
}

uint32_t crc32c(uint32_t crc, const void *bytes, size_t length)
{
    return fastest(crc, bytes, length);
}

const struct crc32c_variant *crc32c_variants(unsigned *ret_count)
{
    *ret_count = variant_count;
    return variants;
}

/* Multiplies two polynomials, whose highest bit is the constant term, modulo the CRC's. */
static uint32_t multiply_polynomials(uint32_t a, uint32_t b)
{
    uint32_t product = 0;

    for (; a != 0; a <<= 1) {
        product ^= (a >> 31) * b;
        b = (b >> 1) ^ ((b & 1) * POLYNOMIAL);
    }
    return product;
}

uint32_t crc32c_combine(uint32_t first, uint32_t second, size_t second_length)
{
    uint32_t power = times_x8(1u << 31);

    for (; second_length > 0; second_length >>= 1) {
        if ((second_length & 1) != 0)
            first = multiply_polynomials(first, power);
        power = multiply_polynomials(power, power);
    }
    return first ^ second;
}
