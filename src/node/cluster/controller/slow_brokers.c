/* See slow_brokers.h.
 *
 *     unmarked     it alone is slow for SLOW_FOR_MS, and then has NOTICE_MS      → avoided
 *     avoided      it keeps pace for REJOIN_MS                                   → recovering
 *     recovering   it has kept pace for LEAD_MS in all, or another one is slow   → unmarked
 *     recovering   it alone is slow for half of SLOW_FOR_MS                      → avoided
 *     any          it is fenced or exempt                                        → unmarked
 *
 * REJOIN_MS and LEAD_MS double with each relapse. Invariant: the brokers that one tick leaves marked are in
 * one rack, unless they were marked before. */
#include "node/cluster/controller/slow_brokers.h"

#include <string.h>

#include "api/report_delays.h"
#include "base/assert.h"
#include "base/log.h"
#include "base/search.h"
#include "node/cluster/controller/state.h"
#include "records/metadata.h"

enum {
    TICK_MS = 1000,
    FRESH_MS = 4000, /* how long a report counts, if its sender makes no other */
    SLOW_FOR_MS = 8000,
    NOTICE_MS = 2000, /* besides that of every handover, because it may see its mark late */
    REJOIN_MS = 15000,
    REJOIN_MAX_MS = 40000,
    LEAD_MS = 30000,
    DOUBLINGS_MAX = 6,
    RELAPSE_MS = 60 * 60 * 1000, /* after so long without a mark, a broker starts afresh */
    /* In a large cluster, some other broker is nearly always in a little trouble. */
    BROKERS_PER_TOLERATED_SUSPECT = 10,
};

struct accusation {
    struct slow_evidence evidence; /* SLOW_NO_CAUSE: there is none */
    int32_t by;
    int64_t at_ms;
};

/* What is known of one broker. Times are monotonic, and 0 stands for never. */
struct broker_pace {
    int32_t broker;
    struct accusation own, other; /* its own report, and the worst of a leader */
    int64_t suspicion_ms;         /* grows while it is accused, and shrinks twice as fast otherwise */
    int64_t kept_pace_ms;         /* for how long it has, since it was marked */
    int64_t busy_ms, chosen_ms, unmarked_ms;
    int64_t carried;  /* bytes a second, by its last report */
    int32_t relapses; /* as its last mark counted them */
    bool is_exempt;
    bool is_like_all; /* `own` says no more than every broker's does */
};

/* Valid until the next call. */
static struct broker_pace *pace_of(struct slow_brokers *all, int32_t broker) {
    int32_t at = lower_bound(i, all->paces.n, all->paces.at[i].broker < broker);
    if (at == all->paces.n || all->paces.at[at].broker != broker)
        vec_insert(&all->paces, at, (struct broker_pace){.broker = broker});
    return &all->paces.at[at];
}

static bool is_fresh(const struct accusation *a, int64_t now_ms) {
    return a->evidence.cause != SLOW_NO_CAUSE && now_ms - a->at_ms <= FRESH_MS;
}

/* NULL: nobody accuses it now. */
static const struct slow_evidence *find_evidence(const struct broker_pace *p, int64_t now_ms) {
    if (is_fresh(&p->own, now_ms) && !p->is_like_all) return &p->own.evidence;
    return is_fresh(&p->other, now_ms) ? &p->other.evidence : NULL;
}

static void tick_soon(struct slow_brokers *all, int64_t now_ms) {
    if (all->due_ms != INT64_MAX) return;
    all->ticked_ms = now_ms;
    all->due_ms = now_ms + TICK_MS;
}

void slow_brokers_begin(struct controller *c, int64_t mono_ms) {
    if (image_has_slow_marks(c->image)) tick_soon(&c->slow, mono_ms);
}

void slow_brokers_end(struct slow_brokers *all) {
    vec_free(&all->paces);
    all->due_ms = INT64_MAX;
}

/* ---- reports ---- */

static void take_delay(struct controller *c, int32_t sender, const struct report_delays_request_delay *in,
                       int64_t now_ms) {
    if (in->cause <= SLOW_NO_CAUSE || in->cause >= SLOW_CAUSES || !image_broker(c->image, in->slow_broker))
        return;

    struct broker_pace *accused = pace_of(&c->slow, in->slow_broker);
    struct accusation *a = in->slow_broker == sender ? &accused->own : &accused->other;
    if (is_fresh(a, now_ms) && a->evidence.delay_ms >= in->delay_ms) return;

    *a = (struct accusation){{(enum slow_cause)in->cause, in->delay_ms, in->usual_ms}, sender, now_ms};
    tick_soon(&c->slow, now_ms);
}

