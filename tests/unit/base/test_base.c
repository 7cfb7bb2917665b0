/* base/: arena, strbuf, hashmap, heap, varints, CRC, UUID, murmur2, error codes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/arena.h"
#include "base/bytes.h"
#include "base/copy.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/heap.h"
#include "base/random.h"
#include "base/strbuf.h"
#include "base/uuid.h"
#include "kafka/record/murmur2.h"
#include "kafka/wire/kerr.h"

static void arena_bounds(void **state) {
    uint64_t memory[16];
    struct arena a;
    arena_init_with(&a, memory, sizeof memory, 10000);
    assert_ptr_equal(arena_alloc(&a, 100), memory);
    assert_non_null(arena_alloc(&a, 9000));
    assert_null(arena_alloc(&a, 9000));
    assert_null(arena_calloc(&a, SIZE_MAX / 2, 4));
    assert_string_equal(arena_printf(&a, "%d-%s", 7, "x"), "7-x");
    arena_reset(&a);
    assert_ptr_equal(arena_alloc(&a, 1), memory);
    arena_free(&a);
    assert_non_null(arena_alloc(&a, 0)); /* nothing, but no error */
    arena_init(&a, 0);
    assert_non_null(arena_calloc(&a, 0, 8));
    arena_free(&a);
}

/* Only AddressSanitizer can see this. */
#ifdef ARENA_WATCHED
static void arena_is_watched(void **state) {
    uint64_t memory[16];
    struct arena a;
    arena_init_with(&a, memory, sizeof memory, 10000);
    char *first = arena_alloc(&a, 5), *second = arena_alloc(&a, 8), *block = arena_alloc(&a, 600);
    assert_null(__asan_region_is_poisoned(first, 5));
    assert_ptr_equal(__asan_region_is_poisoned(first, 6), first + 5);
    assert_true(second - first >= 8 + ARENA_GAP && __asan_address_is_poisoned(second - 1));
    assert_null(__asan_region_is_poisoned(block, 600));
    assert_true(__asan_address_is_poisoned(block + 600));
    assert_non_null(arena_alloc(&a, 1)); /* the gap between allocations exists in blocks, too */
    assert_true(__asan_address_is_poisoned(block + 600 + ARENA_GAP - 1));
    arena_reset(&a);
    assert_true(__asan_address_is_poisoned(first));
    arena_free(&a);
    assert_null(__asan_region_is_poisoned(memory, sizeof memory));
}
#endif

static void strbuf_limits(void **state) {
    struct strbuf b;
    strbuf_init(&b, 16);
    strbuf_addf(&b, "%s", "0123456789");
    assert_true(strbuf_ok(&b));
    strbuf_adds(&b, "0123456789");
    assert_false(strbuf_ok(&b));
    assert_string_equal(strbuf_str(&b), "0123456789");
    strbuf_free(&b);
    strbuf_init(&b, 100);
    strbuf_add_int(&b, INT64_MIN);
    strbuf_add_int(&b, 0);
    strbuf_add_int(&b, INT64_MAX);
    assert_string_equal(b.s, "-922337203685477580809223372036854775807");
    strbuf_free(&b);
}

static void hashmap_against_array(void **state) {
    enum { KEYS = 500 };
    static char keys[KEYS][8];
    void *model[KEYS] = {0};
    struct random r;
    struct hashmap m;
    random_seed(&r, 42);
    hashmap_init(&m, 7);
    for (int i = 0; i < KEYS; i++) snprintf(keys[i], sizeof keys[i], "k%d", i);
    for (int step = 0; step < 100000; step++) {
        size_t k = random_below(&r, KEYS);
        void *before = model[k];
        if (random_below(&r, 2))
            assert_ptr_equal(hashmap_put(&m, keys[k], strlen(keys[k]), model[k] = &keys[k]), before);
        else {
            assert_ptr_equal(hashmap_del(&m, keys[k], strlen(keys[k])), before);
            model[k] = NULL;
        }
        k = random_below(&r, KEYS);
        assert_ptr_equal(hashmap_get(&m, keys[k], strlen(keys[k])), model[k]);
    }
    size_t count = 0, at = 0;
    while (hashmap_next(&m, &at)) count++;
    assert_int_equal(count, m.count);
    hashmap_free(&m);
}

static void hashmap_shrinks(void **state) {
    enum { KEYS = 10000, KEPT = 10 };
    static int keys[KEYS];
    struct hashmap m;
    hashmap_init(&m, 7);
    for (int i = 0; i < KEYS; i++) {
        keys[i] = i;
        hashmap_put(&m, &keys[i], sizeof *keys, &keys[i]);
    }
    for (int i = KEPT; i < KEYS; i++) hashmap_del(&m, &keys[i], sizeof *keys);

    hashmap_put(&m, &keys[KEPT], sizeof *keys, &keys[KEPT]);
    assert_in_range(m.cap, KEPT, 10 * KEPT);
    for (int i = 0; i <= KEPT; i++) assert_ptr_equal(hashmap_get(&m, &i, sizeof i), &keys[i]);
    hashmap_free(&m);
}

