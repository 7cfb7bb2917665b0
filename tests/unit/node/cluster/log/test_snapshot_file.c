/* Snapshots that are larger than what is written and read at a time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/err.h"
#include "base/io/fs/file.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/snapshot.h"
#include "node/cluster/log/snapshot_file.h"

enum { USERS = 5000 };

/* Each user has three records, so some of them lie in two batches. */
static struct image *image_with_quotas(void) {
    static const char *const keys[] = {"producer_byte_rate", "consumer_byte_rate", "request_percentage"};
    struct record_list records;
    record_list_init(&records);
    for (int i = 0; i < 3 * USERS; i++) {
        char name[32];
        snprintf(name, sizeof name, "user-%d", i / 3);
        struct client_quota_record_entity_data who = {KSTR("user"), kstr_of(name)};
        record_add_client_quota(&records, 0, &(struct client_quota_record){&who, 1, kstr_of(keys[i % 3]), i});
    }

    struct image *empty = image_empty();
    struct image_delta *d = delta_begin(empty);
    for (int32_t i = 0; i < records.n; i++)
        assert_int_equal(delta_replay(d, records.v[i].data, records.v[i].len, i, 1), 0);
    delta_finish(d, 0);

    struct image *image = image_ref(d->after);
    delta_free(d);
    image_unref(empty);
    record_list_free(&records);
    return image;
}

struct expected {
    const struct record_list *records;
    int32_t read;
};

static int expect_record(void *ctx, const uint8_t *value, size_t len) {
    struct expected *e = ctx;
    assert_true(e->read < e->records->n);
    assert_int_equal(len, e->records->v[e->read].len);
    assert_memory_equal(value, e->records->v[e->read++].data, len);
    return 0;
}

static void write_and_read(const struct snapshot_content *content, const struct record_list *records) {
    char dir[] = "/tmp/ottla-snapshot-XXXXXX", path[64];
    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/a.checkpoint", dir);
    assert_int_equal(snapshot_write(fs_real(), dir, "a.checkpoint", 1, content, 0, false), 0);

    struct snapshot_read s;
    struct expected e = {records};
    assert_int_equal(snapshot_read(fs_real(), path, NULL, expect_record, &e, &s), 0);
    assert_int_equal(e.read, records->n);

    for (int64_t size = s.size - 1; size; size /= 2) {
        e.read = 0;
        assert_int_equal(truncate(path, size), 0);
        assert_int_equal(snapshot_read(fs_real(), path, NULL, expect_record, &e, &s), OE_CORRUPT);
    }
    unlink(path);
    rmdir(dir);
}

static void all_records_come_back_and_a_cut_is_noticed(void **state) {
    struct image *image = image_with_quotas();
    struct record_list records;
    record_list_init(&records);
    image_write(image, &records);
    assert_true(records.n >= 3 * USERS);

    write_and_read(&(struct snapshot_content){.image = image}, &records);
    write_and_read(&(struct snapshot_content){.records = &records}, &records); /* in large batches */
    record_list_free(&records);
    image_unref(image);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_records_come_back_and_a_cut_is_noticed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
