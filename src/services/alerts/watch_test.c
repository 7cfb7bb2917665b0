/* Sends a test alert to each receiver, and resolves it. It passes by the ledgers, so that nothing is retried
 * and the result is that of one attempt. Each receiver gets a thread, so that one that hangs delays no
 * other. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/mem.h"
#include "services/alerts/watch_state.h"

struct test {
    const struct receiver *receiver;
    const struct sending *sending;
    const struct note *note;
    struct thread thread;
    bool has_thread;
    char *failure; /* NULL: both messages were accepted */
};

static void *send_test(void *arg) {
    struct test *test = arg;
    struct message_alerts *m = xcalloc(1, sizeof *m);
    struct strbuf why;
    int retry_after_ms;
    strbuf_init(&why, WATCH_WHY_MAX);
    m->notes[m->n++] = *test->note;

    enum delivery result = receiver_send(test->receiver, test->sending, m, &retry_after_ms, &why);
    if (result == DELIVERY_ACCEPTED) {
        m->resolved = true;
        m->notes->ends_ms = m->notes->alert.starts_ms + 1;
        strbuf_adds(&why, "it accepted the alert, but not its resolution: ");
        result = receiver_send(test->receiver, test->sending, m, &retry_after_ms, &why);
    }

    if (result != DELIVERY_ACCEPTED) test->failure = alert_text(strbuf_str(&why));
    strbuf_free(&why);
    free(m);
    return NULL;
}

static void write_result(struct json *j, const struct test *test) {
    json_open(j, '{');
    json_text(j, "kind", receiver_kinds[test->receiver->kind]);
    json_text(j, "name", test->receiver->name);
    json_bool(j, "accepted", !test->failure);
    json_text(j, "failure", test->failure);
    json_close(j, '}');
}

void watch_test(struct watch *w, enum severity severity, struct json *j) {
    struct note note = {.alert = {.severity = severity,
                                  .summary = "this is a test of ottla's alerts",
                                  .cause = "an operator has asked for it; nothing needs to be done",
                                  .fix = "ottla alert list",
                                  .starts_ms = clock_wall_ms()},
                        .is_test = true};
    snprintf(note.alert.id, ALERT_ID, "%016" PRIx64, clock_entropy());
    mutex_lock(&w->lock);
    note.cluster = alert_text(watch_facts(w).cluster);
    mutex_unlock(&w->lock);

    struct test tests[RECEIVERS_MAX];
    int n = w->options.receivers_n;
    for (int i = 0; i < n; i++) {
        tests[i] = (struct test){&w->options.receivers[i], &w->options.sending, &note};
        tests[i].has_thread = !thread_start(&tests[i].thread, "alerts-test", 0, send_test, &tests[i]);
    }

    json_open(j, '[');
    for (struct test *test = tests; test < tests + n; test++) {
        if (test->has_thread)
            thread_join(&test->thread);
        else
            send_test(test);

        LOG_INFO("alerts", "a test alert for %s %s: %s", receiver_kinds[test->receiver->kind],
                 test->receiver->name, test->failure ?: "accepted");
        write_result(j, test);
        free(test->failure);
    }
    json_close(j, ']');
    free(note.cluster);
}
