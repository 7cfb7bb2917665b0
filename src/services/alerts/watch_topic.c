/* The thread that keeps the book and the ledgers in step with the topic (watch_state.h). In each round it
 * reads the topic to its end, and then writes the leases and notes that are due. */
#include "base/log.h"
#include "client/state/topic.h"
#include "kafka/wire/kerr.h"
#include "services/alerts/watch_state.h"

enum {
    /* The pause between two rounds is an interval, except */
    DENIED_INTERVALS = 150, /* while the ACLs deny the topic, */
    BUSY_MS = 500,          /* while a lease is wanted, */
    FAILING_MS = 100,       /* and for the first seconds in which the topic fails. */

    /* A web process continues alone when the topic has failed for topic.timeout.ms. It does so sooner if
     * there is no controller that could give it a new leader. */
    HEADLESS_MS = 4000,

    RESTING_FAILURES = 3,
    WRITE_RECORDS = 1024,
    WRITE_BYTES = 512 << 10,
    TOMBSTONES_A_ROUND = 256,
};

struct topic_thread {
    struct watch *watch;
    struct watch_client client;
    struct state_log log;
    bool is_checked;       /* the topic's configuration */
    int16_t write_error;   /* Kafka's error code of the last write, until anybody's record is read */
    bool has_missed;       /* the last read has failed */
    bool is_denied;        /* by the ACLs; asking often would fill the brokers' logs */
    bool is_busy;          /* a lease is wanted */
    bool is_last;          /* the round in which it saves what the senders have delivered last */
    int64_t report_due_ms; /* monotonic; see web_reports.h */
};

/* The log calls it, so the lock is not held. */
static bool is_node_silent(void *ctx, int32_t id) {
    struct watch *w = ctx;
    bool is_silent = false;

    mutex_lock(&w->lock);
    vec_each (node, &w->nodes) is_silent |= node->id == id && node->reply == REPLY_MISSING;
    mutex_unlock(&w->lock);
    return is_silent;
}

/* ---- reading and writing; each returns 0 or Kafka's error code ---- */

static void forget_topic(struct watch *w) {
    typeof(w->book.maintenance) maintenance = w->book.maintenance; /* it does not come from the topic */
    w->book.maintenance = (typeof(maintenance)){0};
    book_free(&w->book);
    book_init(&w->book, clock_entropy());
    w->book.maintenance = maintenance;

    alert_keys_free(&w->alert_keys);
    alert_keys_init(&w->alert_keys, clock_entropy());
    alert_history_start_over(&w->history);
    for (int i = 0; i < w->senders_n; i++) ledger_start_over(&w->senders[i].ledger);
}

static void apply_records(struct watch *w, const struct state_record *records, int n) {
    struct moment now = moment_now();

    for (int i = 0; i < n; i++) {
        book_apply(&w->book, &records[i], now.wall_ms);
        alert_keys_apply(&w->alert_keys, &records[i]);
        alert_history_apply(&w->history, &records[i], now.mono_ms);
        for (int s = 0; s < w->senders_n; s++)
            ledger_apply(&w->senders[s].ledger, &w->judge, &records[i], now.mono_ms);
    }
    memcpy(w->judge.values, w->book.values, sizeof w->judge.values);
}

static int16_t read_topic(struct topic_thread *t) {
    struct watch *w = t->watch;
    struct state_news news;

    mutex_unlock(&w->lock);
    int16_t code = state_log_read(&t->log, &t->client.admin, 0, &news);
    mutex_lock(&w->lock);
    if (code) return code;

    if (news.starts_over || (w->has_topic && !news.has_topic)) {
        forget_topic(w);
        t->is_checked = false;
    }
    w->has_topic = news.has_topic;

    if (news.n) t->write_error = 0;
    apply_records(w, news.records, news.n);
    return 0;
}

/* Does an alert fire that a command, which looks only once, may not find by itself? */
static bool has_alert_from_history(const struct watch *w) {
    struct judge_cursor cursor = {0};
    for (const struct judged *found; (found = judge_next(&w->judge, &cursor));) {
        const struct rule *rule = &alert_rules[found->alert.rule];
        if (found->firing && (rule->standard.window_ms || (rule->flags & RULE_PASSING))) return true;
    }
    return false;
}

