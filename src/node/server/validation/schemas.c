/* Two things run side by side, each with a connection of its own:
 *
 * Following. The topic is read as it grows, and a snapshot is published whenever its end is reached.
 *
 * Catching up. For those who wait, the leader is asked for the end of the topic, and they are notified when
 * the following has reached it. All who came before a question began share its answer. There is one question
 * at a time, with a pause after it, so a producer of unknown ids cannot cause more than a few hundred a
 * second.
 *
 * A topic that this node's metadata does not have may have been created a moment ago. So the controller is
 * asked whether it could be created, and only its yes means that the registry is empty.
 *
 * Every event ends in step(), which starts whatever is due. */
#include "node/server/validation/schemas.h"

#include <stdlib.h>

#include "api/create_topics.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record/record.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/server/control/to_controller.h"
#include "node/server/node.h"
#include "node/server/validation/probe.h"
#include "node/server/validation/validator.h"

enum {
    TIMEOUT_MS = 3000,
    RECENT_MS = 5000, /* after a question was asked, its answer makes snapshots SNAPSHOT_RECENT */
    PAUSE_MS = 2,
    BACKOFF_MS = 100,
    PLAIN_MAX = 256 << 20,
    FROM_THE_START = -1, /* as the next offset, when the topic does not begin at 0 */
};

struct schemas {
    struct validator *validator;
    struct mutex lock; /* for the next two */
    struct registry *published;
    int64_t recent_until_ms;
    struct mail changed;
    atomic_bool changing;
    struct timer timer;
    int16_t error; /* the last one */
    /* Following. */
    struct probe reader;
    struct uuid topic_id; /* zero: there is no topic */
    struct registry *state;
    struct codec *codec;
    int64_t next, read_at_ms;
    bool unpublished, has_deletions; /* since the last snapshot */
    bool woken, rests;               /* this node's own log: something has happened; all is read */
    /* Catching up. */
    struct probe end_probe;
    struct schemas_wait *first, **last;
    int64_t round, asked_ms, ask_at_ms;       /* the last request's round and time; when the next may begin */
    int64_t answered_round, answered_ms, end; /* the last answer; round 0: none */
    struct absence {
        struct controller_call call;
        struct create_topics_request request;
        struct create_topics_request_creatable_topic topic;
        struct mail mail;
        int16_t error;
        bool busy;
    } absence;
};

static void step(struct schemas *s);

static int64_t now_of(const struct schemas *s) { return loop_now(s->validator->loop); }

/* ---- snapshots ---- */

/* Takes the snapshot over; it may be NULL. */
static void publish(struct schemas *s, struct registry *snapshot) {
    mutex_lock(&s->lock);
    struct registry *before = s->published;
    s->published = snapshot;
    if (!snapshot) s->recent_until_ms = 0;
    mutex_unlock(&s->lock);
    registry_release(before);
    if (s->has_deletions) contracts_clear(s->validator->contracts);
    s->unpublished = !snapshot;
    s->has_deletions = false;
}

struct registry *schemas_snapshot(struct schemas *s, int64_t now_ms, enum freshness *freshness) {
    mutex_lock(&s->lock);
    struct registry *r = s->published ? registry_hold(s->published) : NULL;
    *freshness = now_ms < s->recent_until_ms ? SNAPSHOT_RECENT : SNAPSHOT_OLD;
    mutex_unlock(&s->lock);
    return r;
}

/* ---- following ---- */

static void start_over(struct schemas *s, int64_t next) {
    registry_release(s->state);
    s->state = registry_create();
    s->next = next;
    s->answered_round = 0;
    s->rests = false;
    s->has_deletions = true;
    publish(s, NULL);
}

static int replay_batch(struct schemas *s, const uint8_t *batch, size_t len) {
    struct record_iter it;
    struct record r;
    int more = 0, err = record_iter_start(&it, s->codec, batch, len, PLAIN_MAX);
    while (!err && (more = record_iter_next(&it, &r)) > 0) {
        if (r.offset < s->next) continue;
        int refused = registry_replay(s->state, &r);
        if (refused == OE_NOMEM) {
            err = refused;
            break;
        }
        if (refused)
            LOG_LIMITED(LOG_WARN, "validation", "record %lld of " SCHEMAS_TOPIC " is passed over: %s",
                        (long long)r.offset, oerr_text(refused));
        s->next = r.offset + 1;
        s->unpublished = true;
        s->has_deletions |= !r.value;
    }
    record_iter_end(&it);
    return err ? err : more;
}

