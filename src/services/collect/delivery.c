#include "services/collect/delivery.h"

#include <stdio.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/readable.h"
#include "base/log.h"
#include "base/number.h"
#include "client/admin/configs.h"
#include "client/admin/send.h"
#include "client/consumer/positions.h"
#include "client/producer/producer.h"
#include "client/text/suggest.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"

enum {
    /* An open transaction holds up the topic's committed readers, and a host that loses power leaves one. */
    TRANSACTION_TIMEOUT_MS = 15000,
    TRANSACTION_MAX_MS = 900000, /* the default of transaction.max.timeout.ms */
    PACE_FIRST = 64 << 10,
    PACE_LEAST = 4 << 10,
    PACE_GROWTH = 8,  /* times the bytes of a write, at most: a short burst says little of a line */
    PACE_DECLINE = 4, /* after a write that has run out of time */
    RETRY_MS = 3000,  /* within one write; then the whole transaction is tried again */
    /* The default of max.message.bytes before Kafka 2.5, which is below today's. */
    RECORD_MAX_DEFAULT = 1000012,
    RECORD_MAX_LEAST = 512,
    RECORD_MAX_MOST = 32 << 20,
    RECORD_OVERHEAD = 320,  /* bytes of a batch with one record, beside value, key, host and path */
    PART_HEADER_BYTES = 64, /* the share of RECORD_OVERHEAD for the headers `part` and `parts` */
    SLICE_RECORDS = 8192,   /* in one write */
    HEADERS_MAX = 5,
    ARENA_MAX = 256 << 20,
    SENTENCE_MAX = 1024,
};

void delivery_init(struct delivery *d, struct client *client, int timeout_ms, const char *topic,
                   const char *offsets_topic, const char *id, int stop_fd) {
    *d = (struct delivery){.admin = {.client = client, .timeout_ms = timeout_ms},
                           .topic = topic,
                           .offsets_topic = offsets_topic ? offsets_topic : topic,
                           .id = id,
                           .record_max = RECORD_MAX_DEFAULT,
                           .pace = PACE_FIRST,
                           .transaction_max_ms = TRANSACTION_MAX_MS,
                           .stop_fd = stop_fd};
    arena_init(&d->admin.arena, ARENA_MAX);
}

static void drop_producer(struct delivery *d) {
    producer_destroy(d->producer);
    d->producer = NULL;
}

void delivery_free(struct delivery *d) {
    drop_producer(d);
    arena_free(&d->admin.arena);
}

int32_t delivery_value_max(const struct delivery *d, const char *host) {
    int32_t most = d->record_max - RECORD_OVERHEAD - 2 * (int32_t)strlen(host);
    return most > 1 ? most : 1;
}

/* ---- the pace ---- */

/* After a write of so many bytes. A quick failure says nothing of the line. */
static void adjust_pace(struct delivery *d, int64_t bytes, int64_t took_ms, bool has_failed) {
    int64_t aim_ms = (int64_t)d->admin.timeout_ms * 2 / 5;
    int64_t measured = bytes * aim_ms / (took_ms > 0 ? took_ms : 1);
    if (measured > bytes * PACE_GROWTH) measured = bytes * PACE_GROWTH;

    if (has_failed && took_ms > aim_ms)
        d->pace = (bytes < d->pace ? bytes : d->pace) / PACE_DECLINE;
    else if (!has_failed && (took_ms > aim_ms || measured > d->pace))
        d->pace = measured;
    if (d->pace < PACE_LEAST) d->pace = PACE_LEAST;
}

/* The timeout for so many bytes, if usual_ms is that for the pace. */
static int stretch_timeout(const struct delivery *d, int64_t bytes, int usual_ms, int most_ms) {
    int64_t ms = bytes / d->pace * usual_ms;
    if (ms > most_ms) ms = most_ms;
    return ms > usual_ms ? (int)ms : usual_ms;
}

static bool is_stretched(const struct delivery *d) { return d->transaction_ms > TRANSACTION_TIMEOUT_MS; }

/* ---- errors ---- */

