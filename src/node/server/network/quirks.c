#include "node/server/network/quirks.h"

#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"
#include "node/server/network/request.h"
#include "node/server/node.h"

/* SILENCE_MS: librdkafka looks for another coordinator at a change that comes a second after it began to
 * wait. REMEMBERED_MS: for this long it believes that it knows a coordinator (metadata.max.age.ms). */
enum { MINORS = 1000, NEVER = INT_MAX, SILENCE_MS = 2000, REMEMBERED_MS = 900000, LATER_MS = 20 };
#define VERSION(major, minor) ((major)*MINORS + (minor))

static const struct {
    const char *library;
    int since, until; /* the first version that has the fault, and the first without it */
    enum quirk quirk;
} quirks[] = {
    /* https://github.com/confluentinc/librdkafka/issues/5511
     * tests/clients/confluent-kafka: a_transaction_finds_the_new_coordinator_of_its_group */
    {"librdkafka", VERSION(2, 10), NEVER, QUIRK_WAITS_FOR_CHANGE},
    /* librdkafka's own test 0045
     * tests/clients/confluent-kafka: a_consumer_that_unsubscribes_joins_again,
     * a_consumer_that_unsubscribes_before_it_gives_up_partitions_joins_again */
    {"librdkafka", VERSION(2, 4), NEVER, QUIRK_FORGETS_TO_JOIN},
    /* all versions that have transactions
     * tests/clients/confluent-kafka: a_transaction_is_aborted_while_the_one_before_is_completed */
    {"librdkafka", VERSION(1, 4), NEVER, QUIRK_ABORTS_NOTHING},
};

/* Clients that are built on librdkafka name themselves, and it in their version: "confluent-kafka-python",
 * "2.16.1-rdkafka-2.16.0". */
static const char *version_of(const char *library, const char *software, const char *version) {
    static const char before[] = "rdkafka-";
    if (!strcmp(software, library)) return version;
    const char *at = strcmp(library, "librdkafka") != 0 ? NULL : strstr(version, before);
    return at ? at + strlen(before) : NULL;
}

uint32_t quirks_of(const char *software, const char *version) {
    uint32_t found = 0;
    for (size_t i = 0; i < sizeof quirks / sizeof *quirks; i++) {
        const char *text = version_of(quirks[i].library, software, version);
        int major, minor;
        if (!text || sscanf(text, "%3d.%3d", &major, &minor) != 2) continue;
        int v = VERSION(major, minor);
        if (v >= quirks[i].since && v < quirks[i].until) found |= quirks[i].quirk;
    }
    return found;
}

/* ---- QUIRK_FORGETS_TO_JOIN ---- */

struct later {
    struct timer timer;
    struct request *request;
    const void *out;
};

static void on_later(struct timer *t) {
    struct later *l = (struct later *)t;
    l->request->cancel = NULL;
    request_finish(l->request, l->out);
}

static void on_cancel(struct request *r) {
    struct later *l = r->state;
    loop_timer_cancel(r->net->loop, &l->timer);
    request_finish_silent(r);
}

void quirk_finish_later(struct request *r, const void *out) {
    struct later *l = request_alloc(r, sizeof *l);
    *l = (struct later){.timer.on_due = on_later, .request = r, .out = out};
    r->state = l;
    r->cancel = on_cancel;
    loop_timer_set(r->net->loop, &l->timer, loop_now(r->net->loop) + LATER_MS);
}

/* ---- QUIRK_WAITS_FOR_CHANGE ---- */

struct silence {
    struct timer timer;
    struct connection *connection;
};

static void on_silence(struct timer *t) {
    struct connection *c = ((struct silence *)t)->connection;
    int64_t now = loop_now(c->net->loop);
    if (c->in_flight || c->active_ms + SILENCE_MS > now)
        loop_timer_set(c->net->loop, t, now + SILENCE_MS);
    else
        connection_close(c, "its client waits for a broker that has gone");
}

void quirk_offsets_added(struct connection *c) {
    int64_t now = loop_now(c->net->loop), gone_ms = atomic_load(&c->net->node->broker_gone_ms);
    if (!(c->quirks & QUIRK_WAITS_FOR_CHANGE) || !gone_ms || now > gone_ms + REMEMBERED_MS) return;
    if (!c->silence) {
        c->silence = xcalloc(1, sizeof *c->silence);
        c->silence->timer.on_due = on_silence;
        c->silence->connection = c;
    }
    loop_timer_set(c->net->loop, &c->silence->timer, now + SILENCE_MS);
}

void quirk_transaction_ends(struct connection *c) {
    if (!c->silence) return;
    loop_timer_cancel(c->net->loop, &c->silence->timer);
    free(c->silence);
    c->silence = NULL;
}

/* ---- QUIRK_ABORTS_NOTHING ---- */

/* The client has had the answer to its commit on this connection: what it aborts now is another
 * transaction, and the coordinator knows of none. Without that answer the abort may mean what was
 * committed, and must fail. A commit that has ended in an error may have succeeded, too. */
int16_t quirk_transaction_ended(struct connection *c, int64_t producer, bool commit, int16_t error) {
    if (!(c->quirks & QUIRK_ABORTS_NOTHING)) return error;
    if (!commit && error == KERR_INVALID_TXN_STATE && producer == c->committed_producer) return KERR_NONE;
    if (commit || !error) c->committed_producer = commit && !error ? producer : -1;
    return error;
}
