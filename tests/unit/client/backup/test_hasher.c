/* The hasher agrees with OpenSSL, however its callers overlap. The program chooses the lanes on few
 * processors, so these tests turn them on wherever they can run. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <openssl/sha.h>
#include <string.h>

#include "client/backup/store/hasher.h"

struct build {
    void (*init)(struct hasher *hasher);
    void (*destroy)(struct hasher *hasher);
    void (*sha256)(struct hasher *hasher, const uint8_t *bytes, size_t len, uint8_t digest[HASHER_DIGEST]);
    bool has_lanes; /* this processor can run them */
};

static struct build shipped = {hasher_init, hasher_destroy, hasher_sha256};

#if defined(__x86_64__)

/* A second build of the hasher needs only AVX2: its two instructions of AVX-512 are spelled out. */
#include <cpuid.h>
#include <immintrin.h>

__attribute__((target("avx2"))) static inline __m256i by_truth_table(__m256i x, __m256i y, __m256i z,
                                                                     int table) {
    __m256i result = {0};
    for (int row = 0; row < 8; row++)
        if (table >> row & 1) result |= (row & 4 ? x : ~x) & (row & 2 ? y : ~y) & (row & 1 ? z : ~z);
    return result;
}

#undef _mm256_ror_epi32
#undef _mm256_ternarylogic_epi32
#define _mm256_ror_epi32(x, n) (_mm256_srli_epi32(x, n) | _mm256_slli_epi32(x, 32 - (n)))
#define _mm256_ternarylogic_epi32 by_truth_table
#define target(features) target("avx2")
#define hasher_init avx2_init
#define hasher_destroy avx2_destroy
#define hasher_sha256 avx2_sha256

static void avx2_init(struct hasher *hasher);
static void avx2_destroy(struct hasher *hasher);
static void avx2_sha256(struct hasher *hasher, const uint8_t *bytes, size_t len,
                        uint8_t digest[HASHER_DIGEST]);
#include "client/backup/store/hasher.c"

static struct build for_avx2 = {avx2_init, avx2_destroy, avx2_sha256};

#endif

enum { THREADS = HASHER_LANES + 3, LONGEST = 400000 };

static uint8_t noise[LONGEST + 1000];

static int make_noise(void **state) {
    for (size_t at = 32; at + 32 <= sizeof noise; at += 32) SHA256(noise + at - 32, 32, noise + at);
    return 0;
}

static void start(const struct build *build, struct hasher *hasher) {
    build->init(hasher);
    hasher->uses_lanes = build->has_lanes;
    hasher->smallest = 0;
}

static bool agrees(const struct build *build, struct hasher *hasher, size_t at, size_t len) {
    uint8_t ours[HASHER_DIGEST], theirs[HASHER_DIGEST];
    build->sha256(hasher, noise + at, len, ours);
    SHA256(noise + at, len, theirs);
    return !memcmp(ours, theirs, sizeof ours);
}

static void every_length_of_the_padding(void **state) {
    const struct build *build = *state;
    struct hasher hasher;
    start(build, &hasher);
    for (size_t len = 0; len < 300; len++) assert_true(agrees(build, &hasher, len, len));
    build->destroy(&hasher);
}

struct caller {
    struct thread thread;
    const struct build *build;
    struct hasher *hasher;
    size_t number;
    int mistakes;
};

static void *hash_some(void *arg) {
    struct caller *caller = arg;
    for (size_t len = LONGEST - caller->number * 9973; len > 50; len /= 3)
        caller->mistakes += !agrees(caller->build, caller->hasher, caller->number * 71, len);
    return NULL;
}

static void more_threads_than_lanes(void **state) {
    const struct build *build = *state;
    struct hasher hasher;
    struct caller callers[THREADS];
    start(build, &hasher);

    for (size_t i = 0; i < THREADS; i++) {
        callers[i] = (struct caller){.build = build, .hasher = &hasher, .number = i};
        assert_int_equal(thread_start(&callers[i].thread, "caller", 0, hash_some, &callers[i]), 0);
    }
    for (size_t i = 0; i < THREADS; i++) thread_join(&callers[i].thread);
    for (size_t i = 0; i < THREADS; i++) assert_int_equal(callers[i].mistakes, 0);
    build->destroy(&hasher);
}

int main(void) {
#if defined(__x86_64__)
    shipped.has_lanes = __builtin_cpu_supports("avx512vl");
    for_avx2.has_lanes = __builtin_cpu_supports("avx2");
#endif

    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(every_length_of_the_padding, &shipped),
        cmocka_unit_test_prestate(more_threads_than_lanes, &shipped),
#if defined(__x86_64__)
        cmocka_unit_test_prestate(every_length_of_the_padding, &for_avx2),
        cmocka_unit_test_prestate(more_threads_than_lanes, &for_avx2),
#endif
    };
    return cmocka_run_group_tests(tests, make_noise, NULL);
}
