/* A caller puts its message into a free lane. One of the callers then runs all lanes, a slice at a time, so
 * that others can join in between. When its own message is done, another caller takes over.
 *
 * A slice costs the same however many lanes are taken, so a caller first waits a moment for others. One that
 * finds all lanes taken waits for the next: hashing by itself would take five times the work.
 *
 * The names of the algorithm are those of FIPS 180-4. */
#include "client/backup/store/hasher.h"

#include <openssl/sha.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/io/clock.h"

enum { BLOCK = 64, WORDS = 8, SLICE_BLOCKS = 1024, SMALLEST = 256 << 10 };
enum { ENOUGH_JOBS = 7, WAIT_NS_PER_BLOCK = 200 }; /* that is about as long as hashing takes */

struct hash_job {
    uint32_t state[WORDS];
    const uint8_t *next;     /* in the message, and then in `tail` */
    size_t blocks;           /* that are left there; 0: the job is done */
    size_t tail_blocks;      /* 0 once `next` is in the tail */
    uint8_t tail[2 * BLOCK]; /* the message's last bytes, with the padding */
};

#if defined(__x86_64__)

#include <cpuid.h>
#include <immintrin.h>

/* Vectors of 256 bits, since wider ones lower the clock of these processors. */
#define VECTOR_CODE __attribute__((target("avx2,avx512f,avx512vl")))

/* One word of each lane. */
typedef uint32_t words __attribute__((vector_size(4 * HASHER_LANES)));

#define ROTR(x, n) ((words)_mm256_ror_epi32((__m256i)(x), n))
#define BY_TRUTH_TABLE(table, x, y, z)                                                                       \
    ((words)_mm256_ternarylogic_epi32((__m256i)(x), (__m256i)(y), (__m256i)(z), table))
#define XOR3(x, y, z) BY_TRUTH_TABLE(0x96, x, y, z)
#define CH(x, y, z) BY_TRUTH_TABLE(0xca, x, y, z)
#define MAJ(x, y, z) BY_TRUTH_TABLE(0xe8, x, y, z)

static const uint32_t round_constants[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2};

static bool lanes_are_faster(void) {
    unsigned eax, ebx, ecx, edx;
    bool has_sha = __get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx) && ebx & bit_SHA;
    return !has_sha && __builtin_cpu_supports("avx512vl");
}

/* Reads eight big-endian words of each lane, and transposes them. */
VECTOR_CODE static inline void load_words(const uint8_t *const bytes[HASHER_LANES], size_t at, words *to) {
    const __m256i swap =
        _mm256_broadcastsi128_si256(_mm_set_epi32(0x0c0d0e0f, 0x08090a0b, 0x04050607, 0x00010203));

#pragma GCC unroll 2
    for (size_t half = 0; half < 2; half++, at += 16, to += 4) {
        __m256i rows[4];
#pragma GCC unroll 4
        for (int i = 0; i < 4; i++)
            rows[i] = _mm256_shuffle_epi8(
                _mm256_loadu2_m128i((const void *)(bytes[i + 4] + at), (const void *)(bytes[i] + at)), swap);

        __m256i low01 = _mm256_unpacklo_epi32(rows[0], rows[1]);
        __m256i low23 = _mm256_unpacklo_epi32(rows[2], rows[3]);
        __m256i high01 = _mm256_unpackhi_epi32(rows[0], rows[1]);
        __m256i high23 = _mm256_unpackhi_epi32(rows[2], rows[3]);
        to[0] = (words)_mm256_unpacklo_epi64(low01, low23);
        to[1] = (words)_mm256_unpackhi_epi64(low01, low23);
        to[2] = (words)_mm256_unpacklo_epi64(high01, high23);
        to[3] = (words)_mm256_unpackhi_epi64(high01, high23);
    }
}

VECTOR_CODE static inline void compress_block(words state[WORDS], words w[16]) {
    words a = state[0], b = state[1], c = state[2], d = state[3];
    words e = state[4], f = state[5], g = state[6], h = state[7];

#pragma GCC unroll 64
    for (int t = 0; t < 64; t++) {
        if (t >= 16) {
            words x = w[(t - 15) % 16], y = w[(t - 2) % 16];
            w[t % 16] += XOR3(ROTR(x, 7), ROTR(x, 18), x >> 3) + w[(t - 7) % 16] +
                         XOR3(ROTR(y, 17), ROTR(y, 19), y >> 10);
        }

        words t1 =
            h + round_constants[t] + w[t % 16] + CH(e, f, g) + XOR3(ROTR(e, 6), ROTR(e, 11), ROTR(e, 25));
        words t2 = MAJ(a, b, c) + XOR3(ROTR(a, 2), ROTR(a, 13), ROTR(a, 22));
        h = g, g = f, f = e, e = d + t1;
        d = c, c = b, b = a, a = t1 + t2;
    }

    state[0] += a, state[1] += b, state[2] += c, state[3] += d;
    state[4] += e, state[5] += f, state[6] += g, state[7] += h;
}

