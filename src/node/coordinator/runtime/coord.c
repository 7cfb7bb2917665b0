/* The life of the runtime and of its partitions; incoming letters; timers.
 *
 *   election ──▶ loading ──▶ active ──▶ resigned: gone
 *                   └──▶ failed (the log is damaged)
 *
 * All shards share one timer of the loop: `due` orders the partitions by their next deadline. */
#include "node/coordinator/runtime/coord.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/io/ahead.h"
#include "base/java/jstring.h"
#include "base/mem.h"
#include "kafka/record/compress.h"
#include "kafka/record/shard_topics.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/runtime/partition.h"

enum { TICKS = 16 }; /* that are run in a row */

struct shard_now coord_now(const struct coord *c) {
    return (struct shard_now){.mono = loop_now(c->loop) + clock_ahead_ms(), .wall = loop_wall(c->loop)};
}

static void on_timer(struct timer *t);

struct coord *coord_create(struct loop *loop, struct workers *workers, const struct coord_config *config,
                           const struct coord_log_ops *ops, int32_t partitions, uint64_t seed) {
    ASSERT(partitions > 0);
    struct coord *c = xcalloc(1, sizeof *c);
    *c = (struct coord){
        .loop = loop, .workers = workers, .config = config, .ops = *ops, .seed = seed, .kind = config->kind};
    atomic_init(&c->partitions_wanted, partitions);
    c->timer.on_due = on_timer;
    c->codec = codec_create();
    c->self = c;
    coord_form_team(&c->self, 1);
    return c;
}

void coord_form_team(struct coord *const *members, int n) {
    for (int i = 0; i < n; i++) {
        ASSERT(members[i]->kind == members[0]->kind && !members[i]->cap);
        members[i]->team = members;
        members[i]->team_n = n;
        members[i]->rank = i;
    }
}

bool coord_stop(struct coord *c) {
    c->stopped = true;
    for (int32_t i = 0; i < c->cap; i++)
        if (c->partitions[i]) coord_partition_close(c->partitions[i]);
    return c->loading == 0 && c->writing == 0;
}

void coord_destroy(struct coord *c) {
    ASSERT(coord_stop(c));
    loop_timer_cancel(c->loop, &c->timer);
    heap_free(&c->due);
    image_unref(c->image);
    free(c->partitions);
    codec_destroy(c->codec);
    free(c);
}

int32_t coord_partition_of(const struct coord *c, struct kstr key) {
    return jstring_partition(key.s, (size_t)key.len,
                             atomic_load_explicit(&c->team[0]->partitions_wanted, memory_order_relaxed));
}

int32_t coord_count_active(const struct coord *c) {
    int32_t active = 0;
    for (int i = 0; i < c->team_n; i++) active += c->team[i]->active;
    return active;
}

void coord_set_partitions(struct coord *c, int32_t partitions) {
    ASSERT(partitions > 0);
    atomic_store_explicit(&c->team[0]->partitions_wanted, partitions, memory_order_relaxed);
}

/* ---- timers ---- */

static void arm(struct coord *c) {
    struct heap_node *n = heap_min(&c->due);
    if (n)
        loop_timer_set(c->loop, &c->timer, n->key);
    else
        loop_timer_cancel(c->loop, &c->timer);
}

void coord_partition_set_due(struct coord_partition *p) {
    if (p->writes) return; /* the end of the write calls this again */

    struct coord *c = p->coord;
    int64_t at = p->retry_at, before = heap_min(&c->due) ? heap_min(&c->due)->key : INT64_MAX;
    if (p->state == COORD_ACTIVE) at = c->kind->deadline(p->shard);
    if (p->state == COORD_ACTIVE && at != INT64_MAX) at -= clock_ahead_ms();
    if (p->due_first && p->due_first->deadline_ms < at) at = p->due_first->deadline_ms;
    if (p->reads && p->reads_wait_until < at) at = p->reads_wait_until;
    if (p->state == COORD_ACTIVE && p->ask_at < at) at = p->ask_at;
    if (heap_has(&p->due)) {
        if (p->due.key == at) return;
        heap_remove(&c->due, &p->due);
    }
    p->due.key = at;
    if (at != INT64_MAX) heap_insert(&c->due, &p->due);
    if ((heap_min(&c->due) ? heap_min(&c->due)->key : INT64_MAX) != before) arm(c);
}

