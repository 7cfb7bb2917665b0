/* A follower's knowledge of all the partitions that it follows over one connection. */
#include "world.h"

#include "node/replica/leader_connection.c"

enum { VERY_MANY = 200000 };

static void create_many(struct world *w) {
    int32_t ids[] = {1, 2};
    struct record_list l;
    record_list_init(&l);
    record_add_topic(&l, 0, &(struct topic_record){.name = KSTR("t"), .topic_id = topic_id});
    for (int32_t i = 0; i < VERY_MANY; i++) {
        struct partition_record p;
        partition_record_init(&p);
        p.topic_id = topic_id;
        p.partition_id = i;
        p.replicas = p.isr = ids;
        p.replicas_n = p.isr_n = 2;
        p.leader = 1;
        p.leader_epoch = p.partition_epoch = 0;
        record_add_partition(&l, 0, &p);
    }
    publish(w, &l);
}

/* With an empty disk, all logs must begin at the leader's start offsets. The response about very many
 * partitions must be handled in linear time; quadratic time would be minutes. */
static void very_many_begin_anew(void **state) {
    struct world *w = *state;
    struct peer *two = &w->peers[1];
    struct follow *all = xcalloc(VERY_MANY, sizeof *all);
    stop(w, 3, false);
    create_many(w);
    struct leader_connection *l = leader_connection_of(&two->fetcher, 1);
    for (int32_t i = 0; i < VERY_MANY; i++) {
        struct follow *f = &all[i];
        *f = (struct follow){.key = {topic_id, i}, .fetcher = &two->fetcher, .state = FOLLOW_FAILED};
        f->replica = replicas_get(two->rs, "t", 1, i);
        hashmap_put(&two->fetcher.follows, &f->key, sizeof f->key, f);
        leader_connection_add(l, f);
        follow_set(f, FOLLOW_RESETS);
    }
    for (int32_t i = 0; i < VERY_MANY; i++)
        assert_ptr_equal(find_follow(l, KSTR("t"), i, FOLLOW_RESETS), &all[i]);
    follow_set(&all[7], FOLLOW_FAILED);
    assert_null(find_follow(l, KSTR("t"), 7, FOLLOW_RESETS));
    assert_null(find_follow(l, KSTR("t"), VERY_MANY, FOLLOW_RESETS));
    assert_null(find_follow(l, KSTR("u"), 0, FOLLOW_RESETS));
    for (int32_t i = 0; i < VERY_MANY; i++) {
        leader_connection_remove(&all[i]);
        replica_unref(all[i].replica);
    }
    free(all);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(very_many_begin_anew, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
