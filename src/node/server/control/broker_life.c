/* One call to the controller is under way at a time. Whatever the answer is, and also if there is none, it
 * determines the time of the next call (`say_in`). */
#include "node/server/control/broker_life.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "api/broker_heartbeat.h"
#include "api/broker_registration.h"
#include "base/arena.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/process/process.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/random.h"
#include "kafka/config/config.h"
#include "kafka/features/version.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/cluster/log/node.h"
#include "node/server/control/control.h"
#include "node/server/control/node_dirs.h"
#include "node/server/control/registration.h"
#include "node/server/control/roll_call.h"
#include "node/server/control/to_controller.h"
#include "node/server/node.h"
#include "node/storage/directory/logdir.h"

enum {
    MEMORY = 4 << 20,
    SOON_MS = 10,       /* while it starts: there may be nothing to recover */
    DUPLICATE_MS = 250, /* the former incarnation is about to be fenced */
    LEAVE_MOST_MS = 300000,
    LEAVE_STEP_MS = 100, /* at most, between two questions whether it may stop */
    LEAVE_STEPS = 100
};

enum broker_state { STARTING, RECOVERY, RUNNING, LEAVING, OVER };

struct broker_life {
    struct node *node;
    enum broker_state state;
    struct uuid incarnation;
    struct controller_call call;
    bool under_way, at_once; /* a call; there is more to say when it is answered */
    bool registered, ready;
    bool at_start;        /* node_start takes the steps itself */
    bool asked_here, own; /* by the controller of this process, which has led ever since */
    struct broker_registration_request registration;
    struct broker_heartbeat_request heartbeat;
    struct arena arena; /* memory for the registration */
    struct uuid *offline, *cordoned;
    int32_t offline_n;
    int64_t offline_since; /* an offline directory that no controller knows of; 0: none */
    int64_t began_ms, registered_ms, leaving_ms, answered_ms;
    int64_t refused_ms; /* since when every registration has been refused; 0: the last was not */
    int timeouts;       /* how many registrations in a row have timed out */
    int leaving_steps;
    struct timer timer;
    struct mail leave, check;
    atomic_bool check_posted, asked_to_leave;
    int16_t refused; /* the last registration */
    struct mutex lock;
    struct cond ended;
    bool over; /* with the lock */
};

static int64_t setting(const struct broker_life *l, enum cfg_id key) {
    return config_int(l->node->config, key);
}
static struct loop *loop_of(const struct broker_life *l) { return l->node->control->loop; }

/* ---- when ---- */

static void send_to_controller(struct broker_life *l);

static void send_in(struct broker_life *l, int64_t ms) {
    if (l->at_once) ms = 0;
    l->at_once = false;
    loop_timer_set(loop_of(l), &l->timer, clock_mono_ms() + ms);
}

/* There is something to say that should not wait. */
static void say_now(struct broker_life *l) {
    l->at_once = l->under_way;
    if (!l->under_way) send_in(l, 0);
}

static void send_at_interval(struct broker_life *l) {
    if (!l->own || l->at_once) send_in(l, setting(l, CFG_BROKER_HEARTBEAT_INTERVAL_MS));
}

/* At that time at the latest. */
static void say_within(struct broker_life *l, int64_t ms) {
    bool sooner = heap_has(&l->timer.node) && l->timer.node.key <= clock_mono_ms() + ms;
    if (l->under_way)
        l->at_once = true;
    else if (!sooner)
        send_in(l, ms);
}

/* A failure is never followed at once. */
static void say_again(struct broker_life *l, int64_t ms) {
    l->at_once = false;
    send_in(l, ms);
}

static void on_due(struct timer *t) { send_to_controller(container_of(t, struct broker_life, timer)); }

/* ---- the end ---- */

static void end(struct broker_life *l) {
    l->state = OVER;
    loop_timer_cancel(loop_of(l), &l->timer);
    mutex_lock(&l->lock);
    l->over = true;
    cond_signal(&l->ended);
    mutex_unlock(&l->lock);
}

/* Without the quorum no controller will ever allow the broker to stop. */
static void on_quorum(struct node *n, bool gone) {
    struct broker_life *l = n->control->life;
    if (!gone || l->state != LEAVING || n->control->active) return;
    LOG_WARN("control", "broker %d stops without a controlled shutdown: the quorum has lost its majority",
             n->id);
    end(l);
}

