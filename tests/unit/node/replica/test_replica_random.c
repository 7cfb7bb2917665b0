/* Lives of a partition with three replicas, from seeds: appends, fetches that are lost on their way, nodes
 * that are killed or lose their power, elections, ISR changes, and metadata that reaches each node at its own
 * time, now and then several changes at once. min.insync.replicas is 2, and no election is unclean.
 *
 * Always true: two logs are equal below the lower of their high watermarks. True at the end, when all
 * have caught up: the logs are equal, and have every acknowledged record at its offset. */
#include "world.h"

#include "base/random.h"

enum { STEPS = 400, LIVES = 1000, OFFSETS = STEPS + 1, CRC_AT = 17 };

struct node_view { /* the metadata as a node knows it */
    struct image *image;
    int32_t seen; /* how many changes it includes */
};

struct pending {
    struct commit_waiter w;
    struct life *life;
    int64_t offset;
    uint32_t crc;
};

struct life {
    struct world *w;
    struct random random;
    struct record_list changes[STEPS * 2 + 16];
    int32_t changes_n;
    struct node_view views[NODES];
    bool unclean[NODES];     /* it has lost power, and not registered since */
    uint32_t acked[OFFSETS]; /* CRC of the batch; 0: none */
    struct pending waits[STEPS];
    int32_t waits_n, acked_n;
};

static int32_t pick(struct life *l, int32_t n) { return (int32_t)random_below(&l->random, (uint64_t)n); }

/* ---- metadata at each node's pace ---- */

static void be_at(struct image **at, struct image *now) {
    image_unref(*at);
    *at = image_ref(now);
}

/* Makes the image with the next n changes; the caller frees the delta. */
static struct image_delta *replay(struct life *l, struct image **at, int32_t from, int32_t n) {
    struct image_delta *d = delta_begin(*at);
    int64_t offset = (*at)->offset;
    for (int32_t k = from; k < from + n; k++)
        for (int32_t i = 0; i < l->changes[k].n; i++)
            assert_int_equal(delta_replay(d, l->changes[k].v[i].data, l->changes[k].v[i].len, ++offset, 3),
                             0);
    delta_finish(d, WALL_MS);
    be_at(at, d->after);
    return d;
}

static void publish_later(struct life *l, const struct record_list *records) {
    l->changes[l->changes_n++] = *records;
    delta_free(replay(l, &l->w->image, l->changes_n - 1, 1));
}

static void see_next(struct life *l, int32_t id) {
    struct node_view *v = &l->views[id - 1];
    int32_t n = pick(l, 4) ? 1 : 1 + pick(l, 4), left = l->changes_n - v->seen;
    if (!l->w->peers[id - 1].up || !left) return;
    if (n > left) n = left;
    struct image_delta *d = replay(l, &v->image, v->seen, n);
    v->seen += n;
    apply(l->w->peers[id - 1].rs, d);
    delta_free(d);
    follow_leader(l->w, id);
}

/* ---- the controller ---- */

static bool contains(const int32_t *ids, int32_t n, int32_t id) {
    for (int32_t i = 0; i < n; i++)
        if (ids[i] == id) return true;
    return false;
}

static void decide(struct life *l, int32_t leader, const int32_t *isr, int32_t n) {
    struct record_list records;
    struct partition_change_record c;
    record_list_init(&records);
    partition_change_record_init(&c);
    c.topic_id = topic_id;
    c.partition_id = 0;
    c.leader = leader;
    if (n >= 0) {
        c.isr = (int32_t *)(uintptr_t)isr;
        c.isr_n = n;
    }
    record_add_partition_change(&records, 0, &c);
    publish_later(l, &records);
}

/* A node is gone. It leaves the ISR if others are in it, and a running member of the ISR becomes leader. If
 * it was not in the ISR, nothing changes. */
static void fence(struct life *l, int32_t id) {
    const struct partition *p = partition_of(l->w);
    int32_t isr[NODES], n = 0, leader = p->leader == id ? -1 : -2;
    if (!contains(p->isr, p->isr_n, id)) return;
    for (int32_t i = 0; i < p->isr_n; i++)
        if (p->isr[i] != id) isr[n++] = p->isr[i];
    for (int32_t i = 0; i < n && leader == -1; i++)
        if (l->w->peers[isr[i] - 1].up) leader = isr[i];
    decide(l, leader, isr, n ? n : -1);
}

static void elect_if_need_be(struct life *l) {
    const struct partition *p = partition_of(l->w);
    for (int32_t i = 0; p->leader < 0 && i < p->isr_n; i++)
        if (l->w->peers[p->isr[i] - 1].up) {
            decide(l, p->isr[i], NULL, -1);
            return;
        }
}

