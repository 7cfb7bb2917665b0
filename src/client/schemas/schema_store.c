/* Reads: one thread at a time catches up, and serves all that had asked before it began.
 *
 * Changes: most requests change nothing, and are answered from a snapshot. The others take turns:
 *
 *   catch up -> decide -> append if nobody else has (client/state/append.h) -> catch up -> answer
 *
 * A store that loses the race decides again. If it keeps losing, it appends a NOOP, and the others then hold
 * back for a moment. That is only for fairness: no promise rests on time.
 *
 * While the topic cannot be read or written, only WAITING_MAX changes wait for it. The others are refused, so
 * that the caller has threads left for reads. */
#include "client/schemas/schema_store.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/schemas/schema_topic.h"
#include "client/state/topic.h"
#include "kafka/wire/kerr.h"

enum {
    CALL_MS = 4000,    /* for one request, or a quarter of the whole time if that is more */
    TIMEOUT_MS = 3000, /* for a read that has something to fall back on */
    REST_MS = 500,     /* after a failure, such reads do not ask at all */
    PAUSE_MS = 20,
    YIELD_MS = 1000, /* to a store that has announced a change */
    LOSSES = 4,      /* in a row, before a store does so */
    CHECK_MS = 1000, /* for which the topic's configuration is trusted */
    STAY_MS = 1000,
    STALL_MS = 5000, /* if a turn lasts this long, the topic counts as unreachable */
    POLL_MS = 250,   /* between two checks for such a stall */
    WAITING_MAX = 16,
    RESPONSE_MAX = 256 << 20,
    NS_PER_MS = 1000000,
};

struct view {
    struct registry *snapshot; /* NULL: nothing has been read yet */
    struct schema_place place;
};

struct schema_store {
    int timeout_ms;
    struct schema_reader reader; /* belongs to the thread that has set is_reading */
    _Atomic int waiting;         /* how many changes wait for an unreachable topic */
    _Atomic int64_t turn_ms; /* when the turn began, or the first of those that timed out before it; or 0 */

    struct mutex lock; /* protects this group of fields; never held while the cluster is asked */
    struct cond read;
    struct view view;
    uint64_t changes;      /* the reader's count of changes when `view` was taken */
    uint64_t begun, ended; /* reads */
    bool is_reading;
    int16_t failure; /* Kafka's error code from the last read, or 0 */
    int64_t failed_ms;
    int64_t fresh_ms; /* when the last read began that did not fail */
    struct state_message why;

    struct mutex turn; /* protects this group of fields; taken before `lock` */
    struct schema_client writer;
    int64_t checked_ms;           /* the topic; 0: not with success */
    struct state_message warning; /* about the topic, as it was logged last */
    int64_t stays_ms; /* until when the writer keeps to the broker that it asks about the cluster */
    int64_t heeded;   /* the end of the topic after a NOOP that need not be waited for */
    enum { COMPANY_UNKNOWN, ALONE, FOLLOWING } company;
};

static void open_client(struct schema_client *c, const struct schema_store_options *o) {
    int timeout_ms = o->timeout_ms < CALL_MS ? o->timeout_ms : CALL_MS;
    if (timeout_ms < o->timeout_ms / 4) timeout_ms = o->timeout_ms / 4;
    c->admin =
        (struct admin){.security = o->security, .timeout_ms = timeout_ms, .fail = admin_ignore_failure};
    arena_init(&c->admin.arena, RESPONSE_MAX);
    int err =
        client_create(&(struct client_options){o->bootstrap, "ottla-schemas", timeout_ms, RESPONSE_MAX,
                                               .security = o->security, .follows_clock = o->follows_clock},
                      &c->admin.client);
    ASSERT(!err);
}

static void close_client(struct schema_client *c) {
    client_destroy(c->admin.client);
    arena_free(&c->admin.arena);
}

