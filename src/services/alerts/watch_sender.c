/* The thread that sends one receiver what its ledger says is due (watch_state.h).
 *
 * 1. A message that the receiver refuses is not sent again. If it has several alerts, its halves are tried.
 *    An alert that is refused alone is dropped.
 * 2. After any other failure, the alerts wait for a pause that grows. New alerts wait only briefly, so an
 *    alert that always fails delays no other.
 * 3. While the receiver wants to be left alone, nothing is sent. */
#include <stdlib.h>

#include "base/log.h"
#include "base/mem.h"
#include "services/alerts/watch_state.h"

enum {
    REPEAT_INTERVALS = 30,
    RETRY_MOST_INTERVALS = 15,
    THROTTLED_MOST_INTERVALS = 60, /* PagerDuty asks for a backoff of minutes */
    FAILURES_MAX = 10,             /* more are not counted */
};

static void note_success(struct sender *s) {
    if (s->failures)
        LOG_INFO("alerts", "%s %s accepts alerts again", receiver_kinds[s->receiver->kind],
                 s->receiver->name);

    replace_text(&s->failure, NULL);
    s->failures = 0;
    s->retry_ms = 0;
}

static void note_failure(struct sender *s, bool is_throttled, int retry_after_ms) {
    if (!s->failures)
        LOG_ERROR("alerts", "cannot notify %s %s, and will retry: %s", receiver_kinds[s->receiver->kind],
                  s->receiver->name, s->failure);

    /* The pause begins at half an interval, and doubles with each failure. */
    int64_t interval = s->watch->options.interval_ms, now = clock_mono_ms();
    int64_t most_ms = interval * (is_throttled ? THROTTLED_MOST_INTERVALS : RETRY_MOST_INTERVALS);
    if (s->failures < FAILURES_MAX) s->failures++;
    s->retry_ms = now + sooner(interval * (1 << s->failures) / 4, most_ms);

    s->quiet_until_ms = is_throttled ? s->retry_ms : now + interval / 2;
    if (s->quiet_until_ms < now + retry_after_ms) s->quiet_until_ms = now + retry_after_ms;
}

static void note_drop(struct sender *s, const struct message_alerts *m) {
    const struct note *note = m->notes;
    const char *part = m->resolved ? "the resolution of " : "";
    LOG_ERROR("alerts", "%s %s has refused %s%s (%s), so it is dropped: %s",
              receiver_kinds[s->receiver->kind], s->receiver->name, part, note_rule_name(note),
              note->alert.summary, s->failure);

    /* Without the summary: who may see the receivers may have no right to the topic that it names. */
    free(s->last_dropped);
    s->last_dropped = xasprintf("%s%s: %s", part, note_rule_name(note), s->failure);
    s->dropped++;
}

/* Releases the lock meanwhile. */
static enum delivery deliver(struct sender *s, const struct message_alerts *m) {
    struct watch *w = s->watch;
    struct strbuf why;
    int retry_after_ms;
    strbuf_init(&why, WATCH_WHY_MAX);

    mutex_unlock(&w->lock);
    enum delivery result = receiver_send(s->receiver, &w->options.sending, m, &retry_after_ms, &why);
    mutex_lock(&w->lock);

    if (result == DELIVERY_ACCEPTED) {
        note_success(s);
    } else {
        free(s->failure);
        s->failure = alert_text(strbuf_str(&why));
        if (result != DELIVERY_REFUSED) note_failure(s, result == DELIVERY_THROTTLED, retry_after_ms);
    }
    strbuf_free(&why);
    return result;
}

static void tell_news(struct sender *s, struct message_alerts *m) {
    receiver_fit(s->receiver, &s->watch->options.sending, m);
    enum delivery result = deliver(s, m);

    bool is_dropped = result == DELIVERY_REFUSED && m->n == 1;
    if (is_dropped) note_drop(s, m);

    if (result == DELIVERY_ACCEPTED || is_dropped)
        ledger_delivered(&s->ledger, m);
    else
        ledger_failed(&s->ledger, m, result == DELIVERY_REFUSED || result == DELIVERY_FAILED);
    message_alerts_free(m);
    watch_wake_topic(s->watch);
}

/* Alertmanager forgets an alert that is not repeated, and all of them when it restarts. */
static void repeat_alerts(struct sender *s, struct message_alerts *m) {
    struct watch *w = s->watch;
    struct ledger_facts facts = watch_facts(w);

    for (size_t at = 0; !w->closing && ledger_repeat(&s->ledger, &facts, &at, m);) {
        enum delivery result = deliver(s, m);
        message_alerts_free(m);
        if (result == DELIVERY_REFUSED)
            LOG_LIMITED(LOG_WARN, "alerts", "alertmanager %s has refused alerts that still fire: %s",
                        s->receiver->name, s->failure);
        if (result == DELIVERY_REFUSED || result == DELIVERY_ACCEPTED) continue;

        /* A retry that is due at the same time comes first. */
        s->repeat_ms = s->retry_ms;
        return;
    }
    s->repeat_ms = clock_mono_ms() + REPEAT_INTERVALS * w->options.interval_ms;
}

/* false: nothing is due. */
static bool send_next(struct sender *s, struct message_alerts *m) {
    struct ledger_facts facts = watch_facts(s->watch);
    int64_t now = facts.now.mono_ms;
    if (now < s->quiet_until_ms || !ledger_may_deliver(&s->ledger, &facts)) return false;

    if (ledger_next(&s->ledger, &facts, m) || (now >= s->retry_ms && ledger_retry(&s->ledger, &facts, m))) {
        tell_news(s, m);
        return true;
    }
    if (s->receiver->kind != RECEIVER_ALERTMANAGER || now < s->repeat_ms) return false;

    repeat_alerts(s, m);
    return true;
}

void *watch_run_sender(void *arg) {
    struct sender *s = arg;
    struct watch *w = s->watch;
    struct message_alerts *m = xmalloc(sizeof *m);

    /* The topic's thread signals after each of its rounds while there are notes. */
    mutex_lock(&w->lock);
    while (!w->closing)
        if (!send_next(s, m)) watch_wait_until(w, &w->delivery_due, INT64_MAX);
    mutex_unlock(&w->lock);

    free(m);
    return NULL;
}
