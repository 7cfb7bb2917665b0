/* Random lives of a cluster: brokers crash, stop, come back, are slow; leaders ask for in-sync sets; replicas
 * are reassigned; another controller takes over. Every change is checked against the rules of chapter 2 of
 * src/node/replication.md, and, with eligible leader replicas, against their purpose: a clean election never
 * chooses a broker that may lack a committed record.
 *
 * The data of a broker is only modelled. Records are committed while enough replicas are in sync, and the
 * others lack them. A replica that joins the ISR has caught up. After a crash a broker may have lost
 * everything. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "api/alter_partition_reassignments.h"
#include "api/elect_leaders.h"
#include "base/random.h"
#include "node/cluster/controller/state.h"

#include "world.h"

enum { BROKERS = 5, TOPICS = 6, STEPS = 600, LIVES = 40 };

struct life {
    struct world *w;
    struct random random;
    bool elr;
    struct {
        bool up, stopping;
        uint8_t incarnation;
        int64_t remembers; /* the epoch of its last clean stop, or -1 */
    } brokers[BROKERS + 1];
    struct {
        char name[4];
        bool has[BROKERS + 1]; /* has all committed records */
        bool unclean;          /* it allows unclean elections, or somebody has requested one */
    } topics[TOPICS];
    struct image *before;
    struct controller *standby; /* follows, and takes over at times */
};

static uint32_t below(struct life *l, uint32_t n) { return (uint32_t)random_below(&l->random, n); }

static bool in(const int32_t *v, int32_t n, int32_t id) {
    for (int32_t i = 0; i < n; i++)
        if (v[i] == id) return true;
    return false;
}

static const struct partition *partition_of(const struct image *i, const char *name) {
    return image_partition(i, name, strlen(name), 0);
}

/* ---- the rules ---- */

static void subset(const int32_t *v, int32_t n, const struct partition *p) {
    for (int32_t i = 0; i < n; i++) {
        assert_true(in(p->replicas, p->replicas_n, v[i]));
        assert_false(in(v, i, v[i]));
    }
}

static void check_partition(const struct life *l, const struct partition *p) {
    const struct image *image = l->w->image;
    assert_true(p->replicas_n > 0);
    subset(p->replicas, p->replicas_n, p);
    subset(p->isr, p->isr_n, p); /* */
    subset(partition_elr(p), p->elr_n, p);
    subset(partition_adding(p), p->adding_n, p);
    subset(partition_removing(p), p->removing_n, p);
    assert_true(l->elr || (p->isr_n > 0 && p->elr_n == 0));
    for (int32_t i = 0; i < p->elr_n; i++) assert_false(in(p->isr, p->isr_n, partition_elr(p)[i]));
    if (p->leader != NO_LEADER) assert_true(in(p->isr, p->isr_n, p->leader));
    for (int32_t i = 0; i < p->isr_n; i++) /* R-115; the last one may stay */
        assert_true(broker_is_active(image, p->isr[i]) ||
                    (!l->elr && p->isr_n == 1 && p->leader == NO_LEADER));
}

/* R-120, and whether the right replica was elected. */
static void check_change(struct life *l, int t, const struct partition *was, const struct partition *is) {
    assert_true(is->partition_epoch > was->partition_epoch);
    assert_true(is->leader_epoch >= was->leader_epoch);
    if (is->leader == was->leader) return;
    assert_true(is->leader_epoch > was->leader_epoch);
    if (is->leader == NO_LEADER || !l->elr || l->topics[t].has[is->leader]) return;
    bool last = was->last_known_elr_n == 1 && partition_last_known_elr(was)[0] == is->leader; /* */
    assert_true(l->topics[t].unclean || last);
    for (int32_t b = 1; b <= BROKERS; b++) l->topics[t].has[b] = b == is->leader;
}

static void check_index(const struct life *l, struct isr_index *index) {
    for (int32_t b = OTHER_LEADS; b <= BROKERS; b++) {
        int32_t leads = 0, members = 0, n;
        for (int t = 0; t < TOPICS; t++) {
            const struct partition *p = partition_of(l->w->image, l->topics[t].name);
            leads += b > 0 && p->leader == b;
            members += b == NO_LEADER     ? p->leader == NO_LEADER
                       : b == OTHER_LEADS ? p->leader != p->replicas[0]
                                          : in(p->isr, p->isr_n, b) || in(partition_elr(p), p->elr_n, b);
        }
        if (b > 0) assert_int_equal(isr_index_leads(index, b), leads);
        assert_int_equal(isr_index_members(index, b), members);
        if (below((struct life *)(uintptr_t)l, 10) > 0) continue;
        isr_index_get(index, b, &n);
        assert_int_equal(n, members);
    }
}

