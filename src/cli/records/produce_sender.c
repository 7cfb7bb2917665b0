/* A broker refuses a whole batch for one invalid record. Then reading pauses until nothing is in flight, the
 * broker is asked which records it meant (cli/records/refused_batch.h), and the others are sent again. That
 * is left out if later records of the partition have been written meanwhile: in a compacted topic an older
 * value would win. Deliveries are taken as events, because an event, unlike a callback, shows what made up a
 * batch.
 *
 * librdkafka's idempotent producer has two weaknesses. Unless the user has asked for it, both are handled:
 *   - A rejected batch makes those behind it wait for retry.backoff.ms, even with max.in.flight=1. So only a
 *     limited number of batches is queued, or the last would time out. After a few such delays, a producer
 *     without idempotence takes over.
 *   - It ends with a fatal error if the broker has lost records that it had confirmed. A new producer then
 *     sends what is left, in the original order. */
#include "cli/records/produce_sender.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/clock_correction.h"
#include "base/mem.h"
#include "cli/admin.h"
#include "cli/records/kafka.h"
#include "cli/records/refused_batch.h"
#include "cli/terminal.h"
#include "kafka/record/record.h"

enum { ERRORS_SHOWN = 10, WAIT_MS = 20, QUEUED_BATCHES_MAX = 50, DELAYS_TOLERATED = 4, RECORD_OVERHEAD = 10 };

/* ---- places ---- */

/* Travels with a record as its opaque pointer, and is freed when the record's report has been dealt with. */
struct ticket {
    struct produce_place place;
    int64_t serial;
    int64_t bytes; /* about what it adds to a batch */
};

static struct produce_place place_of(const struct ticket *ticket) { return ticket->place; }

const char *produce_place_text(const struct cli *c, struct produce_place place,
                               char text[PRODUCE_PLACE_TEXT]) {
    const char *file = place.file ? c->args[place.file] : "";
    if (!place.number)
        snprintf(text, PRODUCE_PLACE_TEXT, "%s", place.file ? file : "standard input");
    else
        snprintf(text, PRODUCE_PLACE_TEXT, "%s%s%s %lld", file, place.file ? ": " : "",
                 place.is_item ? "item" : "line", (long long)place.number);
    return text;
}

static void tell(struct sender *s, struct produce_place place, const char *why) {
    char text[PRODUCE_PLACE_TEXT];
    if (++s->complaints > ERRORS_SHOWN) return;

    progress_end(&s->progress);
    cli_fail("%s: %s", produce_place_text(s->c, place, text), why);
    if (s->complaints == ERRORS_SHOWN) cli_fail("more errors are counted, not shown");
}

void sender_complain(struct sender *s, struct produce_place place, const char *why) {
    s->failed++;
    tell(s, place, why);
}

/* ---- deliveries ---- */

/* NULL: ottla's own client cannot log in. */
static struct admin *admin_of(struct sender *s) {
    if (!s->admin.fail && kafka_can_check(s->c)) admin_begin(s->c, &s->admin);
    return s->admin.client && !kafka_interrupted() ? &s->admin : NULL;
}

static void show_progress(struct sender *s) {
    char bytes[24];
    if (!progress_due(&s->progress)) return;
    int64_t ms = clock_mono_ms() - s->started_ms;
    progress_show(&s->progress, "%lld records, %s, %lld a second", (long long)s->sent,
                  format_bytes(bytes, (double)s->bytes), (long long)(s->sent * 1000 / (ms ? ms : 1)));
}

static void mark_overtaken(struct sender *s, int32_t partition) {
    for (struct refused_batch *b = s->refused; b; b = b->next) b->is_overtaken |= b->partition == partition;
}

static bool needs_restart(const struct sender *s) {
    return s->has_chosen_idempotence && rdk()->fatal_error(s->rk, NULL, 0);
}

bool sender_has_given_up(const struct sender *s) {
    return !s->has_chosen_idempotence && rdk()->fatal_error(s->rk, NULL, 0);
}

/* librdkafka calls a batch with a wrong sequence number "possibly persisted", but it was rejected. */
static bool may_be_stored(const rd_kafka_message_t *m) {
    return m->err != RD_KAFKA_RESP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER &&
           m->err != RD_KAFKA_RESP_ERR_UNKNOWN_PRODUCER_ID &&
           rdk()->message_status(m) != RD_KAFKA_MSG_STATUS_NOT_PERSISTED;
}

