/* See tails.h. */
#include "node/server/links/tails.h"

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/worker.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "data/subjects/registry.h"
#include "kafka/link/txn_parts.h"
#include "kafka/record/record.h"
#include "node/replica/mirror.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/links/copy/copier.h"
#include "node/server/network/request.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/log.h"

enum {
    /* The smallest tail that is read: timestamps may be wrong, and records lie before their markers. */
    LEAST_BYTES = 256 << 10,
    MOST_BYTES = 16 << 20,
    CHUNK_BYTES = 1 << 20,
    PLAIN_BATCH_MAX = 64 << 20,
    NEAREST_PARTS = 16,
    PARTS_MAX = 200000,       /* per answer */
    SCHEMA_HEADER = 5,        /* a zero, and the id */
    SCHEMA_IDS_AHEAD = 10000, /* a value that begins with a much higher id only happens to look like one */
    MARKER_HISTORY_BYTES = 64,
    EPOCH_WAIT_MS = 1000,
    EPOCH_POLL_MS = 5,
};

struct reporter {
    struct node *node;
    const struct mirror_commits_request *in;
    struct arena *arena;
    struct arena scratch;   /* for one partition */
    struct hashmap to_read; /* by a struct partition_key */
    struct codec *codec;
    int64_t deadline_ms;
    int parts_n;
};

struct partition_key {
    struct uuid topic_id;
    int32_t index;
};

/* One partition that is being read. */
struct reading {
    struct reporter *reporter;
    struct log *log;
    mirror_tail *tail;
    bool has_schemas; /* it is the registry's */
    struct txn_scan scan;
    struct txn_parts open; /* what the log itself knows to be open at the copy's end */
};

/* ---- schemas ---- */

static void note_schema_use(struct reading *r, int64_t offset, const uint8_t *bytes, int32_t len) {
    int64_t above = r->reporter->in->schema_ids_above;
    if (len < SCHEMA_HEADER || bytes[0] != 0) return;

    int32_t id = get_i32(bytes + 1);
    if (id <= above || id > above + SCHEMA_IDS_AHEAD) return;
    if (r->tail->schema_offset < 0) {
        r->tail->schema_offset = offset;
        r->tail->schema_id = id;
    }
    r->tail->last_schema_offset = offset;
}

static void note_registration(struct reading *r, const struct record *record) {
    struct jvalue value;
    int64_t id;
    arena_reset(&r->reporter->scratch);
    if (record->value_len <= 0 || jvalue_parse((const char *)record->value, (size_t)record->value_len,
                                               &r->reporter->scratch, &value, NULL))
        return;

    if (jvalue_integer(jvalue_get(&value, "id"), 0, INT32_MAX, &id) && id > r->tail->schema_id)
        r->tail->schema_id = (int32_t)id;
}

static void find_schema_ids(struct reading *r, const uint8_t *batch, size_t size) {
    struct record_iter iter;
    struct record record;
    int err = record_iter_start(&iter, r->reporter->codec, batch, size, PLAIN_BATCH_MAX);

    while (!err && record_iter_next(&iter, &record) == 1) {
        if (r->has_schemas) {
            note_registration(r, &record);
        } else {
            note_schema_use(r, record.offset, record.key, record.key_len);
            note_schema_use(r, record.offset, record.value, record.value_len);
        }
    }
    record_iter_end(&iter);
}

/* ---- batches ---- */

/* With the log's lock held. Offsets stand in for bytes by their average size. */
static int64_t offset_bytes_before(const struct log *log, int64_t end, int64_t bytes) {
    int64_t start = log_local_start_offset(log), size = log_size(log);
    if (size <= bytes) return start;

    int64_t offsets = (int64_t)((double)(log_end_offset(log) - start) * (double)bytes / (double)size) + 1;
    return end - offsets > start ? end - offsets : start;
}

/* With the log's lock held. */
static int64_t first_to_read(struct reading *r) {
    int64_t end = r->tail->end_offset, earliest = offset_bytes_before(r->log, end, MOST_BYTES);
    if (r->has_schemas) return earliest;

    struct log_position since = {.offset = -1};
    int more = 1;
    while (more == 1)
        more = log_offset_for_timestamp(r->log, r->reporter->in->tails_since_ms, r->reporter->codec, &since);
    if (more || since.offset < 0 || since.offset > end) since.offset = end;

    r->tail->is_cut = since.offset < earliest;
    int64_t first = offset_bytes_before(r->log, since.offset, LEAST_BYTES);
    return first > earliest ? first : earliest;
}