struct schema_store *schema_store_create(const struct schema_store_options *o) {
    struct schema_store *s = xcalloc(1, sizeof *s);
    s->timeout_ms = o->timeout_ms;
    s->reader.trusts_leader = o->trusts_leader;
    s->reader.topic.logs_denial = !o->is_optional;
    open_client(&s->reader.client, o);
    open_client(&s->writer, o);
    mutex_init(&s->lock);
    mutex_init(&s->turn);
    cond_init(&s->read);
    return s;
}

void schema_store_free(struct schema_store *s) {
    if (!s) return;
    registry_release(s->view.snapshot);
    registry_release(s->reader.registry);
    state_reader_free(&s->reader.topic);
    close_client(&s->reader.client);
    close_client(&s->writer);
    cond_destroy(&s->read);
    mutex_destroy(&s->turn);
    mutex_destroy(&s->lock);
    free(s);
}

static bool refuse(struct registry_answer *a, int16_t code, const char *why) {
    if (code == KERR_NON_EMPTY_GROUP) return registry_refuse(a, REGISTRY_NOT_PERMITTED, "%s", why);
    if (code == KERR_MESSAGE_TOO_LARGE) return registry_refuse(a, REGISTRY_TOO_LARGE, "%s", why);
    if (client_retriable(code) || code == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER)
        return registry_refuse(a, REGISTRY_TIMED_OUT, "The registry's store does not answer in time: %s",
                               why);

    registry_refuse(a, REGISTRY_STORE_FAILED, "The registry's store cannot be used: %s", why);
    a->lacks_acl = code == KERR_TOPIC_AUTHORIZATION_FAILED;
    return false;
}

/* ---- reading ---- */

/* With the lock, which it lets go meanwhile. */
static void catch_up(struct schema_store *s, int64_t deadline) {
    struct schema_reader *r = &s->reader;
    struct registry *snapshot = NULL;
    int16_t code, failure;
    int64_t began = clock_mono_ms();
    s->is_reading = true;
    s->begun++;
    mutex_unlock(&s->lock);
    for (;; clock_sleep_ms(PAUSE_MS)) {
        code = schema_reader_catch_up(r);
        failure = !code && r->is_unconfirmed ? KERR_NETWORK_EXCEPTION : code;
        if (!client_retriable(failure) || clock_mono_ms() >= deadline) break;
        /* a cluster that has never answered is more likely a wrong address than busy */
        if (!client_is_reached(r->client.admin.client)) break;
    }
    if (!code && r->changes != s->changes) snapshot = registry_snapshot(r->registry);
    struct registry *old = snapshot ? s->view.snapshot : NULL;
    mutex_lock(&s->lock);
    if (failure) {
        s->failed_ms = clock_mono_ms();
        s->why = r->client.why;
    } else {
        s->fresh_ms = began;
    }
    if (!code) {
        s->view = (struct view){snapshot ? snapshot : s->view.snapshot, r->place};
        s->changes = r->changes;
    }
    s->failure = failure;
    s->ended = s->begun;
    s->is_reading = false;
    cond_broadcast(&s->read);
    mutex_unlock(&s->lock);
    registry_release(old);
    mutex_lock(&s->lock);
}

/* Replaces *v, with the best that there is even if it fails. is_hasty: that will do, if there is any. */
static bool read_view(struct schema_store *s, int64_t deadline, bool is_hasty, struct view *v,
                      struct registry_answer *a) {
    registry_release(v->snapshot);
    mutex_lock(&s->lock);
    uint64_t wanted = s->begun + 1;
    int64_t now = clock_mono_ms();
    is_hasty &= s->view.snapshot != NULL;
    if (is_hasty && now + TIMEOUT_MS < deadline) deadline = now + TIMEOUT_MS;
    bool gives_up =
        is_hasty && client_retriable(s->failure) && (s->is_reading || now < s->failed_ms + REST_MS);
    while (!gives_up && s->ended < wanted) {
        if (s->is_reading)
            gives_up = !cond_wait_until(&s->read, &s->lock, deadline * NS_PER_MS);
        else
            catch_up(s, deadline);
        /* the read that failed may have been a hasty one */
        if (!is_hasty && s->view.snapshot && s->ended >= wanted && client_retriable(s->failure) &&
            clock_mono_ms() < deadline)
            wanted = s->ended + 1;
    }
    bool ok = s->ended >= wanted && !s->failure;
    if (!ok)
        refuse(a, s->failure ?: KERR_REQUEST_TIMED_OUT,
               s->failure ? s->why.text : "the topic " SCHEMAS_TOPIC " is still being read");
    *v = s->view;
    if (v->snapshot) registry_hold(v->snapshot);
    mutex_unlock(&s->lock);
    return ok;
}