/* Without an answer for a session's time the broker is fenced anyway, or there is no controller left. */
static bool gives_up(const struct broker_life *l) {
    int64_t now = clock_mono_ms(), heard = l->answered_ms > l->leaving_ms ? l->answered_ms : l->leaving_ms;
    return now > heard + setting(l, CFG_BROKER_SESSION_TIMEOUT_MS) || now > l->leaving_ms + LEAVE_MOST_MS;
}

/* ---- registration ---- */

/* The former epoch, if all directories agree on it; -1: something may be lost, and the controller must know.
 * While this process runs it is its own epoch. If the broker was killed while it noted a new epoch, the other
 * directories have that one already, and the first one has the note that it was requested (registered): the
 * broker asks again. */
static int64_t previous_epoch(const struct node *n) {
    if (n->broker_epoch >= 0) return n->broker_epoch;
    if (!n->dirs->logdirs_n) return -1;
    int64_t first = logdir_clean_epoch(n->dirs->logdirs[0]);
    struct uuid asking = logdir_asking(n->dirs->logdirs[0]);
    for (int i = 1; i < n->dirs->logdirs_n; i++) {
        int64_t epoch = logdir_clean_epoch(n->dirs->logdirs[i]);
        if (epoch < first || (epoch > first && uuid_is_zero(&asking))) return -1;
    }
    return first;
}

/* A broker that was killed before its registration was answered registers again as the same incarnation, and
 * gets the epoch that it has. As another incarnation it would count as stopped uncleanly, though it
 * has done nothing in the meantime. */
static struct uuid incarnation(const struct node *n) {
    struct random random;
    random_seed(&random, n->seed + 1); /* another than that which made the cluster's id */
    struct uuid own = uuid_random(&random);
    if (previous_epoch(n) < 0 || n->control->alone) return own;
    struct uuid before = logdir_asking(n->dirs->logdirs[0]);
    if (!uuid_is_zero(&before)) return before;
    logdir_set_asking(n->dirs->logdirs[0], &own);
    return own;
}

static void fill_registration(struct broker_life *l) {
    struct node *n = l->node;
    struct broker_registration_request *in = &l->registration;
    struct feature_range own[NODE_FEATURES_MAX];
    arena_reset(&l->arena);
    broker_registration_request_init(in);
    in->broker_id = n->id;
    in->cluster_id = kstr_of(n->cluster_id);
    in->incarnation_id = l->incarnation;
    in->rack = kstr_of(config_node(n->config)->rack);
    in->previous_broker_epoch = previous_epoch(n);
    in->log_dirs = arena_calloc(&l->arena, (size_t)n->dirs->logdirs_n, sizeof *in->log_dirs);
    for (int i = 0; i < n->dirs->logdirs_n; i++) /* one that could not be read has no id */
        if (!logdir_is_offline(n->dirs->logdirs[i]) || !uuid_is_zero(&n->dirs->directory_ids[i]))
            in->log_dirs[in->log_dirs_n++] = n->dirs->directory_ids[i];
    in->listeners = arena_calloc(&l->arena, (size_t)n->endpoints_n, sizeof *in->listeners);
    for (int i = 0; i < n->endpoints_n; i++) {
        const struct node_endpoint *e = &n->endpoints[i];
        if (e->controller) continue;
        in->listeners[in->listeners_n++] =
            (struct broker_registration_request_listener){.name = kstr_of(e->listener),
                                                          .host = kstr_of(e->host),
                                                          .port = (uint16_t)e->port,
                                                          .security_protocol = e->protocol};
    }
    in->features_n = node_features(n, own);
    in->features = arena_calloc(&l->arena, (size_t)in->features_n, sizeof *in->features);
    for (int32_t i = 0; i < in->features_n; i++)
        in->features[i] =
            (struct broker_registration_request_feature){kstr_of(own[i].name), own[i].min, own[i].max};
}

static void registered(struct broker_life *l, int64_t epoch) {
    struct node *n = l->node;
    n->broker_epoch = epoch;
    l->registered = true;
    l->registered_ms = clock_mono_ms();
    l->own = l->asked_here;
    for (int i = n->dirs->logdirs_n; i--;) /* the first is the last: previous_epoch */
        logdir_set_broker_epoch(n->dirs->logdirs[i], epoch);
    if (!l->own) LOG_INFO("control", "broker %d is registered with epoch %lld", n->id, (long long)epoch);
    if (!l->at_start || l->ready) send_in(l, 0);
}

/* Since when nothing suggests that a registration will succeed. Controllers that are overloaded, or are
 * electing a leader, answer fetches, and are worth waiting for. */
static int64_t hopeless_since(const struct broker_life *l, int err) {
    int64_t heard_ms = l->node->control->quorum_heard_ms;
    if (!err) return l->refused_ms;
    return heard_ms > l->began_ms ? heard_ms : l->began_ms;
}

