/* How a leader reacts to its followers' fetches and to metadata: the rules of src/node/replication.md,
 * chapter 3, by number. Node 1 leads, 2 and 3 follow. */
#include "world.h"

#include <unistd.h>

#include "node/replica/store_check.h"
#include "node/storage/remote_part.h"
#include "node/storage/repair/loss.h"

static const int32_t all[] = {1, 2, 3};

struct wait {
    struct commit_waiter w;
    int told, err;
};

static void on_committed(struct commit_waiter *c, int err) {
    struct wait *w = (struct wait *)c;
    w->told++;
    w->err = err;
}

/* Appends with acks=all and waits for the commit. */
static struct wait produce(struct world *w, struct wait *to) {
    struct replica *p = replica_at(w, 1);
    *to = (struct wait){.w.committed = on_committed};
    assert_int_equal(append_to(w, 1, &to->w.offset), KERR_NONE);
    log_lock(p->log);
    if (!replica_has_committed(p, to->w.offset)) replica_await(p, &to->w);
    log_unlock(p->log);
    return *to;
}

static void begin(struct world *w, int32_t replicas) {
    create_partition(w, replicas);
    for (int32_t id = 2; id <= replicas; id++) follow_leader(w, id);
}

static void alone_all_is_committed_at_once(void **state) {
    struct world *w = *state;
    struct wait one;
    begin(w, 1);
    produce(w, &one);
    assert_null(one.w.in);
    assert_int_equal(mark_at(w, 1), 1);
    assert_null(replica_at(w, 1)->leading);
    assert_null(replica_at(w, 2));
}

static void the_high_watermark_waits_for_all_in_sync(void **state) { /* */
    struct world *w = *state;
    struct wait one, two;
    begin(w, 3);
    produce(w, &one);
    produce(w, &two);
    assert_int_equal(mark_at(w, 1), 0);
    fetch_by(w, 2, NULL); /* receives the records */
    fetch_by(w, 2, NULL); /* acknowledges them */
    fetch_by(w, 3, NULL);
    assert_int_equal(mark_at(w, 1), 0);
    assert_int_equal(one.told + two.told, 0);
    fetch_by(w, 3, NULL);
    assert_int_equal(mark_at(w, 1), 2);
    assert_int_equal(one.told + two.told, 2);
    assert_int_equal(one.err, 0);
    assert_int_equal(mark_at(w, 2), 0);
    catch_up(w);
    assert_int_equal(mark_at(w, 2), 2); /* */
}

static void too_few_in_sync_hold_it_back(void **state) { /* */
    struct world *w = *state;
    struct wait one;
    int64_t end;
    for (int i = 0; i < NODES; i++) w->peers[i].config.min_insync_replicas = 2;
    begin(w, 3);
    produce(w, &one);
    change_partition(w, -2, all, 1);
    assert_int_equal(mark_at(w, 1), 0); /* the whole ISR has it, but that is only the leader */
    assert_int_equal(one.told, 0);
    assert_int_equal(append_to(w, 1, &end), KERR_NOT_ENOUGH_REPLICAS);
    catch_up(w);
    while (isr_change(w)) answer_isr_change(w, KERR_NONE); /* they join again */
    assert_int_equal(replica_at(w, 1)->isr_n, 3);
    assert_int_equal(mark_at(w, 1), 1);
    assert_int_equal(one.told, 1);
    assert_int_equal(one.err, 0);
}

/* A smaller minimum takes effect after the role changes of the same metadata, and then at once. */
static void the_minimum_grows_first_and_shrinks_last(void **state) { /* */
    struct world *w = *state;
    struct peer *one = &w->peers[0];
    struct wait alone;
    one->config.min_insync_replicas = 2;
    begin(w, 2);
    produce(w, &alone);
    change_partition(w, -2, all, 1);
    one->config.min_insync_replicas = 1;
    replicas_reconfigure(one->rs, w->image, NULL, true);
    assert_int_equal(log_config(replica_at(w, 1)->log)->min_insync_replicas, 2);
    assert_int_equal(alone.told, 0);
    replicas_reconfigure(one->rs, w->image, NULL, false);
    assert_int_equal(mark_at(w, 1), 1);
    assert_int_equal(alone.told, 1);
}

static void who_leads_no_more_says_so(void **state) { /* */
    struct world *w = *state;
    struct wait one;
    int64_t end;
    begin(w, 3);
    produce(w, &one);
    change_partition(w, 2, NULL, -1);
    assert_int_equal(one.told, 1);
    assert_int_equal(one.err, OE_NOT_LEADER);
    assert_int_equal(append_to(w, 1, &end), KERR_NOT_LEADER_OR_FOLLOWER);
    assert_true(replica_leads(replica_at(w, 2)));
}

static void an_isr_expansion_counts_at_once(void **state) { /* */
    struct world *w = *state;
    begin(w, 3);
    change_partition(w, -2, all, 2);
    append_some(w, 1, 2);
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    w->now_ms += LAG_MS + 1; /* 3 left the ISR long ago, and delays nothing */
    append_some(w, 1, 1);
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    assert_int_equal(mark_at(w, 1), 3);
    assert_null(isr_change(w));
    fetch_by(w, 3, NULL);
    assert_null(isr_change(w)); /* it begins at 0, so it has not caught up yet */
    fetch_by(w, 3, NULL);
    assert_non_null(isr_change(w));
    assert_int_equal(isr_change(w)->new_isr_n, 3);
    assert_int_equal(isr_change(w)->new_isr_with_epochs[2].broker_epoch, w->broker_epochs[2]);
    w->now_ms += LAG_MS + 1;
    append_some(w, 1, 1);
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    assert_int_equal(mark_at(w, 1), 3); /* however slow it is: the controller may have taken it in already */
    answer_isr_change(w, KERR_INELIGIBLE_REPLICA);
    w->now_ms += LAG_MS + 1;
    append_some(w, 1, 1);
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    assert_int_equal(mark_at(w, 1), 5); /* the controller has not added it */
}

/* the request to add a replica names the broker's incarnation, because the next one may have lost its
 * disk. */
