/* For which partitions of the internal topics the coordinators are responsible, as the metadata changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>
#include <cmocka.h>

#include "node/cluster/image/record.h"
#include "node/coordinator/runtime/partition.h"
#include "node/server/coordination/coordinators.c"

/* Node 1 with coordinators, whose logs are empty, but without their thread. */
struct fixture {
    struct node node;
    struct coordinators all;
    struct coordinator_thread thread;
    struct workers *workers;
    struct image *image;
};

static int read_nothing(void *arg, int32_t partition, int64_t offset, struct strbuf *to) { return 0; }

static void begin_all(struct fixture *f) {
    static const struct coord_log_ops ops = {.read = read_nothing};
    *f = (struct fixture){.node.id = 1, .workers = workers_create(1), .image = image_empty()};
    f->all = (struct coordinators){.node = &f->node, .threads = &f->thread, .threads_n = 1};
    f->thread.loop = loop_create();
    f->thread.kinds[COORDINATOR_GROUP].config = (struct coord_config){&coord_group_kind, &f->thread.group};
    f->thread.kinds[COORDINATOR_TXN].config =
        (struct coord_config){&coord_txn_kind, &f->all.txn, &f->thread.txn_env};
    f->thread.kinds[COORDINATOR_SHARE].config =
        (struct coord_config){&coord_share_kind, &f->all.share, &f->all.share_env};
    for (int i = 0; i < COORDINATORS; i++) {
        struct coordinator *k = &f->thread.kinds[i];
        k->all = &f->all;
        k->topic = kstr_of(k->config.kind->topic);
        k->coord = coord_create(f->thread.loop, f->workers, &k->config, &ops, 1, 1);
    }
}

static void end_all(struct fixture *f) {
    workers_destroy(f->workers);
    while (loop_deliver(f->thread.loop))
        ;
    for (int i = 0; i < COORDINATORS; i++) coord_destroy(f->thread.kinds[i].coord);
    loop_destroy(f->thread.loop);
    image_unref(f->image);
}

static void add_topic(struct record_list *l, struct uuid id) {
    int32_t alone[] = {1};
    struct partition_record p;
    record_add_topic(l, 0, &(struct topic_record){.name = KSTR("__transaction_state"), .topic_id = id});
    partition_record_init(&p);
    p.topic_id = id;
    p.partition_id = 0;
    p.replicas = p.isr = alone;
    p.replicas_n = p.isr_n = 1;
    p.leader = 1;
    p.leader_epoch = p.partition_epoch = 0;
    record_add_partition(l, 0, &p);
}

/* Applies all records in one change of the image, and does everything that follows from it. */
static void change(struct fixture *f, struct record_list *l) {
    struct image_delta *d = delta_begin(f->image);
    for (int32_t i = 0; i < l->n; i++) assert_int_equal(delta_replay(d, l->v[i].data, l->v[i].len, i, 1), 0);
    delta_finish(d, 0);
    coordinators_apply(&f->all, d);
    image_unref(f->image);
    f->image = image_ref(d->after);
    delta_free(d);
    record_list_free(l);

    const struct coord *c = f->thread.kinds[COORDINATOR_TXN].coord;
    do
        while (loop_deliver(f->thread.loop))
            ;
    while ((c->loading || c->writing) && !usleep(100));
}

static bool is_served(const struct fixture *f) {
    const struct coord *c = f->thread.kinds[COORDINATOR_TXN].coord;
    return c->cap && c->partitions[0] && c->partitions[0]->state == COORD_ACTIVE;
}

/* A node that was behind learns in a single change that a topic was deleted and created again. */
static void made_again_at_once_a_topic_is_served(void **state) {
    struct fixture f;
    struct record_list l;
    struct uuid id = {{9}};
    begin_all(&f);
    record_list_init(&l);
    add_topic(&l, id);
    change(&f, &l);
    assert_true(is_served(&f));
    for (uint8_t i = 1; i <= 8; i++) { /* the order of the changes must not matter */
        record_list_init(&l);
        record_add_remove_topic(&l, 0, &(struct remove_topic_record){.topic_id = id});
        id = (struct uuid){{i}};
        add_topic(&l, id);
        change(&f, &l);
        assert_true(is_served(&f));
    }
    end_all(&f);
}

/* An old image keeps a second copy of every partition that has changed since. */
static void no_coordinator_keeps_the_image_of_the_start(void **state) {
    struct fixture f;
    struct record_list l;
    begin_all(&f);
    struct image *first = image_ref(f.image);
    for (int i = 0; i < COORDINATORS; i++) coord_metadata(f.thread.kinds[i].coord, first, NULL, 0, false);

    record_list_init(&l);
    add_topic(&l, (struct uuid){{9}});
    change(&f, &l);
    assert_int_equal(first->refs, 1);
    image_unref(first);
    end_all(&f);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(made_again_at_once_a_topic_is_served),
                                       cmocka_unit_test(no_coordinator_keeps_the_image_of_the_start)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
