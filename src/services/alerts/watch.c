/* Each thread blocks on something else, so that none of them delays the others:
 *
 *   probe     the nodes, once an interval
 *   survey    partitions, disks and groups, every 15 intervals, and sooner after a node has come or gone
 *   keeper    the topic: reads it, updates the ledgers, writes leases and notes
 *   courier   one for each receiver
 *
 * One lock guards all state. A thread holds it except while it waits or talks to somebody. */
#include "services/alerts/watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "services/alerts/options.h"
#include "services/alerts/prober.h"
#include "services/alerts/survey.h"

enum {
    /* in intervals */
    SURVEY = 15,
    SURVEY_SOON = 3,
    REPEAT = 30,
    RETRY_MOST = 15,
    DENIED = 150,
    /* A web process goes on alone when the topic has failed for topic.timeout.ms. It does so sooner if there
     * is no controller that could give it a new leader. */
    HEADLESS_MS = 4000,
    BUSY_MS = 500,    /* the keeper's pause while a lease is wanted, */
    FAILING_MS = 100, /* and for the first seconds in which the topic fails */
    CATCH_UP_MS = 5000,
    MISSING_READS = 3, /* one broker may not have heard of the topic yet */
    RESTING_FAILURES = 3,

    RESPONSE_MAX = 256 << 20,
    MEMORY_MAX = 512 << 20,
    WRITE_RECORDS = 1024,
    WRITE_BYTES = 512 << 10,
    WHY_MAX = 1000,
    THREADS = 3 + RECEIVERS_MAX,
};

struct courier {
    struct watch *watch;
    const struct receiver *receiver;
    struct ledger ledger;
    int failures; /* in a row */
    char *failure;
    int64_t retry_ms, repeat_ms;
};

/* A thread's client. It is replaced when other brokers answer, so it never waits long for one that hangs. */
struct asker {
    struct admin admin; /* first */
    char *addresses;
    char failure[WHY_MAX];
};

struct watch {
    struct alerts_options options;
    struct thread threads[THREADS];
    int threads_n;
    atomic_bool closing;
    struct mutex lock;
    struct cond probe_due, survey_due, keeper_due, delivery_due, caught_up;

    struct judge judge;
    struct book book;
    struct courier couriers[RECEIVERS_MAX];
    int couriers_n;

    /* from the probe */
    bool has_probe;
    char *addresses, *cluster;
    struct seen_node *nodes; /* only their ids and replies */
    int nodes_n;
    int unsettled;       /* surveys that come soon, because the nodes have changed */
    int64_t headless_ms; /* since when no controller answers; INT64_MAX: one does */

    /* from the survey */
    char *survey_failure;
    const char *survey_notice;

    /* from the keeper */
    bool has_work, has_topic, alone;
    uint32_t rounds_begun, rounds_ended;
    int64_t failing_ms; /* since when the topic fails; INT64_MAX: it works */
    char *trouble;
};

static struct moment moment_now(void) { return (struct moment){clock_mono_ms(), clock_wall_ms()}; }

static int64_t sooner(int64_t a, int64_t b) { return a < b ? a : b; }

/* Returns whether the text has changed. text may be NULL. */
static bool set_text(char **to, const char *text) {
    if (*to && text ? !strcmp(*to, text) : *to == text) return false;
    free(*to);
    *to = text ? xstrdup(text) : NULL;
    return true;
}

/* false: it is time, or the web process closes. */
static bool wait_until(struct watch *w, struct cond *c, int64_t mono_ms) {
    if (w->closing || clock_mono_ms() >= mono_ms) return false;
    if (mono_ms == INT64_MAX)
        cond_wait(c, &w->lock);
    else
        cond_wait_until(c, &w->lock, mono_ms * 1000000);
    return !w->closing;
}

static void wake_keeper(struct watch *w) {
    w->has_work = true;
    cond_signal(&w->keeper_due);
}