struct registry *schema_store_read(struct schema_store *s, struct registry_answer *a) {
    struct view v = {0};
    read_view(s, clock_mono_ms() + s->timeout_ms, true, &v, a);
    return v.snapshot;
}

bool schema_store_check_whole(struct schema_store *s, struct registry_answer *a) {
    mutex_lock(&s->lock);
    struct schema_place place = s->view.place;
    mutex_unlock(&s->lock);
    return !place.is_damaged ||
           registry_refuse(a, REGISTRY_STORE_FAILED, ADMIN_DAMAGED ", so schemas may be missing",
                           SCHEMAS_TOPIC, 0, (long long)place.damaged_offset);
}

struct registry *schema_store_peek(struct schema_store *s) {
    mutex_lock(&s->lock);
    struct registry *snapshot = s->view.snapshot ? registry_hold(s->view.snapshot) : NULL;
    mutex_unlock(&s->lock);
    return snapshot;
}

bool schema_store_is_recent(struct schema_store *s, int ms) {
    mutex_lock(&s->lock);
    bool is_recent = s->view.snapshot && clock_mono_ms() - s->fresh_ms <= ms;
    mutex_unlock(&s->lock);
    return is_recent;
}

/* ---- waiting ---- */

/* After true, the caller lowers s->waiting again. */
static bool may_wait(struct schema_store *s, struct registry_answer *a) {
    if (s->waiting++ < WAITING_MAX) return true;
    s->waiting--;
    return refuse(a, KERR_REQUEST_TIMED_OUT, "too many changes are waiting for it; try again later");
}

static bool wait_for_view(struct schema_store *s, int64_t deadline, struct view *v,
                          struct registry_answer *a) {
    if (!may_wait(s, a)) return false;
    bool ok = read_view(s, deadline, false, v, a);
    s->waiting--;
    return ok;
}

bool schema_store_wait(struct schema_store *s, struct registry_answer *a) {
    struct view v = {0};
    bool ok = wait_for_view(s, clock_mono_ms() + s->timeout_ms, &v, a);
    registry_release(v.snapshot);
    return ok;
}

static bool take_turn(struct schema_store *s, int64_t deadline, struct registry_answer *a) {
    bool has_turn = false, is_waiting = false;
    while (!has_turn && !a->code) {
        int64_t now = clock_mono_ms(), began = s->turn_ms;
        has_turn = mutex_lock_until(&s->turn, (now + POLL_MS) * NS_PER_MS);
        if (!has_turn && now + POLL_MS >= deadline)
            refuse(a, KERR_REQUEST_TIMED_OUT, "other changes are still being written");
        else if (!has_turn && !is_waiting && began && began == s->turn_ms && now > began + STALL_MS)
            is_waiting = may_wait(s, a);
    }
    if (is_waiting) s->waiting--;
    if (has_turn && !s->turn_ms) s->turn_ms = clock_mono_ms();
    return has_turn;
}

static void end_turn(struct schema_store *s, const struct registry_answer *a) {
    if (a->code != REGISTRY_TIMED_OUT) s->turn_ms = 0;
    mutex_unlock(&s->turn);
}

/* ---- changing ---- */

struct attempt {
    struct schema_store *store;
    const struct registry_change *change;
    struct registry_answer *answer;
    int64_t deadline;
    struct view view;
    struct registry *decided; /* the snapshot that the answer rests on, */
    int64_t min_id;           /* and the lowest id that it may give */
    int losses;
    int64_t yields_until;
};