static void keep_refused(struct sender *s, rd_kafka_event_t *report) {
    struct admin *admin = s->why_not_idempotent ? NULL : admin_of(s);
    struct refused_batch *b = refused_batch_create(report, admin ? idempotence_ask_id(admin) : -1);
    for (int32_t i = 0; i < b->n; i++) s->bytes_in_flight -= ((struct ticket *)b->records[i].opaque)->bytes;

    *s->refused_end = b;
    s->refused_end = &b->next;
}

static void count_message(struct sender *s, const rd_kafka_message_t *m) {
    struct ticket *ticket = m->_private;
    s->timed_out |= m->err == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT;
    s->was_denied |= m->err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
    if (m->err) {
        s->in_doubt += may_be_stored(m);
        sender_complain(s, ticket->place, limit_of_delivery(&s->limit, s->c, s->topic, m->err));
    } else {
        s->sent++;
        s->bytes += (int64_t)(m->len + m->key_len);
        mark_overtaken(s, m->partition);
    }

    s->bytes_in_flight -= ticket->bytes;
    free(ticket);
}

/* Takes ownership of the report. */
static void take_report(struct sender *s, rd_kafka_event_t *report) {
    size_t n = rdk()->event_message_count(report);
    rd_kafka_resp_err_t error = rdk()->event_error(report);
    s->in_flight -= (int64_t)n;
    bool is_rejected = error > 0; /* librdkafka's own errors are negative */
    s->delaying_batches += is_rejected && s->in_flight > 0 && !needs_restart(s);
    if (!s->has_chosen_idempotence) repeats_count_report(&s->repeats, report);

    if (n && refused_for_its_records(error)) {
        keep_refused(s, report);
    } else if (error && error != RD_KAFKA_RESP_ERR__MSG_TIMED_OUT && needs_restart(s)) {
        vec_push(&s->stranded, report);
        return;
    } else {
        for (const rd_kafka_message_t *m; (m = rdk()->event_message_next(report));) count_message(s, m);
    }
    rdk()->event_destroy(report);
}

/* Takes all events that are there, and waits up to wait_ms for the first. */
static void take_events(struct sender *s, int wait_ms) {
    for (rd_kafka_event_t *e; (e = rdk()->queue_poll(s->events, wait_ms)); wait_ms = 0) {
        if (rdk()->event_type(e) == RD_KAFKA_EVENT_DR) {
            take_report(s, e);
            continue;
        }
        if (!s->has_chosen_idempotence) kafka_tell_fatal(s->rk, rdk()->event_error(e));
        rdk()->event_destroy(e);
    }
    show_progress(s);
}