static void on_change(void *ctx, const struct alert *a, bool fires) {
    struct watch *w = ctx;
    const char *rule = alert_rules[a->rule].name;
    bool is_silenced = book_silences(&w->book, a, clock_wall_ms());
    enum log_level level = is_silenced || a->severity == SEVERITY_INFO ? LOG_INFO
                           : a->severity == SEVERITY_WARNING           ? LOG_WARN
                                                                       : LOG_ERROR;
    if (fires)
        log_event(level, "alerts", "%s fires%s: %s: %s; run: %s", rule, is_silenced ? " (silenced)" : "",
                  a->summary, a->cause, a->mend);
    else
        LOG_INFO("alerts", "%s is resolved: %s", rule, a->summary);
    wake_keeper(w);
}

static struct ledger_facts facts_of(struct watch *w) {
    const char *name = w->options.cluster_name;
    return (struct ledger_facts){&w->judge, &w->book,
                                 name         ? name
                                 : w->cluster ? w->cluster
                                              : w->options.bootstrap,
                                 moment_now(), w->alone};
}

/* ---- clients ---- */

static void keep_failure(struct admin *a, const char *line) {
    struct asker *k = (struct asker *)a;
    snprintf(k->failure, sizeof k->failure, "%s", line);
}

static void asker_init(struct asker *k, int timeout_ms) {
    *k = (struct asker){.admin = {.timeout_ms = timeout_ms, .fail = keep_failure}};
    arena_init(&k->admin.arena, MEMORY_MAX);
}

/* false: no broker answers. */
static bool asker_follow(struct asker *k, const struct watch *w) {
    if (set_text(&k->addresses, w->addresses)) {
        client_destroy(k->admin.client);
        k->admin.client = NULL;
    }
    struct client_options o = {k->addresses, "ottla-alerts", k->admin.timeout_ms,
                               RESPONSE_MAX, false,          w->options.security};
    if (k->addresses && !k->admin.client && client_create(&o, &k->admin.client))
        set_text(&k->addresses, NULL);
    return k->addresses != NULL;
}

static void asker_free(struct asker *k) {
    client_destroy(k->admin.client);
    arena_free(&k->admin.arena);
    free(k->addresses);
}

/* ---- the probe ---- */

static void keep_probe(struct watch *w, const struct prober *prober, const struct probe_result *p,
                       int64_t began_ms) {
    bool has_changed = w->nodes_n != p->nodes_n, is_first = !w->cluster;
    for (int i = 0; !has_changed && i < p->nodes_n; i++)
        has_changed = w->nodes[i].id != p->nodes[i].id || w->nodes[i].reply != p->nodes[i].reply;
    if (has_changed) {
        w->nodes = xrealloc(w->nodes, sizeof *w->nodes * ((size_t)p->nodes_n + 1));
        for (w->nodes_n = 0; w->nodes_n < p->nodes_n; w->nodes_n++) {
            const struct seen_node *n = &p->nodes[w->nodes_n];
            w->nodes[w->nodes_n] = (struct seen_node){n->id, n->is_broker, .reply = n->reply};
        }
        w->unsettled = is_first ? 0 : 2;
        cond_signal(&w->survey_due);
    }
    if (*prober_cluster(prober)) set_text(&w->cluster, prober_cluster(prober));
    if (set_text(&w->addresses, *prober_addresses(prober) ? prober_addresses(prober) : NULL)) wake_keeper(w);
    w->has_probe = true;
    w->headless_ms = p->reached && p->quorum != QUORUM_SILENT ? INT64_MAX : sooner(w->headless_ms, began_ms);
}

static void *take_probes(void *arg) {
    struct watch *w = arg;
    struct prober *prober =
        prober_create(w->options.bootstrap, w->options.security, (int)w->options.timeout_ms);
    int64_t interval = w->options.interval_ms;
    mutex_lock(&w->lock);
    for (unsigned n = 1; !w->closing; n++) {
        struct moment began = moment_now();
        int64_t days = w->judge.values[rule_find("CertificateExpiring")].threshold;
        mutex_unlock(&w->lock);
        if (n % SURVEY == 0) alerts_options_follow(&w->options);
        const struct probe_result *p = prober_run(prober, days);
        mutex_lock(&w->lock);
        keep_probe(w, prober, p, began.mono_ms);
        judge_probe(&w->judge, p, began);
        int64_t due = sooner(began.mono_ms + interval, judge_due(&w->judge, FROM_PROBE));
        while (wait_until(w, &w->probe_due,
                          due > began.mono_ms + interval / 2 ? due : began.mono_ms + interval / 2)) {}
    }
    mutex_unlock(&w->lock);
    prober_free(prober);
    return NULL;
}