/* The last batch may be cut. */
static int16_t replay(struct schemas *s, const uint8_t *at, size_t len) {
    for (int64_t size; (size = batch_peek(at, len)) && size <= (int64_t)len;
         at += size, len -= (size_t)size) {
        if (size < 0 || batch_check(at, (size_t)size)) {
            LOG_LIMITED(LOG_ERROR, "validation",
                        "topic '" SCHEMAS_TOPIC "', partition 0: the batch at offset %lld is damaged",
                        (long long)s->next);
            return KERR_CORRUPT_MESSAGE;
        }
        bool is_marker = batch_magic(at) == 2 && batch_is_control(at);
        if (!is_marker && replay_batch(s, at, (size_t)size)) return KERR_CORRUPT_MESSAGE;
        if (batch_last_offset(at) >= s->next) s->next = batch_last_offset(at) + 1;
    }
    return KERR_NONE;
}

static void on_read(struct probe *p, const struct probe_answer *a) {
    struct schemas *s = container_of(p, struct schemas, reader);
    int16_t error = a->error;
    if (p->kind == PROBE_LEAVE || !uuid_equal(&p->topic_id, &s->topic_id)) {
        step(s);
        return;
    }
    if (error == KERR_OFFSET_OUT_OF_RANGE) start_over(s, FROM_THE_START);
    if (!error && p->kind == PROBE_START) s->next = a->offset;
    if (!error && p->kind == PROBE_READ && !(error = replay(s, a->bytes, a->len))) {
        /* Compaction may leave no batch before the high watermark. */
        if (!a->len && a->offset > s->next && p->listens_to) s->next = a->offset;
        s->rests = p->listens_to && s->next >= a->offset && !s->woken;
        /* The first snapshot must wait for an answer: a new leader's high watermark may be far behind. */
        if (s->published && s->unpublished && s->next >= a->offset) publish(s, registry_snapshot(s->state));
    }
    if (error) {
        s->error = error;
        s->read_at_ms = now_of(s) + BACKOFF_MS;
    }
    step(s);
}

static void on_woken(struct probe *p) {
    struct schemas *s = container_of(p, struct schemas, reader);
    s->woken = true;
    s->rests = false;
    step(s);
}

/* topic: NULL if it has no leader. Returns when to try again. */
static int64_t read_on(struct schemas *s, const struct topic *topic) {
    if (s->reader.busy) return INT64_MAX;
    if (s->reader.listens_to && (!topic || topic_partition(topic, 0)->leader != s->validator->node->id)) {
        s->rests = false;
        probe_send(&s->reader, PROBE_LEAVE, NULL, 0);
        return INT64_MAX;
    }
    if (!topic || s->rests) return INT64_MAX;
    if (now_of(s) < s->read_at_ms) return s->read_at_ms;
    s->woken = false;
    probe_send(&s->reader, s->next == FROM_THE_START ? PROBE_START : PROBE_READ, topic, s->next);
    return INT64_MAX;
}

/* ---- catching up ---- */

static void take_answer(struct schemas *s, int16_t error, int64_t end) {
    s->ask_at_ms = error ? now_of(s) + BACKOFF_MS : s->asked_ms + PAUSE_MS;
    s->error = error;
    if (!error) {
        s->answered_round = s->round;
        s->answered_ms = s->asked_ms;
        s->end = end;
    }
    step(s);
}

static void on_end(struct probe *p, const struct probe_answer *a) {
    struct schemas *s = container_of(p, struct schemas, end_probe);
    take_answer(s, uuid_equal(&p->topic_id, &s->topic_id) ? a->error : KERR_UNKNOWN_TOPIC_ID, a->offset);
}

static void on_absence_reported(struct mail *m) {
    struct schemas *s = container_of(m, struct schemas, absence.mail);
    s->absence.busy = false;
    take_answer(s, s->absence.error, 0);
}

static void on_absence(struct controller_call *call, int err, const void *response) { /* control thread */
    struct schemas *s = container_of(call, struct schemas, absence.call);
    const struct create_topics_response *out = response;
    s->absence.error = err || out->topics_n != 1 ? KERR_REQUEST_TIMED_OUT : out->topics->error_code;
    s->absence.mail.deliver = on_absence_reported;
    loop_post(s->validator->loop, &s->absence.mail);
}

static void ask_controller(struct schemas *s) {
    struct absence *a = &s->absence;
    *a = (struct absence){
        .call = {.key = API_CREATE_TOPICS,
                 .request = &a->request,
                 .deadline_ms = now_of(s) + TIMEOUT_MS,
                 .done = on_absence},
        .request = {.topics = &a->topic, .topics_n = 1, .timeout_ms = TIMEOUT_MS, .validate_only = true},
        .topic = {.name = KSTR(SCHEMAS_TOPIC), .num_partitions = 1, .replication_factor = 1},
        .busy = true};
    to_controller_send(s->validator->node, &a->call);
}