static int explain_missing_right(const struct delivery *d, int16_t code, struct strbuf *why) {
    strbuf_addf(why,
                "the cluster says %s: the agent needs Write on topic %s, Read on topic %s (--offsets-topic), "
                "Read on group %s, and Write on the transactional id of that name. For the last two, grant "
                "the prefix ottla-collect-: * is not enough",
                kerr_name(code), d->topic, d->offsets_topic, d->id);
    return OE_INVALID;
}

static int explain_missing_topic(const char *topic, struct strbuf *why) {
    strbuf_addf(why, "there is no topic %s; `ottla topic create %s` makes it", topic, topic);
    return OE_AGAIN;
}

static int explain(const struct delivery *d, int16_t code, struct kstr message, struct strbuf *why) {
    char what[300], sentence[SENTENCE_MAX];

    switch (code) {
    case KERR_TOPIC_AUTHORIZATION_FAILED:
    case KERR_GROUP_AUTHORIZATION_FAILED:
    case KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
    case KERR_CLUSTER_AUTHORIZATION_FAILED: return explain_missing_right(d, code, why);
    case KERR_UNKNOWN_TOPIC_OR_PARTITION: return explain_missing_topic(d->topic, why);
    case KERR_NETWORK_EXCEPTION:
        strbuf_adds(why, *client_why(d->admin.client) ? client_why(d->admin.client)
                                                      : "the cluster does not answer");
        return OE_AGAIN;
    default:
        snprintf(what, sizeof what, "topic %s", d->topic);
        admin_rejection(what, code, message, sentence, sizeof sentence);
        strbuf_adds(why, sentence);
        return code == KERR_INVALID_TOPIC_EXCEPTION || code == KERR_UNSUPPORTED_VERSION ||
                       code == KERR_INVALID_TRANSACTION_TIMEOUT
                   ? OE_INVALID
                   : OE_AGAIN;
    }
}

/* ---- connecting ---- */

/* The cluster may be creating the topic, so a typing error would go unnoticed. */
static void warn_if_mistyped(struct delivery *d, const char *name) {
    struct metadata_response all;
    if (d->has_checked_spelling ||
        admin_send(&d->admin, API_METADATA, &(struct metadata_request){.topics_n = -1}, &all))
        return;
    d->has_checked_spelling = true;

    struct suggestion nearest = suggest_for_name(name);
    for (int32_t i = 0; i < all.topics_n; i++)
        if (!kstr_is(all.topics[i].name, name))
            suggest_try(&nearest, admin_cstr(&d->admin, all.topics[i].name));
    if (suggest_is_typo(&nearest))
        LOG_WARN("collect", "topic '%s' is new or unknown%s", name, suggest_offer(&nearest));
}

/* As for any producer, the cluster may create the topic. */
static int find_topic(struct delivery *d, const char *name, struct strbuf *why) {
    struct metadata_request_metadata_request_topic topic = {.name = kstr_of(name)};
    struct metadata_request request = {.topics = &topic, .topics_n = 1, .allow_auto_topic_creation = true};
    struct metadata_response response;

    int err = client_do(d->admin.client, &(struct client_call){.key = API_METADATA,
                                                               .request = &request,
                                                               .response = &response,
                                                               .arena = &d->admin.arena});
    if (err) {
        strbuf_adds(why, client_why(d->admin.client));
        return err == OE_INVALID || err == OE_UNSUPPORTED || err == OE_MALFORMED ? OE_INVALID : OE_AGAIN;
    }

    int16_t code = KERR_UNKNOWN_SERVER_ERROR;
    if (response.topics_n == 1) code = response.topics->error_code;
    if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION) {
        warn_if_mistyped(d, name);
        return explain_missing_topic(name, why);
    }
    return code ? explain(d, code, KSTR_NULL, why) : 0;
}