static void check(struct life *l) {
    for (int t = 0; t < TOPICS; t++) {
        const struct partition *was = partition_of(l->before, l->topics[t].name);
        const struct partition *is = partition_of(l->w->image, l->topics[t].name);
        check_partition(l, is);
        if (was != is) check_change(l, t, was, is);
    }
    controller_follow(l->standby, l->w->image, l->w->x.now_ms);
    check_index(l, &l->w->c->isrs);
    check_index(l, &l->standby->isrs);
    image_unref(l->before);
    l->before = image_ref(l->w->image);
}

/* ---- what happens ---- */

static void start(struct life *l, int32_t b) {
    struct world *w = l->w;
    uint8_t incarnation = (uint8_t)(l->brokers[b].incarnation + 1);
    struct broker_registration_request r = registration(w, b, incarnation, l->brokers[b].remembers);
    const struct broker *old = image_broker(w->image, b);
    const struct session *s = old ? session_find(w->c, b, old->epoch) : NULL;
    bool waits = b != 1 && session_valid(w->c, s, w->x.mono_ms) && !s->cut; /* all have the same address */
    if (l->brokers[b].remembers < 0 && !waits) /* it may have lost data, so it must not be elected for it */
        for (int t = 0; t < TOPICS; t++) l->topics[t].has[b] = false;
    w->x.former_silent = true;
    int16_t code = try_register(w, &r);
    assert_int_equal(code, waits ? KERR_DUPLICATE_BROKER_REGISTRATION : 0);
    if (code) return;
    l->brokers[b].up = true;
    l->brokers[b].incarnation = incarnation;
    l->brokers[b].remembers = -1;
    l->brokers[b].stopping = false;
}

/* Sends a heartbeat. A broker that wants to stop repeats that until it may. */
static void beat_once(struct life *l, int32_t b, int wants) {
    int64_t epoch = image_broker(l->w->image, b)->epoch;
    l->brokers[b].stopping |= (wants & WANTS_SHUTDOWN) != 0;
    if (!beat(l->w, b, l->brokers[b].stopping ? WANTS_SHUTDOWN : wants).should_shut_down) return;
    l->brokers[b].up = false;
    l->brokers[b].remembers = epoch;
}

static void broker_event(struct life *l) {
    struct world *w = l->w;
    int32_t b = 1 + (int32_t)below(l, BROKERS);
    if (!l->brokers[b].up) {
        int64_t epoch = image_broker(w->image, b)->epoch;
        if (below(l, 2)) {
            controller_cut(w->c, b, epoch);
            controller_lost(w->c, &w->x, b, epoch, &w->records);
        }
        commit(w);
        check(l);
        start(l, b);
    } else if (below(l, 3) == 0) { /* a crash that nobody has noticed yet */
        l->brokers[b].up = false;
    } else if (below(l, 3) == 0) {
        beat_once(l, b, WANTS_SHUTDOWN);
    } else {
        beat_once(l, b, below(l, 8) ? 0 : WANTS_FENCE);
    }
}

/* many processes end at once, and the controller learns it. */
static void wave_event(struct life *l) {
    struct world *w = l->w;
    for (int32_t b = 2; b <= BROKERS; b++) {
        if (below(l, 4) == 0) continue;
        l->brokers[b].up = false;
        controller_cut(w->c, b, image_broker(w->image, b)->epoch);
        controller_lost(w->c, &w->x, b, image_broker(w->image, b)->epoch, &w->records);
        commit(w);
        check(l);
    }
    pass(w, 100);
}

static void time_passes(struct life *l) {
    for (int32_t b = 1; b <= BROKERS; b++)
        if (l->brokers[b].up && below(l, 20)) {
            beat_once(l, b, 0);
            check(l);
        }
    pass(l->w, 1 + below(l, 8000));
}

