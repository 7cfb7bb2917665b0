/* See delay_reporter.h. Once a second a round takes the meters, and delays.h judges them. A report is sent
 * only while records are replicated or a broker is marked. A broker without peers has no rounds. */
#include "node/server/partitions/delay_reporter.h"

#include <stdlib.h>

#include "api/report_delays.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/metrics/wait_meter.h"
#include "base/search.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/ranking.h"
#include "node/replica/replicas.h"
#include "node/replica/slow_followers.h"
#include "node/server/control/control.h"
#include "node/server/control/node_dirs.h"
#include "node/server/control/to_controller.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/partitions/delays.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir_watch.h"

enum {
    ROUND_MS = 1000,
    CALL_MS = 3000,
    NOTICE_KEPT_MS = 6000, /* from the notice of a handover until the mark has surely arrived */
    PULSE_MS = 70,         /* not in step with the 100 ms in which Linux throttles a container */
};

/* A timer on a network loop. It is late by as much as a request would be that arrives at that moment. */
struct pulse {
    struct loop *loop;
    struct mail start;
    struct timer timer;
    int64_t due_ms;           /* that loop's thread */
    _Atomic int64_t until_ms; /* it stops then, so that an idle node sleeps */
    _Atomic bool runs;
    struct wait_meter lateness;
};

struct delay_reporter {
    struct node *node;
    struct timer timer;
    int64_t measured_ms;      /* when the last round ran; 0: there are no rounds now */
    int64_t traffic, fetched; /* bytes, as the counters stood then */
    int64_t fetched_ms;       /* when `fetched` had last grown; 0: never */

    struct pulse pulse;
    struct delay writes, syncs, process;
    VEC(struct follower_delay) followers; /* all other brokers, in their order */
    struct load_history load;
    bool has_had_answer;

    bool is_exempt;     /* by its setting */
    bool has_marks;     /* that it heeds */
    bool is_suspected;  /* by the last answer */
    int64_t noticed_ms; /* when an answer last announced a handover; 0: never */
    int32_t deaf_epoch; /* the quorum's epoch in which the controller does not know the request; -1: none */

    struct controller_call call;
    struct report_delays_request request;
    VEC(struct report_delays_request_delay) delays;
    int32_t asked_epoch;
    bool under_way;
};

/* ---- the pulse; its network loop ---- */

static void set_pulse(struct pulse *p) {
    p->due_ms = clock_mono_ms() + PULSE_MS;
    loop_timer_set(p->loop, &p->timer, p->due_ms);
}

static void on_pulse_start(struct mail *m) { set_pulse(container_of(m, struct pulse, start)); }

static void on_pulse(struct timer *t) {
    struct pulse *p = container_of(t, struct pulse, timer);
    int64_t now_ms = clock_mono_ms();
    wait_meter_note(&p->lateness, now_ms - p->due_ms, now_ms);

    if (now_ms < p->until_ms)
        set_pulse(p);
    else
        p->runs = false;
}

static void keep_pulse(struct pulse *p, int64_t now_ms) { /* control thread */
    p->until_ms = now_ms + 2 * ROUND_MS;
    if (!atomic_exchange(&p->runs, true)) loop_post(p->loop, &p->start);
}

/* ---- marks ---- */

/* A controller that does not know marks would never remove one. */
static bool is_in_force(const struct delay_reporter *r, const struct image *image) {
    return r->deaf_epoch != kraft_epoch(r->node->control->kraft) && image_brokers_report_delays(image);
}

static bool reads_as_exempt(struct node *n) {
    bool avoids = true;
    struct strbuf unshown;
    struct config *config = node_config(n);
    strbuf_init(&unshown, 0);
    config_own_bool(config, AVOID_SLOW_KEY, &avoids, &unshown); /* it was checked when it was set */
    strbuf_free(&unshown);
    config_unref(config);
    return !avoids;
}

static void pass_marks_on(struct delay_reporter *r, const struct image *image) {
    struct replicas *replicas = r->node->partitions->replicas;
    bool had_marks = r->has_marks;
    bool hands_over = r->noticed_ms && clock_mono_ms() - r->noticed_ms < NOTICE_KEPT_MS;
    r->is_exempt = reads_as_exempt(r->node);
    r->has_marks = !r->is_exempt && image_has_slow_marks(image) && is_in_force(r, image);

    for (int32_t i = 0; (had_marks || r->has_marks) && i < image_brokers_n(image); i++) {
        int32_t id = image_broker_at(image, i)->id;
        enum slow_state state = r->has_marks ? image_slow_mark(image, id).state : SLOW_NOT;
        slow_followers_set_state(replicas, id, state);
        hands_over |= id == r->node->id && state != SLOW_NOT;
    }
    slow_followers_set_handover(replicas, hands_over);
}