/* Returns the offset after the last batch that it has taken. */
static int64_t take_batches(struct reading *r, const uint8_t *bytes, int64_t len, int64_t next) {
    for (int64_t at = 0, size; at < len && next < r->tail->end_offset; at += size) {
        const uint8_t *batch = bytes + at;
        size = batch_peek(batch, (size_t)(len - at));
        if (size < BATCH_HEADER || size > len - at || batch_check(batch, (size_t)size)) break;

        next = batch_last_offset(batch) + 1;
        if (batch_magic(batch) != 2 || next > r->tail->end_offset) continue;
        txn_scan_batch(&r->scan, batch);

        bool wants_records = r->has_schemas || r->reporter->in->schema_ids_above >= 0;
        if (wants_records && !batch_is_control(batch)) find_schema_ids(r, batch, (size_t)size);
    }
    return next;
}

/* Takes the log's lock for each chunk. False: not all was read. */
static bool read_batches(struct reading *r, int64_t next) {
    while (next < r->tail->end_offset) {
        if (clock_mono_ms() > r->reporter->deadline_ms) return false;

        struct log_slice slice;
        log_lock(r->log);
        int err = log_read(r->log, next, CHUNK_BYTES, INT64_MAX, true, NULL, &slice);
        log_unlock(r->log);
        if (err || !slice.file) return !err;

        uint8_t *bytes = xmalloc(slice.len);
        int64_t len = file_pread(slice.file, bytes, slice.len, slice.position), before = next;
        file_unref(slice.file);
        next = take_batches(r, bytes, len, next);
        free(bytes);
        if (next <= before) return false;
    }
    return true;
}

/* ---- transactions ---- */

static void add_open_part(struct reading *r, int64_t producer_id, int16_t epoch, int64_t first) {
    if (first < 0 || first >= r->tail->end_offset) return;

    struct txn_part part = txn_part_unread(0, producer_id);
    part.epoch = epoch;
    part.first = first;
    part.end = first + 1;
    vec_push(&r->open, part);
}

/* With the log's lock held. A mirror knows its open transactions; once it has ended, it has aborted them. */
static void find_open_parts(struct reading *r) {
    struct arena *scratch = &r->reporter->scratch;
    struct log_producer *producers;
    int producers_n;
    if (log_producers(r->log, scratch, &producers, &producers_n)) return;

    for (const struct log_producer *p = producers; p < producers + producers_n; p++) {
        r->tail->has_transactions |= p->coordinator_epoch >= 0 || p->txn_first_offset >= 0;
        add_open_part(r, p->producer_id, p->epoch, p->txn_first_offset);
    }

    struct log_slice slice;
    bool has_ended = !r->tail->is_mirror && r->tail->end_offset < log_end_offset(r->log);
    if (has_ended && !log_read(r->log, r->tail->end_offset, 1, INT64_MAX, true, scratch, &slice)) {
        for (int i = 0; i < slice.aborted_count; i++)
            add_open_part(r, slice.aborted[i].producer_id, -1, slice.aborted[i].first_offset);
        if (slice.file) file_unref(slice.file);
    }
    r->tail->has_open_transactions = r->open.n > 0;
}

/* An open part may have begun before the batches that were read. */
static void extend_open_parts(struct reading *r, struct txn_parts *parts) {
    vec_each (known, &r->open) {
        struct txn_part *found = NULL;
        vec_each (part, parts)
            if (part->outcome == TXN_PART_OPEN && part->marker.producer_id == known->marker.producer_id)
                found = part;

        if (found)
            found->first = known->first;
        else
            vec_push(parts, *known);
    }
}

static void report_parts(struct reading *r, const struct txn_parts *parts) {
    mirror_tail *tail = r->tail;
    tail->parts = work_array(r->reporter->arena, parts->n, sizeof *tail->parts);
    r->reporter->parts_n += parts->n;

    for (const struct txn_part *part = parts->at; tail->parts_n < parts->n; part++)
        tail->parts[tail->parts_n++] = (struct mirror_commits_response_part){
            .producer_id = part->marker.producer_id,
            .producer_epoch = part->epoch,
            .first_offset = part->first,
            .end_offset = part->end,
            .first_ms = part->first_ms,
            .last_ms = part->last_ms,
            .marker_offset = part->outcome == TXN_PART_OPEN ? -1 : part->marker_offset,
            .marker_ms = part->marker.time_ms,
            .marker_epoch = part->marker.epoch,
            .coordinator_epoch = part->marker.coordinator_epoch,
            .is_committed = part->outcome == TXN_PART_COMMITTED};
}