/* The leader asks for an ISR of itself and some active replicas, which have caught up. */
static void isr_event(struct life *l, int t) {
    struct world *w = l->w;
    const struct partition *p = partition_of(w->image, l->topics[t].name);
    if (p->leader == NO_LEADER || !l->brokers[p->leader].up) return;
    struct alter_partition_request_broker_state proposed[BROKERS];
    int32_t n = 0;
    for (int32_t i = 0; i < p->replicas_n; i++) {
        const struct broker *b = image_broker(w->image, p->replicas[i]);
        if (b->id != p->leader && (!l->brokers[b->id].up || below(l, 4) == 0)) continue;
        proposed[n++] = (struct alter_partition_request_broker_state){b->id, b->epoch};
    }
    struct alter_partition_request_partition_data q = {.leader_epoch = p->leader_epoch,
                                                       .new_isr_with_epochs = proposed,
                                                       .new_isr_with_epochs_n = n,
                                                       .partition_epoch = p->partition_epoch};
    struct alter_partition_request_topic_data at = {
        image_topic_by_name(w->image, l->topics[t].name, strlen(l->topics[t].name))->id, &q, 1};
    struct alter_partition_request r = {p->leader, image_broker(w->image, p->leader)->epoch, &at, 1};
    struct alter_partition_response a;
    controller_alter_partition(w->c, &w->x, 3, &r, &a, &w->records);
    int16_t code = a.topics[0].partitions[0].error_code;
    assert_true(code == 0 || code == KERR_INELIGIBLE_REPLICA || code == KERR_NEW_LEADER_ELECTED);
    for (int32_t i = 0; i < n && code != KERR_INELIGIBLE_REPLICA; i++)
        l->topics[t].has[proposed[i].broker_id] |= l->topics[t].has[p->leader];
    commit(w);
}

/* A record is committed if the whole ISR is active, and large enough. */
static void write_event(struct life *l, int t) {
    const struct image *image = l->w->image;
    const struct partition *p = partition_of(image, l->topics[t].name);
    const char *min = image_config(image, CONFIG_TOPIC, l->topics[t].name, "min.insync.replicas");
    int32_t enough = min ? atoi(min) : 1;
    if (enough > p->replicas_n) enough = p->replicas_n;
    bool all = p->leader != NO_LEADER && p->isr_n >= enough;
    for (int32_t i = 0; i < p->isr_n && all; i++) all = l->brokers[p->isr[i]].up;
    for (int32_t b = 1; b <= BROKERS && all; b++)
        l->topics[t].has[b] = l->topics[t].has[b] && in(p->isr, p->isr_n, b);
}

static int32_t some_brokers(struct life *l, int32_t to[BROKERS]) {
    int32_t n = 1 + (int32_t)below(l, 4);
    for (int32_t i = 0; i < n;) {
        to[i] = 1 + (int32_t)below(l, BROKERS);
        if (!in(to, i, to[i])) i++;
    }
    return n;
}

static void reassign_event(struct life *l, int t) {
    int32_t to[BROKERS], n = below(l, 3) ? some_brokers(l, to) : -1;
    struct alter_partition_reassignments_request_reassignable_partition p = {0, to, n};
    struct alter_partition_reassignments_request_reassignable_topic at = {kstr_of(l->topics[t].name), &p, 1};
    struct alter_partition_reassignments_request r = {
        .allow_replication_factor_change = true, .topics = &at, .topics_n = 1};
    struct alter_partition_reassignments_response a;
    controller_alter_partition_reassignments(l->w->c, &l->w->x, &r, &a, &l->w->records);
    commit(l->w);
}

static void election_event(struct life *l, int t) {
    int32_t zero = 0;
    int8_t type = below(l, 10) == 0;
    struct elect_leaders_request_topic_partitions at = {kstr_of(l->topics[t].name), &zero, 1};
    struct elect_leaders_request r = {
        .election_type = type, .topic_partitions = &at, .topic_partitions_n = 1};
    struct elect_leaders_response a;
    bool was = l->topics[t].unclean;
    l->topics[t].unclean |= type == 1;
    controller_elect_leaders(l->w->c, &l->w->x, &r, &a, &l->w->records);
    commit(l->w);
    check(l);
    l->topics[t].unclean = was;
}