/* Without the right to read the topic's configuration, the limit is found by trying. */
static void read_topic_config(struct delivery *d) {
    struct describe_configs_response response;
    struct kstr name = kstr_of(d->topic);
    int64_t limit = d->record_max;
    bool is_known =
        !config_try(&d->admin, CONFIG_TOPIC, &name, 1, false, &response) && response.results_n == 1;

    for (int32_t i = 0; is_known && i < response.results->configs_n; i++) {
        struct kstr key = response.results->configs[i].name, value = response.results->configs[i].value;
        if (kstr_is(key, "max.message.bytes") && value.len > 0) number_parse(value, 0, INT32_MAX, &limit);
        if (!kstr_is(key, "cleanup.policy") || value.len <= 0 || d->has_warned_of_compaction) continue;

        d->has_warned_of_compaction = memmem(value.s, (size_t)value.len, "compact", strlen("compact"));
        if (d->has_warned_of_compaction)
            LOG_WARN("collect", "topic %s is compacted: it will keep only the last line of each log",
                     d->topic);
    }

    if (d->was_too_large && limit >= d->record_max) limit = d->record_max / 2;
    if (limit < RECORD_MAX_LEAST) limit = RECORD_MAX_LEAST;
    d->record_max = limit < RECORD_MAX_MOST ? (int32_t)limit : RECORD_MAX_MOST;
    d->was_too_large = false;
}

/* The rights on the log topic, as bits of enum acl_operation. Negative: the cluster does not report them. */
static int32_t ask_rights(struct delivery *d) {
    struct metadata_request_metadata_request_topic topic = {.name = kstr_of(d->topic)};
    struct metadata_request request = {
        .topics = &topic, .topics_n = 1, .include_topic_authorized_operations = true};
    struct metadata_response response;
    if (admin_send(&d->admin, API_METADATA, &request, &response) || response.topics_n != 1) return -1;
    return response.topics->error_code ? -1 : response.topics->topic_authorized_operations;
}

/* For an agent's first run. One that may do anything, as without an authorizer, has no rights to narrow. */
static void warn_of_rights(struct delivery *d) {
    int32_t rights = d->has_checked_rights ? -1 : ask_rights(d);
    d->has_checked_rights = true;
    if (rights < 0) return;

    bool is_restricted = acl_supported(ACL_TOPIC) & ~(uint32_t)(rights | 1 << ACL_ALL);
    if (is_restricted && rights & 1 << ACL_READ && !strcmp(d->offsets_topic, d->topic))
        LOG_WARN("collect",
                 "without --offsets-topic the agent needs Read on topic %s, so this host can read the logs "
                 "of all others. Set that option, and remove the right",
                 d->topic);
    if (!(rights & 1 << ACL_DESCRIBE_CONFIGS))
        LOG_WARN("collect",
                 "cannot check whether topic %s is compacted, which would keep only the last line of each "
                 "log. Grant the agent DescribeConfigs on it",
                 d->topic);
}

/* The newer of both topics' tags, since an earlier run may have had no offsets topic. */
static int16_t ask_tag(struct delivery *d, struct state_tag *tag) {
    struct position positions[] = {{.topic = kstr_of(d->topic), .metadata = KSTR_NULL},
                                   {.topic = kstr_of(d->offsets_topic), .metadata = KSTR_NULL}};
    int32_t n = positions_sort(positions, 2);
    int16_t code = positions_ask_committed(&d->admin, d->id, positions, n);
    *tag = (struct state_tag){.number = -1};

    /* An offset without a nonce was set by somebody else, as by `ottla group reset`. */
    for (int32_t i = 0; i < n && !code; i++) {
        if (positions[i].committed <= tag->number || positions[i].metadata.len != STATE_NONCE_DIGITS)
            continue;
        tag->number = positions[i].committed;
        memcpy(tag->nonce, positions[i].metadata.s, STATE_NONCE_DIGITS);
    }
    return code;
}

/* Makes a producer whose transaction has time for the batch, as far as the cluster allows, and begins one. */
static int16_t begin_with_new_producer(struct delivery *d, const struct agent_batch *batch) {
    for (;;) {
        d->transaction_ms =
            stretch_timeout(d, batch->wire_bytes, TRANSACTION_TIMEOUT_MS, d->transaction_max_ms);
        d->producer = producer_create(d->admin.client,
                                      &(struct producer_options){.transactional_id = d->id,
                                                                 .transaction_timeout_ms = d->transaction_ms,
                                                                 .is_durable = true});
        int16_t code = producer_begin(d->producer);
        if (code != KERR_INVALID_TRANSACTION_TIMEOUT || !is_stretched(d)) return code;

        drop_producer(d);
        d->transaction_max_ms = d->transaction_ms * 3 / 4;
    }
}