void controller_report_delays(struct controller *c, const struct controller_context *x,
                              const struct report_delays_request *request,
                              struct report_delays_response *response, struct record_list *records) {
    (void)records;
    report_delays_response_init(response);
    response->error_code = broker_check_epoch(c->image, request->broker_id, request->broker_epoch);
    if (response->error_code) return;

    /* A report replaces the sender's last one. */
    vec_each (p, &c->slow.paces)
        if (p->other.by == request->broker_id) p->other = (struct accusation){0};
    pace_of(&c->slow, request->broker_id)->own = (struct accusation){0};
    for (int32_t i = 0; i < request->delays_n; i++)
        take_delay(c, request->broker_id, &request->delays[i], x->mono_ms);

    struct broker_pace *sender = pace_of(&c->slow, request->broker_id);
    sender->is_exempt = request->is_exempt;
    if (request->is_busy) sender->busy_ms = x->mono_ms;
    response->is_suspected = sender->suspicion_ms > 0 || find_evidence(sender, x->mono_ms);
    response->hands_over = sender->chosen_ms != 0;
    response->carried = sender->carried;
    sender->carried = request->carried;
}

/* ---- marks ---- */

struct tick {
    struct controller *c;
    const struct controller_context *x;
    struct record_list *records;
};

/* mark NULL removes it. */
static void write_mark(const struct tick *t, int32_t broker, const struct slow_mark *mark) {
    char key[SLOW_KEY_MAX], value[SLOW_VALUE_MAX];
    struct config_record rec = {CONFIG_BROKER, KSTR(""), kstr_of(slow_key(broker, key)), KSTR_NULL};
    if (mark) rec.value = kstr_of(slow_mark_print(mark, value));
    record_add_config(t->records, 0, &rec);
}

static void unmark_broker(const struct tick *t, struct broker_pace *p, const char *why) {
    LOG_INFO("control", "broker %d is no longer avoided: %s", p->broker, why);
    p->relapses = image_slow_mark(t->c->image, p->broker).relapses;
    p->unmarked_ms = t->x->mono_ms;
    write_mark(t, p->broker, NULL);
}

static void avoid_broker(const struct tick *t, struct broker_pace *p) {
    struct slow_mark before = image_slow_mark(t->c->image, p->broker);
    struct slow_mark mark = {SLOW_AVOIDED, *find_evidence(p, t->x->mono_ms), t->x->now_ms};
    ASSERT(before.state != SLOW_AVOIDED && !p->is_exempt);
    if (before.state == SLOW_RECOVERING)
        mark.relapses = before.relapses + 1;
    else if (p->unmarked_ms && t->x->mono_ms - p->unmarked_ms < RELAPSE_MS)
        mark.relapses = p->relapses + 1;

    char text[SLOW_EVIDENCE_TEXT];
    LOG_WARN("control",
             "broker %d is slow: %s. It gives up its leaderships, and leaves the ISRs that can do without it",
             p->broker, slow_evidence_text(mark.evidence, text));
    p->kept_pace_ms = 0;
    write_mark(t, p->broker, &mark);
}

/* Ends the mark, or a part of it, if it is time. */
static void review_mark(const struct tick *t, struct broker_pace *p, bool is_in_force) {
    struct slow_mark mark = image_slow_mark(t->c->image, p->broker);
    const struct broker *b = image_broker(t->c->image, p->broker);
    int doublings = mark.relapses < DOUBLINGS_MAX ? mark.relapses : DOUBLINGS_MAX;
    bool may_rejoin = p->kept_pace_ms >= REJOIN_MAX_MS || p->kept_pace_ms >= REJOIN_MS << doublings;

    if (!b || b->fenced) {
        unmark_broker(t, p, "it is down");
    } else if (p->is_exempt) {
        unmark_broker(t, p, AVOID_SLOW_KEY " is false");
    } else if (!is_in_force || mark.state == SLOW_NOT) {
        unmark_broker(t, p, "some node is Apache Kafka, or another version of ottla");
    } else if (p->kept_pace_ms >= LEAD_MS << doublings) {
        unmark_broker(t, p, "it keeps pace");
    } else if (mark.state == SLOW_AVOIDED && may_rejoin) {
        LOG_INFO("control", "broker %d keeps pace again, and may return to its ISRs", p->broker);
        mark.state = SLOW_RECOVERING;
        write_mark(t, p->broker, &mark);
    }
}