static void not_registered(struct broker_life *l, int err, int16_t error) {
    bool duplicate = !err && error == KERR_DUPLICATE_BROKER_REGISTRATION;
    int64_t most = setting(l, CFG_INITIAL_BROKER_REGISTRATION_TIMEOUT_MS);
    l->refused = error;
    if (err)
        l->refused_ms = 0;
    else if (!l->refused_ms)
        l->refused_ms = clock_mono_ms();

    LOG_LIMITED(LOG_WARN, "control", "broker %d is not registered yet: %s", l->node->id,
                err ? "no active controller has answered" : kerr_message(error));
    if (l->node->broker_epoch < 0 && clock_mono_ms() > hopeless_since(l, err) + most) {
        LOG_AT(LOG_FATAL, "control", "broker %d could not register for %lld ms: %s", l->node->id,
               (long long)most, err ? "no active controller has answered" : kerr_message(error));
        process_exit(1);
    }
    say_again(l, duplicate ? DUPLICATE_MS : setting(l, CFG_BROKER_HEARTBEAT_INTERVAL_MS));
}

static void registration_answered(struct controller_call *call, int err, const void *response) {
    struct broker_life *l = container_of(call, struct broker_life, call);
    const struct broker_registration_response *p = response;
    l->under_way = false;
    if (err == OE_CLOSED || l->state == OVER) return;
    if (!err) l->answered_ms = clock_mono_ms();
    l->timeouts = err == OE_TIMEOUT ? l->timeouts + 1 : 0;

    if (l->state == LEAVING && (err || p->error_code) && gives_up(l))
        end(l);
    else if (err || p->error_code)
        not_registered(l, err, err ? 0 : p->error_code);
    else
        registered(l, p->broker_epoch);
}

/* ---- heartbeats ---- */

/* Collects what the controller must know of the directories. */
static void look_at_directories(struct broker_life *l) {
    struct node *n = l->node;
    struct broker_heartbeat_request *in = &l->heartbeat;
    int32_t offline = 0, cordoned = 0;
    for (int i = 0; i < n->dirs->logdirs_n; i++) {
        if (logdir_is_offline(n->dirs->logdirs[i]))
            l->offline[offline++] = n->dirs->directory_ids[i];
        else if (log_dir_is_cordoned(n, n->dirs->logdirs[i]))
            l->cordoned[cordoned++] = n->dirs->directory_ids[i];
    }
    if (offline > l->offline_n && !l->offline_since) l->offline_since = clock_mono_ms();
    l->offline_n = offline;
    in->offline_log_dirs = l->offline;
    in->offline_log_dirs_n = offline;
    if (!l->ready || n->image->metadata_version < MV_4_3_IV0) return; /* the configuration may be behind */
    in->cordoned_log_dirs = l->cordoned;
    in->cordoned_log_dirs_n = cordoned;
}

static void fill_heartbeat(struct broker_life *l) {
    broker_heartbeat_request_init(&l->heartbeat);
    l->heartbeat.broker_id = l->node->id;
    l->heartbeat.broker_epoch = l->node->broker_epoch;
    /* A log that the leader has not confirmed may be long only because it is from another history. */
    bool is_confirmed = raft_is_current(kraft_core(l->node->control->kraft));
    l->heartbeat.current_metadata_offset = is_confirmed ? l->node->image->offset : -1;
    l->heartbeat.want_fence = !l->ready;
    l->heartbeat.want_shut_down = l->state == LEAVING;
    look_at_directories(l);
}

/* If a directory has failed and no controller can be notified, others still believe that this node has what
 * lay in it. */
static void check_directories(const struct broker_life *l) {
    int64_t most = setting(l, CFG_LOG_DIR_FAILURE_TIMEOUT_MS);
    if (!l->offline_since || clock_mono_ms() <= l->offline_since + most) return;
    LOG_AT(LOG_FATAL, "control", "for %lld ms no controller has acknowledged that a log directory is offline",
           (long long)most);
    process_exit(1);
}

/* Has this id been registered again? Then there is, or was, another process with it: a request of the former
 * process has arrived late and taken this one's place. A broker that was unregistered stays so until
 * it is restarted, as in the reference. */
static bool is_replaced(const struct broker_life *l) {
    const struct broker *b = image_broker(l->node->image, l->node->id);
    return b && b->epoch > l->node->broker_epoch;
}