/* ---- the survey ---- */

static struct group_choice choose_groups(const struct watch *w, struct admin *a) {
    struct group_choice choice = {0};
    struct judge_cursor c = {0};
    size_t most = 1;
    for (int i = 0; i < RULES; i++) {
        if (!(alert_rules[i].flags & RULE_GROUPS) || w->judge.values[i].disabled) continue;
        choice.any = true;
        choice.all |= w->judge.values[i].all;
    }
    while (judge_next(&w->judge, &c)) most++;
    choice.also = arena_calloc(&a->arena, most, sizeof *choice.also);
    c = (struct judge_cursor){0};
    for (const struct judged *j; choice.also && (j = judge_next(&w->judge, &c));)
        if (j->alert.subject.labels[LABEL_GROUP])
            choice.also[choice.also_n++] = admin_cstr(a, kstr_of(j->alert.subject.labels[LABEL_GROUP]));
    return choice;
}

static void survey_once(struct watch *w, struct surveyor *s, struct asker *k) {
    struct survey seen;
    struct moment began = moment_now();
    struct group_choice choice = choose_groups(w, &k->admin);
    int n = w->nodes_n;
    const struct seen_node *nodes = arena_memdup(&k->admin.arena, w->nodes, sizeof *nodes * (size_t)n);
    mutex_unlock(&w->lock);
    int status = survey_take(s, &k->admin, nodes, nodes ? n : 0, &choice, &seen);
    mutex_lock(&w->lock);
    if (set_text(&w->survey_failure, status ? k->failure : NULL) && status)
        LOG_WARN("alerts", "partitions, disks and groups cannot be checked: %s", k->failure);
    const char *notice = surveyor_notice(s);
    if (notice && notice != w->survey_notice) LOG_WARN("alerts", "%s", notice);
    w->survey_notice = notice;
    if (!status && !w->closing) judge_survey(&w->judge, &seen, began);
    arena_reset(&k->admin.arena);
}

static void *take_surveys(void *arg) {
    struct watch *w = arg;
    struct surveyor s;
    struct asker k;
    int64_t interval = w->options.interval_ms;
    surveyor_init(&s);
    s.end = &w->closing;
    asker_init(&k, 3 * (int)w->options.timeout_ms);
    mutex_lock(&w->lock);
    while (!w->closing) {
        if (!asker_follow(&k, w)) {
            wait_until(w, &w->survey_due, clock_mono_ms() + SURVEY * interval);
            continue;
        }
        if (w->unsettled) w->unsettled--;
        survey_once(w, &s, &k);
        int64_t least = clock_mono_ms() + SURVEY_SOON * interval, most = clock_mono_ms() + SURVEY * interval;
        int64_t due = sooner(most, judge_due(&w->judge, FROM_SURVEY));
        while (wait_until(w, &w->survey_due, w->unsettled || due < least ? least : due)) {}
    }
    mutex_unlock(&w->lock);
    asker_free(&k);
    surveyor_free(&s);
    return NULL;
}

/* ---- the keeper ---- */

struct keeper {
    struct watch *watch;
    struct asker asker;
    struct store store;
    int missing;         /* reads in a row that have found no topic */
    int16_t write_error; /* of the last write, until anybody's record is read */
    bool has_missed;     /* the last read has failed */
    bool is_denied;      /* by the ACLs; asking often would fill the brokers' logs */
    bool is_busy;        /* a lease is wanted */
    bool is_last;        /* the round in which it saves what the couriers have delivered last */
};

static bool has_receivers(const struct watch *w) { return w->couriers[0].receiver->kind != RECEIVER_NOBODY; }

