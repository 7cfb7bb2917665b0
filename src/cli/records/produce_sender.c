/* A broker refuses a whole batch for one invalid record. Then reading pauses until nothing is in flight, the
 * broker is asked which records it meant (cli/records/refused_batch.h), and the others are sent again. That
 * is left out if later records of the partition have been written meanwhile: in a compacted topic an older
 * value would win. Deliveries are taken as events, because an event, unlike a callback, shows what made up a
 * batch. */
#include "cli/records/produce_sender.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "cli/admin.h"
#include "cli/records/kafka.h"
#include "cli/records/refused_batch.h"
#include "kafka/record/record.h"

enum { ERRORS_SHOWN = 10, WAIT_MS = 20 };

/* ---- places ---- */

union packed_place {
    struct produce_place place;
    void *opaque;
};
_Static_assert(sizeof(struct produce_place) == sizeof(void *), "a place fits into a pointer");

static struct produce_place place_of(void *opaque) { return (union packed_place){.opaque = opaque}.place; }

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

static void take_report(struct sender *s, rd_kafka_event_t *report) {
    size_t n = rdk()->event_message_count(report);
    s->in_flight -= (int64_t)n;
    repeats_count_report(&s->repeats, report);
    if (n && refused_for_its_records(rdk()->event_error(report))) {
        struct admin *admin = s->why_not_idempotent ? NULL : admin_of(s);
        *s->refused_end = refused_batch_create(report, admin ? idempotence_ask_id(admin) : -1);
        s->refused_end = &(*s->refused_end)->next;
        return;
    }

    for (const rd_kafka_message_t *m; (m = rdk()->event_message_next(report));) {
        s->timed_out |= m->err == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT;
        s->was_denied |= m->err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
        if (m->err) {
            s->in_doubt += rdk()->message_status(m) != RD_KAFKA_MSG_STATUS_NOT_PERSISTED;
            sender_complain(s, place_of(m->_private), limit_of_delivery(&s->limit, s->c, s->topic, m->err));
            continue;
        }
        s->sent++;
        s->bytes += (int64_t)(m->len + m->key_len);
        mark_overtaken(s, m->partition);
    }
}

/* Takes all events that are there, and waits up to wait_ms for the first. */
static void take_events(struct sender *s, int wait_ms) {
    for (rd_kafka_event_t *e; (e = rdk()->queue_poll(s->events, wait_ms)); wait_ms = 0) {
        if (rdk()->event_type(e) == RD_KAFKA_EVENT_DR)
            take_report(s, e);
        else
            kafka_tell_fatal(s->rk, rdk()->event_error(e));
        rdk()->event_destroy(e);
    }
    show_progress(s);
}

static void wait_for_deliveries(struct sender *s) {
    while (s->in_flight > 0) {
        if (kafka_interrupted()) rdk()->purge(s->rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
        rdk()->flush(s->rk, 1); /* ends linger.ms; it takes no events */
        take_events(s, WAIT_MS);
    }
}

/* ---- sending ---- */

/* Takes ownership of the headers, which may be NULL. */
static void enqueue(struct sender *s, const struct record *r, rd_kafka_headers_t *headers, int32_t partition,
                    struct produce_place place) {
    rd_kafka_vu_t v[] = {
        {.vtype = RD_KAFKA_VTYPE_TOPIC, .u.cstr = s->topic},
        {.vtype = RD_KAFKA_VTYPE_PARTITION, .u.i32 = partition},
        {.vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY},
        {.vtype = RD_KAFKA_VTYPE_KEY, .u.mem = {(void *)r->key, r->key ? (size_t)r->key_len : 0}},
        {.vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = {(void *)r->value, r->value ? (size_t)r->value_len : 0}},
        {.vtype = RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = r->timestamp},
        {.vtype = RD_KAFKA_VTYPE_OPAQUE, .u.ptr = (union packed_place){.place = place}.opaque},
        {.vtype = RD_KAFKA_VTYPE_HEADERS, .u.headers = headers},
    };

    rd_kafka_error_t *e;
    while ((e = rdk()->produceva(s->rk, v, sizeof v / sizeof *v - !headers))) {
        bool can_wait = rdk()->error_code(e) == RD_KAFKA_RESP_ERR__QUEUE_FULL && !kafka_interrupted();
        if (rdk()->error_code(e) == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
            sender_complain(s, place, limit_of_own_size(&s->limit, s->c));
        else if (!can_wait)
            sender_complain(s, place, rdk()->error_string(e));
        rdk()->error_destroy(e);
        if (!can_wait) {
            if (headers) rdk()->headers_destroy(headers);
            return;
        }
        take_events(s, WAIT_MS);
    }
    s->in_flight++;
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

void sender_send(struct sender *s, const struct produce_record *r, struct produce_place place) {
    int n = s->headers_n + r->headers_n;
    rd_kafka_headers_t *headers = n ? rdk()->headers_new((size_t)n) : NULL;
    for (int i = 0; i < n; i++) {
        const struct produce_header *h = i < s->headers_n ? &s->headers[i] : &r->headers[i - s->headers_n];
        rdk()->header_add(headers, h->name, (ssize_t)h->name_len, h->value, (ssize_t)h->value_len);
    }

    /* Before, not after: this record must not overtake those that are to be sent again. */
    take_events(s, 0);
    settle_refused(s);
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

    s->why_not_idempotent = idempotence_choose(s->c, conf, admin_of(s), s->topic);
    repeats_watch(&s->repeats, conf);

    s->rk = kafka_create(RD_KAFKA_PRODUCER, conf);
    if (!s->rk) return CLI_FAILED;
    s->events = rdk()->queue_get_main(s->rk);
    return 0;
}

void sender_free(struct sender *s) {
    if (s->admin.fail) admin_end(&s->admin);
    if (s->events) rdk()->queue_destroy(s->events);
    if (s->rk) rdk()->destroy(s->rk);
}
