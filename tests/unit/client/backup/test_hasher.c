/* The hasher agrees with OpenSSL, however its callers overlap. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <openssl/sha.h>
#include <string.h>

#include "client/backup/hasher.h"

enum { THREADS = HASHER_LANES + 3, LONGEST = 400000 };

static uint8_t noise[LONGEST + 1000];

static int make_noise(void **state) {
    for (size_t at = 32; at + 32 <= sizeof noise; at += 32) SHA256(noise + at - 32, 32, noise + at);
    return 0;
}

static bool agrees(struct hasher *hasher, size_t at, size_t len) {
    uint8_t ours[HASHER_DIGEST], theirs[HASHER_DIGEST];
    hasher_sha256(hasher, noise + at, len, ours);
    SHA256(noise + at, len, theirs);
    return !memcmp(ours, theirs, sizeof ours);
}

static void every_length_of_the_padding(void **state) {
    struct hasher hasher;
    hasher_init(&hasher);
    hasher.smallest = 0;
    for (size_t len = 0; len < 300; len++) assert_true(agrees(&hasher, len, len));
    hasher_destroy(&hasher);
}

struct caller {
    struct thread thread;
    struct hasher *hasher;
    size_t number;
    int mistakes;
};

static void *hash_some(void *arg) {
    struct caller *caller = arg;
    for (size_t len = LONGEST - caller->number * 9973; len > 50; len /= 3)
        caller->mistakes += !agrees(caller->hasher, caller->number * 71, len);
    return NULL;
}

static void more_threads_than_lanes(void **state) {
    struct hasher hasher;
    struct caller callers[THREADS];
    hasher_init(&hasher);
    hasher.smallest = 0;

    for (size_t i = 0; i < THREADS; i++) {
        callers[i] = (struct caller){.hasher = &hasher, .number = i};
        assert_int_equal(thread_start(&callers[i].thread, "caller", 0, hash_some, &callers[i]), 0);
    }
    for (size_t i = 0; i < THREADS; i++) thread_join(&callers[i].thread);
    for (size_t i = 0; i < THREADS; i++) assert_int_equal(callers[i].mistakes, 0);
    hasher_destroy(&hasher);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_length_of_the_padding),
        cmocka_unit_test(more_threads_than_lanes),
    };
    return cmocka_run_group_tests(tests, make_noise, NULL);
}