/* Without the lock. */
static bool is_silent(struct store *s, int32_t node) {
    struct watch *w = (container_of(s, struct keeper, store))->watch;
    bool is = false;
    mutex_lock(&w->lock);
    for (int i = 0; i < w->nodes_n; i++) is |= w->nodes[i].id == node && w->nodes[i].reply == REPLY_MISSING;
    mutex_unlock(&w->lock);
    return is;
}

static void start_over(struct watch *w) {
    book_free(&w->book);
    book_init(&w->book, clock_entropy());
    for (int i = 0; i < w->couriers_n; i++) ledger_start_over(&w->couriers[i].ledger);
}

static int16_t read_topic(struct keeper *k) {
    struct watch *w = k->watch;
    struct store_record *v = NULL;
    int n = 0;
    bool is_new = false;
    mutex_unlock(&w->lock);
    int16_t code = store_read(&k->store, &v, &n, &is_new);
    mutex_lock(&w->lock);
    struct moment now = moment_now();
    k->missing = code == KERR_UNKNOWN_TOPIC_OR_PARTITION ? k->missing + 1 : 0;
    if (w->has_topic && k->missing && k->missing < MISSING_READS) return KERR_LEADER_NOT_AVAILABLE;
    if (is_new || (w->has_topic && k->missing)) start_over(w);
    if (k->missing) k->store.next = 0;
    if (!code || k->missing) w->has_topic = !code;
    if (n) k->write_error = 0;
    for (int i = 0; i < n; i++) {
        book_apply(&w->book, &v[i], now.wall_ms);
        for (int c = 0; c < w->couriers_n; c++)
            ledger_apply(&w->couriers[c].ledger, &w->judge, &v[i], now.mono_ms);
    }
    memcpy(w->judge.values, w->book.values, sizeof w->judge.values);
    return code;
}

/* Returns how many records are to be written. A web process that cannot reach a receiver lets its lease run
 * out between attempts, so that another one tries. */
static int gather_records(struct keeper *k, struct store_record *v) {
    struct watch *w = k->watch;
    struct ledger_facts f = facts_of(w);
    struct arena *a = &k->asker.admin.arena;
    size_t room = WRITE_BYTES;
    int n = 0;
    f.alone = false;
    for (struct courier *c = w->couriers; c < w->couriers + w->couriers_n; c++) {
        bool rests = c->failures >= RESTING_FAILURES && f.now.mono_ms < c->retry_ms;
        bool has_news = ledger_update(&c->ledger, &f);
        if (f.now.mono_ms < w->judge.quiet_until_ms) continue;
        if (!k->is_last && !has_news && (!c->ledger.notes.count || rests)) continue;
        k->is_busy = true;
        v[n] = k->is_last ? ledger_resign(&c->ledger, a, f.now.mono_ms)
                          : ledger_lease(&c->ledger, a, f.now.mono_ms);
        n += v[n].key != NULL;
    }
    for (int i = 0; i < w->couriers_n; i++)
        n += ledger_unsaved(&w->couriers[i].ledger, a, v + n, WRITE_RECORDS - n, &room);
    return n;
}

static int16_t keep_topic(struct keeper *k) {
    struct watch *w = k->watch;
    struct store_record v[WRITE_RECORDS];
    int16_t code = read_topic(k);
    for (int i = 0; !code && k->has_missed && i < w->couriers_n; i++)
        ledger_resume(&w->couriers[i].ledger, clock_mono_ms());
    k->has_missed = code && w->has_topic;
    k->is_busy = false;
    if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION) {
        if (!has_receivers(w) || w->closing || clock_mono_ms() < w->judge.quiet_until_ms) return 0;
        mutex_unlock(&w->lock);
        code = store_create(&k->store);
        mutex_lock(&w->lock);
        k->is_busy = !code;
        return code;
    }
    if (code) return code;
    int n = gather_records(k, v);
    if (!n) return k->is_busy ? k->write_error : 0;
    mutex_unlock(&w->lock);
    code = k->write_error = store_write(&k->store, v, n);
    mutex_lock(&w->lock);
    for (int i = 0; i < w->couriers_n; i++) ledger_saved(&w->couriers[i].ledger, !code);
    w->has_work |= !code; /* to read them back */
    return code;
}