/* ---- measuring ---- */

/* Brings the list in line with the registered brokers, and keeps what is known of them. */
static void list_followers(struct delay_reporter *r, const struct image *image) {
    int kept = 0;
    vec_each (f, &r->followers) {
        if (image_broker(image, f->broker))
            r->followers.at[kept++] = *f;
        else
            slow_followers_set_state(r->node->partitions->replicas, f->broker, SLOW_NOT);
    }
    r->followers.n = kept;

    for (int32_t i = 0; i < image_brokers_n(image); i++) {
        int32_t id = image_broker_at(image, i)->id;
        int32_t at = lower_bound(k, r->followers.n, r->followers.at[k].broker < id);
        if (id != r->node->id && (at == r->followers.n || r->followers.at[at].broker != id))
            vec_insert(&r->followers, at, (struct follower_delay){.broker = id, .delay = DELAY_UNKNOWN});
    }
}

static void measure_followers(struct delay_reporter *r, int64_t now_ms) {
    const struct image *image = r->node->image;
    bool is_marked = r->has_marks && image_slow_mark(image, r->node->id).state != SLOW_NOT;
    list_followers(r, image);

    vec_each (f, &r->followers) {
        struct slow_mark mark = r->has_marks ? image_slow_mark(image, f->broker) : (struct slow_mark){0};
        double measured_ms = slow_followers_take_delay(r->node->partitions->replicas, f->broker);
        f->is_marked = mark.state != SLOW_NOT;

        /* A new leader may never have seen it quick, and for these causes the broker cannot measure
         * itself. */
        if (f->is_marked && f->delay.usual_ms < 0 && mark.evidence.cause >= SLOW_FOLLOWING)
            f->delay.usual_ms = mark.evidence.usual_ms;
        delay_update(&f->delay, measured_ms, !f->is_marked && !is_marked, now_ms);
    }
}

static void measure_own_waits(struct delay_reporter *r, int64_t now_ms) {
    struct node *n = r->node;
    bool is_marked = r->has_marks && image_slow_mark(n->image, n->id).state != SLOW_NOT;

    double slowest_ms = -1;
    for (int i = 0; i < n->dirs->logdirs_n; i++) {
        double ms = logdir_take_write_delay(n->dirs->logdirs[i]);
        if (ms > slowest_ms) slowest_ms = ms;
    }
    delay_update(&r->writes, slowest_ms, false, now_ms);
    delay_update(&r->syncs, slow_followers_take_sync_delay(n->partitions->replicas), !is_marked, now_ms);
    delay_update(&r->process, wait_meter_take(&r->pulse.lateness), false, now_ms);
}

/* Bytes since the last call. */
static int64_t take_traffic(struct delay_reporter *r) {
    const struct network *network = r->node->network;
    int64_t fetched = replicas_view(r->node->partitions->replicas).bytes_fetched, traffic = fetched;
    for (int i = 0; i < network->nets_n; i++) traffic += counter_get(&network->nets[i]->traffic);

    int64_t bytes = traffic - r->traffic;
    if (fetched != r->fetched) r->fetched_ms = clock_mono_ms();
    r->traffic = traffic;
    r->fetched = fetched;
    return bytes;
}

/* ---- reporting ---- */

static void add_delay(struct delay_reporter *r, int32_t broker, struct slow_evidence e) {
    if (e.cause)
        vec_push(&r->delays,
                 (struct report_delays_request_delay){broker, (int8_t)e.cause, e.delay_ms, e.usual_ms});
}

static void list_delays(struct delay_reporter *r, bool is_busy) {
    struct slow_evidence as_leader = delays_judge_followers(r->followers.at, r->followers.n);
    struct slow_evidence own = delay_judge(&r->writes, SLOW_WRITES);
    if (!own.cause) own = delay_judge(&r->syncs, SLOW_SYNCS);
    if (!own.cause) own = delay_judge(&r->process, SLOW_PROCESS);
    if (!own.cause) own = as_leader;
    add_delay(r, r->node->id, own);

    /* A leader that is slow or overloaded itself is a poor witness. */
    vec_each (f, &r->followers)
        if (f->is_marked || (!own.cause && !is_busy)) add_delay(r, f->broker, f->verdict);
}

static void on_answered(struct controller_call *call, int err, const void *response) {
    struct delay_reporter *r = container_of(call, struct delay_reporter, call);
    const struct report_delays_response *answer = response;
    r->under_way = false;
    if (err == OE_UNSUPPORTED) r->deaf_epoch = r->asked_epoch;
    if (err || answer->error_code) return; /* the next round has newer figures anyway */

    /* One that starts with a bad disk would never show what it can carry, and so always count as busy. */
    if (!r->has_had_answer && (double)answer->carried > r->load.carried)
        r->load.carried = (double)answer->carried;
    r->has_had_answer = true;

    r->is_suspected = answer->is_suspected;
    if (!answer->hands_over) return;
    r->noticed_ms = clock_mono_ms();
    slow_followers_set_handover(r->node->partitions->replicas, true);
}