static bool read_again(struct attempt *t) {
    return read_view(t->store, t->deadline, false, &t->view, t->answer);
}

/* false: there is nothing to write, and the answer is final. */
static bool decide(struct attempt *t, int64_t min_id) {
    if (t->decided != t->view.snapshot || min_id != t->min_id) {
        registry_release(t->decided);
        t->decided = registry_hold(t->view.snapshot);
        t->min_id = min_id;
        registry_answer_free(t->answer);
        registry_answer_init(t->answer);

        struct registry *limited = registry_with_min_id(t->decided, min_id);
        registry_decide(limited, t->change, t->answer);
        registry_release(limited);
    }
    return t->answer->records != NULL;
}

/* All functions from here on are called with `turn` held. If the group's coordinator is unreachable, its last
 * answer still counts. */
static int16_t check_alone(struct schema_store *s) {
    int16_t code = schema_writer_check_alone(&s->writer);
    if (code && code != KERR_NON_EMPTY_GROUP) return s->company == ALONE ? 0 : code;
    if (code && s->company != FOLLOWING) LOG_WARN("schemas", "changes are refused. %s", s->writer.why.text);
    if (!code && s->company == FOLLOWING)
        LOG_INFO("schemas", "the other registry has stopped; changes are accepted");
    s->company = code ? FOLLOWING : ALONE;
    return code;
}

static int16_t check_topic(struct schema_store *s) {
    if (s->checked_ms && clock_mono_ms() < s->checked_ms + CHECK_MS) return 0;
    struct state_message *said = &s->writer.why;
    int16_t code = state_topic_prepare(&state_topics[STATE_SCHEMAS], &s->writer.admin, said);
    s->checked_ms = code ? 0 : clock_mono_ms();
    if (code) return schema_explain(&s->writer, code);

    if (*said->text && strcmp(said->text, s->warning.text) != 0) LOG_WARN("schemas", "%s", said->text);
    s->warning = *said;
    return 0;
}

static int16_t create_topic(struct schema_client *c) {
    return schema_explain(c, state_topic_create(&state_topics[STATE_SCHEMAS], &c->admin, &c->why));
}

/* After a retriable error, whose cause may be a broker with old news of the cluster. */
static void doubt_broker(struct schema_store *s) {
    if (clock_mono_ms() < s->stays_ms) return;
    s->stays_ms = clock_mono_ms() + STAY_MS;
    client_move_on(s->writer.admin.client);
}

static bool yields(struct attempt *t) {
    struct schema_store *s = t->store;
    if (!t->view.place.ends_in_noop || t->view.place.at.end == s->heeded) return false;
    if (!t->yields_until) t->yields_until = clock_mono_ms() + YIELD_MS;
    if (clock_mono_ms() < t->yields_until) return true;
    s->heeded = t->view.place.at.end;
    return false;
}

static int16_t announce(struct attempt *t) {
    int64_t offset;
    int16_t code = schema_writer_announce(&t->store->writer, t->view.place.at, t->deadline, &offset);
    if (code) return code;
    t->store->heeded = offset + 1;
    t->losses = 0;
    return 0;
}

/* The change is in the topic. false: a writer that is no store has come in between, and taken the id. */
static bool confirm(struct attempt *t, bool is_direct) {
    struct registry_answer unheard; /* a failure now does not undo the change */
    registry_answer_init(&unheard);
    bool has_read = read_view(t->store, t->deadline, is_direct, &t->view, &unheard);
    registry_answer_free(&unheard);
    if (is_direct || t->change->verb != CHANGE_REGISTER) return true;
    const struct registry_version *v =
        registry_version(t->view.snapshot, t->change->subject, t->answer->version, true);
    return has_read && v && v->id == t->answer->id;
}