static void heap_sorts(void **state) {
    enum { NODES = 300 };
    static struct heap_node nodes[NODES];
    struct heap h = {0};
    struct random r;
    random_seed(&r, 1);
    for (int i = 0; i < NODES; i++) {
        nodes[i].key = (int64_t)random_below(&r, 100);
        heap_insert(&h, &nodes[i]);
    }
    for (int i = 0; i < NODES; i += 3) heap_remove(&h, &nodes[i]);
    int64_t last = -1;
    int left = 0;
    for (struct heap_node *n; (n = heap_min(&h)); left++) {
        assert_true(n->key >= last);
        last = n->key;
        heap_remove(&h, n);
    }
    assert_int_equal(left, NODES - NODES / 3);
    heap_free(&h);
}

static void varints(void **state) {
    int64_t values[] = {0, -1, 1, 63, -64, 64, 300, INT32_MAX, INT32_MIN, INT64_MAX, INT64_MIN};
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        uint8_t b[VARLONG_MAX];
        int64_t v;
        int n = put_varlong(b, values[i]);
        assert_int_equal(n, varlong_size(values[i]));
        assert_int_equal(get_varlong(b, b + n, &v), n);
        assert_true(v == values[i]);
        assert_int_equal(get_varlong(b, b + n - 1, &v), 0);
    }
    uint8_t endless[12];
    memset(endless, 0xff, sizeof endless);
    uint64_t u;
    uint32_t u32;
    assert_int_equal(get_uvarlong(endless, endless + 12, &u), 0);
    assert_int_equal(get_uvarint(endless, endless + 12, &u32), 0);
}

static void crc(void **state) {
    static uint8_t b[50000];
    assert_int_equal(crc32c(0, "123456789", 9), 0xe3069283);
    for (size_t i = 0; i < sizeof b; i++) b[i] = (uint8_t)(i * 131 + i / 7);
    uint32_t slow = ~0u;
    for (size_t i = 0; i < sizeof b; i++) {
        slow ^= b[i];
        for (int k = 0; k < 8; k++) slow = slow & 1 ? slow >> 1 ^ 0x82f63b78u : slow >> 1;
    }
    assert_int_equal(crc32c(0, b, sizeof b), ~slow);
    assert_int_equal(crc32c(crc32c(0, b, 777), b + 777, sizeof b - 777), ~slow);
}

static void uuids(void **state) {
    struct uuid u, v;
    char text[UUID_TEXT];
    struct random r;
    random_seed(&r, 3);
    assert_int_equal(uuid_parse("MkU3OEVBNTcwNTJENDM2Qk", &u), 0);
    assert_int_equal(u.b[0], '2');
    for (int i = 0; i < 1000; i++) {
        u = uuid_random(&r);
        assert_int_equal(uuid_parse(uuid_format(&u, text), &v), 0);
        assert_true(uuid_equal(&u, &v));
        assert_true(text[0] != '-');
    }
    assert_int_equal(uuid_parse("short", &u), OE_MALFORMED);
    assert_int_equal(uuid_parse("****OEVBNTcwNTJENDM2Qk", &u), OE_MALFORMED);
}

static void murmur(void **state) { /* values of the reference's own test of Utils.murmur2 */
    assert_int_equal((int32_t)murmur2("21", 2), -973932308);
    assert_int_equal((int32_t)murmur2("foobar", 6), -790332482);
    assert_int_equal((int32_t)murmur2("a-little-bit-long-string", 24), -985981536);
}

static void errors(void **state) {
    assert_int_equal(KERR_UNKNOWN_TOPIC_OR_PARTITION, 3);
    assert_string_equal(kerr_name(-1), "UNKNOWN_SERVER_ERROR");
    assert_string_equal(kerr_name(KERR_CORRUPT_MESSAGE), "CORRUPT_MESSAGE");
    assert_string_equal(kerr_name(30000), "UNKNOWN_ERROR_CODE");
}

/* Wherever source and target are in their pages; nothing beside the target changes. */
static void copies(void **state) {
    enum { PAGE = 4096, MOST = 3 * PAGE };
    static uint8_t from[MOST + PAGE], to[MOST + 2 * PAGE];
    for (size_t i = 0; i < sizeof from; i++) from[i] = (uint8_t)(i * 7 + i / 256);
    for (size_t ahead = 0; ahead < PAGE; ahead += ahead < 70 ? 1 : 331)
        for (size_t n = 0; n <= MOST; n += n < 70 ? 23 : 1021) {
            uint8_t *at = to + 1 + (PAGE + (uintptr_t)from + ahead - (uintptr_t)(to + 1) % PAGE) % PAGE;
            memset(to, 0, sizeof to);
            assert_ptr_equal(__wrap_memcpy(at, from, n), at);
            assert_memory_equal(at, from, n);
            assert_int_equal(at[-1], 0);
            assert_int_equal(at[n], 0);
        }
}

int main(void) {
    const struct CMUnitTest tests[] = {
#ifdef ARENA_WATCHED
        cmocka_unit_test(arena_is_watched),
#endif
        cmocka_unit_test(arena_bounds),
        cmocka_unit_test(strbuf_limits),
        cmocka_unit_test(hashmap_against_array),
        cmocka_unit_test(hashmap_shrinks),
        cmocka_unit_test(heap_sorts),
        cmocka_unit_test(varints),
        cmocka_unit_test(crc),
        cmocka_unit_test(uuids),
        cmocka_unit_test(murmur),
        cmocka_unit_test(errors),
        cmocka_unit_test(copies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