static void not_heard(struct broker_life *l, int err, int16_t error) {
    LOG_LIMITED(LOG_WARN, "control", "a heartbeat of broker %d failed: %s", l->node->id,
                err ? oerr_text(err) : kerr_name(error));
    check_directories(l);
    bool forgotten = error == KERR_STALE_BROKER_EPOCH || error == KERR_BROKER_ID_NOT_REGISTERED;
    if (l->state == LEAVING && (forgotten || gives_up(l))) {
        end(l);
        return;
    }
    if (l->state == LEAVING) roll_call(l->node, on_quorum);
    if (error == KERR_STALE_BROKER_EPOCH && is_replaced(l)) l->registered = false;
    say_again(l, setting(l, CFG_BROKER_HEARTBEAT_INTERVAL_MS) / (forgotten ? 1 : 4));
}

/* It leads nothing more when the second answer comes, at best. */
static void wait_to_leave(struct broker_life *l) {
    if (gives_up(l)) {
        LOG_WARN("control", "broker %d stops although the controller has not moved all its partitions",
                 l->node->id);
        end(l);
        return;
    }
    int64_t ms = l->leaving_steps++ * SOON_MS;
    send_in(l, ms < LEAVE_STEP_MS ? ms : LEAVE_STEP_MS);
}

/* What must happen before it runs takes moments, or long: a tenth of the time that it has taken. */
static int64_t soon_ms(const struct broker_life *l) {
    int64_t ms = (clock_mono_ms() - l->registered_ms) / 10,
            most = setting(l, CFG_BROKER_HEARTBEAT_INTERVAL_MS);
    return ms < SOON_MS ? SOON_MS : ms < most ? ms : most;
}

static void apply_heartbeat_response(struct broker_life *l, const struct broker_heartbeat_response *p) {
    l->offline_since = 0;
    if (l->state == STARTING && p->is_caught_up) {
        l->state = RECOVERY;
        if (!l->ready) l->node->hooks->broker_caught_up(l->node);
    }
    if (l->state == RECOVERY && l->ready && !p->is_fenced) {
        l->state = RUNNING;
        l->node->hooks->broker_unfenced(l->node);
    }
    if (l->state == LEAVING && p->should_shut_down)
        end(l);
    else if (l->state == LEAVING)
        wait_to_leave(l);
    else if (l->state == RUNNING)
        send_at_interval(l);
    else
        send_in(l, soon_ms(l));
}

static void heartbeat_answered(struct controller_call *call, int err, const void *response) {
    struct broker_life *l = container_of(call, struct broker_life, call);
    const struct broker_heartbeat_response *p = response;
    l->under_way = false;
    if (err == OE_CLOSED || l->state == OVER) return;
    if (!err) l->answered_ms = clock_mono_ms();
    if (err || p->error_code)
        not_heard(l, err, err ? 0 : p->error_code);
    else
        apply_heartbeat_response(l, p);
}

/* ---- saying it ---- */

/* A registration that is given up is carried out all the same, and its repetition is one more record for a
 * controller that is slow already. So each attempt waits longer, up to the time of a session. */
static int64_t call_timeout_ms(const struct broker_life *l) {
    int64_t interval = setting(l, CFG_BROKER_HEARTBEAT_INTERVAL_MS), ms = interval * (l->timeouts + 1);
    int64_t session = setting(l, CFG_BROKER_SESSION_TIMEOUT_MS),
            most = session > interval ? session : interval;
    return ms < most ? ms : most;
}

static void send_to_controller(struct broker_life *l) {
    if (l->under_way) {
        l->at_once = true;
        return;
    }
    l->under_way = true;
    l->asked_here = l->node->control->active;
    l->call = (struct controller_call){.deadline_ms = clock_mono_ms() + call_timeout_ms(l)};
    if (l->registered) {
        fill_heartbeat(l);
        l->call.key = API_BROKER_HEARTBEAT;
        l->call.request = &l->heartbeat;
        l->call.done = heartbeat_answered;
    } else {
        fill_registration(l);
        l->call.key = API_BROKER_REGISTRATION;
        l->call.request = &l->registration;
        l->call.done = registration_answered;
    }
    to_controller_ask(l->node->control->to, &l->call);
}

int broker_life_begin(struct broker_life *l, char **why) {
    l->began_ms = clock_mono_ms();
    l->at_start = l->node->control->active;
    send_to_controller(l);
    if (!l->node->control->active || l->registered) return 0;
    *why = xasprintf("the controller refused this broker: %s", kerr_name(l->refused));
    return OE_INVALID;
}

void broker_life_ready(struct broker_life *l) {
    l->ready = true;
    if (l->own)
        send_to_controller(l);
    else
        say_now(l);
}