static void run_timers(struct coord_partition *p) {
    struct coord *c = p->coord;
    struct shard_result r;

    coord_expire_waits(p, loop_now(c->loop));
    if (p->ask_at <= loop_now(c->loop))
        coord_ask_committed_again(p);
    else if (c->kind->tick(p->shard, coord_now(c), &r))
        coord_finish_step(p, NULL, &r);
    coord_partition_set_due(p);
}

static void hold_timers(struct coord_partition *p);

static void on_timer(struct timer *t) {
    struct coord *c = container_of(t, struct coord, timer);
    int64_t now = loop_now(c->loop);
    struct heap_node *n;
    for (int i = 0; i < TICKS && (n = heap_min(&c->due)) && n->key <= now; i++) {
        struct coord_partition *p = container_of(n, struct coord_partition, due);
        if (p->writes)
            hold_timers(p);
        else if (p->state == COORD_LOADING)
            coord_load_again(p);
        else
            run_timers(p);
    }
    /* Much may be due at once, for instance very many transactional ids that expire: requests come first. */
    if ((n = heap_min(&c->due)) && n->key <= now)
        loop_timer_set(c->loop, &c->timer, now + 1);
    else
        arm(c);
}

bool coord_catch_up(struct coord *c) {
    for (int32_t i = 0; i < c->cap; i++)
        if (c->partitions[i]) coord_partition_set_due(c->partitions[i]);
    const struct heap_node *n = heap_min(&c->due);
    return !c->writing && (!n || n->key > loop_now(c->loop));
}

/* ---- news about partitions and topics ---- */

enum news_kind {
    NEWS_ELECTED,
    NEWS_RESIGNED,
    NEWS_COMMITTED,
    NEWS_COMMIT_UNKNOWN,
    NEWS_TOPICS,
    NEWS_METADATA,
    NEWS_TIMERS
};

struct news {
    struct mail mail;
    struct coord *coord;
    enum news_kind kind;
    int32_t partition; /* -1: for all partitions; else the one that missed it */
    int32_t leader_epoch;
    int64_t offset;
    struct shard_topics *topics; /* that were deleted or changed; owned */
    struct image *image;         /* NEWS_METADATA: a reference */
    bool added;
    int64_t due_until_ms; /* NEWS_TIMERS: when it was sent; monotonic */
};

static void on_news(struct mail *mail);

static struct news *news(struct coord *c, enum news_kind kind) {
    struct news *m = xmalloc(sizeof *m);
    *m = (struct news){.mail.deliver = on_news, .coord = c, .kind = kind, .partition = -1};
    return m;
}

/* On a slow disk, one write may follow another without a gap. So timers wait for their turn among the
 * letters. */
static void hold_timers(struct coord_partition *p) {
    heap_remove(&p->coord->due, &p->due);
    if (p->holds_timers) return;

    struct news *m = news(p->coord, NEWS_TIMERS);
    m->partition = p->index;
    m->due_until_ms = loop_now(p->coord->loop);
    p->holds_timers = coord_partition_hold(p, &m->mail);
    ASSERT(p->holds_timers);
}

/* Timers that have become due since then wait for the letters that came before them, such as heartbeats. */
static void run_held_timers(struct coord_partition *p, int64_t due_until_ms) {
    p->holds_timers = false;
    for (int i = 0; i < TICKS && !p->writes && heap_has(&p->due) && p->due.key <= due_until_ms; i++) {
        coord_expire_waits(p, loop_now(p->coord->loop));
        bool is_shard_due = p->coord->kind->deadline(p->shard) <= due_until_ms + clock_ahead_ms();
        if (is_shard_due || p->ask_at <= due_until_ms) run_timers(p);
        coord_partition_set_due(p);
    }
}