static void await_report(struct sender *s) {
    if (kafka_interrupted())
        rdk()->purge(s->rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    else if (needs_restart(s))
        rdk()->purge(s->rk, RD_KAFKA_PURGE_F_QUEUE);
    rdk()->flush(s->rk, 1); /* ends linger.ms; it takes no events */
    take_events(s, WAIT_MS);
}

static void restart_if_needed(struct sender *s);

static void wait_for_deliveries(struct sender *s) {
    do {
        while (s->in_flight > 0) await_report(s);
        restart_if_needed(s);
    } while (s->in_flight > 0);
}

/* ---- sending ---- */

static bool has_queued_enough(const struct sender *s) {
    if (!s->has_chosen_idempotence || !s->in_flight || kafka_interrupted()) return false;
    return s->bytes_in_flight >= s->max_bytes_in_flight || s->in_flight >= s->max_in_flight;
}

/* With 0, librdkafka reads this machine's clock. If that is wrong, a broker would refuse the record, or
 * retention would delete it early. */
static int64_t default_timestamp(void) { return clock_correction_ms() ? clock_wall_ms() : 0; }

/* Takes ownership of the headers, which may be NULL. */
static void enqueue(struct sender *s, const struct record *r, rd_kafka_headers_t *headers, int32_t partition,
                    struct produce_place place) {
    struct ticket *ticket = xmalloc(sizeof *ticket);
    size_t key_len = r->key ? (size_t)r->key_len : 0, value_len = r->value ? (size_t)r->value_len : 0;
    *ticket = (struct ticket){.place = place, .bytes = (int64_t)(key_len + value_len) + RECORD_OVERHEAD};
    rd_kafka_vu_t v[] = {
        {.vtype = RD_KAFKA_VTYPE_TOPIC, .u.cstr = s->topic},
        {.vtype = RD_KAFKA_VTYPE_PARTITION, .u.i32 = partition},
        {.vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY},
        {.vtype = RD_KAFKA_VTYPE_KEY, .u.mem = {(void *)r->key, key_len}},
        {.vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = {(void *)r->value, value_len}},
        {.vtype = RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = r->timestamp ?: default_timestamp()},
        {.vtype = RD_KAFKA_VTYPE_OPAQUE, .u.ptr = ticket},
        {.vtype = RD_KAFKA_VTYPE_HEADERS, .u.headers = headers},
    };

    while (has_queued_enough(s)) await_report(s);

    rd_kafka_error_t *e;
    while ((e = rdk()->produceva(s->rk, v, sizeof v / sizeof *v - !headers))) {
        bool can_wait = rdk()->error_code(e) == RD_KAFKA_RESP_ERR__QUEUE_FULL && !kafka_interrupted();
        bool can_retry = can_wait || needs_restart(s);
        if (!can_retry && rdk()->error_code(e) == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
            sender_complain(s, place, limit_of_own_size(&s->limit, s->c));
        else if (!can_retry)
            sender_complain(s, place, rdk()->error_string(e));
        rdk()->error_destroy(e);
        if (!can_retry) {
            if (headers) rdk()->headers_destroy(headers);
            free(ticket);
            return;
        }
        take_events(s, WAIT_MS);
        restart_if_needed(s);
    }

    ticket->serial = ++s->serial;
    s->in_flight++;
    s->bytes_in_flight += ticket->bytes;
}

/* ---- producers ---- */

/* Leaves s->rk NULL after one line. */
static void create_producer(struct sender *s) {
    s->rk = NULL;
    if (s->has_chosen_idempotence && !(s->rk = idempotence_create(s->conf))) {
        s->has_chosen_idempotence = false;
        s->why_not_idempotent = "librdkafka does not allow that with these settings";
    }

    if (!s->rk) {
        rd_kafka_conf_t *conf = rdk()->conf_dup(s->conf);
        repeats_watch(&s->repeats, conf);
        s->rk = kafka_create(RD_KAFKA_PRODUCER, conf);
    }
    s->events = s->rk ? rdk()->queue_get_main(s->rk) : NULL;
}

/* Returns the former producer, which the caller destroys after its last event. If there can be no new one, it
 * returns NULL, and the former stays for good. */
static rd_kafka_t *replace_producer(struct sender *s) {
    ASSERT(!s->in_flight);
    rd_kafka_t *former = s->rk;
    rdk()->queue_destroy(s->events);
    s->bytes_in_flight = 0;

    create_producer(s);
    if (s->rk) return former;

    s->rk = former;
    s->events = rdk()->queue_get_main(former);
    s->why_not_idempotent = NULL;
    return NULL;
}

static void drop_idempotence_if_delayed(struct sender *s) {
    if (!s->has_chosen_idempotence || s->delaying_batches <= DELAYS_TOLERATED) return;

    wait_for_deliveries(s);
    if (!s->has_chosen_idempotence) return; /* a fatal error has had the same effect */

    s->has_chosen_idempotence = false;
    s->why_not_idempotent = "many batches were rejected, and each would delay an idempotent one";
    rd_kafka_t *former = replace_producer(s);
    if (former) rdk()->destroy(former);
}

/* ---- fatal errors ---- */

static int compare_serials(const void *a, const void *b) {
    const struct ticket *x = (*(const rd_kafka_message_t *const *)a)->_private;
    const struct ticket *y = (*(const rd_kafka_message_t *const *)b)->_private;
    return (x->serial > y->serial) - (x->serial < y->serial);
}

static void resend_message(struct sender *s, const rd_kafka_message_t *m) {
    struct message_headers list = message_headers_of(m);
    rd_kafka_headers_t *headers = list.n ? rdk()->headers_new((size_t)list.n) : NULL;
    for (int i = 0; i < list.n; i++) {
        const struct record_header *h = &list.at[i];
        rdk()->header_add(headers, h->key, h->key_len, h->value, h->value ? h->value_len : 0);
    }
    vec_free(&list);

    struct record r = {0, timestamp_of_failed(m), m->key, m->payload, (int32_t)m->key_len, (int32_t)m->len};
    enqueue(s, &r, headers, m->partition, place_of(m->_private));
    free(m->_private);
}

/* The reports do not come in the order of their records. Frees them. */
static void resend_stranded(struct sender *s, struct report_list reports) {
    VEC(const rd_kafka_message_t *) unsent = {0};
    bool may_repeat = false;

    for (int i = 0; i < reports.n; i++) {
        for (const rd_kafka_message_t *m; (m = rdk()->event_message_next(reports.at[i]));) {
            may_repeat |= may_be_stored(m);
            vec_push(&unsent, m);
        }
    }
    if (may_repeat)
        fprint_escaped(stderr,
                       "ottla: warning: some records may be in '%s' twice: their request got no answer, and "
                       "a new producer sends them again\n",
                       s->topic);

    if (unsent.n) qsort(unsent.at, (size_t)unsent.n, sizeof *unsent.at, compare_serials);
    for (int i = 0; i < unsent.n; i++) resend_message(s, unsent.at[i]);

    for (int i = 0; i < reports.n; i++) rdk()->event_destroy(reports.at[i]);
    vec_free(&unsent);
    vec_free(&reports);
}

static void restart_if_needed(struct sender *s) {
    if (!needs_restart(s)) return;
    while (s->in_flight > 0) await_report(s);

    rd_kafka_resp_err_t error = rdk()->fatal_error(s->rk, NULL, 0);
    bool has_lost_records = error == RD_KAFKA_RESP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER ||
                            error == RD_KAFKA_RESP_ERR_UNKNOWN_PRODUCER_ID;
    progress_end(&s->progress);
    if (has_lost_records)
        fprint_escaped(
            stderr,
            "ottla: warning: '%s' has lost records that the broker had confirmed, as after a restore or an "
            "unclean election; they are not sent again, but all later ones are sent\n",
            s->topic);

    /* A producer that is not idempotent has no fatal errors, so restarts without progress end here. */
    if (!has_lost_records || s->sent == s->sent_at_restart) {
        s->has_chosen_idempotence = false;
        s->why_not_idempotent = "the cluster has stopped the idempotent one";
    }
    s->sent_at_restart = s->sent;

    struct report_list stranded = s->stranded;
    s->stranded = (struct report_list){0};
    rd_kafka_t *former = replace_producer(s);
    resend_stranded(s, stranded);
    if (former) rdk()->destroy(former);
}

/* ---- refused batches ---- */

static void send_again(struct sender *s, const struct refused_batch *b) {
    struct record_iter it;
    struct record r;
    int err = record_iter_start(&it, NULL, b->bytes, b->len, b->len);

    for (int32_t i = 0; !err && record_iter_next(&it, &r) == 1; i++) {
        if (b->records[i].reason) continue;
        rd_kafka_headers_t *headers = r.header_count ? rdk()->headers_new((size_t)r.header_count) : NULL;
        const uint8_t *at = r.headers;
        struct record_header h;
        for (int32_t left = r.header_count; record_next_header(&at, r.headers + r.headers_len, &left, &h);)
            rdk()->header_add(headers, h.key, h.key_len, h.value, h.value ? h.value_len : 0);
        enqueue(s, &r, headers, b->partition, place_of(b->records[i].opaque));
    }
    record_iter_end(&it);
}

static void give_up_valid(struct sender *s, const struct refused_batch *b, int32_t valid) {
    char last[PRODUCE_PLACE_TEXT], why[PRODUCE_PLACE_TEXT + 200];
    snprintf(why, sizeof why,
             "%d valid records for partition %d, from here to %s, were rejected in a batch with an invalid "
             "one; they are not retried, because later records have already been written",
             valid, b->partition, produce_place_text(s->c, place_of(b->records[b->n - 1].opaque), last));
    s->failed += valid;
    tell(s, place_of(b->records[0].opaque), why);
}

static void settle_batch(struct sender *s, struct refused_batch *b) {
    int32_t valid = 0;
    bool is_written = refused_batch_explain(b, admin_of(s), s->topic);

    for (int32_t i = 0; i < b->n; i++) {
        const struct refused_record *r = &b->records[i];
        if (r->reason) sender_complain(s, place_of(r->opaque), r->reason);
        if (is_written) s->bytes += (int64_t)r->bytes;
        valid += !r->reason;
    }

    if (is_written)
        s->sent += valid;
    else if (valid && b->is_overtaken)
        give_up_valid(s, b, valid);
    else if (valid)
        send_again(s, b);

    for (int32_t i = 0; i < b->n; i++) free(b->records[i].opaque);
}

/* What is sent again may be refused again, but each round takes at least one record out of a batch. */
static void settle_refused(struct sender *s) {
    while (s->refused) {
        wait_for_deliveries(s);
        struct refused_batch *b = s->refused;
        s->refused = NULL;
        s->refused_end = &s->refused;

        for (struct refused_batch *next; b; b = next) {
            next = b->next;
            settle_batch(s, b);
            refused_batch_free(b);
        }
        wait_for_deliveries(s);
    }
}

/* ---- the sender ---- */

void sender_tend(struct sender *s) {
    take_events(s, 0);
    restart_if_needed(s);
    settle_refused(s);
    drop_idempotence_if_delayed(s);
}

void sender_send(struct sender *s, const struct produce_record *r, struct produce_place place) {
    int n = s->headers_n + r->headers_n;
    rd_kafka_headers_t *headers = n ? rdk()->headers_new((size_t)n) : NULL;
    for (int i = 0; i < n; i++) {
        const struct produce_header *h = i < s->headers_n ? &s->headers[i] : &r->headers[i - s->headers_n];
        rdk()->header_add(headers, h->name, (ssize_t)h->name_len, h->value, (ssize_t)h->value_len);
    }

    /* Before, not after: this record must not overtake those that are to be sent again. */
    sender_tend(s);
    enqueue(s,
            &(struct record){0, r->timestamp, r->key, r->value, (int32_t)r->key_len, (int32_t)r->value_len},
            headers, r->partition, place);
}

void sender_finish(struct sender *s) {
    wait_for_deliveries(s);
    settle_refused(s);
    progress_end(&s->progress);
    if (s->sent) repeats_warn(&s->repeats, s->topic, s->why_not_idempotent);
}

static int64_t number_in(const rd_kafka_conf_t *conf, const char *name) {
    char text[32] = "";
    size_t size = sizeof text;
    rdk()->conf_get(conf, name, text, &size);
    return strtoll(text, NULL, 10);
}

int sender_start(struct sender *s) {
    rd_kafka_conf_t *conf;
    s->refused_end = &s->refused;
    int status = kafka_conf(s->c, &conf);
    if (status) return status;

    rdk()->conf_set_events(conf, RD_KAFKA_EVENT_DR | RD_KAFKA_EVENT_ERROR);
    status = kafka_option(s->c, conf, "compression", "compression.codec", NULL);
    if (!status) status = kafka_option(s->c, conf, "acks", "acks", NULL);
    if (!status) status = kafka_default(s->c, conf, "partitioner", "murmur2_random"); /* as in Java */
    if (!status && cli_has(s->c, "idempotent")) status = kafka_set(conf, "enable.idempotence", "true");
    if (!status) status = kafka_set(conf, "delivery.report.only.error", "false"); /* each is waited for */
    if (status) {
        rdk()->conf_destroy(conf);
        return status;
    }

    s->conf = conf;
    s->sent_at_restart = -1;
    s->max_bytes_in_flight = QUEUED_BATCHES_MAX * number_in(conf, "batch.size");
    s->max_in_flight = QUEUED_BATCHES_MAX * number_in(conf, "batch.num.messages");
    if (!idempotence_is_on(conf)) {
        s->why_not_idempotent = idempotence_obstacle(s->c, conf, admin_of(s), s->topic);
        s->has_chosen_idempotence = !s->why_not_idempotent;
    }

    create_producer(s);
    return s->rk ? 0 : CLI_FAILED;
}

void sender_free(struct sender *s) {
    if (s->admin.fail) admin_end(&s->admin);
    if (s->events) rdk()->queue_destroy(s->events);
    if (s->rk) rdk()->destroy(s->rk);
    if (s->conf) rdk()->conf_destroy(s->conf);
}