static void keep_once(struct keeper *k) {
    struct watch *w = k->watch;
    int64_t began = clock_mono_ms();
    bool is_reached = asker_follow(&k->asker, w);
    int16_t code = is_reached ? keep_topic(k) : KERR_NETWORK_EXCEPTION;
    struct ledger_facts f = facts_of(w);
    w->failing_ms = code ? sooner(w->failing_ms, began) : INT64_MAX;
    bool is_lost = code && (f.now.mono_ms - w->options.topic_timeout_ms >= w->failing_ms ||
                            f.now.mono_ms - HEADLESS_MS >= w->headless_ms);
    const char *why = !is_lost ? NULL : is_reached ? store_why(&k->store, code) : "no broker answers";
    f.alone = is_lost && has_receivers(w);
    if (f.alone && !w->alone)
        LOG_WARN("alerts",
                 "topic " ALERTS_TOPIC " cannot be used (%s); until it can, alerts may be sent twice", why);
    w->alone = f.alone;
    set_text(&w->trouble, why);
    k->is_denied = code == KERR_TOPIC_AUTHORIZATION_FAILED && !has_receivers(w);
    if (code) k->is_busy = !is_lost && !k->is_denied;
    for (int i = 0; f.alone && i < w->couriers_n; i++) ledger_update(&w->couriers[i].ledger, &f);
    for (int i = 0; i < w->couriers_n; i++)
        if (w->couriers[i].ledger.notes.count) cond_broadcast(&w->delivery_due);
    arena_reset(&k->asker.admin.arena);
}

static void *keep(void *arg) {
    struct keeper k = {arg};
    struct watch *w = k.watch;
    asker_init(&k.asker, (int)w->options.timeout_ms);
    k.store = (struct store){&k.asker.admin, is_silent};
    mutex_lock(&w->lock);
    while (!k.is_last) {
        int64_t pause = w->options.interval_ms * (k.is_denied ? DENIED : 1);
        int64_t due = clock_mono_ms() + sooner(pause, !k.is_busy                   ? INT64_MAX
                                                      : w->failing_ms != INT64_MAX ? FAILING_MS
                                                                                   : BUSY_MS);
        while (!w->has_work && wait_until(w, &w->keeper_due, due)) {}
        while (w->closing && w->threads_n > 1) cond_wait(&w->keeper_due, &w->lock);
        k.is_last = w->closing;
        if (k.is_last && (!w->has_topic || w->failing_ms != INT64_MAX)) break;
        w->has_work = false;
        w->rounds_begun++;
        if (w->has_probe) keep_once(&k);
        w->rounds_ended++;
        cond_broadcast(&w->caught_up);
    }
    mutex_unlock(&w->lock);
    asker_free(&k.asker);
    return NULL;
}

/* ---- the couriers ---- */

static bool deliver(struct courier *c, const struct message_alerts *m) {
    struct watch *w = c->watch;
    struct strbuf why;
    strbuf_init(&why, WHY_MAX);
    mutex_unlock(&w->lock);
    int err = receiver_send(c->receiver, &w->options.sending, m, &why);
    mutex_lock(&w->lock);
    char *text = err ? alert_text(strbuf_str(&why)) : NULL;
    const char *kind = receiver_kinds[c->receiver->kind];
    if (err && !c->failures)
        LOG_ERROR("alerts", "%s %s cannot be told, and will be tried again: %s", kind, c->receiver->name,
                  text);
    if (!err && c->failures) LOG_INFO("alerts", "%s %s accepts alerts again", kind, c->receiver->name);
    set_text(&c->failure, text);
    c->failures = !err ? 0 : c->failures < 10 ? c->failures + 1 : c->failures;
    int64_t interval = w->options.interval_ms;
    c->retry_ms =
        err ? clock_mono_ms() + sooner(interval * (1 << c->failures) / 4, RETRY_MOST * interval) : 0;
    free(text);
    strbuf_free(&why);
    return !err;
}

