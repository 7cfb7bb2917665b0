#include "services/connect/runtime/look_ahead.h"

#include "base/container_of.h"
#include "base/io/clock.h"
#include "kafka/wire/kerr.h"

enum {
    GRACE_MS = 5000,    /* for a source that is just sending the record that is searched for */
    STALLED_MS = 15000, /* without a record, though the end is not reached */
    POLL_MS = 300,
    RECORD_BYTES_MAX = 512 << 20,
    LIST_BYTES_MAX = 1 << 20,
};

struct search {
    struct connect_sink_reader *reader;
    const struct connect_input *input;
    bool (*replaces)(void *context, const struct connect_record *later);
    void *context;

    struct arena memory; /* holds one record at a time */
    struct fetcher_poll poll;
    int result; /* OE_NOTFOUND while the search continues */
    struct connect_error *error;
};

static bool has_same_key(const struct record *a, const struct record *b) {
    return a->key && b->key && a->key_len == b->key_len && !memcmp(a->key, b->key, (size_t)a->key_len);
}

/* A bad record replaces nothing. It is dealt with when its turn comes. */
static void judge_record(struct search *search, const struct connect_input *later) {
    if (later->record.key && !has_same_key(&later->record, &search->input->record)) return;

    struct connect_record record;
    struct connect_fault fault;
    bool is_dropped;
    arena_reset(&search->memory);
    int err = connect_chain_decode(&search->reader->run->chain, later, &search->memory, &record, &is_dropped,
                                   &fault);

    if (!err && !is_dropped && search->replaces(search->context, &record)) search->result = 0;
    if (!err || err == OE_MALFORMED) return;

    search->result = err;
    if (err != OE_CLOSED) *search->error = fault.error;
}

/* Returns the offset after the last record of the partition that it has seen. */
static int64_t search_poll(struct search *search) {
    const struct connect_input *input = search->input;
    const struct connect_input *end = search->reader->inputs.at + search->reader->inputs.n;
    int64_t next = input->record.offset + 1;

    for (const struct connect_input *later = input + 1; later < end && search->result == OE_NOTFOUND;
         later++) {
        if (later->partition != input->partition || strcmp(later->topic, input->topic) != 0) continue;
        judge_record(search, later);
        next = later->record.offset + 1;
    }
    return next;
}

/* ---- beyond the poll ---- */

static bool add_record(struct fetcher_poll *poll, const struct position *at, const struct record *record) {
    struct search *search = container_of(poll, struct search, poll);
    if (search->result != OE_NOTFOUND) return false;

    judge_record(search, &(struct connect_input){at->topic.s, at->partition, *record});
    return true;
}

/* The sink's own consumer reports it. */
static void pass_damage(struct fetcher_poll *poll, const struct position *at, int64_t offset,
                        int64_t last_offset) {}

static int16_t poll_partition(struct search *search, struct consumer *consumer) {
    struct connect_sink_reader *reader = search->reader;
    struct connect_run *run = reader->run;

    search->poll = (struct fetcher_poll){.admin = &run->admin,
                                         .login = &reader->login,
                                         .client_id = reader->client_id,
                                         .reset = OFFSET_EARLIEST,
                                         .read_committed = reader->reads_committed,
                                         .add_record = add_record,
                                         .add_damage = pass_damage};
    arena_reset(&run->admin.arena);
    return consumer_poll(consumer, &search->poll, run->worker->host->waiting, POLL_MS);
}

/* -1: its leader does not answer. */
static int64_t ask_end(const struct connect_sink_reader *reader, const struct position *at) {
    struct offset_at end = {at->topic, at->partition, at->leader, OFFSET_LATEST};
    if (at->leader < 0 || offsets_ask(&reader->run->admin, &end, 1, reader->reads_committed)) return -1;
    return end.error ? -1 : end.offset;
}

static int search_partition(struct search *search, struct consumer *consumer) {
    struct connect_sink_reader *reader = search->reader;
    const struct position *at = consumer->positions.v;
    int64_t began_ms = clock_mono_ms(), moved_ms = began_ms, end = -1;

    while (search->result == OE_NOTFOUND && (end < 0 || at->offset < end)) {
        int64_t before = at->offset;
        int16_t code = poll_partition(search, consumer);
        if (connect_run_is_stopping(reader->run) || !connect_sink_reader_hold(reader)) return OE_CLOSED;

        int64_t now_ms = clock_mono_ms();
        if (at->offset != before) moved_ms = now_ms;
        if (!code && now_ms - moved_ms >= STALLED_MS) code = KERR_REQUEST_TIMED_OUT;
        if (code)
            return connect_run_fail_cluster(reader->run, code, "read ahead in", at->topic.s, search->error);

        if (end < 0 && now_ms - began_ms >= GRACE_MS) end = ask_end(reader, at);
    }
    return search->result;
}

static int search_from(struct search *search, int64_t offset) {
    struct position partition = {kstr_of(search->input->topic), search->input->partition};
    struct consumer consumer;
    int err;

    consumer_init(&consumer, search->reader->group, LIST_BYTES_MAX, NULL);
    if (positions_assign(&consumer.positions, &partition, 1, false)) {
        positions_seek(&consumer.positions, consumer.positions.v, offset);
        err = search_partition(search, &consumer);
    } else {
        err = connect_fail(search->error, OE_AGAIN, "There is no memory to read ahead");
    }
    consumer_close(&consumer);
    return err;
}

int connect_look_ahead(struct connect_sink_reader *reader, const struct connect_input *input,
                       bool (*replaces)(void *context, const struct connect_record *later), void *context,
                       struct connect_error *error) {
    struct search search = {reader, input, replaces, context, .result = OE_NOTFOUND, .error = error};
    bool tolerates_all = connect_config_choice(&reader->run->connector->common, "errors.tolerance") > 0;
    arena_init(&search.memory, RECORD_BYTES_MAX);

    int64_t next = search_poll(&search);
    int err = search.result == OE_NOTFOUND && !tolerates_all ? search_from(&search, next) : search.result;
    arena_free(&search.memory);
    return err;
}