/* AlterPartition, by R-130. */
static void take_isr_change(struct life *l, int32_t id) {
    struct world *w = l->w;
    const struct alter_partition_request_partition_data *asked =
        w->peers[id - 1].up ? isr_change_of(w, id) : NULL;
    const struct partition *p = partition_of(w);
    int32_t isr[NODES], n = 0;
    if (!asked) return;
    int16_t error = asked->leader_epoch < p->leader_epoch         ? KERR_FENCED_LEADER_EPOCH
                    : asked->partition_epoch < p->partition_epoch ? KERR_INVALID_UPDATE_VERSION
                                                                  : KERR_NONE;
    for (int32_t i = 0; i < asked->new_isr_n && !error; i++) {
        isr[n++] = asked->new_isr[i];
        int64_t epoch = asked->new_isr_with_epochs[i].broker_epoch;
        if (!w->peers[asked->new_isr[i] - 1].up ||
            (epoch != -1 && epoch != w->broker_epochs[asked->new_isr[i] - 1]))
            error = KERR_INELIGIBLE_REPLICA;
    }
    if (!error) decide(l, -2, isr, n);
    if (pick(l, 4))
        answer_isr_change_of(w, id, error);
    else { /* the response is lost */
        struct peer *from = &w->peers[id - 1];
        from->isr_request = NULL;
        from->answer(from->answer_arg, OE_CLOSED, NULL);
        w->now_ms += 100;
    }
}

/* ---- producing ---- */

static uint32_t crc_at(struct log *log, int64_t offset) {
    struct log_slice s;
    uint8_t header[BATCH_HEADER];
    log_lock(log);
    int err = log_read(log, offset, 4096, log_end_offset(log), true, NULL, &s);
    log_unlock(log);
    if (err || !s.file) return 0;
    assert_int_equal(file_pread(s.file, header, sizeof header, s.position), sizeof header);
    file_unref(s.file);
    assert_int_equal(batch_base_offset(header), offset);
    return (uint32_t)header[CRC_AT] << 24 | (uint32_t)header[CRC_AT + 1] << 16 |
           (uint32_t)header[CRC_AT + 2] << 8 | header[CRC_AT + 3];
}

static void acknowledge(struct pending *p) {
    uint32_t *at = &p->life->acked[p->offset];
    if (*at) assert_int_equal(*at, p->crc); /* an offset never changes its value */
    *at = p->crc;
    p->life->acked_n++;
}

static void on_committed(struct commit_waiter *w, int err) {
    if (!err) acknowledge((struct pending *)w);
}

static void produce(struct life *l) {
    int32_t id = 1 + pick(l, NODES); /* a node that leads, or believes that it does */
    struct replica *p = replica_at(l->w, id);
    struct pending *one = &l->waits[l->waits_n];
    int64_t end;
    if (!p || append_to(l->w, id, &end)) return;
    l->waits_n++;
    *one = (struct pending){.w = {.committed = on_committed, .offset = end}, .life = l, .offset = end - 1};
    one->crc = crc_at(p->log, end - 1);
    log_lock(p->log);
    bool done = replica_has_committed(p, end);
    if (!done) replica_await(p, &one->w);
    log_unlock(p->log);
    if (done) acknowledge(one);
}

/* ---- trouble ---- */

static int32_t up_n(const struct life *l) {
    int32_t n = 0;
    for (int i = 0; i < NODES; i++) n += l->w->peers[i].up;
    return n;
}

static void crash(struct life *l) {
    int32_t id = 1 + pick(l, NODES);
    const struct partition *p = partition_of(l->w);
    if (!l->w->peers[id - 1].up || up_n(l) < 3) return;
    /* The last replica in sync must not lose anything. */
    bool cut = pick(l, 2) && !(p->isr_n < 2 && contains(p->isr, p->isr_n, id));
    stop(l->w, id, true);
    if (cut) {
        sim_disk_cut(l->w->peers[id - 1].disk);
        sim_disk_restart(l->w->peers[id - 1].disk);
    }
    fence(l, id);
}

static void come_back(struct life *l) {
    for (int32_t id = 1; id <= NODES; id++) {
        struct record_list records;
        if (l->w->peers[id - 1].up) continue;
        record_list_init(&records);
        l->w->broker_epochs[id - 1] = l->w->image->offset + 1;
        add_broker(&records, id, l->w->broker_epochs[id - 1], false);
        publish_later(l, &records);
        start(l->w, id);
        l->views[id - 1].seen = l->changes_n;
        be_at(&l->views[id - 1].image, l->w->image);
        elect_if_need_be(l);
        follow_leader(l->w, id);
        return;
    }
}

static void move_leadership(struct life *l) {
    const struct partition *p = partition_of(l->w);
    int32_t to = p->isr[pick(l, p->isr_n)];
    if (p->leader >= 0 && l->w->peers[to - 1].up) decide(l, to, NULL, -1);
}