int delivery_connect(struct delivery *d, const struct agent_batch *batch, struct state_tag *committed,
                     struct strbuf *why) {
    drop_producer(d);
    arena_reset(&d->admin.arena);
    int err = find_topic(d, d->topic, why);
    if (!err && d->offsets_topic != d->topic) err = find_topic(d, d->offsets_topic, why);
    if (err) return err;
    read_topic_config(d);

    int16_t code = begin_with_new_producer(d, batch);
    /* The transaction is empty: beginning it has done the fencing. */
    if (!code) code = producer_abort(d->producer);
    if (!code) code = ask_tag(d, committed);
    if (!code && committed->number < 0) warn_of_rights(d);
    if (!code) return 0;

    drop_producer(d);
    return explain(d, code, KSTR_NULL, why);
}

/* ---- records ---- */

/* Turns a batch's entries into the producer's records, one slice at a time. */
struct slicer {
    struct delivery *delivery;
    struct agent_batch *batch;
    VEC(struct producer_record) records;
    int64_t wire_bytes;           /* size of `records` on the wire */
    int32_t label;                /* index of the label that `blank` was built from; -1: none */
    struct producer_record blank; /* with key and headers */
    int32_t room;                 /* for a value beside them */
};

static void add_header(struct producer_record *record, const char *key, const char *value, int32_t len) {
    record->headers[record->headers_n++] = (struct record_header){key, value, (int32_t)strlen(key), len};
}

static int16_t use_label(struct slicer *w, int32_t index) {
    const struct batch_label *label = &w->batch->labels.at[index];
    struct producer_record *blank = &w->blank;
    *blank = (struct producer_record){
        .key = {(const uint8_t *)agent_batch_bytes(w->batch, label->key), label->key.len},
        .headers = arena_calloc(&w->delivery->admin.arena, HEADERS_MAX, sizeof *blank->headers),
        .partition = -1};
    if (!blank->headers) return KERR_RECORD_LIST_TOO_LARGE;

    add_header(blank, "host", w->batch->host, (int32_t)strlen(w->batch->host));
    if (label->path.len >= 0)
        add_header(blank, "path", agent_batch_bytes(w->batch, label->path), label->path.len);
    if (label->stream) add_header(blank, "stream", label->stream, (int32_t)strlen(label->stream));

    w->label = index;
    w->room =
        w->delivery->record_max - BATCH_HEADER - PART_HEADER_BYTES - (int32_t)producer_record_bytes(blank);
    if (w->room < 1) w->room = 1; /* the topic will say that it is too large */
    return 0;
}

static int16_t mark_as_part(struct slicer *w, struct producer_record *record, int32_t part, bool is_last) {
    struct arena *arena = &w->delivery->admin.arena;
    const char *number = arena_printf(arena, "%d", part);
    record->headers = arena_memdup(arena, record->headers, HEADERS_MAX * sizeof *record->headers);
    if (!number || !record->headers) return KERR_RECORD_LIST_TOO_LARGE;

    add_header(record, "part", number, (int32_t)strlen(number));
    if (is_last) add_header(record, "parts", number, (int32_t)strlen(number));
    return 0;
}

/* A value that is too large is cut. If it is a part already, because the topic's limit was lowered after it
 * was read, its pieces share its number: the input has numbered those that follow. */
static int16_t add_entry(struct slicer *w, const struct batch_entry *entry) {
    int16_t code = entry->label == w->label ? 0 : use_label(w, entry->label);
    struct kbytes rest = {(const uint8_t *)agent_batch_bytes(w->batch, entry->value), entry->value.len};
    bool is_complete = !entry->part && rest.len <= w->room;
    if (rest.len < 0) rest.p = NULL;
    w->wire_bytes += agent_batch_wire_bytes(w->batch, entry);

    for (int32_t piece = 1; !code; piece++) {
        struct producer_record record = w->blank;
        bool is_last = rest.len <= w->room;
        record.value = (struct kbytes){rest.p, is_last ? rest.len : w->room};
        record.timestamp = w->delivery->ignores_times ? w->batch->now_ms : entry->timestamp;

        if (!is_complete)
            code = mark_as_part(w, &record, entry->part ? entry->part : piece,
                                is_last && (!entry->part || entry->is_last_part));
        vec_push(&w->records, record);
        if (is_last) break;
        rest = (struct kbytes){rest.p + w->room, rest.len - w->room};
    }
    return code;
}