/* ---- what happens around it ---- */

/* A broker in controlled shutdown waits until all others know of its partitions' new leaders. */
static bool somebody_waits(const struct broker_life *l, const struct image *image) {
    bool waits = false;
    for (int32_t i = 0; i < image_brokers_n(image) && !waits; i++) {
        const struct broker *b = image_broker_at(image, i);
        waits = b->in_controlled_shutdown && !b->fenced && b->id != l->node->id;
    }
    return waits;
}

void broker_life_published(struct broker_life *l, const struct image *image) {
    int64_t epoch = l->node->broker_epoch;
    const struct broker *b = image_broker(image, l->node->id);
    if (!l->registered || l->state == OVER || image->offset < epoch) return;
    if (!b || b->epoch != epoch) return;
    /* it registered when the metadata did not record them */
    if (!b->dirs_n && image->metadata_version >= MV_3_7_IV2) {
        l->registered = false;
        say_now(l);
    } else if (b->fenced && l->state == RUNNING)
        say_now(l);
    else if (l->state == RUNNING && !l->own && somebody_waits(l, image))
        say_within(l, SOON_MS);
}

void broker_life_moved(struct broker_life *l) {
    if (l->state == OVER || !l->began_ms) return;
    l->asked_here = l->own = false;
    say_now(l);
}

static void on_check(struct mail *m) {
    struct broker_life *l = container_of(m, struct broker_life, check);
    atomic_store(&l->check_posted, false);
    l->node->hooks->directories_changed(l->node);
    if (l->registered && l->state != OVER) say_now(l);
}

void broker_life_directories(struct broker_life *l) {
    if (!atomic_exchange(&l->check_posted, true)) loop_post(loop_of(l), &l->check);
}

/* ---- leaving ---- */

static bool may_leave_at_once(const struct broker_life *l) {
    return l->state != RUNNING || !config_bool(l->node->config, CFG_CONTROLLED_SHUTDOWN_ENABLE);
}

static void begin_to_leave(struct broker_life *l) {
    if (may_leave_at_once(l)) {
        end(l);
        return;
    }
    LOG_INFO("control", "broker %d is stopping: other brokers take over its partitions", l->node->id);
    l->state = LEAVING;
    l->leaving_ms = clock_mono_ms();
    if (!l->node->control->active) roll_call(l->node, on_quorum);
    say_now(l);
}

static void on_leave(struct mail *m) { begin_to_leave(container_of(m, struct broker_life, leave)); }

void broker_life_leave(struct broker_life *l) {
    l->asked_to_leave = true;
    loop_post(loop_of(l), &l->leave);
    mutex_lock(&l->lock);
    while (!l->over) cond_wait(&l->ended, &l->lock);
    mutex_unlock(&l->lock);
}

bool broker_life_is_leaving(const struct broker_life *l) { return l->asked_to_leave; }

bool broker_life_is_alone(const struct broker_life *l) {
    const struct image *i = l->node->image;
    bool others = false;
    for (int32_t k = 0; k < image_brokers_n(i); k++)
        others |= image_broker_at(i, k)->id != l->node->id && !image_broker_at(i, k)->fenced;
    return l->own && !others;
}

void broker_life_leave_alone(struct broker_life *l) {
    if (l->state == RUNNING) l->state = LEAVING;
    l->leaving_ms = clock_mono_ms();
    for (int i = 0; l->state == LEAVING && i < LEAVE_STEPS; i++) {
        send_to_controller(l);
        kraft_flush(l->node->control->kraft);
    }
}

/* ---- life ---- */

struct broker_life *broker_life_create(struct node *n) {
    struct broker_life *l = xcalloc(1, sizeof *l);
    l->node = n;
    l->incarnation = incarnation(n);
    l->offline = xcalloc((size_t)n->dirs->logdirs_n + 1, sizeof *l->offline);
    l->cordoned = xcalloc((size_t)n->dirs->logdirs_n + 1, sizeof *l->cordoned);
    l->timer.on_due = on_due;
    l->leave.deliver = on_leave;
    l->check.deliver = on_check;
    arena_init(&l->arena, MEMORY);
    mutex_init(&l->lock);
    cond_init(&l->ended);
    return l;
}

void broker_life_destroy(struct broker_life *l) {
    if (!l) return;
    ASSERT(!l->under_way);
    loop_timer_cancel(loop_of(l), &l->timer);
    arena_free(&l->arena);
    cond_destroy(&l->ended);
    mutex_destroy(&l->lock);
    free(l->offline);
    free(l->cordoned);
    free(l);
}