/* Another controller takes over, or the same one again. */
static void claim_event(struct life *l) {
    struct world *w = l->w;
    if (below(l, 2)) {
        struct controller *leader = w->c;
        controller_resign(leader);
        w->c = l->standby;
        l->standby = leader;
    }
    controller_claim(w->c, &w->x, w->image, false, NULL, &w->records);
}

static void step(struct life *l) {
    int t = (int)below(l, TOPICS);
    struct world *w = l->w;
    switch (below(l, 16)) {
    case 0:
    case 1:
    case 2:
    case 3: broker_event(l); break;
    case 4:
    case 5: time_passes(l); break;
    case 6: reassign_event(l, t); break;
    case 7: election_event(l, t); break;
    case 8: {
        static const char *const values[] = {"1", "2", "3", NULL};
        if (below(l, 4) == 0)
            configure(w, CONFIG_TOPIC, l->topics[t].name, "min.insync.replicas", values[below(l, 4)]);
        break;
    }
    case 9:
        if (below(l, 4) == 0)
            claim_event(l);
        else if (below(l, 4) == 0)
            wave_event(l);
        break;
    case 10:
    case 11:
    case 12: write_event(l, t); break;
    default: isr_event(l, t); break;
    }
    check(l);
    arena_reset(&w->arena);
}

/* All brokers come back: then each partition must have a leader. */
static void end(struct life *l) {
    l->w->x.mono_ms += 10000;
    for (int32_t b = 1; b <= BROKERS; b++) {
        if (!l->brokers[b].up || l->brokers[b].stopping) start(l, b);
        check(l);
    }
    for (int round = 0; round < 3; round++)
        for (int32_t b = 1; b <= BROKERS; b++) {
            beat(l->w, b, 0);
            check(l);
        }
    for (int t = 0; t < TOPICS; t++)
        assert_int_not_equal(partition_of(l->w->image, l->topics[t].name)->leader, NO_LEADER);
}

static void live(uint64_t seed, int16_t metadata_version) {
    struct world *w;
    struct controller_config config = world_config();
    config.balance_check_ms = 20000;
    setup((void **)&w);
    controller_free(w->c);
    w->c = controller_new(&config);
    controller_claim(w->c, &w->x, w->image, false, NULL, &w->records);
    struct life l = {.w = w, .elr = metadata_version >= MV_4_0_IV1, .standby = controller_new(&config)};
    random_seed(&l.random, seed);
    record_add_feature_level(&w->records, 0, &(struct feature_level_record){KSTR(ELR_VERSION), l.elr});
    record_add_feature_level(&w->records, 0,
                             &(struct feature_level_record){KSTR(METADATA_VERSION), metadata_version});
    commit(w);
    add_brokers(w, 2, BROKERS);
    for (int32_t b = 1; b <= BROKERS; b++) {
        l.brokers[b].up = true;
        l.brokers[b].incarnation = 1;
        l.brokers[b].remembers = -1;
    }
    for (int t = 0; t < TOPICS; t++) {
        int32_t on[BROKERS], n = some_brokers(&l, on);
        snprintf(l.topics[t].name, sizeof l.topics[t].name, "t%d", t);
        topic_on(w, l.topics[t].name, on, n);
        for (int32_t b = 1; b <= BROKERS; b++) l.topics[t].has[b] = true;
        l.topics[t].unclean = t == 0;
        if (t == 0) configure(w, CONFIG_TOPIC, "t0", "unclean.leader.election.enable", "true");
    }
    l.before = image_ref(w->image);
    for (int i = 0; i < STEPS; i++) step(&l);
    end(&l);
    image_unref(l.before);
    controller_free(l.standby);
    teardown((void **)&w);
}

static void nothing_committed_is_lost(void **state) {
    for (uint64_t seed = 1; seed <= LIVES; seed++) live(seed, MV_LATEST);
}

static void old_levels_keep_the_rules(void **state) {
    static const int16_t levels[] = {MV_3_3_IV3, MV_3_4_IV0, MV_3_6_IV1, MV_3_7_IV2, MV_3_9_IV0};
    for (uint64_t seed = 1; seed <= LIVES / 2; seed++)
        live(seed, levels[seed % (sizeof levels / sizeof *levels)]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_committed_is_lost),
        cmocka_unit_test(old_levels_keep_the_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
