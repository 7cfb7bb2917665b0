/* S5 (sim/sharing.h): creates the topic for a share group's dead letters, and reads it. The topic may come
 * late, so that letters wait through kills and changes of leader. */
#include "api/fetch.h"
#include "base/assert.h"
#include "base/number.h"
#include "kafka/record/record.h"
#include "sim/client.h"

enum { PAUSE_MS = 100, LATEST_TOPIC_MS = 20000, LIMIT = 4 << 20 };

/* -1: the record has no such header. */
static int64_t header_number(const struct record *r, const char *name) {
    const uint8_t *at = r->headers;
    struct record_header h;
    int64_t number;

    for (int32_t left = r->header_count; record_next_header(&at, r->headers + r->headers_len, &left, &h);)
        if (kstr_is((struct kstr){h.key, h.key_len}, name) &&
            !number_parse((struct kstr){h.value, h.value_len}, 0, INT64_MAX, &number))
            return number;
    return -1;
}

static void read_batch(struct cluster *c, const uint8_t *batch, size_t size) {
    struct record_iter records;
    struct record r;
    int err = record_iter_start(&records, NULL, batch, size, LIMIT);
    ASSERT(!err);

    while (record_iter_next(&records, &r) > 0) {
        int64_t partition = header_number(&r, "__dlq.errors.partition"),
                offset = header_number(&r, "__dlq.errors.offset");
        if (partition < 0 || partition >= c->partitions || offset < 0 || !r.value)
            client_history_broken(&c->history, "S5: dead letter %lld lacks its origin or its content",
                                  (long long)r.offset);
        else
            sharing_letter_read(c, (int32_t)partition, offset);
    }
    record_iter_end(&records);
}

/* Returns the offset after the letters that it has read. */
static int64_t read_letters(struct sim_client *c, int64_t offset) {
    struct arena arena;
    arena_init(&arena, LIMIT);
    const struct fetch_response_partition_data *r =
        sim_client_fetch_committed(c, sim_client_leader(c, 0), 0, offset, &arena);
    if (!r) sim_client_forget(c, 0);

    for (int64_t at = 0, size; r && r->records.len - at >= BATCH_HEADER; at += size) {
        const uint8_t *batch = r->records.p + at;
        size = batch_peek(batch, (size_t)(r->records.len - at));
        if (size <= 0 || size > r->records.len - at) break;

        read_batch(c->cluster, batch, (size_t)size);
        offset = batch_last_offset(batch) + 1;
    }
    arena_free(&arena);
    return offset;
}

void sim_letter_reader(struct sim_client *c) {
    static const char *const configs[] = {"errors.deadletterqueue.group.enable=true", NULL};
    while (!c->cluster->ready) sim_client_pause(c, PAUSE_MS);
    if (sim_client_below(c, 2)) sim_client_pause(c, LATEST_TOPIC_MS);

    c->topic = SHARING_LETTERS;
    sim_client_create(c, c->topic, 1, configs);
    for (int64_t offset = 0; c->cluster->sharing.members_ended < SHARERS;) {
        offset = read_letters(c, offset);
        sim_client_pause(c, PAUSE_MS);
    }
}