/* records: room for WEB_REPORTS. Returns how many are due. */
static int gather_own_failures(struct topic_thread *t, struct state_record *records) {
    struct watch *w = t->watch;
    struct moment now = moment_now();
    bool may_write = w->may_create_topic || watch_has_receivers(w);
    if (!w->is_separate || !w->figures || !may_write || now.mono_ms < t->report_due_ms) return 0;

    return web_reports_write(w->figures, now.mono_ms, now.wall_ms, &t->client.admin.arena, records);
}

/* The topic is needed to agree on deliveries, and to show such alerts and failures to commands. */
static int16_t create_topic_if_needed(struct topic_thread *t) {
    struct watch *w = t->watch;
    struct state_record failures[WEB_REPORTS];
    bool is_needed = watch_has_receivers(w) || gather_own_failures(t, failures) ||
                     (w->may_create_topic && has_alert_from_history(w));
    if (!is_needed || w->closing || clock_mono_ms() < w->judge.quiet_until_ms) return 0;

    struct state_message message;
    mutex_unlock(&w->lock);
    int16_t code = state_topic_create(t->log.topic, &t->client.admin, &message);
    mutex_lock(&w->lock);

    t->is_busy = !code;
    return code;
}

/* An earlier release, or somebody else, may have created it. Alerts must not wait for this, so it is
 * tried once. */
static void check_topic(struct topic_thread *t) {
    struct watch *w = t->watch;
    if (!watch_has_receivers(w) || w->closing) return;

    struct state_message message;
    mutex_unlock(&w->lock);
    int16_t code = state_topic_prepare(t->log.topic, &t->client.admin, &message);
    mutex_lock(&w->lock);

    t->is_checked = true;
    if (!code && *message.text) LOG_WARN("alerts", "%s", message.text);
}

static void report_evicted_notes(struct sender *s) {
    int evicted = s->ledger.evicted;
    if (!evicted) return;
    s->ledger.evicted = 0;

    s->dropped += evicted;
    replace_text(&s->last_dropped,
                 "the oldest alert that had ended, because too many waited for the receiver");
    LOG_LIMITED(LOG_ERROR, "alerts", "%d alerts wait for %s %s, so the oldest that have ended are dropped",
                NOTES_MAX, receiver_kinds[s->receiver->kind], s->receiver->name);
}

/* Updates the ledgers, and returns how many records are to be written. */
static int gather_records(struct topic_thread *t, struct state_record *records) {
    struct watch *w = t->watch;
    struct arena *arena = &t->client.admin.arena;
    struct ledger_facts facts = watch_facts(w);
    int64_t now = facts.now.mono_ms;
    facts.alone = false;

    int n = gather_own_failures(t, records);
    if (n) t->report_due_ms = now + WEB_REPORT_MS;

    /* They come before the leases and notes, so that they cannot delete those. */
    if (w->may_create_topic || watch_has_receivers(w))
        n += alert_keys_tombstones(&w->alert_keys, arena, records + n, TOMBSTONES_A_ROUND);

    for (struct sender *s = w->senders; s < w->senders + w->senders_n; s++) {
        /* If its receiver cannot be reached, the lease runs out between attempts, so that a peer tries. */
        bool rests = s->failures >= RESTING_FAILURES && now < s->retry_ms;
        bool has_news = ledger_update(&s->ledger, &facts);
        bool wants_lease = has_news || (s->ledger.notes.count && !rests);
        if (now < w->judge.quiet_until_ms || !(wants_lease || t->is_last)) continue;

        t->is_busy = true;
        records[n] =
            t->is_last ? ledger_resign(&s->ledger, arena, now) : ledger_lease(&s->ledger, arena, now);
        if (records[n].key) n++;
    }

    size_t room = WRITE_BYTES;
    for (int i = 0; i < w->senders_n; i++)
        n += ledger_unsaved(&w->senders[i].ledger, arena, records + n, WRITE_RECORDS - n, &room);

    alert_history_update(&w->history, &w->judge, facts.now.wall_ms);
    return n + alert_history_unsaved(&w->history, arena, records + n, WRITE_RECORDS - n, room);
}