static void review_marks(const struct tick *t, bool is_in_force) {
    const struct config_set *keys = image_configs(t->c->image, CONFIG_BROKER, "", 0);
    for (int32_t i = 0; keys && i < keys->n; i++) {
        int32_t broker = slow_broker_of(kstr_of(keys->entries[i].name));
        if (broker >= 0) review_mark(t, pace_of(&t->c->slow, broker), is_in_force);
    }
}

/* ---- who stands out ---- */

/* Is it the same broker, or are both in a rack that has at most half of the brokers? */
static bool are_avoided_together(const struct image *image, int32_t one, int32_t other) {
    const struct broker *a = image_broker(image, one), *b = image_broker(image, other);
    if (one == other) return true;
    if (!a || !b || !a->rack || !b->rack || strcmp(a->rack, b->rack) != 0) return false;

    int32_t inside = 0, all = 0;
    for (int32_t i = 0; i < image_brokers_n(image); i++) {
        const struct broker *each = image_broker_at(image, i);
        all += !each->fenced;
        inside += !each->fenced && each->rack && !strcmp(each->rack, a->rack);
    }
    return 2 * inside <= all;
}

static bool is_slow_for_long(const struct tick *t, const struct broker_pace *p) {
    int64_t now_ms = t->x->mono_ms;
    if (p->suspicion_ms < SLOW_FOR_MS / 2 || !find_evidence(p, now_ms)) return false;
    if (p->is_exempt || !broker_is_active(t->c->image, p->broker)) return false;

    /* Its load would only move on to the next broker. */
    if (p->busy_ms && now_ms - p->busy_ms < SLOW_FOR_MS) return false;

    enum slow_state state = image_slow_mark(t->c->image, p->broker).state;
    return state == SLOW_RECOVERING || (state == SLOW_NOT && p->suspicion_ms >= SLOW_FOR_MS);
}

/* Leaders may wait for many of its writes in a row. 0: nobody accuses it now. */
static int32_t longest_delay_ms(const struct broker_pace *p, int64_t now_ms) {
    const struct slow_evidence *e = find_evidence(p, now_ms);
    if (!e) return 0;
    bool leader_waits_longer = is_fresh(&p->other, now_ms) && p->other.evidence.delay_ms > e->delay_ms;
    return leader_waits_longer ? p->other.evidence.delay_ms : e->delay_ms;
}

/* A brief and much smaller delay does not count, or peers would take turns at shielding `p`. */
static bool is_slow_too(const struct tick *t, const struct broker_pace *peer, const struct broker_pace *p) {
    int32_t peer_ms = longest_delay_ms(peer, t->x->mono_ms);
    if (peer->suspicion_ms >= SLOW_FOR_MS / 2) return true;
    return peer_ms > 0 && !slow_is_far_above(longest_delay_ms(p, t->x->mono_ms), peer_ms);
}

/* Avoiding a broker helps only if its peers are quick. */
static bool stands_out(const struct tick *t, const struct broker_pace *p) {
    const struct image *image = t->c->image;
    int32_t tolerated = image_brokers_n(image) / BROKERS_PER_TOLERATED_SUSPECT;
    bool has_marks = image_has_slow_marks(image);

    vec_each (peer, &t->c->slow.paces) {
        bool is_avoided = has_marks && image_slow_mark(image, peer->broker).state == SLOW_AVOIDED;
        if ((!is_avoided && !is_slow_too(t, peer, p)) || are_avoided_together(image, p->broker, peer->broker))
            continue;
        if (is_avoided || tolerated-- == 0) return false;
    }
    return true;
}

/* NULL: nobody is to be avoided. */
static struct broker_pace *choose_broker(const struct tick *t) {
    struct broker_pace *worst = NULL;
    int32_t worst_ms = -1;

    vec_each (p, &t->c->slow.paces) {
        if (!is_slow_for_long(t, p)) continue;

        /* One that has had its notice is kept, or two might take turns forever. */
        int32_t delay_ms = p->chosen_ms ? INT32_MAX : find_evidence(p, t->x->mono_ms)->delay_ms;
        if (delay_ms <= worst_ms) continue;
        worst = p;
        worst_ms = delay_ms;
    }
    return worst && stands_out(t, worst) ? worst : NULL;
}

