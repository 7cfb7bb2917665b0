/* A segment's index: whether it finds the right entries, and how often it reads from the file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/bytes.h"
#include "base/random.h"
#include "node/storage/index.h"

enum { ENTRIES = 200000, LOOKS = 2000 };

/* An index file in memory, which counts its reads. */
static struct {
    struct file file;
    uint8_t bytes[(size_t)ENTRIES * TIME_ENTRY];
    int64_t size;
    int reads;
} disk;

static int64_t read_some(struct file *f, void *to, size_t n, int64_t at) {
    (void)f;
    disk.reads++;
    if (at + (int64_t)n > disk.size) n = (size_t)(disk.size - at);
    memcpy(to, disk.bytes + at, n);
    return (int64_t)n;
}

static int64_t size_of(struct file *f) {
    (void)f;
    return disk.size;
}

static void stay(struct file *f) { (void)f; }

static const struct file_ops ops = {.pread = read_some, .size = size_of, .close = stay};

/* Makes n entries whose keys grow by 1 to `most`. */
static void make(struct index *x, uint8_t entry, uint32_t n, uint32_t most, int64_t first, int64_t *keys) {
    struct random r;
    int64_t key = first;
    random_seed(&r, n + most);
    for (uint32_t i = 0; i < n; i++) {
        uint8_t *p = disk.bytes + (size_t)i * entry;
        keys[i] = key;
        if (entry == OFFSET_ENTRY) {
            put_u32(p, (uint32_t)key);
            put_u32(p + 4, i);
        } else {
            put_i64(p, key);
            put_u32(p + 8, i);
        }
        key += 1 + (int64_t)random_below(&r, most);
    }
    disk.size = (int64_t)n * entry;
    disk.file = (struct file){.ops = &ops, .refs = 1, .fd = -1};
    assert_int_equal(index_init(x, entry, &disk.file), 0);
}

/* Searches for existing keys and their neighbours; returns the most reads that one search took. */
static int look(struct index *x, enum index_key key, uint32_t n, const int64_t *keys) {
    struct random r;
    int most = 0;
    random_seed(&r, 1);
    for (int i = 0; i < LOOKS; i++) {
        uint32_t at = (uint32_t)random_below(&r, n), found = n;
        int64_t target = keys[at] + (int64_t)random_below(&r, 3) - 1;
        struct index_entry e;
        while (at + 1 < n && keys[at + 1] <= target) at++;
        disk.reads = 0;
        if (keys[at] > target && !at) {
            assert_int_equal(index_floor(x, key, target, &e, &found), 0);
            continue;
        }
        if (keys[at] > target) at--;
        assert_int_equal(index_floor(x, key, target, &e, &found), 1);
        assert_int_equal(found, at);
        assert_true(key == BY_TIMESTAMP ? e.timestamp == keys[at] : e.offset == keys[at]);
        if (disk.reads > most) most = disk.reads;
    }
    return most;
}

static int64_t keys[ENTRIES];

static void entries_are_found(void **state) {
    static const uint32_t sizes[] = {1, 2, 511, 512, 513, 1024, 5000, ENTRIES};
    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct index x;
        make(&x, OFFSET_ENTRY, sizes[i], 100, 3, keys);
        look(&x, BY_OFFSET, sizes[i], keys);
        index_close(&x);
        make(&x, TIME_ENTRY, sizes[i], 1000, 1700000000000, keys);
        look(&x, BY_TIMESTAMP, sizes[i], keys);
    }
}

static void batches_of_about_one_size_take_few_reads(void **state) {
    struct index x;
    (void)state;
    make(&x, OFFSET_ENTRY, ENTRIES, 100, 99, keys);
    assert_true(look(&x, BY_OFFSET, ENTRIES, keys) <= 2);
    disk.reads = 0;
    struct index_entry e;
    assert_int_equal(index_floor(&x, BY_OFFSET, keys[ENTRIES - 1], &e, NULL), 1);
    assert_int_equal(disk.reads, 0);
    index_close(&x);
}

static void ascending_searches_seldom_read(void **state) {
    enum { STEP = 8 };
    struct index x;
    struct index_entry e;
    make(&x, OFFSET_ENTRY, ENTRIES, 100, 99, keys);

    disk.reads = 0;
    for (uint32_t i = 0, found; i < ENTRIES; i += STEP) {
        assert_int_equal(index_floor(&x, BY_OFFSET, keys[i], &e, &found), 1);
        assert_int_equal(found, i);
        assert_int_equal(e.position, i);
    }
    assert_true(disk.reads < ENTRIES / STEP / 10);
    index_close(&x);
}

/* Half of the entries cover one record each, the others a thousand. */
static void uneven_batches_are_found_by_halves(void **state) {
    struct index x;
    (void)state;
    make(&x, OFFSET_ENTRY, ENTRIES, 1, 0, keys);
    for (uint32_t i = ENTRIES / 2; i < ENTRIES; i++) {
        keys[i] = keys[i - 1] + 1000;
        put_u32(disk.bytes + (size_t)i * OFFSET_ENTRY, (uint32_t)keys[i]);
    }
    assert_int_equal(index_init(&x, OFFSET_ENTRY, &disk.file), 0);
    assert_true(look(&x, BY_OFFSET, ENTRIES, keys) <= 12);
    index_close(&x);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_are_found),
        cmocka_unit_test(batches_of_about_one_size_take_few_reads),
        cmocka_unit_test(ascending_searches_seldom_read),
        cmocka_unit_test(uneven_batches_are_found_by_halves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