/* Decides what the failure of a record means. */
static int explain_record(struct slicer *w, const struct producer_record *record, struct strbuf *why) {
    struct delivery *d = w->delivery;
    int16_t code = record->error;
    bool is_hopeless = code == KERR_INVALID_RECORD;

    if (code == KERR_MESSAGE_TOO_LARGE) {
        d->was_too_large = true;
        is_hopeless = d->record_max == RECORD_MAX_LEAST;
    }
    if (code == KERR_INVALID_TIMESTAMP) d->ignores_times = true;

    if (is_hopeless)
        strbuf_addf(why, "a record of %.*s is refused, so none after it is sent: ", record->key.len,
                    record->key.p);
    int err = explain(d, code, record->message, why);
    return is_hopeless ? OE_MALFORMED : err;
}

/* *code: Kafka's, if it fails. */
static int write_slice(struct slicer *w, int16_t *code, struct strbuf *why) {
    struct delivery *d = w->delivery;
    int timeout_ms = stretch_timeout(d, w->wire_bytes, d->admin.timeout_ms, d->transaction_ms);
    int64_t start_ms = clock_mono_ms();

    *code = producer_write(d->producer, &(struct producer_write){.topic = kstr_of(d->topic),
                                                                 .records = w->records.at,
                                                                 .records_n = w->records.n,
                                                                 .arena = &d->admin.arena,
                                                                 .request_timeout_ms = timeout_ms,
                                                                 .retry_ms = RETRY_MS});
    adjust_pace(d, w->wire_bytes, clock_mono_ms() - start_ms, *code != 0);
    if (!*code) return 0;

    const struct producer_record *failed = w->records.at;
    while (!failed->error) failed++;
    return explain_record(w, failed, why);
}

static int write_entries(struct delivery *d, struct agent_batch *batch, int16_t *code, struct strbuf *why) {
    struct slicer w = {.delivery = d, .batch = batch};
    int err = 0;

    for (int i = 0; i < batch->entries.n && !err;) {
        /* A stop must not wait for minutes, or a kill would leave the transaction open for as long. */
        if (i > 0 && is_stretched(d) && readable_wait(&d->stop_fd, 1, 0) == 0) {
            strbuf_adds(why, "the line to the cluster is too slow to finish the batch");
            *code = KERR_REQUEST_TIMED_OUT;
            err = OE_AGAIN;
            break;
        }

        arena_reset(&d->admin.arena);
        w.records.n = 0;
        w.wire_bytes = 0;
        w.label = -1;
        while (i < batch->entries.n && w.records.n < SLICE_RECORDS && w.wire_bytes < d->pace && !*code)
            *code = add_entry(&w, &batch->entries.at[i++]);
        err = *code ? explain(d, *code, KSTR_NULL, why) : write_slice(&w, code, why);
    }
    vec_free(&w.records);
    return err;
}

/* ---- transactions ---- */

static int16_t commit_with_tag(struct delivery *d, const struct state_tag *tag) {
    struct producer_offset offset = {kstr_of(d->offsets_topic), 0, tag->number, kstr_of(tag->nonce)};
    int16_t code = producer_commit_offsets(
        d->producer,
        &(struct producer_offsets){.group = d->id, .member = "", .generation = -1, .at = &offset, .n = 1});
    return code ? code : producer_commit(d->producer);
}

int delivery_commit(struct delivery *d, struct agent_batch *batch, const struct state_tag *tag,
                    struct strbuf *why) {
    if (d->ignores_times) batch->now_ms = clock_wall_ms();

    int16_t code = producer_begin(d->producer);
    int err = code ? 0 : write_entries(d, batch, &code, why);
    if (!code) code = commit_with_tag(d, tag);
    if (!code) {
        d->ignores_times = false;
        if (is_stretched(d)) drop_producer(d); /* the next one has the usual timeout */
        return 0;
    }

    /* The agent may end now, and readers should not wait for the transaction's timeout. */
    if (!err) err = explain(d, code, KSTR_NULL, why);
    if (code != KERR_NETWORK_EXCEPTION) producer_abort(d->producer);
    drop_producer(d);
    return err;
}