static void an_isr_expansion_is_for_who_had_everything(void **state) {
    struct world *w = *state;
    begin(w, 3);
    change_partition(w, -2, all, 2);
    append_some(w, 1, 2);
    catch_up(w); /* 3 catches up, too: a request to add it is on its way to the control thread */
    struct replica *p = replica_at(w, 1);
    int64_t epoch = w->broker_epochs[2];
    struct serve_answer a;
    struct serve_request again = {
        .from = {.id = 3, .broker_epoch = epoch + 100, .offset = 0, .now_ms = w->now_ms},
        .leader_epoch = p->leader_epoch,
        .last_epoch = -1,
        .max_bytes = RECORDS_MAX};
    log_lock(p->log);
    serve_follower(p, &again, &a); /* the metadata does not show its restart yet */
    log_unlock(p->log);
    assert_int_equal(a.error, KERR_NONE);
    file_unref(a.slice.file);
    assert_int_equal(isr_change(w)->new_isr_n, 3);
    assert_int_equal(isr_change(w)->new_isr_with_epochs[2].broker_epoch, epoch);
    answer_isr_change(w, KERR_INELIGIBLE_REPLICA);
}

/* this happens when a partition moves to another fetcher, whose first request overtakes the last one
 * of the old fetcher. */
static void a_fetch_that_comes_late_is_corrected(void **state) {
    struct world *w = *state;
    begin(w, 3);
    append_some(w, 1, 2);
    catch_up(w);
    struct replica *p = replica_at(w, 1);
    struct serve_answer a;
    struct serve_request now = {.from = {.id = 3, .broker_epoch = w->broker_epochs[2], .offset = 2},
                                .leader_epoch = p->leader_epoch,
                                .last_epoch = p->leader_epoch,
                                .heard = true},
                         late = now;
    late.from.offset = 1;
    late.heard = false;
    log_lock(p->log);
    serve_follower(p, &late, &a);
    file_unref(a.slice.file);
    assert_int_equal(p->leading->followers[1].end, 1);
    serve_follower(p, &now, &a); /* when it is woken, it is checked again */
    assert_int_equal(p->leading->followers[1].end, 2);
    late.heard = true;
    serve_follower(p, &late, &a);
    file_unref(a.slice.file);
    assert_int_equal(p->leading->followers[1].end, 2);
    late.heard =
        false; /* now as the last one of an incarnation whose next one is here, and not in the metadata */
    now.heard = false;
    now.from.broker_epoch++;
    serve_follower(p, &now, &a);
    assert_int_equal(a.error, KERR_NONE);
    serve_follower(p, &late, &a);
    assert_int_equal(a.error, KERR_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(p->leading->followers[1].broker_epoch, now.from.broker_epoch);
    log_unlock(p->log);
}

/* another node has led in between, and its followers may have truncated their logs. */
static void elected_again_it_asks_how_far_they_are(void **state) {
    struct world *w = *state;
    struct record_list l;
    struct partition_change_record c;
    struct wait one;
    int32_t left[] = {1, 2};
    begin(w, 3);
    produce(w, &one);
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    assert_int_equal(one.told, 0);
    record_list_init(&l);
    for (int32_t leader = 3; leader > 0; leader -= 2) { /* it learns of both elections at once */
        partition_change_record_init(&c);
        c.topic_id = topic_id;
        c.partition_id = 0;
        c.leader = leader;
        c.isr = left;
        c.isr_n = leader == 3 ? -1 : 2;
        record_add_partition_change(&l, 0, &c);
    }
    publish(w, &l);
    assert_int_equal(replica_at(w, 1)->leader_epoch, 2);
    assert_int_equal(one.told, 0);
    assert_int_equal(mark_at(w, 1), 0);
    follow_leader(w, 2);
    fetch_by(w, 2, NULL);
    assert_int_equal(one.told, 1);
    assert_int_equal(one.err, 0);
}

static void who_lacks_older_epochs_does_not_join(void **state) { /* */
    struct world *w = *state;
    begin(w, 3);
    change_partition(w, -2, all, 2);
    append_some(w, 1, 1);
    fetch_by(w, 3, NULL);
    append_some(w, 1, 2);
    fetch_by(w, 2, NULL);
    change_partition(w, 2, NULL, -1); /* it has all committed records, but does not know that */
    follow_leader(w, 1);
    follow_leader(w, 3);
    assert_int_equal(mark_at(w, 2), 0);
    fetch_by(w, 3, NULL); /* it compares */
    fetch_by(w, 3, NULL);
    assert_null(isr_change_of(w, 2)); /* it is above the high watermark, but lacks two committed records */
    fetch_by(w, 3, NULL);
    assert_int_equal(isr_change_of(w, 2)->new_isr_n, 3);
    answer_isr_change_of(w, 2, KERR_NONE);
}

static void an_isr_shrink_counts_when_it_is_confirmed(void **state) { /* */
    struct world *w = *state;
    begin(w, 3);
    catch_up(w);
    append_some(w, 1, 1);
    w->now_ms += LAG_MS / 2;
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    laggards_look(w->peers[0].rs);
    assert_null(isr_change(w));
    w->now_ms += LAG_MS / 2 + 1;
    laggards_look(w->peers[0].rs);
    assert_non_null(isr_change(w));
    assert_int_equal(isr_change(w)->new_isr_n, 2);
    assert_int_equal(mark_at(w, 1), 0);
    answer_isr_change(w, KERR_NONE);
    assert_int_equal(mark_at(w, 1), 0); /* before that, a larger min.insync.replicas may have taken effect */
    change_partition(w, -2, all, 2);
    assert_int_equal(mark_at(w, 1), 1);
    assert_int_equal(replica_at(w, 1)->isr_n, 2);
}

static void a_follower_that_idles_is_caught_up(void **state) { /* */
    struct world *w = *state;
    begin(w, 3);
    catch_up(w);
    for (int i = 0; i < 10; i++) { /* after it has reported its offset, its fetches are empty */
        w->now_ms += LAG_MS;
        replicas_broker_fetches(w->peers[0].rs, 2, w->now_ms);
        replicas_broker_fetches(w->peers[0].rs, 3, w->now_ms);
    }
    append_some(w, 1, 1);
    w->now_ms += LAG_MS - 1;
    laggards_look(w->peers[0].rs);
    assert_null(isr_change(w));
    w->now_ms += 2;
    laggards_look(w->peers[0].rs);
    assert_int_equal(isr_change(w)->new_isr_n, 1);
}

static void only_the_pending_isr_change_is_answered(void **state) { /* */
    struct world *w = *state;
    begin(w, 3);
    append_some(w, 1, 1);
    w->now_ms += LAG_MS + 1;
    laggards_look(w->peers[0].rs);
    assert_int_equal(isr_change(w)->new_isr_n, 1);
    change_partition(w, -2, all, 2); /* the controller was faster, and has fenced 3 */
    answer_isr_change(w, KERR_NONE);
    assert_int_equal(replica_at(w, 1)->isr_n, 2);
    assert_int_equal(mark_at(w, 1), 0);
    laggards_look(w->peers[0].rs);
    assert_int_equal(isr_change(w)->new_isr_n, 1);
    answer_isr_change(w, KERR_NONE);
    change_partition(w, -2, all, 1);
    assert_int_equal(mark_at(w, 1), 1);
}

static void who_is_fenced_or_leaves_does_not_join(void **state) { /* */
    struct world *w = *state;
    struct serve_answer a;
    begin(w, 3);
    register_broker(w, 3, true);
    change_partition(w, -2, all, 2);
    catch_up(w);
    assert_null(isr_change(w));
    register_broker(w, 3, false); /* it is unfenced, and has everything, but as another incarnation */
    assert_null(isr_change(w));
    fetch_by(w, 3, &a);
    assert_int_equal(a.error, KERR_NONE);
    assert_int_equal(isr_change(w)->new_isr_n, 3);
    w->broker_epochs[2]--; /* a fetch of its earlier incarnation */
    fetch_by(w, 3, &a);
    assert_int_equal(a.error, KERR_NOT_LEADER_OR_FOLLOWER);
    w->broker_epochs[2]++;
    answer_isr_change(w, KERR_NONE);
}

static void put_in(struct world *w, struct uuid dirs[3]) {
    struct record_list l;
    struct partition_change_record c;
    record_list_init(&l);
    partition_change_record_init(&c);
    c.topic_id = topic_id;
    c.partition_id = 0;
    c.directories = dirs;
    c.directories_n = 3;
    record_add_partition_change(&l, 2, &c);
    publish(w, &l);
}

/* Broker 3 continues with its other directory, and is not in the ISR. */
static void lose_directory(struct world *w, struct uuid *left) {
    struct record_list l;
    struct partition_change_record c;
    struct broker_registration_change_record b;
    record_list_init(&l);
    broker_registration_change_record_init(&b);
    b.broker_id = 3;
    b.broker_epoch = w->broker_epochs[2];
    b.log_dirs = left;
    b.log_dirs_n = 1;
    record_add_broker_registration_change(&l, 2, &b);
    partition_change_record_init(&c);
    c.topic_id = topic_id;
    c.partition_id = 0;
    c.isr = (int32_t[]){1, 2};
    c.isr_n = 2;
    record_add_partition_change(&l, 0, &c);
    publish(w, &l);
}

/* its broker still runs, but nobody waits for the replica. */
static void who_has_lost_its_directory_does_not_join(void **state) {
    struct world *w = *state;
    begin(w, 3);
    catch_up(w);
    put_in(w, (struct uuid[]){{{1, 1}}, {{1, 2}}, {{1, 3}}});
    lose_directory(w, &(struct uuid){{1, 4}});
    assert_null(isr_change(w));
    append_some(w, 1, 1);
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    assert_int_equal(mark_at(w, 1), 1);
    register_broker(w, 3, false); /* it has restarted */
    fetch_by(w, 3, NULL);
    fetch_by(w, 3, NULL);
    assert_int_equal(isr_change(w)->new_isr_n, 3);
    answer_isr_change(w, KERR_NONE);
}

static void in_another_directory_it_joins_without_another_fetch(void **state) { /* */
    struct world *w = *state;
    begin(w, 3);
    put_in(w, (struct uuid[]){{{1, 1}}, {{1, 2}}, {{1, 3}}});
    lose_directory(w, &(struct uuid){{1, 4}});
    catch_up(w);
    assert_null(isr_change(w));
    put_in(w, (struct uuid[]){{{1, 1}}, {{1, 2}}, {{1, 4}}});
    assert_int_equal(isr_change(w)->new_isr_n, 3);
    answer_isr_change(w, KERR_NONE);
}

static void unfenced_it_joins_without_another_fetch(void **state) { /* */
    struct world *w = *state;
    struct record_list l;
    begin(w, 3);
    register_broker(w, 3, true);
    change_partition(w, -2, all, 2);
    catch_up(w);
    assert_null(isr_change(w));
    record_list_init(&l);
    record_add_unfence_broker(&l, 0, &(struct unfence_broker_record){3, w->broker_epochs[2]});
    publish(w, &l);
    assert_int_equal(isr_change(w)->new_isr_n, 3);
    answer_isr_change(w, KERR_NONE);
}

static void a_new_leader_does_not_know_the_end(void **state) { /* */
    struct world *w = *state;
    begin(w, 3);
    append_some(w, 1, 3);
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    change_partition(w, 2, NULL, -1); /* it has three records, but does not know that any is committed */
    struct replica *p = replica_at(w, 2);
    log_lock(p->log);
    assert_int_equal(replica_open(p, WALL_MS), 0);
    assert_int_equal(log_latest_epoch(p->log), p->leader_epoch);
    assert_false(leading_is_settled(p));
    log_unlock(p->log);
    follow_leader(w, 1);
    follow_leader(w, 3);
    fetch_by(w, 1, NULL);
    assert_false(leading_is_settled(p));
    fetch_by(w, 3, NULL);
    fetch_by(w, 3, NULL);
    assert_true(leading_is_settled(p));
    assert_int_equal(mark_at(w, 2), 3);
}

static void deleted_when_all_alive_have_deleted(void **state) { /* */
    struct world *w = *state;
    struct wait one = {.w = {.committed = on_committed, .offset = 2}};
    begin(w, 3);
    append_some(w, 1, 4);
    catch_up(w);
    struct replica *p = replica_at(w, 1);
    log_lock(p->log);
    assert_int_equal(log_delete_records(p->log, 2), 0);
    assert_int_equal(leading_low_watermark(p), 0);
    leading_await_low(p, &one.w);
    log_unlock(p->log);
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    assert_int_equal(log_start_offset(replica_at(w, 2)->log), 2);
    assert_int_equal(one.told, 0);
    fetch_by(w, 3, NULL);
    fetch_by(w, 3, NULL);
    assert_int_equal(one.told, 1);
}

static void a_follower_joins_only_with_the_leaders_log_start(void **state) { /* */
    struct world *w = *state;
    begin(w, 2);
    append_some(w, 1, 3);
    catch_up(w);
    struct log *log = replica_at(w, 1)->log;
    log_lock(log);
    assert_int_equal(log_delete_records(log, 2), 0);
    log_unlock(log);
    change_partition(w, -2, all, 1);

    fetch_by(w, 2, NULL);
    assert_null(isr_change_of(w, 1));
    fetch_by(w, 2, NULL);
    assert_non_null(isr_change_of(w, 1));
}

static void strangers_are_not_served(void **state) { /* */
    struct world *w = *state;
    struct serve_answer a;
    begin(w, 2);
    struct replica *p = replica_at(w, 1);
    struct serve_request q = {.from = {.id = 3, .broker_epoch = -1}, .leader_epoch = 0, .last_epoch = -1};
    log_lock(p->log);
    serve_follower(p, &q, &a);
    assert_int_equal(a.error, KERR_UNKNOWN_LEADER_EPOCH);
    q.leader_epoch = -1;
    serve_follower(p, &q, &a);
    assert_int_equal(a.error, KERR_NOT_LEADER_OR_FOLLOWER);
    q.from.id = 2;
    q.leader_epoch = 1;
    serve_follower(p, &q, &a);
    assert_int_equal(a.error, KERR_UNKNOWN_LEADER_EPOCH);
    log_unlock(p->log);
    change_partition(w, 1, NULL, -1); /* elected again */
    q.leader_epoch = 0;
    log_lock(p->log);
    serve_follower(p, &q, &a);
    assert_int_equal(a.error, KERR_FENCED_LEADER_EPOCH);
    log_unlock(p->log);
}

static void move_away_from_leader(struct world *w) {
    struct record_list l;
    struct partition_change_record c;
    int32_t left[] = {2, 3};
    record_list_init(&l);
    partition_change_record_init(&c);
    c.topic_id = topic_id;
    c.partition_id = 0;
    c.leader = 2;
    c.replicas = c.isr = left;
    c.replicas_n = c.isr_n = 2;
    record_add_partition_change(&l, 0, &c);
    publish(w, &l);
}

static void moved_away_the_log_goes(void **state) {
    struct world *w = *state;
    begin(w, 3);
    append_some(w, 1, 1);
    catch_up(w);
    struct replica *p = replica_ref(replica_at(w, 1));
    assert_true(replicas_news_until_ms(w->peers[0].rs) <= w->now_ms);
    move_away_from_leader(w);
    assert_true(replicas_news_until_ms(w->peers[0].rs) > w->now_ms);
    assert_null(replica_at(w, 1));
    assert_null(logdir_find(w->peers[0].dir, "t-0"));
    log_lock(p->log);
    assert_int_equal(replica_check_leader(p, -1), KERR_NOT_LEADER_OR_FOLLOWER);
    log_unlock(p->log);
    replica_unref(p);
    assert_int_equal(replica_at(w, 2)->replicas_n, 2);
}

static void a_partition_that_was_alone_gets_followers(
    void **state) { /* in the same leader epoch */
    struct world *w = *state;
    struct record_list l;
    struct partition_change_record c;
    int32_t more[] = {1, 2, 3}, added[] = {2, 3};
    begin(w, 1);
    append_some(w, 1, 3);
    record_list_init(&l);
    partition_change_record_init(&c);
    c.topic_id = topic_id;
    c.partition_id = 0;
    c.replicas = more;
    c.replicas_n = 3;
    c.adding_replicas = added;
    c.adding_replicas_n = 2;
    record_add_partition_change(&l, 0, &c);
    w->peers[1].throttled = THROTTLED_AS_FOLLOWER; /* set before the move */
    publish(w, &l);
    assert_int_equal(atomic_load(&replica_at(w, 2)->throttled), THROTTLED_AS_FOLLOWER);
    for (int32_t id = 2; id <= NODES; id++) follow_leader(w, id);
    catch_up(w);
    assert_int_equal(end_at(w, 3), 3);
    while (isr_change(w)) answer_isr_change(w, KERR_NONE);
    assert_int_equal(replica_at(w, 1)->isr_n, 3);
}

static void who_cannot_join_holds_nothing_back_for_long(void **state) { /* */
    struct world *w = *state;
    struct wait one;
    begin(w, 3);
    change_partition(w, -2, all, 2);
    append_some(w, 1, 1);
    catch_up(w); /* 3 has reached the end, too, and wants to join */
    if (isr_change(w)) answer_isr_change(w, KERR_INELIGIBLE_REPLICA);
    produce(w, &one);
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    assert_int_equal(one.told, 0); /* it fetched a moment ago */
    register_broker(w, 3, true);
    assert_int_equal(one.told, 1); /* without another fetch or append */
    assert_int_equal(one.err, 0);
}

static void hear_from(struct world *w, int32_t id, int64_t offset) {
    struct replica *p = replica_at(w, 1);
    log_lock(p->log);
    leading_heard(p, &(struct follower_fetch){id, w->broker_epochs[id - 1], offset, 0, ++w->now_ms});
    log_unlock(p->log);
}

static void who_has_restarted_holds_nothing_back_until_it_has_caught_up(void **state) { /* */
    struct world *w = *state;
    struct wait one, two;
    begin(w, 3);
    append_some(w, 1, 1);
    catch_up(w);
    change_partition(w, -2, all, 2);
    if (isr_change(w)) answer_isr_change(w, KERR_INELIGIBLE_REPLICA);

    register_broker(w, 3, false);
    hear_from(w, 3, 0); /* its disk is empty */
    produce(w, &one);
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    assert_int_equal(one.told, 1);

    hear_from(w, 3, 1); /* the log end of its previous fetch */
    produce(w, &two);
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    assert_int_equal(two.told, 0);
    hear_from(w, 3, two.w.offset);
    assert_int_equal(two.told, 1);
}

static void who_waits_for_the_disk_hears_that_another_leads(void **state) { /* */
    struct world *w = *state;
    struct wait one = {.w.committed = on_committed};
    begin(w, 3);
    for (int i = 0; i < NODES; i++) w->peers[i].config.flush_messages = 1;
    append_some(w, 1, 1);
    struct replica *p = replica_at(w, 1);
    log_lock(p->log);
    p->flushing = true; /* a flush that began too early */
    one.w.offset = log_end_offset(p->log);
    replica_await_disk(p, &one.w);
    log_unlock(p->log);
    change_partition(w, 2, NULL, -1);
    log_lock(p->log);
    p->flushing = false;
    log_unlock(p->log);
    assert_int_equal(one.told, 1); /* the new leader may have its records cut: no disk will ever have them */
    assert_int_equal(one.err, OE_NOT_LEADER);
}

static void an_only_replica_that_was_opened_for_its_election_serves_all_at_once(void **state) {
    struct world *w = *state;
    begin(w, 1);
    append_some(w, 1, 3);
    change_partition(w, NO_LEADER, NULL, -1);
    stop(w, 1, true);
    w->peers[0].config.flush_messages = 1;
    start(w, 1);

    struct replica *p = replica_at(w, 1);
    log_lock(p->log);
    assert_int_equal(replica_open(p, WALL_MS), 0);
    assert_true(log_flush_needed(p->log));
    p->flushing = true; /* the disk is slow */
    log_unlock(p->log);

    change_partition(w, 1, NULL, -1);
    assert_int_equal(mark_at(w, 1), 3);
    p->flushing = false;
}

static void an_epoch_without_records_outlives_an_idle_log(void **state) { /* */
    struct world *w = *state;
    begin(w, 3);
    append_some(w, 1, 1);
    catch_up(w);
    change_partition(w, 2, NULL, -1);
    struct replica *p = replica_at(w, 2);
    log_lock(p->log);
    assert_int_equal(replica_open(p, WALL_MS), 0);
    assert_int_equal(log_latest_epoch(p->log), 1);
    assert_int_equal(log_close_idle(p->log, WALL_MS), 0);
    assert_int_equal(log_open(p->log, WALL_MS), 0); /* as retention does */
    assert_int_equal(replica_open(p, WALL_MS), 0);
    assert_int_equal(log_latest_epoch(p->log),
                     1); /* otherwise a follower that knows the epoch finds no place in the log */
    log_unlock(p->log);
}

static void start_over_with_fault(void **state, enum sim_fault fault) {
    for (int n = 1, faulted = true; faulted; n++) {
        teardown(state);
        setup(state);
        struct world *w = *state;
        struct sim_disk *disk = w->peers[0].disk;
        begin(w, 1);
        append_some(w, 1, 5);

        struct replica *p = replica_at(w, 1);
        log_lock(p->log);
        p->store.unchecked = true;
        sim_disk_fault_at(disk, n, fault);
        replica_go_on_after_store(p, &(struct lineage){.start = 2, .local_start = 2}, NULL, 0, WALL_MS);
        assert_true(log_is_offline(p->log) || log_reached_offset(p->log) == 5);
        log_unlock(p->log);
        faulted = sim_disk_faulted(disk);
        sim_disk_fault_at(disk, 0, SIM_NONE);
        stop(w, 1, true);
        if (faulted && fault == SIM_KILL) sim_disk_restart(disk);

        start(w, 1);
        assert_int_equal(log_reached_offset(replica_at(w, 1)->log), 5);
        assert_true(faulted || !log_lacks_files(replica_at(w, 1)->log));
    }
}

static void a_leader_that_starts_over_uses_no_offset_twice(void **state) { /* */
    start_over_with_fault(state, SIM_KILL);
    start_over_with_fault(state, SIM_NOSPC);
}

/* Returns when a job that has waited for the lock is done, and the control thread has read its mail. */
static void hold_log(struct world *w, struct replica *p) {
    log_lock(p->log);
    w->holds_log = true;
}

static void unlock_and_await_job(struct world *w, struct replica *p) {
    while (loop_deliver(w->control)) {}
    log_unlock(p->log);
    w->holds_log = false;
    do
        while (!loop_deliver(w->control)) clock_sleep_ms(1);
    while (p->has_role_job);
}

/* As after a crash, when the broker loses its partitions and gets them back while a log is recovered. */
static void a_leader_whose_resignation_waits_serves_nobody(void **state) { /* */
    struct world *w = *state;
    begin(w, 3);
    struct replica *p = replica_at(w, 1);
    hold_log(w, p);
    change_partition(w, 1, all, 2);
    assert_false(replica_recovers(p));

    change_partition(w, -1, NULL, -1);
    change_partition(w, 1, NULL, -1);
    assert_true(replica_recovers(p));
    assert_true(replicas_news_until_ms(w->peers[0].rs) > w->now_ms);

    unlock_and_await_job(w, p);
    assert_false(replica_recovers(p));
    append_some(w, 1, 1);
}

/* The orders for fetchers that follow from a late role leave at once. */
static void a_busy_replica_takes_its_newest_role_in_a_job(void **state) {
    struct world *w = *state;
    struct replicas *rs = w->peers[0].rs;
    static const struct fetcher_settings one_thread = {.per_leader = 1, .backoff_ms = 1000};
    begin(w, 3);
    fetchers_destroy(rs->fetchers);
    rs->fetchers = fetchers_create(rs, &one_thread);

    struct replica *p = replica_at(w, 1);
    hold_log(w, p);
    change_partition(w, 2, NULL, -1);
    change_partition(w, 3, NULL, -1);
    assert_true(p->leads);

    unlock_and_await_job(w, p);
    assert_false(p->leads);
    assert_int_equal(p->leader, 3);
    assert_int_equal(p->leader_epoch, 2);
    assert_int_equal(rs->fetchers->fetchers.n, 1);
}

/* As when a single node starts after a kill, while the cleaner looks at the log. */
static void a_replica_that_is_about_to_lead_does_not_pass_for_a_follower(void **state) {
    struct world *w = *state;
    begin(w, 1);
    struct replica *p = replica_at(w, 1);
    change_partition(w, -1, NULL, -1);
    assert_false(replica_awaits_leader_role(p));

    hold_log(w, p);
    change_partition(w, 1, NULL, -1);
    assert_false(p->leads);
    assert_true(replica_awaits_leader_role(p));

    unlock_and_await_job(w, p);
    assert_true(p->leads);
    assert_false(replica_awaits_leader_role(p));
}

/* Otherwise a deposed leader would be enough on its own. */
static void a_smaller_min_isr_does_not_overtake_a_role(void **state) {
    struct world *w = *state;
    struct peer *leader = &w->peers[0];
    begin(w, 3);
    leader->config.min_insync_replicas = 2;
    replicas_reconfigure(leader->rs, w->image, NULL, false);
    append_some(w, 1, 1);
    change_partition(w, -2, (int32_t[]){1}, 1);

    struct replica *p = replica_at(w, 1);
    hold_log(w, p);
    change_partition(w, 2, (int32_t[]){2}, 1);
    leader->config.min_insync_replicas = 1;
    replicas_reconfigure(leader->rs, w->image, NULL, false);
    replica_move_mark(p);
    assert_int_equal(log_high_watermark(p->log), 0);

    unlock_and_await_job(w, p);
    assert_false(p->leads);
}

/* The replica is removed only after the configurations have changed. */
static void a_smaller_min_isr_does_not_overtake_a_move(void **state) {
    struct world *w = *state;
    struct peer *leader = &w->peers[0];
    begin(w, 3);
    leader->config.min_insync_replicas = 2;
    replicas_reconfigure(leader->rs, w->image, NULL, false);
    append_some(w, 1, 1);
    change_partition(w, -2, (int32_t[]){1}, 1);

    struct record_list records;
    struct partition_change_record moved;
    int32_t others[] = {2, 3};
    struct uuid directories[2] = {0};
    record_list_init(&records);
    partition_change_record_init(&moved);
    moved.topic_id = topic_id;
    moved.partition_id = 0;
    moved.leader = 2;
    moved.replicas = moved.isr = others;
    moved.directories = directories;
    moved.replicas_n = moved.isr_n = moved.directories_n = 2;
    record_add_partition_change(&records, 1, &moved);

    struct image_delta *d = delta_begin(w->image);
    assert_int_equal(delta_replay(d, records.v[0].data, records.v[0].len, w->image->offset + 1, 3), 0);
    delta_finish(d, WALL_MS);
    replicas_apply(leader->rs, d);
    leader->config.min_insync_replicas = 1;
    replicas_reconfigure(leader->rs, d->after, NULL, false);
    assert_int_equal(mark_at(w, 1), 0);

    replicas_leave(leader->rs, d);
    delta_free(d);
    record_list_free(&records);
}

/* */
static void an_unclean_election_is_seen_behind_a_role_that_waits(void **state) {
    struct world *w = *state;
    begin(w, 3);

    struct replica *p = replica_at(w, 2);
    hold_log(w, p);
    change_partition(w, -2, (int32_t[]){1}, 1);
    change_partition(w, 2, (int32_t[]){2}, 1);
    unlock_and_await_job(w, p);
    assert_true(p->leads && p->store.elected_uncleanly);
}

/* Its lock is never free when the control thread tries it. */
static void a_busy_leader_changes_its_isr(void **state) {
    struct world *w = *state;
    begin(w, 3);
    change_partition(w, -2, (int32_t[]){1, 2}, 2);
    append_some(w, 1, 1);
    catch_up(w);

    struct replica *p = replica_at(w, 1);
    hold_log(w, p);
    assert_null(isr_change(w));
    unlock_and_await_job(w, p);
    assert_int_equal(isr_change(w)->new_isr_n, 3);

    hold_log(w, p);
    answer_isr_change(w, KERR_NONE);
    assert_int_equal(p->isr_n, 2);
    unlock_and_await_job(w, p);
    assert_int_equal(p->isr_n, 3);
}

/* A disk that hangs keeps the threads that write to it: no partition on another one has the same, also when
 * it has moved there. */
static void each_disk_has_fetchers_of_its_own(void **state) {
    static const struct fetcher_settings settings = {.dirs = 2, .per_leader = 4};
    enum { PARTITIONS = 20 };
    struct world *w = *state;
    struct replica_topic t = {.id = topic_id};
    struct replica p[2][PARTITIONS] = {0};
    bool used[2][8] = {0};
    struct fetchers *fs = fetchers_create(w->peers[0].rs, &settings);
    for (int d = 0; d < 2; d++)
        for (int i = 0; i < PARTITIONS; i++) {
            struct replica *one = &p[d][i];
            *one = (struct replica){.refs = 1, .topic = &t, .index = i, .route = -1, .led_by = 2};
            struct logdir *dir = w->peers[d].dir;
            assert_int_equal(logdir_create_log(dir, "u", i, &t.id, &w->peers[d].config, &one->log), 0);
            fetchers_follow(fs, one, 2, 0, STANDING_COUNTED_ON);
            used[d][fs->routes.all.at[one->route].thread] = true;
        }
    for (int i = 0; i < 8; i++) assert_int_equal(used[0][i] + used[1][i], 1);
    for (int i = 0; i < PARTITIONS; i++) {
        p[0][i].log = p[1][i].log;
        fetchers_moved(fs, &p[0][i]);
        assert_true(used[1][fs->routes.all.at[p[0][i].route].thread]);
    }
    fetchers_destroy(fs);
}

static _Atomic bool is_read, is_deleted;

static void reads_for_ever(void *log, bool sync) {
    is_read = true;
    while (!is_deleted && log_must_be_read(log)) usleep(100);
}

/* After a power cut a worker reads the log of a topic. Meanwhile the control thread changes and deletes the
 * topic, and does not wait for the worker. */
static void a_recovery_keeps_nobody_waiting(void **state) {
    struct world *w = *state;
    struct peer *one = &w->peers[0];
    struct record_list l;
    begin(w, 1);
    append_some(w, 1, 3);
    assert_int_equal(log_flush(replica_at(w, 1)->log, WALL_MS), 0);
    stop(w, 1, true);
    sim_disk_cut(one->disk);
    sim_disk_restart(one->disk);
    one->unread = true;
    start(w, 1);
    struct replica *p = replica_at(w, 1);
    sim_disk_in_machine(one->disk, &(struct sim_disk_machine){.takes = reads_for_ever, .arg = p->log});
    assert_true(replica_recovers(p));
    while (!is_read) usleep(100);
    one->config.min_insync_replicas = 2;
    replicas_reconfigure(one->rs, w->image, NULL, true);
    assert_int_equal(log_config(p->log)->min_insync_replicas, 2);
    record_list_init(&l);
    record_add_remove_topic(&l, 0, &(struct remove_topic_record){.topic_id = topic_id});
    publish(w, &l);
    is_deleted = true;
    assert_null(logdir_find(one->dir, "t-0"));
}

static _Atomic bool is_locked, unlock;

static void *hold_lock(void *log) {
    log_lock(log);
    is_locked = true;
    while (!unlock) usleep(100);
    log_unlock(log);
    return NULL;
}

/* A write that hangs holds a log's lock. Until the lock is free, the control thread neither checks the
 * partition's followers nor changes its role, but continues with other work. */
static void a_disk_that_hangs_keeps_nobody_waiting(void **state) {
    struct world *w = *state;
    struct thread writer;
    begin(w, 3);
    append_some(w, 1, 3);
    struct replica *p = replica_at(w, 1);
    is_locked = unlock = false;
    w->holds_log = true;
    assert_int_equal(thread_start(&writer, "writer", 0, hold_lock, p->log), 0);
    while (!is_locked) usleep(100);
    w->now_ms += 2 * LAG_MS;
    laggards_look(w->peers[0].rs);
    change_partition(w, 2, all, 3);
    assert_true(p->leads);
    unlock = true;
    thread_join(&writer);
    for (bool leads = true; leads; usleep(100)) {
        loop_deliver(w->control);
        log_lock(p->log);
        leads = p->leads;
        log_unlock(p->log);
    }
    assert_int_equal(p->leader, 2);
}

static void redirects_wait_also_if_the_log_that_moves_away_is_locked(void **state) {
    struct world *w = *state;
    struct thread writer;
    begin(w, 3);
    is_locked = unlock = false;
    w->holds_log = true;
    assert_int_equal(thread_start(&writer, "writer", 0, hold_lock, replica_at(w, 1)->log), 0);
    while (!is_locked) usleep(100);

    move_away_from_leader(w);
    int64_t until = replicas_news_until_ms(w->peers[0].rs);
    unlock = true;
    thread_join(&writer);

    assert_null(replica_at(w, 1));
    assert_true(until > w->now_ms);
}

/* In one change. */
static struct replica *make_again(struct world *w, const struct uuid *before, const struct uuid *id) {
    struct record_list l;
    struct partition_record p;
    enum replica_missing why;
    int32_t alone[] = {1};
    record_list_init(&l);
    record_add_remove_topic(&l, 0, &(struct remove_topic_record){.topic_id = *before});
    record_add_topic(&l, 0, &(struct topic_record){.name = KSTR("t"), .topic_id = *id});
    partition_record_init(&p);
    p.topic_id = *id;
    p.partition_id = 0;
    p.replicas = p.isr = alone;
    p.replicas_n = p.isr_n = 1;
    p.leader = 1;
    p.leader_epoch = p.partition_epoch = 0;
    record_add_partition(&l, 0, &p);
    publish(w, &l);
    struct replica *r = replicas_find_by_id(w->peers[0].rs, id, 0, &why);
    assert_non_null(r);
    return r;
}

static void hang(void *arg, bool sync) {
    while (!unlock) usleep(100);
}

/* The control thread deletes a topic and makes the next one of its name, though a write keeps the old log's
 * lock and the disk takes no change. The new log's first record waits for that. */
static void a_topic_is_replaced_while_its_disk_hangs(void **state) {
    struct world *w = *state;
    struct peer *one = &w->peers[0];
    struct uuid ids[] = {topic_id, {{1}}, {{2}}};
    struct thread writer;
    int64_t end;
    begin(w, 1);
    append_some(w, 1, 3);
    struct log *old = replica_at(w, 1)->log;
    logdir_hold(old);
    is_locked = unlock = false;
    w->holds_log = true;
    assert_int_equal(thread_start(&writer, "writer", 0, hold_lock, old), 0);
    while (!is_locked) usleep(100);
    sim_disk_in_machine(one->disk, &(struct sim_disk_machine){.takes = hang});
    make_again(w, &ids[0], &ids[1]);
    struct replica *r = make_again(w, &ids[1], &ids[2]);
    assert_ptr_equal(logdir_find(one->dir, "t-0"), r->log);
    unlock = true;
    assert_int_equal(append_in(w, r, &end), KERR_NONE);
    assert_int_equal(end, 1);
    thread_join(&writer);
    logdir_release(old);
    sim_disk_in_machine(one->disk, &(struct sim_disk_machine){0});
    stop(w, 1, true);
    start(w, 1);
    assert_int_equal(log_end_offset(logdir_find(one->dir, "t-0")), 1);
}

/* A node that was behind learns in a single change that a topic was deleted and created again. */
static void made_again_at_once_it_has_a_new_log(void **state) {
    struct world *w = *state;
    struct uuid id = topic_id;
    begin(w, 1);
    append_some(w, 1, 3);
    for (uint8_t i = 1; i <= 8; i++) { /* the order of the changes must not matter */
        struct uuid next = {{i}};
        struct replica *r = make_again(w, &id, &next);
        id = next;
        assert_ptr_equal(logdir_find(w->peers[0].dir, "t-0"), r->log);
        assert_int_equal(log_end_offset(r->log), 0);
    }
}

/* Requests for the log ends of all partitions open no idle logs. */
static void an_idle_log_stays_closed(void **state) {
    struct world *w = *state;
    create_partition(w, 1);
    append_some(w, 1, 3);
    struct replica *p = replica_at(w, 1);
    log_lock(p->log);
    assert_int_equal(log_close_idle(p->log, WALL_MS), 0);
    assert_int_equal(replica_open_for_end(p, WALL_MS), 0);
    assert_false(log_is_open(p->log));
    assert_int_equal(log_end_offset(p->log), 3);
    assert_int_equal(log_high_watermark(p->log), 3);
    log_unlock(p->log);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

/* The time that a follower may lag has passed, and the controller takes broker 2 out of the ISR. */
static void drop_follower(struct world *w) {
    laggards_look(w->peers[0].rs);
    assert_non_null(isr_change(w));
    assert_int_equal(isr_change(w)->new_isr_n, 1);
    answer_isr_change(w, KERR_NONE);
    change_partition(w, -2, all, 1);
    assert_int_equal(w->about, 2);
}

static void begin_with_a_backlog(struct world *w) {
    begin(w, 2);
    append_some(w, 1, 1);
    catch_up(w);
    append_some(w, 1, 1);
}

/* without it the high watermark stands still, at the very offset that it has. */
static void a_frozen_follower_stays_out_until_it_fetches(void **state) {
    struct world *w = *state;
    w->peers[0].config.min_insync_replicas = 2;
    begin_with_a_backlog(w);
    w->now_ms += LAG_MS + 1;
    drop_follower(w);
    assert_string_equal(w->cause, "not-fetching");
    assert_int_equal(mark_at(w, 1), end_at(w, 2));
    assert_null(isr_change(w));
    laggards_look(w->peers[0].rs);
    assert_null(isr_change(w));
    fetch_by(w, 2, NULL);
    assert_non_null(isr_change(w));
    assert_int_equal(isr_change(w)->new_isr_n, 2);
    answer_isr_change(w, KERR_NONE);
}

static void a_follower_that_fetches_other_partitions_has_stalled(void **state) {
    struct world *w = *state;
    begin_with_a_backlog(w);
    w->now_ms += LAG_MS + 1;
    replicas_broker_fetches(w->peers[0].rs, 2, w->now_ms);
    drop_follower(w);
    assert_string_equal(w->cause, "stalled");
}

static void a_follower_that_never_catches_up_is_too_slow(void **state) {
    struct world *w = *state;
    begin_with_a_backlog(w);
    append_some(w, 1, 9);
    struct replica *p = replica_at(w, 1);
    for (int64_t offset = 2; offset < 6; offset++) {
        w->now_ms += LAG_MS / 2;
        replicas_broker_fetches(w->peers[0].rs, 2, w->now_ms);
        log_lock(p->log);
        leading_heard(p, &(struct follower_fetch){2, w->broker_epochs[1], offset, 0, w->now_ms});
        log_unlock(p->log);
    }
    drop_follower(w);
    assert_string_equal(w->cause, "too-slow");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(alone_all_is_committed_at_once),
        TEST(the_high_watermark_waits_for_all_in_sync),
        TEST(too_few_in_sync_hold_it_back),
        TEST(the_minimum_grows_first_and_shrinks_last),
        TEST(who_leads_no_more_says_so),
        TEST(an_isr_expansion_counts_at_once),
        TEST(an_isr_expansion_is_for_who_had_everything),
        TEST(a_fetch_that_comes_late_is_corrected),
        TEST(elected_again_it_asks_how_far_they_are),
        TEST(who_lacks_older_epochs_does_not_join),
        TEST(an_isr_shrink_counts_when_it_is_confirmed),
        TEST(a_follower_that_idles_is_caught_up),
        TEST(a_frozen_follower_stays_out_until_it_fetches),
        TEST(a_follower_that_fetches_other_partitions_has_stalled),
        TEST(a_follower_that_never_catches_up_is_too_slow),
        TEST(only_the_pending_isr_change_is_answered),
        TEST(who_is_fenced_or_leaves_does_not_join),
        TEST(who_has_lost_its_directory_does_not_join),
        TEST(in_another_directory_it_joins_without_another_fetch),
        TEST(unfenced_it_joins_without_another_fetch),
        TEST(a_new_leader_does_not_know_the_end),
        TEST(deleted_when_all_alive_have_deleted),
        TEST(strangers_are_not_served),
        TEST(a_follower_joins_only_with_the_leaders_log_start),
        TEST(moved_away_the_log_goes),
        TEST(a_partition_that_was_alone_gets_followers),
        TEST(who_cannot_join_holds_nothing_back_for_long),
        TEST(who_has_restarted_holds_nothing_back_until_it_has_caught_up),
        TEST(who_waits_for_the_disk_hears_that_another_leads),
        TEST(an_epoch_without_records_outlives_an_idle_log),
        TEST(an_idle_log_stays_closed),
        TEST(a_leader_that_starts_over_uses_no_offset_twice),
        TEST(a_leader_whose_resignation_waits_serves_nobody),
        TEST(a_busy_replica_takes_its_newest_role_in_a_job),
        TEST(a_replica_that_is_about_to_lead_does_not_pass_for_a_follower),
        TEST(a_smaller_min_isr_does_not_overtake_a_role),
        TEST(a_smaller_min_isr_does_not_overtake_a_move),
        TEST(an_unclean_election_is_seen_behind_a_role_that_waits),
        TEST(a_busy_leader_changes_its_isr),
        TEST(each_disk_has_fetchers_of_its_own),
        TEST(an_only_replica_that_was_opened_for_its_election_serves_all_at_once),
        TEST(a_recovery_keeps_nobody_waiting),
        TEST(a_disk_that_hangs_keeps_nobody_waiting),
        TEST(redirects_wait_also_if_the_log_that_moves_away_is_locked),
        TEST(a_topic_is_replaced_while_its_disk_hangs),
        TEST(made_again_at_once_it_has_a_new_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