/* Adds the next blocks of each job to its state. Spare lanes repeat the first job. */
VECTOR_CODE static void compress(struct hash_job *const *jobs, int count, size_t blocks) {
    const uint8_t *bytes[HASHER_LANES];
    words state[WORDS] = {0};
    for (int lane = 0; lane < HASHER_LANES; lane++) {
        const struct hash_job *job = jobs[lane < count ? lane : 0];
        bytes[lane] = job->next;
        for (int i = 0; i < WORDS; i++) state[i][lane] = job->state[i];
    }

    for (size_t at = 0; at < blocks * BLOCK; at += BLOCK) {
        words w[16];
        load_words(bytes, at, w);
        load_words(bytes, at + BLOCK / 2, w + 8);
        compress_block(state, w);
    }

    for (int lane = 0; lane < count; lane++)
        for (int i = 0; i < WORDS; i++) jobs[lane]->state[i] = state[i][lane];
}

#else

static bool lanes_are_faster(void) { return false; }
static void compress(struct hash_job *const *jobs, int count, size_t blocks) {}

#endif

void hasher_init(struct hasher *hasher) {
    *hasher = (struct hasher){.uses_lanes = lanes_are_faster(), .smallest = SMALLEST};
    mutex_init(&hasher->lock);
    cond_init(&hasher->changed);
}

void hasher_destroy(struct hasher *hasher) {
    cond_destroy(&hasher->changed);
    mutex_destroy(&hasher->lock);
}

/* With the lock held, which it releases while it computes. At least one lane has a job. */
static void run_slice(struct hasher *hasher) {
    struct hash_job *jobs[HASHER_LANES];
    size_t blocks = SLICE_BLOCKS;
    int count = 0;
    for (int lane = 0; lane < HASHER_LANES; lane++) {
        struct hash_job *job = hasher->lanes[lane];
        if (!job) continue;
        jobs[count++] = job;
        if (job->blocks < blocks) blocks = job->blocks;
    }
    ASSERT(count > 0);

    hasher->is_running = true;
    mutex_unlock(&hasher->lock);
    compress(jobs, count, blocks);
    mutex_lock(&hasher->lock);
    hasher->is_running = false;

    for (int i = 0; i < count; i++) {
        struct hash_job *job = jobs[i];
        job->next += blocks * BLOCK;
        job->blocks -= blocks;
        if (job->blocks) continue;

        job->next = job->tail;
        job->blocks = job->tail_blocks;
        job->tail_blocks = 0;
    }

    for (int lane = 0; lane < HASHER_LANES; lane++) {
        if (!hasher->lanes[lane] || hasher->lanes[lane]->blocks) continue;
        hasher->lanes[lane] = NULL;
        cond_broadcast(&hasher->changed);
    }
}

static int count_jobs(const struct hasher *hasher) {
    int count = 0;
    for (int lane = 0; lane < HASHER_LANES; lane++) count += hasher->lanes[lane] != NULL;
    return count;
}

/* With the lock held. */
static void take_lane(struct hasher *hasher, struct hash_job *job) {
    while (count_jobs(hasher) == HASHER_LANES) cond_wait(&hasher->changed, &hasher->lock);

    int lane = 0;
    while (hasher->lanes[lane]) lane++;
    hasher->lanes[lane] = job;
}

static void run_job(struct hasher *hasher, struct hash_job *job) {
    int64_t waits_until_ns = clock_mono_ns() + (int64_t)job->blocks * WAIT_NS_PER_BLOCK;
    mutex_lock(&hasher->lock);
    take_lane(hasher, job);

    while (job->blocks) {
        if (hasher->is_running)
            cond_wait(&hasher->changed, &hasher->lock);
        else if (count_jobs(hasher) < ENOUGH_JOBS && clock_mono_ns() < waits_until_ns)
            cond_wait_until(&hasher->changed, &hasher->lock, waits_until_ns);
        else
            run_slice(hasher);
    }
    mutex_unlock(&hasher->lock);
}

static void hash_in_lane(struct hasher *hasher, const uint8_t *bytes, size_t len, uint8_t *digest) {
    size_t rest = len % BLOCK;
    struct hash_job job = {.state = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c,
                                     0x1f83d9ab, 0x5be0cd19},
                           .next = bytes,
                           .blocks = len / BLOCK,
                           .tail_blocks = rest + 1 + sizeof(uint64_t) > BLOCK ? 2 : 1};
    memcpy(job.tail, bytes + len - rest, rest);
    job.tail[rest] = 0x80;
    put_u64(job.tail + job.tail_blocks * BLOCK - sizeof(uint64_t), (uint64_t)len * 8);

    run_job(hasher, &job);
    for (size_t i = 0; i < WORDS; i++) put_u32(digest + 4 * i, job.state[i]);
}

void hasher_sha256(struct hasher *hasher, const uint8_t *bytes, size_t len, uint8_t digest[HASHER_DIGEST]) {
    bool takes_lane = hasher->uses_lanes && len >= hasher->smallest && len >= BLOCK;
    if (takes_lane)
        hash_in_lane(hasher, bytes, len, digest);
    else
        SHA256(bytes, len, digest);
}