/* As read_on. */
static int64_t request_end_offset(struct schemas *s, const struct topic *topic) {
    bool exists = !uuid_is_zero(&s->topic_id);
    if (!s->first || s->first->round <= s->answered_round || s->end_probe.busy || s->absence.busy)
        return INT64_MAX;
    if (exists && !topic) {
        s->error = KERR_LEADER_NOT_AVAILABLE;
        return INT64_MAX;
    }
    if (now_of(s) < s->ask_at_ms) return s->ask_at_ms;
    s->round++;
    s->asked_ms = now_of(s);
    if (exists)
        probe_send(&s->end_probe, PROBE_END, topic, 0);
    else
        ask_controller(s);
    return INT64_MAX;
}

static void answer_first_waiter(struct schemas *s, struct registry *snapshot) {
    struct schemas_wait *w = s->first;
    if (!(s->first = w->next)) s->last = &s->first;
    w->snapshot = snapshot;
    w->error = s->error ? s->error : KERR_REQUEST_TIMED_OUT;
    w->done(w);
}

static void answer_waiters(struct schemas *s) {
    if (s->answered_round && s->next >= s->end) {
        if (s->unpublished) publish(s, registry_snapshot(s->state));
        mutex_lock(&s->lock);
        s->recent_until_ms = s->answered_ms + RECENT_MS;
        mutex_unlock(&s->lock);
        while (s->first && s->first->round <= s->answered_round)
            answer_first_waiter(s, registry_hold(s->published));
        s->answered_round = 0;
    }
    while (s->first && s->first->deadline_ms <= now_of(s)) answer_first_waiter(s, NULL);
}

static void on_wait(struct mail *m) {
    struct schemas_wait *w = container_of(m, struct schemas_wait, mail);
    struct schemas *s = w->schemas;
    w->next = NULL;
    w->round = s->round + 1;
    w->deadline_ms = now_of(s) + TIMEOUT_MS;
    *s->last = w;
    s->last = &w->next;
    step(s);
}

void schemas_await(struct schemas *s, struct schemas_wait *w) {
    w->schemas = s;
    w->mail.deliver = on_wait;
    loop_post(s->validator->loop, &w->mail);
}

/* ---- events ---- */

static int64_t sooner(int64_t a, int64_t b) { return a < b ? a : b; }

static void step(struct schemas *s) {
    if (atomic_load(&s->validator->stopped)) {
        while (s->first) answer_first_waiter(s, NULL);
        return;
    }
    struct image *image = node_image(s->validator->node);
    const struct topic *topic = image_topic_by_name(image, SCHEMAS_TOPIC, strlen(SCHEMAS_TOPIC));
    const struct partition *partition = topic ? topic_partition(topic, 0) : NULL;
    struct uuid id = topic ? topic->id : (struct uuid){0};
    if (!uuid_equal(&id, &s->topic_id)) {
        s->topic_id = id;
        start_over(s, 0);
    }
    if (!partition || partition->leader == NO_LEADER) topic = NULL;
    answer_waiters(s);
    int64_t at = request_end_offset(s, topic);
    at = sooner(at, read_on(s, topic));
    if (s->first) at = sooner(at, s->first->deadline_ms);
    if (at != INT64_MAX) loop_timer_set(s->validator->loop, &s->timer, at);
    image_unref(image);
}

static void on_timer(struct timer *t) { step(container_of(t, struct schemas, timer)); }

static void on_changed(struct mail *m) {
    struct schemas *s = container_of(m, struct schemas, changed);
    atomic_store(&s->changing, false);
    peers_changed(s->reader.peers);
    peers_changed(s->end_probe.peers);
    step(s);
}

void schemas_metadata_changed(struct schemas *s) {
    if (!atomic_exchange(&s->changing, true)) loop_post(s->validator->loop, &s->changed);
}

/* ---- life ---- */

struct schemas *schemas_create(struct validator *v) {
    struct schemas *s = xcalloc(1, sizeof *s);
    *s = (struct schemas){.validator = v,
                          .changed.deliver = on_changed,
                          .timer.on_due = on_timer,
                          .reader = {.validator = v, .answered = on_read, .woken = on_woken},
                          .state = registry_create(),
                          .codec = codec_create(),
                          .unpublished = true,
                          .end_probe = {.validator = v, .answered = on_end},
                          .last = &s->first};
    mutex_init(&s->lock);
    probe_init(&s->reader);
    probe_init(&s->end_probe);
    return s;
}

void schemas_stop(struct schemas *s) {
    loop_timer_cancel(s->validator->loop, &s->timer);
    peers_stop(s->reader.peers);
    peers_stop(s->end_probe.peers);
    step(s);
}

void schemas_destroy(struct schemas *s) {
    probe_free(&s->reader);
    probe_free(&s->end_probe);
    registry_release(s->published);
    registry_release(s->state);
    codec_destroy(s->codec);
    mutex_destroy(&s->lock);
    free(s);
}