/* Alertmanager forgets an alert that is not repeated, and all of them when it restarts. */
static void repeat(struct courier *c, struct message_alerts *m) {
    struct ledger_facts f = facts_of(c->watch);
    bool is_done = true;
    for (size_t at = 0; is_done && !c->watch->closing && ledger_repeat(&c->ledger, &f, &at, m);) {
        is_done = deliver(c, m);
        message_alerts_free(m);
    }
    if (is_done) c->repeat_ms = clock_mono_ms() + REPEAT * c->watch->options.interval_ms;
}

/* The keeper wakes it after each of its rounds while there are notes. */
static void *carry(void *arg) {
    struct courier *c = arg;
    struct watch *w = c->watch;
    struct message_alerts *m = xmalloc(sizeof *m);
    mutex_lock(&w->lock);
    while (!w->closing) {
        struct ledger_facts f = facts_of(w);
        bool may = f.now.mono_ms >= c->retry_ms && ledger_may_deliver(&c->ledger, &f);
        if (may && ledger_next(&c->ledger, &f, m)) {
            if (deliver(c, m)) ledger_delivered(&c->ledger, m);
            message_alerts_free(m);
            wake_keeper(w);
        } else if (may && c->receiver->kind == RECEIVER_ALERTMANAGER && f.now.mono_ms >= c->repeat_ms) {
            repeat(c, m);
        } else {
            wait_until(w, &w->delivery_due, INT64_MAX);
        }
    }
    mutex_unlock(&w->lock);
    free(m);
    return NULL;
}

/* ---- the web process's side ---- */

#define EACH_COND(w)                                                                                         \
    { &(w)->probe_due, &(w)->survey_due, &(w)->keeper_due, &(w)->delivery_due, &(w)->caught_up }
enum { CONDS = 5 };

static int start(struct watch *w, const char *name, void *(*run)(void *arg), void *arg) {
    int err = thread_start(&w->threads[w->threads_n], name, 0, run, arg);
    w->threads_n += !err;
    return err;
}

static int start_all(struct watch *w) {
    char process[ALERT_ID];
    snprintf(process, sizeof process, "%016" PRIx64, clock_entropy());
    w->judge.quiet_until_ms = clock_mono_ms() + w->options.start_delay_ms;
    for (; w->couriers_n < w->options.receivers_n; w->couriers_n++) {
        struct courier *c = &w->couriers[w->couriers_n];
        *c = (struct courier){w, &w->options.receivers[w->couriers_n]};
        ledger_init(&c->ledger, c->receiver->id, process, clock_entropy());
    }
    mutex_lock(&w->lock);
    int err = start(w, "alerts-keeper", keep, w); /* the first to start is the last to end */
    if (!err) err = start(w, "alerts-probe", take_probes, w);
    if (!err) err = start(w, "alerts-survey", take_surveys, w);
    for (int i = 0; !err && i < w->couriers_n; i++) err = start(w, "alerts-courier", carry, &w->couriers[i]);
    mutex_unlock(&w->lock);
    return err;
}

int watch_open(const struct web_cluster *c, const struct config_layer *all, bool users_log_in, bool kept,
               const char *console, struct watch **out, struct strbuf *error) {
    struct watch *w = xcalloc(1, sizeof *w);
    struct cond *conds[CONDS] = EACH_COND(w);
    for (int i = 0; i < CONDS; i++) cond_init(conds[i]);
    mutex_init(&w->lock);
    judge_init(&w->judge, clock_entropy());
    book_init(&w->book, clock_entropy());
    w->judge.changed = on_change;
    w->judge.ctx = w;
    w->headless_ms = w->failing_ms = INT64_MAX;
    int err = alerts_options_read(&w->options, c, all, users_log_in, console, error);
    if (w->options.has_bad_login && (kept || w->options.receivers->kind == RECEIVER_NOBODY)) {
        LOG_ERROR("alerts", "alerts are off, because their login cannot be set up: %s", strbuf_str(error));
        strbuf_reset(error);
        err = 0;
    } else if (!err && w->options.enabled && !w->options.lacks_login) {
        err = start_all(w);
        if (err) strbuf_adds(error, "cannot start a thread for alerts");
    }
    *out = err ? NULL : w;
    if (err) watch_close(w);
    return err;
}