/* Takes the next step towards the change, after a read. *is_done: the answer is final. */
static int16_t step(struct attempt *t, bool *is_done) {
    struct schema_store *s = t->store;
    int64_t offset = -1, end = t->view.place.at.end;
    if (yields(t))
        return state_say(&s->writer.why, KERR_REQUEST_TIMED_OUT, "another web process is about to write");
    if ((*is_done = !decide(t, t->min_id))) return 0;
    if (!t->view.place.exists) return create_topic(&s->writer);
    if (t->view.place.is_damaged)
        return state_say(
            &s->writer.why, KERR_INVALID_RECORD,
            ADMIN_DAMAGED
            " and cannot be read, so a change might give its id again; make an "
            "intact replica the leader, or restore the topic if there is none, and restart `ottla web`",
            SCHEMAS_TOPIC, 0, (long long)t->view.place.damaged_offset);
    int16_t code = check_topic(s);
    if (code) return code;
    if (!t->view.place.at.chain.producer_id && t->view.place.at.end > 0)
        schema_writer_warn_of_others(&s->writer);
    if (!t->view.place.at.chain.producer_id || t->losses >= LOSSES) return announce(t);

    int64_t min_id;
    bool may_be_too_low;
    if ((code = schema_writer_find_min_id(&s->writer, &t->view.place, &min_id, &may_be_too_low))) return code;
    if ((*is_done = !decide(t, min_id))) return 0;
    code = schema_writer_append(&s->writer, &t->view.place.at, t->answer->records, t->deadline, &offset);
    t->losses += code == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER;
    *is_done = !code && confirm(t, offset == end);

    /* A first use looks the same, so this cannot be refused. */
    if (*is_done && may_be_too_low && t->answer->id == 1 && !registry_highest_id(t->decided))
        LOG_WARN("schemas", "this is the first schema in " SCHEMAS_TOPIC
                            ", so it gets id 1. Apache Kafka does not say whether that topic was deleted "
                            "before. If it was, older records with this id are now misread: stop "
                            "registering, and restore the topic or import its schemas");
    return code;
}

static void write_in_turn(struct attempt *t) {
    struct schema_store *s = t->store;
    bool is_done = false, is_alone = false;
    while (!is_done) {
        int16_t code = is_alone ? 0 : check_alone(s);
        is_alone = !code;
        if (!code && !read_again(t)) break;
        if (!code) code = step(t, &is_done);
        arena_reset(&s->writer.admin.arena);
        if (is_done || t->answer->code) break;
        if (code && code != KERR_OUT_OF_ORDER_SEQUENCE_NUMBER && !client_retriable(code)) {
            refuse(t->answer, code, s->writer.why.text);
            break;
        }
        if (clock_mono_ms() >= t->deadline) {
            refuse(t->answer, code ?: KERR_REQUEST_TIMED_OUT,
                   code ? s->writer.why.text : "the topic " SCHEMAS_TOPIC " is not ready");
            break;
        }
        if (client_retriable(code) && !t->yields_until) doubt_broker(s);
        if (client_retriable(code) || !t->view.place.exists) clock_sleep_ms(PAUSE_MS);
    }
}

bool schema_store_change(struct schema_store *s, const struct registry_change *c, const char *visitor,
                         struct registry_answer *a) {
    struct attempt t = {s, c, a, clock_mono_ms() + s->timeout_ms, .min_id = 1};
    bool is_fresh = read_view(s, t.deadline, true, &t.view, a),
         must_write = t.view.snapshot && decide(&t, t.min_id);
    /* While the cluster is unreachable, producers still get the ids of known schemas. All else needs a fresh
     * view. */
    if (t.view.snapshot && !is_fresh && (must_write || a->code || c->verb != CHANGE_REGISTER)) {
        registry_release(t.decided);
        t.decided = NULL;
        must_write = wait_for_view(s, t.deadline, &t.view, a) && decide(&t, t.min_id);
    }
    if (must_write && take_turn(s, t.deadline, a)) {
        client_set_origin(s->writer.admin.client, visitor);
        write_in_turn(&t);
        client_set_origin(s->writer.admin.client, NULL);
        end_turn(s, a);
    }
    registry_release(t.decided);
    registry_release(t.view.snapshot);
    return !a->code;
}