/* The slow brokers of the chosen one's rack go with it. */
static void avoid_chosen(const struct tick *t, const struct broker_pace *chosen) {
    const struct image *image = t->c->image;
    int64_t now_ms = t->x->mono_ms;

    vec_each (p, &t->c->slow.paces) {
        bool is_chosen =
            chosen && is_slow_for_long(t, p) && are_avoided_together(image, chosen->broker, p->broker);
        if (!is_chosen || !p->chosen_ms) p->chosen_ms = is_chosen ? now_ms : 0;
        if (is_chosen && now_ms - p->chosen_ms >= NOTICE_MS) avoid_broker(t, p);
    }
    if (t->records->n == 0) return;

    vec_each (p, &t->c->slow.paces) {
        enum slow_state state = image_slow_mark(image, p->broker).state;
        if (state == SLOW_NOT || are_avoided_together(image, chosen->broker, p->broker)) continue;

        ASSERT(state == SLOW_RECOVERING);
        unmark_broker(t, p, "it keeps pace, and another broker does not");
    }
}

/* ---- time ---- */

/* How long its writes or its threads wait; 0: not noticeably. A broker has no usual value for these. */
static int32_t machine_delay_ms(const struct broker_pace *p, int64_t now_ms) {
    enum slow_cause cause = p->own.evidence.cause;
    bool has_one = is_fresh(&p->own, now_ms) && (cause == SLOW_WRITES || cause == SLOW_PROCESS);
    return has_one ? p->own.evidence.delay_ms : 0;
}

/* On network disks, or in throttled containers, all brokers always wait. The quickest shows what is usual. */
static void excuse_common_delay(struct controller *c, int64_t now_ms) {
    int32_t least_ms = INT32_MAX;
    for (int32_t i = 0; i < image_brokers_n(c->image); i++) {
        const struct broker *b = image_broker_at(c->image, i);
        int32_t delay_ms = b->fenced ? INT32_MAX : machine_delay_ms(pace_of(&c->slow, b->id), now_ms);
        if (delay_ms < least_ms) least_ms = delay_ms;
    }

    vec_each (p, &c->slow.paces) {
        int32_t delay_ms = machine_delay_ms(p, now_ms);
        p->is_like_all = delay_ms > 0 && !slow_is_far_above(delay_ms, least_ms);
    }
}

/* True: it is accused, or was a moment ago. */
static bool count_time(struct broker_pace *p, int64_t elapsed_ms, int64_t now_ms) {
    bool is_accused = find_evidence(p, now_ms) != NULL;
    p->suspicion_ms += is_accused ? elapsed_ms : -2 * elapsed_ms;
    if (p->suspicion_ms < 0) p->suspicion_ms = 0;
    if (p->suspicion_ms > SLOW_FOR_MS + NOTICE_MS) p->suspicion_ms = SLOW_FOR_MS + NOTICE_MS;

    /* A few bad seconds happen to every broker. Only what would be a relapse makes it start over. */
    if (!is_accused) p->kept_pace_ms += elapsed_ms;
    if (is_accused && p->suspicion_ms >= SLOW_FOR_MS / 2) p->kept_pace_ms = 0;
    return p->suspicion_ms > 0;
}

static void forget_unregistered(struct controller *c) {
    int kept = 0;
    vec_each (p, &c->slow.paces)
        if (image_broker(c->image, p->broker)) c->slow.paces.at[kept++] = *p;
    c->slow.paces.n = kept;
}

void slow_brokers_tick(struct controller *c, const struct controller_context *x,
                       struct record_list *records) {
    struct slow_brokers *all = &c->slow;
    struct tick t = {c, x, records};
    ASSERT(records->n == 0);

    /* Time in which this controller has stood still is no evidence. */
    int64_t elapsed_ms = x->mono_ms - all->ticked_ms;
    if (elapsed_ms > 2 * TICK_MS) elapsed_ms = 2 * TICK_MS;

    bool has_suspects = false;
    forget_unregistered(c);
    excuse_common_delay(c, x->mono_ms);
    vec_each (p, &all->paces) has_suspects |= count_time(p, elapsed_ms, x->mono_ms);

    /* The choice needs an image that has the reviewed marks. */
    bool is_in_force = image_brokers_report_delays(c->image);
    review_marks(&t, is_in_force);
    if (records->n == 0) avoid_chosen(&t, is_in_force ? choose_broker(&t) : NULL);

    bool goes_on = has_suspects || records->n > 0 || image_has_slow_marks(c->image);
    all->ticked_ms = x->mono_ms;
    all->due_ms = goes_on ? x->mono_ms + TICK_MS : INT64_MAX;
}