/* The leader receives the fetch, but its response is lost. */
static void lose_fetch(struct life *l, int32_t id) {
    struct follow *f = l->w->peers[id - 1].follow;
    if (!f || f->state != FOLLOW_FETCHES || !l->w->peers[f->connection->leader - 1].up) return;
    struct replica *leader = replica_at(l->w, f->connection->leader);
    struct serve_answer a;
    struct serve_request q = {.from = {.id = id,
                                       .broker_epoch = l->w->broker_epochs[id - 1],
                                       .offset = f->offset,
                                       .log_start = f->log_start,
                                       .now_ms = l->w->now_ms},
                              .leader_epoch = f->epoch,
                              .last_epoch = f->last_epoch,
                              .max_bytes = RECORDS_MAX,
                              .min_one = true,
                              .wall_ms = WALL_MS};
    log_lock(leader->log);
    serve_follower(leader, &q, &a);
    log_unlock(leader->log);
    file_unref(a.slice.file);
}

/* ---- promises ---- */

static void check_equal(struct life *l) { /* */
    for (int32_t a = 1; a <= NODES; a++)
        for (int32_t b = a + 1; b <= NODES; b++) {
            struct replica *x = replica_at(l->w, a), *y = replica_at(l->w, b);
            if (!x || !y || !log_is_open(x->log) || !log_is_open(y->log)) continue;
            int64_t to = mark_at(l->w, a) < mark_at(l->w, b) ? mark_at(l->w, a) : mark_at(l->w, b);
            for (int64_t i = 0; i < to; i++) assert_int_equal(crc_at(x->log, i), crc_at(y->log, i));
        }
}

static void heal(struct life *l) {
    for (int i = 0; i < NODES; i++) come_back(l);
    for (int round = 0; round < 12; round++) {
        for (int32_t id = 1; id <= NODES; id++)
            while (l->views[id - 1].seen < l->changes_n) see_next(l, id);
        l->w->now_ms += 100;
        for (int32_t id = 1; id <= NODES; id++) {
            fetch_by(l->w, id, NULL);
            if (l->w->peers[id - 1].up && isr_change_of(l->w, id)) take_isr_change(l, id);
        }
        elect_if_need_be(l);
    }
}

static void check_end(struct life *l) { /* */
    int64_t end = end_at(l->w, 1);
    for (int32_t id = 1; id <= NODES; id++) assert_int_equal(end_at(l->w, id), end);
    for (int64_t i = 0; i < OFFSETS; i++)
        for (int32_t id = 1; id <= NODES && l->acked[i]; id++) {
            assert_true(i < end);
            assert_int_equal(crc_at(replica_at(l->w, id)->log, i), l->acked[i]);
        }
}

static void step(struct life *l) {
    int32_t what = pick(l, 100), id = 1 + pick(l, NODES);
    l->w->now_ms += pick(l, 100) ? pick(l, 200) : LAG_MS;
    if (what < 30)
        produce(l);
    else if (what < 65)
        fetch_by(l->w, id, NULL);
    else if (what < 70)
        lose_fetch(l, id);
    else if (what < 84)
        see_next(l, id);
    else if (what < 91)
        take_isr_change(l, id);
    else if (what < 93)
        crash(l);
    else if (what < 95)
        come_back(l);
    else if (what < 97)
        move_leadership(l);
    else if (l->w->peers[id - 1].up)
        laggards_look(l->w->peers[id - 1].rs);
}

static void live(uint64_t seed, int32_t *acked) {
    struct life *l = xcalloc(1, sizeof *l);
    void *state;
    setup(&state);
    l->w = state;
    random_seed(&l->random, seed);
    for (int i = 0; i < NODES; i++) l->w->peers[i].config.min_insync_replicas = 2;
    create_partition(l->w, NODES);
    for (int i = 0; i < NODES; i++) l->views[i].image = image_ref(l->w->image);
    for (int32_t id = 1; id <= NODES; id++) follow_leader(l->w, id);
    for (int i = 0; i < STEPS; i++) {
        step(l);
        if (i % 16 == 0) check_equal(l);
    }
    heal(l);
    check_equal(l);
    check_end(l);
    *acked += l->acked_n;
    teardown(&state);
    for (int i = 0; i < NODES; i++) image_unref(l->views[i].image);
    for (int32_t i = 0; i < l->changes_n; i++) record_list_free(&l->changes[i]);
    free(l);
}

static void no_acknowledged_record_is_lost(void **state) {
    int32_t acked = 0;
    const char *one = getenv("SEED");
    const char *more = getenv("LIVES");
    uint64_t lives = more ? strtoull(more, NULL, 10) : LIVES;
    for (uint64_t seed = 1; seed <= lives; seed++) {
        if (one && strtoull(one, NULL, 10) != seed) continue;
        if (one) print_message("seed %llu\n", (unsigned long long)seed);
        live(seed, &acked);
    }
    print_message("%d records were acknowledged\n", acked);
    assert_true(one || acked > LIVES * 10); /* otherwise the test has tested nothing */
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_acknowledged_record_is_lost)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
