/* The marker files have the bytes that earlier versions write, and damaged ones read as the safe value. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "base/err.h"
#include "copies.h"
#include "node/storage/log_internal.h"

#define BYTES(text) text, sizeof text - 1
#define FIVE "\0\0\0\0\0\0\0\x05"
#define RANGE FIVE "\0\0\0\0\0\0\x01\x02"

struct example {
    enum marker marker;
    const char *path, *bytes;
    size_t size;
    int64_t first, second;
};

static int setup(void **state) {
    struct copy *c = *state = copy_create(8);
    copy_append(c, 0, 1);
    return 0;
}

static int teardown(void **state) {
    copy_destroy(*state);
    return 0;
}

static void assert_reads_as(const struct copy *c, const struct example *e) {
    struct marker_value value;
    marker_read(c->l, e->marker, &value);
    assert_int_equal(value.first, e->first);
    assert_int_equal(value.second, e->second);
}

static void each_is_written_in_its_format(void **state) {
    static const struct example examples[] = {
        {MARKER_CUT, "/d/t-0/.ottla-cut", BYTES("5\n87e5b4c2\n"), 5, 0},
        {MARKER_LACKS, "/d/t-0/.ottla-lacks", BYTES("5 1\n"), 5, 1},
        {MARKER_REMOTE, "/d/t-0/.ottla-remote", BYTES(RANGE "\x9a\x18\x66\x11"), 5, 258},
        {MARKER_UNCHECKED, "/d/t-0/.ottla-unchecked", BYTES(RANGE "\x9a\x18\x66\x11"), 5, 258},
        {MARKER_REWIND, "/d/t-0/.ottla-rewind", BYTES(FIVE), 5, 0},
    };
    struct copy *c = *state;
    for (const struct example *e = examples; e < examples + sizeof examples / sizeof *e; e++) {
        uint8_t *bytes;
        size_t size;
        assert_int_equal(marker_write(c->l, e->marker, e->first, e->second), 0);
        assert_int_equal(fs_read_all(log_fs(c->l), e->path, 100, &bytes, &size), 0);
        assert_int_equal(size, e->size);
        assert_memory_equal(bytes, e->bytes, size);
        free(bytes);
        assert_reads_as(c, e);

        assert_int_equal(marker_remove(c->l, e->marker), 0);
        assert_int_equal(marker_stat(c->l, e->marker), OE_NOTFOUND);
        assert_reads_as(c, &(struct example){.marker = e->marker});
    }
}

static void older_and_damaged_ones_are_read(void **state) {
    static const struct example examples[] = {
        {MARKER_CUT, "/d/t-0/.ottla-cut", BYTES("5\n"), 5, 0},
        {MARKER_CUT, "/d/t-0/.ottla-cut", BYTES("7\n87e5b4c2\n"), 0, 0},
        {MARKER_CUT, "/d/t-0/.ottla-cut", BYTES("-5\n"), 0, 0},
        {MARKER_LACKS, "/d/t-0/.ottla-lacks", BYTES(""), 0, 0},
        {MARKER_LACKS, "/d/t-0/.ottla-lacks", BYTES("5 x\n"), 5, 0},
        {MARKER_REMOTE, "/d/t-0/.ottla-remote", BYTES(RANGE "abcd"), 0, INT64_MAX},
        {MARKER_REMOTE, "/d/t-0/.ottla-remote", BYTES(RANGE RANGE), 0, INT64_MAX},
        {MARKER_UNCHECKED, "/d/t-0/.ottla-unchecked", BYTES(""), 0, INT64_MAX},
        {MARKER_REWIND, "/d/t-0/.ottla-rewind", BYTES("\x05"), 0, 0},
    };
    struct copy *c = *state;
    for (const struct example *e = examples; e < examples + sizeof examples / sizeof *e; e++) {
        assert_int_equal(fs_write_atomic(log_fs(c->l), e->path, e->bytes, e->size), 0);
        assert_reads_as(c, e);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_is_written_in_its_format, setup, teardown),
        cmocka_unit_test_setup_teardown(older_and_damaged_ones_are_read, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