static int16_t write_topic(struct topic_thread *t) {
    struct watch *w = t->watch;
    struct state_record records[WRITE_RECORDS];

    int n = gather_records(t, records);
    if (!n) return t->is_busy ? t->write_error : 0;

    mutex_unlock(&w->lock);
    int16_t code = t->write_error = state_log_append(&t->log, &t->client.admin, records, n);
    mutex_lock(&w->lock);

    for (int i = 0; i < w->senders_n; i++) ledger_saved(&w->senders[i].ledger, !code);
    alert_history_saved(&w->history, !code);
    if (!code) w->has_work = true; /* to read them back */
    return code;
}

static int16_t sync_topic(struct topic_thread *t) {
    struct watch *w = t->watch;

    int16_t code = read_topic(t);
    if (!code && t->has_missed)
        for (int i = 0; i < w->senders_n; i++) ledger_resume(&w->senders[i].ledger, clock_mono_ms());
    t->has_missed = code && w->has_topic;
    t->is_busy = false;

    if (code) return code;
    if (!w->has_topic) return create_topic_if_needed(t);

    code = write_topic(t);
    if (!code && !t->is_checked) check_topic(t);
    return code;
}

/* ---- rounds ---- */

static void run_round(struct topic_thread *t) {
    struct watch *w = t->watch;
    int64_t began = clock_mono_ms();

    bool is_reached = watch_client_update(&t->client, w);
    int16_t code = is_reached ? sync_topic(t) : KERR_NETWORK_EXCEPTION;

    /* Has the topic failed for too long to wait for it? */
    struct ledger_facts facts = watch_facts(w);
    int64_t now = facts.now.mono_ms;
    w->failing_ms = code ? sooner(w->failing_ms, began) : INT64_MAX;
    bool is_lost =
        code && (now - w->options.topic_timeout_ms >= w->failing_ms || now - HEADLESS_MS >= w->headless_ms);

    const char *why = NULL;
    if (is_lost) why = is_reached ? state_log_why(&t->client.admin, code) : "no broker answers";
    replace_text(&w->trouble, why);

    /* Then the senders continue without leases. */
    facts.alone = is_lost && watch_has_receivers(w);
    if (facts.alone && !w->alone)
        LOG_WARN("alerts",
                 "topic " ALERTS_TOPIC " cannot be used (%s); until it can, alerts may be sent twice", why);
    w->alone = facts.alone;

    for (struct sender *s = w->senders; s < w->senders + w->senders_n; s++) {
        if (facts.alone) ledger_update(&s->ledger, &facts);
        report_evicted_notes(s);
        if (s->ledger.notes.count) cond_broadcast(&w->delivery_due);
    }

    t->is_denied = code == KERR_TOPIC_AUTHORIZATION_FAILED && !watch_has_receivers(w);
    if (code) t->is_busy = !is_lost && !t->is_denied;
    arena_reset(&t->client.admin.arena);
}

static int64_t pause_ms(const struct topic_thread *t) {
    const struct watch *w = t->watch;
    int64_t usual = w->options.interval_ms * (t->is_denied ? DENIED_INTERVALS : 1);

    if (!t->is_busy) return usual;
    return sooner(usual, w->failing_ms == INT64_MAX ? BUSY_MS : FAILING_MS);
}

void *watch_run_topic(void *arg) {
    struct watch *w = arg;
    struct topic_thread t = {.watch = w};
    watch_client_init(&t.client, (int)w->options.timeout_ms);
    t.log = (struct state_log){&state_topics[STATE_ALERTS], is_node_silent, w};

    mutex_lock(&w->lock);
    while (!t.is_last) {
        int64_t due = clock_mono_ms() + pause_ms(&t);
        while (!w->has_work && watch_wait_until(w, &w->topic_due, due)) {}

        /* The last round comes after all other threads have ended, and only if the topic works. */
        while (w->closing && w->threads_n > 1) cond_wait(&w->topic_due, &w->lock);
        t.is_last = w->closing;
        if (t.is_last && (!w->has_topic || w->failing_ms != INT64_MAX)) break;

        w->has_work = false;
        w->rounds_begun++;
        if (w->has_probe) run_round(&t);
        w->rounds_ended++;
        cond_broadcast(&w->caught_up);
    }
    mutex_unlock(&w->lock);

    state_log_free(&t.log);
    watch_client_free(&t.client);
    return NULL;
}
