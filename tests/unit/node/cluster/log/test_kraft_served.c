/* A leader reads and checks its batches once for all the nodes that fetch them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "quorum_world.h"

#include "kafka/record/batch.h"

/* The bytes that kraft_read has checked. */
static size_t checked;
#define batch_check(batch, size) (checked += (size), batch_check(batch, size))
#include "node/cluster/log/load.c"

#include "kafka/wire/kerr.h"

enum { OBSERVERS = 100, ANY_SIZE = 1 << 20, SECOND = 1000 };

static struct {
    int16_t error;
    uint8_t *bytes;
    size_t len;
} answer;

static void on_answer(void *ctx, uint64_t ticket, const struct raft_response *p, uint8_t *bytes, size_t len) {
    free(answer.bytes);
    answer.error = p->error;
    answer.bytes = bytes;
    answer.len = len;
}

static struct kraft *leader_of(struct world *w) { return w->members[0].k; }

static void append_some(struct world *w, int n) {
    for (int i = 0; i < n; i++) assert_int_equal(kworld_append(w, 1), 0);
    kworld_run(w, 20);
}

/* The only voter; the test plays its observers. */
static int setup(void **state) {
    log_set_level(LOG_FATAL);
    struct world *w = *state = kworld_create(1, 1, 1, false);
    kworld_start(w, 1);
    kworld_run(w, 5 * SECOND);
    leader_of(w)->o.answer = on_answer;
    return 0;
}

static int teardown(void **state) {
    kworld_free(*state);
    return 0;
}

/* Returns the size of the answer. */
static size_t fetch(struct kraft *k, int32_t observer, int64_t offset, int32_t max_bytes) {
    struct raft_request request = {.api = RAFT_FETCH,
                                   .epoch = kraft_epoch(k),
                                   .from.id = 100 + observer,
                                   .last = {offset, k->last_epoch},
                                   .max_bytes = max_bytes};
    answer.error = -2;
    kraft_request(k, 1, &request);
    assert_int_not_equal(answer.error, -2);
    return answer.len;
}

static void each_byte_is_checked_once(void **state) {
    struct world *w = *state;
    struct kraft *k = leader_of(w);
    int64_t first = k->end;
    append_some(w, 10);

    checked = 0;
    size_t len = fetch(k, 0, first, ANY_SIZE);
    assert_true(len > 0);
    for (int i = 1; i < OBSERVERS; i++) assert_int_equal(fetch(k, i, first, ANY_SIZE), len);
    assert_int_equal(checked, len);

    /* The log has grown, and the observers are at different offsets. */
    append_some(w, 10);
    checked = 0;
    for (int i = 0; i < OBSERVERS; i++) assert_true(fetch(k, i, first + i % 20, ANY_SIZE) > 0);
    assert_int_equal(checked, fetch(k, 0, first, ANY_SIZE) - len);
}

static void answers_are_what_the_log_has(void **state) {
    struct world *w = *state;
    struct kraft *k = leader_of(w);
    int64_t first = k->end;

    for (int i = 0; i < 2000; i++) {
        if (i % 20 == 0) append_some(w, 1);
        int64_t offset = first + (int64_t)random_below(&w->random, (uint64_t)(k->end - first));
        int32_t max_bytes = 1 + (int32_t)random_below(&w->random, 2000);

        uint8_t *bytes;
        size_t len;
        assert_int_equal(kraft_read(k, offset, k->end, max_bytes, &bytes, &len), 0);
        assert_int_equal(fetch(k, 0, offset, max_bytes), len);
        assert_memory_equal(answer.bytes, bytes, len);
        free(bytes);
    }
}

static void on_written(struct kraft_write *write, int err) { free(write); }

static void a_long_log_is_not_kept_whole(void **state) {
    struct world *w = *state;
    struct kraft *k = leader_of(w);
    int64_t offset = k->end;
    static char value[30000];
    memset(value, 'x', sizeof value - 1);
    struct config_record record = {.resource_type = 4, .resource_name = KSTR(""), .name = KSTR("a")};
    record.value = kstr_of(value);

    while (k->end - offset < 200) {
        struct record_list list;
        record_list_init(&list);
        record_add_config(&list, 0, &record);
        struct kraft_write *write = xcalloc(1, sizeof *write);
        write->done = on_written;
        assert_int_equal(kraft_append(k, &list, write), 0);
        record_list_free(&list);
    }
    for (; offset < k->end; offset++) {
        assert_true(fetch(k, 0, offset, 1) > sizeof value);
        assert_int_equal(batch_base_offset(answer.bytes), offset);
        assert_true(k->served.bytes.n < 5 << 20);
    }
}

static void damage_is_never_sent_and_is_found_again(void **state) {
    struct world *w = *state;
    struct kraft *k = leader_of(w);
    const char *path = "/data/__cluster_metadata-0/00000000000000000000.log";
    int64_t first = k->end;
    struct fs_stat before;
    assert_int_equal(fs_stat(k->o.fs, path, &before), 0);
    append_some(w, 2);

    size_t len = fetch(k, 0, first, 1);
    sim_disk_flip(w->members[0].disk, path, (size_t)before.size + len - 1, 0);
    assert_int_equal(fetch(k, 1, first, 1), len);
    assert_int_equal(batch_check(answer.bytes, len), 0);

    kworld_run(w, SECOND);
    assert_int_equal(fetch(k, 2, first, 1), 0);
    assert_int_equal(answer.error, KERR_UNKNOWN_SERVER_ERROR);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_byte_is_checked_once, setup, teardown),
        cmocka_unit_test_setup_teardown(answers_are_what_the_log_has, setup, teardown),
        cmocka_unit_test_setup_teardown(a_long_log_is_not_kept_whole, setup, teardown),
        cmocka_unit_test_setup_teardown(damage_is_never_sent_and_is_found_again, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