static void read_tail(struct reading *r, int64_t first) {
    struct txn_parts parts = {0};
    r->scan = (struct txn_scan){
        .focus = INT64_MAX, .nearest = NEAREST_PARTS, .covered_from_ms = r->reporter->in->tails_since_ms + 1};
    txn_scan_begin(&r->scan, r->reporter->node->seed);
    r->tail->is_read = read_batches(r, first);
    txn_scan_end(&r->scan, &parts);

    extend_open_parts(r, &parts);
    r->tail->is_read &= r->reporter->parts_n + parts.n <= PARTS_MAX;
    if (r->tail->is_read) report_parts(r, &parts);
    vec_free(&parts);
}

/* With the log's lock held. The copier finds the marker at its next append, and stops. */
static void append_marker(struct reporter *r, struct replica *p,
                          const struct mirror_commits_request_marker *asked) {
    struct mirror_position position;
    struct log_producer *producers;
    int producers_n;
    int64_t now_ms = clock_wall_ms();
    if (mirror_position(p, now_ms, &position) || log_producers(p->log, &r->scratch, &producers, &producers_n))
        return;

    /* The copier may have brought the real one meanwhile. */
    bool is_open = false;
    for (const struct log_producer *producer = producers; producer < producers + producers_n; producer++)
        is_open |= producer->producer_id == asked->producer_id && producer->txn_first_offset >= 0 &&
                   producer->epoch + 1 == asked->producer_epoch;
    if (!is_open) return;

    uint8_t batch[TXN_MARKER_BYTES];
    struct txn_marker marker = {asked->producer_id, asked->time_ms, asked->coordinator_epoch,
                                asked->producer_epoch};
    struct mirror_feed feed = {.turn = position.turn, .from = position.end, .log_start = -1, .bytes = batch};
    struct mirror_fed fed;

    /* If the partition was not raised, the commit matters more than the tag. */
    uint8_t history[MARKER_HISTORY_BYTES];
    struct epoch_start own = {position.end, tails_marker_epoch(position.last_epoch), clock_entropy() | 1};
    ASSERT(log_history_size(1) <= sizeof history);
    if (own.epoch > position.leader_epoch) own.epoch = position.last_epoch;
    if (own.epoch > position.last_epoch)
        feed.history = log_history_write(history, NO_TAG, own.offset, own.offset + 1, &own, 1).bytes;
    feed.len = txn_marker_write(batch, &marker, position.end, own.epoch);

    /* If this fails, the transaction stays open, and the failover lists it. */
    mirror_append(p, &feed, now_ms, &fed);
}

static bool knows_marker_epoch(struct node *n, const struct mirror_commits_request_marker *marker) {
    struct image *image = node_image(n);
    const struct topic *topic = image_topic_by_id(image, &marker->topic_id);
    const struct partition *partition = topic ? topic_partition(topic, marker->partition_index) : NULL;
    struct replica *p = partition && partition->leader == n->id
                            ? replicas_get(n->partitions->replicas, topic->name, (size_t)topic->name_len,
                                           marker->partition_index)
                            : NULL;

    int32_t epoch = -1;
    if (p) replica_led_by(p, &epoch);
    bool knows = !p || (epoch == partition->leader_epoch && epoch == tails_marker_epoch(epoch));
    if (p) replica_unref(p);
    image_unref(image);
    return knows;
}

/* The request may have overtaken the metadata. */
static void await_marker_epochs(struct node *n, const struct mirror_commits_request *in) {
    int64_t until_ms = clock_mono_ms() + EPOCH_WAIT_MS;
    for (int32_t i = 0; i < in->tail_markers_n; i++)
        while (!knows_marker_epoch(n, &in->tail_markers[i]) && clock_mono_ms() < until_ms)
            clock_sleep_ms(EPOCH_POLL_MS);
}

/* ---- partitions ---- */

/* With the log's lock held. */
static int64_t end_of_copy(const struct log *log, bool is_mirror, int32_t leader_epoch) {
    int32_t era_start = era_of(leader_epoch) << ERA_BITS, found;
    int64_t end = -1;
    if (!is_mirror && era_start) log_epoch_end(log, era_start - 1, &found, &end);
    return end >= 0 ? end : log_end_offset(log);
}