void watch_close(struct watch *w) {
    if (!w) return;
    struct cond *conds[CONDS] = EACH_COND(w);
    mutex_lock(&w->lock);
    for (w->closing = true; w->threads_n; w->threads_n--) {
        for (int i = 0; i < CONDS; i++) cond_broadcast(conds[i]);
        mutex_unlock(&w->lock);
        thread_join(&w->threads[w->threads_n - 1]);
        mutex_lock(&w->lock);
    }
    mutex_unlock(&w->lock);
    for (int i = 0; i < w->couriers_n; i++) {
        ledger_free(&w->couriers[i].ledger);
        free(w->couriers[i].failure);
    }
    for (int i = 0; i < CONDS; i++) cond_destroy(conds[i]);
    judge_free(&w->judge);
    book_free(&w->book);
    alerts_options_free(&w->options);
    mutex_destroy(&w->lock);
    free(w->addresses);
    free(w->cluster);
    free(w->nodes);
    free(w->survey_failure);
    free(w->trouble);
    free(w);
}

static const char *notice_of(const struct watch *w) {
    if (!w->options.enabled) return "Alerts are switched off by " CONFIG_ALERTS "enable=false.";
    if (w->options.lacks_login)
        return "Alerts are off, because they need a login of their own: set " CONFIG_ALERTS
               "client.sasl.username and " CONFIG_ALERTS "client.sasl.password.";
    if (w->options.has_bad_login)
        return "Alerts are off, because their login cannot be set up; the log says why.";
    if (w->survey_failure)
        return "Partitions, disks and groups cannot be checked at the moment; the log says why.";
    return w->survey_notice;
}

bool watch_board(struct watch *w, struct board *b) {
    struct judge_cursor c = {0};
    int n = 0;
    mutex_lock(&w->lock);
    struct ledger_facts f = facts_of(w);
    while (judge_next(&w->judge, &c)) n++;
    b->receivers = arena_calloc(&b->admin->arena, RECEIVERS_MAX, sizeof *b->receivers);
    bool fits = b->receivers && board_begin(b, n, &w->book, f.now.wall_ms);
    c = (struct judge_cursor){0};
    for (const struct judged *a; fits && (a = judge_next(&w->judge, &c));)
        board_add(b, &a->alert, a->firing ? "firing" : "pending", &w->book, f.now.wall_ms);
    for (const struct courier *k = w->couriers; fits && k < w->couriers + w->couriers_n && has_receivers(w);
         k++)
        b->receivers[b->receivers_n++] = (struct board_receiver){
            receiver_kinds[k->receiver->kind], k->receiver->name, ledger_may_deliver(&k->ledger, &f),
            ledger_waiting(&k->ledger, &f),
            k->failure && k->ledger.notes.count ? admin_cstr(b->admin, kstr_of(k->failure)) : NULL};
    b->is_own = w->options.shares_login;
    b->notice = notice_of(w);
    b->trouble = w->trouble ? admin_cstr(b->admin, kstr_of(w->trouble)) : NULL;
    mutex_unlock(&w->lock);
    return fits;
}

void watch_rules(struct watch *w, struct rule_values values[RULES]) {
    mutex_lock(&w->lock);
    memcpy(values, w->book.values, sizeof w->book.values);
    mutex_unlock(&w->lock);
}

bool watch_has_room(struct watch *w, const struct silence *s) {
    mutex_lock(&w->lock);
    bool has_room = book_has_room(&w->book, s, clock_wall_ms());
    mutex_unlock(&w->lock);
    return has_room;
}

void watch_catch_up(struct watch *w) {
    int64_t end = clock_mono_ms() + CATCH_UP_MS;
    mutex_lock(&w->lock);
    uint32_t round = w->rounds_begun + 1;
    wake_keeper(w);
    while (w->couriers_n && ((int32_t)(w->rounds_ended - round) < 0 || !w->has_topic) &&
           wait_until(w, &w->caught_up, end)) {}
    mutex_unlock(&w->lock);
}