/* Is the letter for another partition, or must this one get it later? */
static bool passes(struct coord *c, const struct news *m, int32_t i) {
    struct coord_partition *p = c->partitions[i];
    if (!p || p->state != COORD_ACTIVE || (m->partition >= 0 && m->partition != i)) return true;
    if (m->partition >= 0 || !p->writes) return false;
    struct news *later = news(c, m->kind);
    later->partition = i;
    if (m->kind == NEWS_TOPICS) later->topics = shard_topics_ref(m->topics);
    return coord_partition_hold(p, &later->mail);
}

static void forget_topics(struct coord *c, const struct news *m) {
    struct shard_result r;
    for (int32_t i = 0; c->kind->topics_deleted && i < c->cap; i++) {
        struct coord_partition *p = c->partitions[i];
        if (passes(c, m, i)) continue;
        c->kind->topics_deleted(p->shard, m->topics, coord_now(c), &r);
        coord_finish_step(p, NULL, &r);
        coord_partition_set_due(p);
    }
}

static void take_image(struct coord *c, const struct news *m) {
    if (m->image) {
        image_unref(c->image);
        c->image = m->image;
    }
    for (int32_t i = 0; c->kind->metadata && i < c->cap; i++) {
        if (passes(c, m, i)) continue;
        c->kind->metadata(c->partitions[i]->shard, c->image, m->topics, m->added);
        coord_partition_set_due(c->partitions[i]);
    }
}

static void on_news(struct mail *mail) {
    struct news *m = (struct news *)mail;
    struct coord *c = m->coord;
    struct coord_partition *p =
        m->partition >= 0 && m->partition < c->cap ? c->partitions[m->partition] : NULL;
    if (coord_partition_hold(p, mail)) return;
    switch (m->kind) {
    case NEWS_ELECTED:
        if (!c->stopped) coord_partition_open(c, m->partition, m->leader_epoch);
        break;
    case NEWS_RESIGNED:
        if (p) coord_partition_close(p);
        break;
    case NEWS_COMMITTED:
        if (p && p->state == COORD_ACTIVE) coord_on_committed(p, m->offset);
        break;
    case NEWS_COMMIT_UNKNOWN:
        if (p && p->state == COORD_ACTIVE) coord_ask_committed_later(p);
        break;
    case NEWS_TOPICS: forget_topics(c, m); break;
    case NEWS_METADATA: take_image(c, m); break;
    case NEWS_TIMERS:
        if (p && p->state == COORD_ACTIVE) run_held_timers(p, m->due_until_ms);
        break;
    }
    shard_topics_free(m->topics);
    free(m);
}

static void post(struct coord *c, enum news_kind kind, int32_t partition, int32_t leader_epoch,
                 int64_t offset) {
    struct news *m = news(coord_owner(c, partition), kind);
    ASSERT(partition >= 0);
    m->partition = partition;
    m->leader_epoch = leader_epoch;
    m->offset = offset;
    loop_post(m->coord->loop, &m->mail);
}

void coord_elected(struct coord *c, int32_t partition, int32_t leader_epoch) {
    post(c, NEWS_ELECTED, partition, leader_epoch, 0);
}
void coord_resigned(struct coord *c, int32_t partition) { post(c, NEWS_RESIGNED, partition, -1, 0); }
void coord_committed(struct coord *c, int32_t partition, int64_t offset) {
    post(c, NEWS_COMMITTED, partition, -1, offset);
}
void coord_commit_unknown(struct coord *c, int32_t partition) {
    post(c, NEWS_COMMIT_UNKNOWN, partition, -1, 0);
}

void coord_metadata(struct coord *c, struct image *image, const struct kstr *changed, int32_t n, bool added) {
    if (!c->kind->metadata) return; /* it has no use for the image, and must not keep an old one alive */

    for (int i = 0; i < c->team_n; i++) {
        struct news *m = news(c->team[i], NEWS_METADATA);
        m->image = image_ref(image);
        m->added = added;
        m->topics = shard_topics_new(changed, NULL, n);
        loop_post(m->coord->loop, &m->mail);
    }
}

void coord_topics_deleted(struct coord *c, const struct kstr *names, const struct uuid *ids, int32_t n) {
    for (int i = 0; i < c->team_n; i++) {
        struct news *m = news(c->team[i], NEWS_TOPICS);
        m->topics = shard_topics_new(names, ids, n);
        loop_post(m->coord->loop, &m->mail);
    }
}