static void report_log(struct reporter *r, const struct linked_topic *t, struct replica *p,
                       mirror_tail *tail) {
    struct reading reading = {r, p->log, tail, .has_schemas = !strcmp(t->topic->name, SCHEMAS_TOPIC)};
    struct partition_key key = {t->topic->id, tail->partition_index};
    int32_t leader_epoch = topic_partition(t->topic, key.index)->leader_epoch;
    int64_t first = -1;

    log_lock(p->log);
    if (!replica_check_leader(p, leader_epoch) && !replica_open(p, clock_wall_ms())) {
        for (int32_t i = 0; i < r->in->tail_markers_n; i++) {
            const struct mirror_commits_request_marker *marker = &r->in->tail_markers[i];
            if (marker->partition_index == key.index && uuid_equal(&marker->topic_id, &key.topic_id))
                append_marker(r, p, marker);
        }

        tail->end_offset = end_of_copy(p->log, tail->is_mirror, leader_epoch);
        find_open_parts(&reading);
        if (hashmap_get(&r->to_read, &key, sizeof key) && clock_mono_ms() <= r->deadline_ms)
            first = first_to_read(&reading);
    }
    log_unlock(p->log);

    if (first >= 0) read_tail(&reading, first);
    vec_free(&reading.open);
    arena_reset(&r->scratch);
}

static void report_partition(struct reporter *r, const struct linked_topic *t, int32_t index,
                             mirror_tail *tail) {
    mirror_commits_response_tail_init(tail);
    tail->topic_id = t->topic->id;
    tail->partition_index = index;
    tail->is_mirror = mirror_state_is_mirror(t->mirror.state);

    struct copy_progress progress;
    if (tail->is_mirror && copier_progress(r->node->copier, &t->topic->id, index, &progress))
        tail->complete_ms = progress.complete_ms;

    struct replica *p =
        replicas_get(r->node->partitions->replicas, t->topic->name, (size_t)t->topic->name_len, index);
    if (!p) return;
    if (!replica_recovers(p)) report_log(r, t, p, tail);
    replica_unref(p);
}

void tails_report(struct node *n, const struct mirror_commits_request *in, struct arena *a,
                  struct mirror_commits_response *out) {
    await_marker_epochs(n, in);

    struct reporter r = {n, in, a, .codec = codec_create(), .deadline_ms = clock_mono_ms() + TAILS_READ_MS};
    work_arena_init(&r.scratch);
    hashmap_init(&r.to_read, n->seed);
    struct partition_key *keys = work_array(a, in->tails_to_read_n, sizeof *keys);
    for (int32_t i = 0; i < in->tails_to_read_n; i++) {
        keys[i] = (struct partition_key){in->tails_to_read[i].topic_id, in->tails_to_read[i].partition_index};
        hashmap_put(&r.to_read, &keys[i], sizeof *keys, &keys[i]);
    }

    struct image *image = node_image(n);
    struct linked_topic *topics;
    int32_t topics_n = image_linked_topics(image, &in->link_id, a, &topics);
    int64_t partitions_n = 0;
    for (int32_t i = 0; i < topics_n; i++) partitions_n += topics[i].topic->partitions_n;

    mirror_commits_response_init(out);
    out->tails = work_array(a, partitions_n, sizeof *out->tails);
    for (const struct linked_topic *t = topics; t < topics + topics_n; t++)
        for (int32_t p = 0; p < t->topic->partitions_n; p++)
            if (topic_leader(t->topic, p) == n->id) report_partition(&r, t, p, &out->tails[out->tails_n++]);
    driver_report_holds(n->links, &in->link_id, a, out);

    image_unref(image);
    hashmap_free(&r.to_read);
    arena_free(&r.scratch);
    codec_destroy(r.codec);
}

/* ---- from another broker ---- */

struct tails_job {
    struct job job;
    struct request *request;
    const struct mirror_commits_request *in;
};

static void answer(struct job *job) { /* worker */
    const struct tails_job *tails = container_of(job, struct tails_job, job);
    struct mirror_commits_response out;
    struct arena a;
    work_arena_init(&a);
    tails_report(tails->request->node, tails->in, &a, &out);
    answer_with_copy(tails->request, &out);
    arena_free(&a);
}

void tails_serve(struct request *r, const struct mirror_commits_request *in) {
    struct tails_job *tails = request_alloc(r, sizeof *tails);
    *tails = (struct tails_job){.job = {.work = answer, .lane = r->node->links}, .request = r, .in = in};
    workers_submit(r->node->workers, &tails->job);
}
