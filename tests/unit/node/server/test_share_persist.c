/* Writes of a share partition's state wait for each other. If the share coordinator is not available for too
 * long, the first write fails, and those that have waited as long must fail with it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#define coord_ask ask_nobody
#include "node/server/share_fetch/share_persist.c"

enum { WRITES = 3 };

static struct {
    struct coord_op *asked; /* the operation that the coordinator has */
    int questions, failed;
} the;

void ask_nobody(struct node *n, enum coordinator_kind kind, struct coord_op *ops, int32_t count) {
    assert_int_equal(count, 1);
    the.asked = ops;
    the.questions++;
}

static void on_end(void *arg, int16_t error) {
    assert_int_equal(error, KERR_COORDINATOR_NOT_AVAILABLE);
    the.failed++;
}

static void answer(int16_t error) {
    struct coord_op *op = the.asked;
    op->response = share_state_error(error, "", op->arena);
    op->done(op);
}

static void begin(struct shared_partition *p, struct shares *s, struct replica *replica) {
    *p = (struct shared_partition){
        .shares = s, .replica = replica, .group = KSTR("g"), .state = SHARED_ACTIVE};
    p->core = share_partition_create();
    assert_int_equal(share_partition_load(p->core, 0, 0, NULL, 0), 0);
    atomic_init(&p->refs, 1);
    mutex_init(&p->lock);
    for (int i = 0; i < WRITES; i++) {
        struct share_write w = {0};
        vec_push(&w.batches, (struct state_batch){i, i, 1, RECORD_ACKNOWLEDGED});
        shared_lock(p);
        shared_write(p, &w, on_end, NULL);
        shared_unlock(p);
    }
}

static void those_behind_fail_with_the_first(void **state) {
    struct shares s = {0};
    struct replica_topic *topic = calloc(1, sizeof *topic + 1);
    struct replica replica = {.topic = topic};
    struct shared_partition p;
    begin(&p, &s, &replica);
    assert_int_equal(the.questions, 1);
    p.writes->retry.until = p.writes->after->retry.until = 0; /* the third write is newer */
    answer(KERR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(the.failed, 2);
    assert_int_equal(the.questions, 2);
    atomic_store(&s.stopping, true);
    answer(KERR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(the.failed, WRITES);
    assert_null(p.writes);
    assert_int_equal(atomic_load(&p.refs), 1);
    share_partition_destroy(p.core);
    mutex_destroy(&p.lock);
    free(topic);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(those_behind_fail_with_the_first)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
