/* The thread that tells one receiver what its ledger says is due (watch_state.h). */
#include <stdlib.h>

#include "base/log.h"
#include "base/mem.h"
#include "services/alerts/watch_state.h"

enum {
    REPEAT_INTERVALS = 30,
    RETRY_MOST_INTERVALS = 15,
    FAILURES_MAX = 10, /* more are not counted */
};

static void note_success(struct sender *s) {
    if (s->failures)
        LOG_INFO("alerts", "%s %s accepts alerts again", receiver_kinds[s->receiver->kind],
                 s->receiver->name);

    replace_text(&s->failure, NULL);
    s->failures = 0;
    s->retry_ms = 0;
}

static void note_failure(struct sender *s, int retry_after_ms, const char *why) {
    free(s->failure);
    s->failure = alert_text(why);
    if (!s->failures)
        LOG_ERROR("alerts", "cannot notify %s %s, and will retry: %s", receiver_kinds[s->receiver->kind],
                  s->receiver->name, s->failure);

    /* The pause begins at half an interval, and doubles with each failure. */
    int64_t interval = s->watch->options.interval_ms;
    if (s->failures < FAILURES_MAX) s->failures++;
    int64_t pause_ms = sooner(interval * (1 << s->failures) / 4, RETRY_MOST_INTERVALS * interval);
    s->retry_ms = clock_mono_ms() + (pause_ms > retry_after_ms ? pause_ms : retry_after_ms);
}

/* Releases the lock meanwhile. Returns whether the receiver has accepted the message. */
static bool deliver(struct sender *s, const struct message_alerts *m) {
    struct watch *w = s->watch;
    struct strbuf why;
    int retry_after_ms;
    strbuf_init(&why, WATCH_WHY_MAX);

    mutex_unlock(&w->lock);
    int err = receiver_send(s->receiver, &w->options.sending, m, &retry_after_ms, &why);
    mutex_lock(&w->lock);

    if (err)
        note_failure(s, retry_after_ms, strbuf_str(&why));
    else
        note_success(s);
    strbuf_free(&why);
    return !err;
}

/* Alertmanager forgets an alert that is not repeated, and all of them when it restarts. */
static void repeat_alerts(struct sender *s, struct message_alerts *m) {
    struct watch *w = s->watch;
    struct ledger_facts facts = watch_facts(w);

    for (size_t at = 0; !w->closing && ledger_repeat(&s->ledger, &facts, &at, m);) {
        bool is_delivered = deliver(s, m);
        message_alerts_free(m);
        if (!is_delivered) return;
    }
    s->repeat_ms = clock_mono_ms() + REPEAT_INTERVALS * w->options.interval_ms;
}

void *watch_run_sender(void *arg) {
    struct sender *s = arg;
    struct watch *w = s->watch;
    struct message_alerts *m = xmalloc(sizeof *m);

    mutex_lock(&w->lock);
    while (!w->closing) {
        struct ledger_facts facts = watch_facts(w);
        bool may_send = facts.now.mono_ms >= s->retry_ms && ledger_may_deliver(&s->ledger, &facts);

        if (may_send && ledger_next(&s->ledger, &facts, m)) {
            if (deliver(s, m)) ledger_delivered(&s->ledger, m);
            message_alerts_free(m);
            watch_wake_topic(w);
        } else if (may_send && s->receiver->kind == RECEIVER_ALERTMANAGER &&
                   facts.now.mono_ms >= s->repeat_ms) {
            repeat_alerts(s, m);
        } else {
            /* The topic's thread signals after each of its rounds while there are notes. */
            watch_wait_until(w, &w->delivery_due, INT64_MAX);
        }
    }
    mutex_unlock(&w->lock);

    free(m);
    return NULL;
}