static void send_report(struct delay_reporter *r, bool is_busy, int64_t now_ms) {
    r->delays.n = 0;
    if (!r->is_exempt) list_delays(r, is_busy);

    r->request = (struct report_delays_request){.broker_id = r->node->id,
                                                .broker_epoch = r->node->broker_epoch,
                                                .is_exempt = r->is_exempt,
                                                .is_busy = is_busy,
                                                .carried = (int64_t)r->load.carried,
                                                .delays = r->delays.at,
                                                .delays_n = r->delays.n};
    r->call = (struct controller_call){.key = API_REPORT_DELAYS,
                                       .request = &r->request,
                                       .deadline_ms = now_ms + CALL_MS,
                                       .done = on_answered};
    r->asked_epoch = kraft_epoch(r->node->control->kraft);
    r->under_way = true;
    to_controller_ask(r->node->control->to, &r->call);
}

/* ---- rounds ---- */

static bool is_replicating(struct delay_reporter *r, int64_t now_ms) {
    vec_each (f, &r->followers)
        if (f->delay.now_ms >= 0) return true;
    return r->fetched_ms && now_ms - r->fetched_ms < 3 * ROUND_MS;
}

static void run_round(struct timer *timer) {
    struct delay_reporter *r = container_of(timer, struct delay_reporter, timer);
    struct node *n = r->node;
    int64_t now_ms = clock_mono_ms(), elapsed_ms = now_ms - r->measured_ms;
    ASSERT(r->measured_ms && elapsed_ms > 0);
    r->measured_ms = image_brokers_n(n->image) > 1 ? now_ms : 0;
    if (r->measured_ms) loop_timer_set(n->control->loop, &r->timer, now_ms + ROUND_MS);

    bool had_marks = r->has_marks;
    pass_marks_on(r, n->image);
    if (had_marks || r->has_marks) slow_followers_update_isrs(n->partitions->replicas);

    double rate = (double)take_traffic(r) * 1000 / (double)elapsed_ms;
    bool is_busy = load_update(&r->load, rate, r->is_suspected);
    measure_followers(r, now_ms);
    measure_own_waits(r, now_ms);

    bool has_news = is_replicating(r, now_ms) || image_has_slow_marks(n->image);
    if (!has_news || !is_in_force(r, n->image)) {
        r->is_suspected = false;
        return;
    }
    keep_pulse(&r->pulse, now_ms);
    if (!r->under_way) send_report(r, is_busy, now_ms);
}

static void begin_rounds(struct delay_reporter *r, const struct image *image) {
    if (r->measured_ms || image_brokers_n(image) < 2) return;

    /* What has piled up on a single broker is not of this round. */
    take_traffic(r);
    for (int i = 0; i < r->node->dirs->logdirs_n; i++) logdir_take_write_delay(r->node->dirs->logdirs[i]);

    r->measured_ms = clock_mono_ms();
    loop_timer_set(r->node->control->loop, &r->timer, r->measured_ms + ROUND_MS);
}

void delay_reporter_apply(struct delay_reporter *r, const struct image_delta *delta) {
    if (!delta->brokers_changed && !delta->configs_n) return;

    bool had_marks = r->has_marks;
    begin_rounds(r, delta->after);
    pass_marks_on(r, delta->after);
    if (had_marks != r->has_marks) slow_followers_update_isrs(r->node->partitions->replicas);
}

/* ---- life ---- */

struct delay_reporter *delay_reporter_create(struct node *n) {
    struct delay_reporter *r = xcalloc(1, sizeof *r);
    r->node = n;
    r->timer.on_due = run_round;
    r->deaf_epoch = -1;
    r->pulse.loop = n->network->nets[0]->loop;
    r->pulse.start.deliver = on_pulse_start;
    r->pulse.timer.on_due = on_pulse;

    /* No sound machine makes a buffered write or a thread wait, so these two need no history. The
     * controller compares them with those of the other brokers. */
    r->writes = r->process = (struct delay){.now_ms = -1, .usual_ms = 0};
    r->syncs = DELAY_UNKNOWN;

    begin_rounds(r, n->image);
    pass_marks_on(r, n->image);
    return r;
}

void delay_reporter_destroy(struct delay_reporter *r) {
    if (!r) return;
    ASSERT(!r->under_way);
    vec_free(&r->followers);
    vec_free(&r->delays);
    free(r);
}
