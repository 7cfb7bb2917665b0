/* Reads and writes __remote_log_metadata. A *shard* is one of its partitions. A node reads those that have
 * its tiered replicas, and those that it leads, from their beginning into the cache
 * (node/remote_segments/segments.h).
 *
 * No thread follows the topic: a job that needs a shard up to date reads it to its end, and jobs that come
 * meanwhile share that read. The cache changes only in this way, also for the node's own records, so it has
 * them in the topic's order.
 *
 * A shard that this node leads is used directly. Others are asked over the inter-broker listener, with the
 * broker's own login. */
#include "api/fetch.h"
#include "api/list_offsets.h"
#include "api/produce.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record/record.h"
#include "kafka/remote/record.h"
#include "kafka/wire/kerr.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/auto_create.h"
#include "node/server/network/peers.h"
#include "node/server/network/error_map.h"
#include "node/server/node.h"
#include "node/server/partitions/own_append.h"
#include "node/server/tiering/internal.h"
#include "node/storage/repair/damage.h"

enum {
    FETCH_BYTES = 1 << 20,
    BATCH_MAX = 64 << 20, /* also when it is decompressed */
    CALL_MS = 10000,
    WRITE_ATTEMPTS = 6,
    FIRST_PAUSE_MS = 100,
};

enum { LATEST = -1, EARLIEST = -2 }; /* the special timestamps of ListOffsets */

struct shard {
    struct mutex lock; /* held during a read */
    int64_t position;  /* the offset of the next record to read */
    int64_t read_ns;   /* when the last read began that reached the end; 0: none has */
    int64_t failed_ns; /* when the last one failed, */
    int16_t failure;   /* and why */
};

/* What one fetch gives. */
struct piece {
    int16_t error;
    int64_t log_start, high_watermark;
    struct strbuf batches;
};

static const struct topic *find_topic(const struct image *image) {
    return image_topic_by_name(image, REMOTE_METADATA_TOPIC, strlen(REMOTE_METADATA_TOPIC));
}

bool tiering_is_in_use(struct tiering *t) {
    struct image *image = node_image(t->node);
    bool exists = find_topic(image);
    image_unref(image);
    return exists;
}

static int32_t leader_of(struct tiering *t, int32_t shard, int32_t *epoch) {
    struct image *image = node_image(t->node);
    const struct topic *topic = image_topic_by_id(image, &t->topic_id);
    const struct partition *p = topic ? topic_partition(topic, shard) : NULL;
    int32_t leader = p ? p->leader : NO_LEADER;
    *epoch = p ? p->leader_epoch : -1;
    image_unref(image);
    return leader;
}

/* With a reference; NULL: it cannot be used now. */
static struct replica *own_replica(struct tiering *t, int32_t shard) {
    struct replica *p =
        replicas_get(t->replicas, REMOTE_METADATA_TOPIC, strlen(REMOTE_METADATA_TOPIC), shard);
    if (!p || (uuid_equal(&p->topic->id, &t->topic_id) && !replica_recovers(p))) return p;
    replica_unref(p);
    return NULL;
}

/* ---- which topic ---- */

void metadata_free(struct tiering *t) {
    for (int32_t i = 0; i < t->shards_n; i++) mutex_destroy(&t->shards[i].lock);
    free(t->shards);
    t->shards = NULL;
    t->shards_n = 0;
}

static void change_topic(struct tiering *t, struct uuid id, int32_t shards) {
    if (t->shards_n)
        LOG_ERROR("tiering", REMOTE_METADATA_TOPIC " was deleted: records that are only in remote storage "
                                                   "cannot be read until it has been rebuilt from the store");
    metadata_free(t);

    t->topic_id = id;
    t->shards_n = shards;
    t->shards = xcalloc((size_t)shards + 1, sizeof *t->shards);
    for (int32_t i = 0; i < shards; i++) mutex_init(&t->shards[i].lock);
    remote_segments_reset(t->segments, shards);
}

/* Takes topic_lock for reading, also if it fails. The configured number of shards counts, not the topic's: if
 * somebody adds partitions, the records stay where they are. */
static int enter_topic(struct tiering *t, struct strbuf *problem) {
    int32_t shards = config_remote_metadata(t->node->config).partitions;
    struct image *image = node_image(t->node);
    const struct topic *topic = find_topic(image);

    if (topic && topic->partitions_n < shards) {
        strbuf_addf(problem,
                    REMOTE_METADATA_TOPIC " has %d partitions, but "
                                          "rlmm.config.remote.log.metadata.topic.num.partitions is %d",
                    topic->partitions_n, shards);
        topic = NULL;
    }
    struct uuid id = topic ? topic->id : (struct uuid){0};
    int64_t offset = image->offset;
    image_unref(image);

    rwlock_read(&t->topic_lock);
    if (!uuid_equal(&id, &t->topic_id) && offset > t->topic_seen_at) {
        rwlock_unlock(&t->topic_lock);
        rwlock_write(&t->topic_lock);
        if (!uuid_equal(&id, &t->topic_id) && offset > t->topic_seen_at) {
            change_topic(t, id, topic ? shards : 0);
            t->topic_seen_at = offset;
        }
        rwlock_unlock(&t->topic_lock);
        rwlock_read(&t->topic_lock);
    }
    return t->shards_n ? 0 : OE_NOTFOUND;
}

/* ---- reading ---- */

/* With the log's lock, which it releases while old records are verified. */
static int read_own_log(struct replica *p, int64_t offset, struct piece *piece, struct log_slice *slice) {
    int err = OE_UNVERIFIED;
    while (err == OE_UNVERIFIED) {
        err = replica_leads(p) ? replica_open(p, clock_wall_ms()) : OE_NOT_LEADER;
        if (err) return err;
        if (replica_has_unchecked_keys(p)) return OE_NOT_LEADER;

        /* A new leader's high watermark may still be below what the last one had committed. */
        int32_t epoch;
        int64_t inherited;
        log_epoch_end(p->log, p->leader_epoch - 1, &epoch, &inherited);
        piece->log_start = log_start_offset(p->log);
        piece->high_watermark = log_high_watermark(p->log);
        if (piece->high_watermark < inherited) return OE_NOT_LEADER;

        err = log_read_verified(p->log, offset, FETCH_BYTES, piece->high_watermark, true, NULL, slice);
        if (err != OE_UNVERIFIED) return err;

        log_unlock(p->log);
        int failure = log_verify_slice(p->log, slice->offset, FETCH_BYTES);
        log_lock(p->log);
        if (failure) return failure;
    }
    return err;
}

static void fetch_here(struct tiering *t, int32_t shard, int64_t offset, struct piece *piece) {
    struct replica *p = own_replica(t, shard);
    struct log_slice slice = {0};
    if (!p) return;

    log_lock(p->log);
    int err = read_own_log(p, offset, piece, &slice);
    log_unlock(p->log);
    replica_unref(p);

    if (!err && slice.file) {
        void *to = strbuf_reserve(&piece->batches, slice.len);
        if (to && file_pread(slice.file, to, slice.len, slice.position) == slice.len)
            piece->batches.len = slice.len;
        else
            err = OE_IO;
    }
    file_unref(slice.file);
    if (err != OE_NOT_LEADER)
        piece->error = err == OE_RANGE ? KERR_OFFSET_OUT_OF_RANGE : kerr_of_storage(err);
}

static void take_fetched(void *arg, const void *response) {
    const struct fetch_response *r = response;
    struct piece *piece = arg;
    if (r->error_code) piece->error = r->error_code;
    if (r->error_code || r->responses_n != 1 || r->responses->partitions_n != 1) return;

    const struct fetch_response_partition_data *data = r->responses->partitions;
    piece->error = data->error_code;
    piece->high_watermark = data->high_watermark;
    if (data->records.len > 0) strbuf_add(&piece->batches, data->records.p, (size_t)data->records.len);
}

static void take_listed(void *arg, const void *response) {
    const struct list_offsets_response *r = response;
    struct list_offsets_response_list_offsets_partition_response *to = arg;
    if (r->topics_n == 1 && r->topics->partitions_n == 1) *to = *r->topics->partitions;
}

/* 0 or a Kafka error code. */
static int16_t list_offset(struct tiering *t, int32_t leader, int32_t epoch, int32_t shard, int64_t which,
                           int64_t *offset) {
    struct list_offsets_request_list_offsets_partition partition = {
        .partition_index = shard, .current_leader_epoch = epoch, .timestamp = which};
    struct list_offsets_request_list_offsets_topic topic = {
        .name = KSTR(REMOTE_METADATA_TOPIC), .partitions = &partition, .partitions_n = 1};
    struct list_offsets_request request = {.replica_id = -1, .topics = &topic, .topics_n = 1};
    struct list_offsets_response_list_offsets_partition_response answer = {.error_code =
                                                                               KERR_NETWORK_EXCEPTION};
    struct peer_call call = {.broker = leader,
                             .key = API_LIST_OFFSETS,
                             .request = &request,
                             .deadline_ms = clock_mono_ms() + CALL_MS};

    tiering_ask_peer(t, &call, take_listed, &answer);
    *offset = answer.offset;
    return answer.error_code;
}

static void fetch_there(struct tiering *t, int32_t leader, int32_t epoch, int32_t shard, int64_t offset,
                        struct piece *piece) {
    /* Unlike a fetch, this fails while a new leader does not know what was committed (KIP-207). */
    piece->error = list_offset(t, leader, epoch, shard, LATEST, &piece->high_watermark);
    if (piece->error || piece->high_watermark == offset) return;

    struct fetch_request_fetch_partition partition;
    fetch_request_fetch_partition_init(&partition);
    partition.partition = shard;
    partition.current_leader_epoch = epoch;
    partition.fetch_offset = offset;
    partition.partition_max_bytes = FETCH_BYTES;

    struct fetch_request_fetch_topic topic = {.topic = KSTR(REMOTE_METADATA_TOPIC),
                                              .topic_id = t->topic_id,
                                              .partitions = &partition,
                                              .partitions_n = 1};
    struct fetch_request request;
    fetch_request_init(&request);
    request.topics = &topic;
    request.topics_n = 1;

    struct peer_call call = {
        .broker = leader, .key = API_FETCH, .request = &request, .deadline_ms = clock_mono_ms() + CALL_MS};
    piece->error = KERR_NETWORK_EXCEPTION;
    tiering_ask_peer(t, &call, take_fetched, piece);

    if (piece->error != KERR_OFFSET_OUT_OF_RANGE) return;
    int16_t error = list_offset(t, leader, epoch, shard, EARLIEST, &piece->log_start);
    if (error) piece->error = error;
}

static void apply_record(struct tiering *t, int32_t shard, const struct record *record, struct arena *arena) {
    struct remote_segment segment;
    arena_reset(arena);
    int err = record->value ? remote_record_decode(record->value, (size_t)record->value_len, arena, &segment)
                            : OE_MALFORMED;
    if (err == OE_UNSUPPORTED) return;

    /* In another shard it would be applied out of order. */
    if (!err && remote_metadata_partition(&segment.topic_id, segment.partition, t->shards_n) != shard)
        err = OE_MALFORMED;
    if (!err) err = remote_segments_apply(t->segments, &segment);
    if (err)
        LOG_LIMITED(LOG_WARN, "tiering",
                    REMOTE_METADATA_TOPIC "-%d: the record at offset %lld is left out: %s", shard,
                    (long long)record->offset,
                    err == OE_NOTFOUND ? "its segment is not known" : "it cannot be read, or is misplaced");
}

/* 0 or a Kafka error code. */
static int16_t apply_batches(struct tiering *t, int32_t index, const struct strbuf *batches) {
    struct shard *shard = &t->shards[index];
    struct codec *codec = codec_create();
    struct arena arena;
    const uint8_t *at = (const uint8_t *)strbuf_str(batches);
    int64_t size;
    int more = 0;
    arena_init(&arena, BATCH_MAX);

    for (size_t left = batches->len; !more && (size = batch_peek(at, left)) > 0 && (size_t)size <= left;
         at += size, left -= (size_t)size) {
        struct record_iter records;
        struct record record;
        if ((more = batch_check(at, (size_t)size))) break;

        more = record_iter_start(&records, codec, at, (size_t)size, BATCH_MAX);
        while (more >= 0 && (more = record_iter_next(&records, &record)) > 0)
            if (record.offset >= shard->position && !batch_is_control(at))
                apply_record(t, index, &record, &arena);
        record_iter_end(&records);
        if (!more) shard->position = batch_last_offset(at) + 1;
    }

    arena_free(&arena);
    codec_destroy(codec);
    return more ? KERR_CORRUPT_MESSAGE : 0;
}

static void unload(struct tiering *t, int32_t index) {
    remote_segments_unload(t->segments, index);
    t->shards[index].position = t->shards[index].read_ns = 0;
}

/* Whatever is missing shows as a gap among a partition's segments, and gaps.c deals with that. */
static void skip_lost_records(struct tiering *t, int32_t index, int64_t log_start) {
    struct shard *shard = &t->shards[index];
    bool at_end = shard->position >= log_start;
    LOG_ERROR("tiering",
              REMOTE_METADATA_TOPIC "-%d has lost records %s offset %lld: remote segments may be unknown now",
              index, at_end ? "before" : "from its beginning to",
              (long long)(at_end ? shard->position : log_start));

    if (at_end) unload(t, index);
    shard->position = log_start;
}

/* With the shard's lock. 0 or a Kafka error code. */
static int16_t read_to_end(struct tiering *t, int32_t index) {
    struct shard *shard = &t->shards[index];
    struct piece piece;
    strbuf_init(&piece.batches, BATCH_MAX);

    do {
        int32_t epoch, leader = leader_of(t, index, &epoch);
        int64_t position = shard->position;
        piece.error = KERR_LEADER_NOT_AVAILABLE;
        strbuf_reset(&piece.batches);
        if (t->stopping || leader == NO_LEADER) break;

        if (leader == t->node->id)
            fetch_here(t, index, position, &piece);
        else
            fetch_there(t, leader, epoch, index, position, &piece);

        if (piece.error == KERR_OFFSET_OUT_OF_RANGE) {
            skip_lost_records(t, index, piece.log_start);
            break;
        }
        if (!piece.error) piece.error = apply_batches(t, index, &piece.batches);
        if (!piece.error && shard->position == position && position < piece.high_watermark)
            piece.error = KERR_OFFSET_NOT_AVAILABLE;
    } while (!piece.error && shard->position < piece.high_watermark);

    strbuf_free(&piece.batches);
    return piece.error;
}

static int read_shard(struct tiering *t, int32_t index, int64_t since_ns, struct strbuf *problem) {
    struct shard *shard = &t->shards[index];
    int64_t asked_ns = clock_mono_ns();
    int16_t error = 0;
    mutex_lock(&shard->lock);

    /* Those who have waited for a read that failed do not each try again. */
    if (shard->failed_ns > asked_ns) {
        error = shard->failure;
    } else if (!shard->read_ns || shard->read_ns <= since_ns) {
        int64_t began_ns = clock_mono_ns();
        error = shard->failure = read_to_end(t, index);
        if (error) shard->failed_ns = clock_mono_ns();
        if (!error) shard->read_ns = began_ns;
        if (!error) remote_segments_set_loaded(t->segments, index);
    }

    mutex_unlock(&shard->lock);
    if (error) strbuf_addf(problem, REMOTE_METADATA_TOPIC "-%d cannot be read: %s", index, kerr_name(error));
    return error ? OE_AGAIN : 0;
}

int metadata_read(struct tiering *t, const struct uuid *topic_id, int32_t partition, int64_t since_ns,
                  struct strbuf *problem) {
    int err = enter_topic(t, problem);
    if (!err)
        err = read_shard(t, remote_metadata_partition(topic_id, partition, t->shards_n), since_ns, problem);
    rwlock_unlock(&t->topic_lock);

    if (err == OE_NOTFOUND && !problem->len && !t->stopping) {
        first_use_begin(t);
        struct auto_create *creation = auto_create_begin_own(t->node);
        auto_create_add(creation, KSTR(REMOTE_METADATA_TOPIC));
        auto_create_submit(creation);
        strbuf_adds(problem,
                    REMOTE_METADATA_TOPIC " has not been created yet. If that lasts, see the log: it may "
                                          "need more brokers than there are");
    }
    return err;
}

int metadata_sample_all(struct tiering *t, int most, struct remote_list *copied, struct strbuf *problem) {
    int64_t now_ns = clock_mono_ns();
    t->sampling++;
    int err = enter_topic(t, problem);

    for (int32_t i = 0; !err && i < t->shards_n; i++) err = read_shard(t, i, now_ns, problem);
    if (!err) remote_segments_sample(t->segments, most, copied);

    rwlock_unlock(&t->topic_lock);
    t->sampling--;
    return err;
}

void metadata_read_led(struct tiering *t) {
    struct strbuf ignored;
    strbuf_init(&ignored, TIER_PROBLEM_MAX);
    enter_topic(t, &ignored);

    bool *needed = xcalloc((size_t)t->shards_n + 1, sizeof *needed);
    int64_t now_ns = clock_mono_ns();
    mutex_lock(&t->lock);
    hashmap_each (const struct tier, tier, &t->tiers)
        if (t->shards_n)
            needed[remote_metadata_partition(&tier->replica->topic->id, tier->replica->index, t->shards_n)] =
                true;
    mutex_unlock(&t->lock);

    for (int32_t i = 0, epoch; i < t->shards_n; i++) {
        struct shard *shard = &t->shards[i];
        if (leader_of(t, i, &epoch) == t->node->id) {
            read_shard(t, i, now_ns, &ignored);
        } else if (!needed[i] && mutex_trylock(&shard->lock)) {
            /* One that was read a moment ago may be of a replica that has just come. */
            if (shard->position && shard->read_ns < now_ns && !t->sampling) unload(t, i);
            mutex_unlock(&shard->lock);
        }
    }

    rwlock_unlock(&t->topic_lock);
    free(needed);
    strbuf_free(&ignored);
}

int32_t metadata_led_epoch(struct tiering *t, const struct uuid *topic_id, int32_t partition) {
    int32_t epoch;
    rwlock_read(&t->topic_lock);
    bool leads = t->shards_n && leader_of(t, remote_metadata_partition(topic_id, partition, t->shards_n),
                                          &epoch) == t->node->id;
    rwlock_unlock(&t->topic_lock);
    return leads ? epoch : -1;
}

/* ---- writing ---- */

static void take_produced(void *arg, const void *response) {
    const struct produce_response *r = response;
    if (r->responses_n == 1 && r->responses->partition_responses_n == 1)
        *(int16_t *)arg = r->responses->partition_responses->error_code;
}

/* 0 or a Kafka error code. */
static int16_t append(struct tiering *t, int32_t shard, int32_t own_epoch, uint8_t *batch, size_t len) {
    int32_t epoch, leader = leader_of(t, shard, &epoch);
    int16_t error = KERR_LEADER_NOT_AVAILABLE;
    if (leader == NO_LEADER) return error;
    if (own_epoch >= 0 && leader != t->node->id) return KERR_NOT_LEADER_OR_FOLLOWER;

    if (leader == t->node->id) {
        struct replica *p = own_replica(t, shard);
        if (!p) return error;
        error = tiering_append_here(t, p, own_epoch, batch, len);
        replica_unref(p);
        return error;
    }

    struct produce_request_partition_produce_data partition = {.index = shard,
                                                               .records = {.p = batch, .len = (int32_t)len}};
    struct produce_request_topic_produce_data topic = {.name = KSTR(REMOTE_METADATA_TOPIC),
                                                       .topic_id = t->topic_id,
                                                       .partition_data = &partition,
                                                       .partition_data_n = 1};
    struct produce_request request = {.transactional_id = KSTR_NULL,
                                      .acks = -1,
                                      .timeout_ms = CALL_MS,
                                      .topic_data = &topic,
                                      .topic_data_n = 1};
    struct peer_call call = {
        .broker = leader, .key = API_PRODUCE, .request = &request, .deadline_ms = clock_mono_ms() + CALL_MS};
    error = KERR_NETWORK_EXCEPTION;
    tiering_ask_peer(t, &call, take_produced, &error);
    return error;
}

/* 0 or a Kafka error code. */
static int16_t append_value(struct tiering *t, int32_t shard, int32_t own_epoch, const struct writer *value,
                            int64_t timestamp) {
    struct batch_builder builder;
    uint8_t *batch;
    size_t len;
    batch_builder_init(&builder, &BATCH_OPTIONS_NONE, BATCH_MAX);

    int err = batch_builder_add(&builder, timestamp, NULL, 0, value->buf, writer_len(value));
    if (!err) err = batch_builder_finish(&builder, NULL, &batch, &len);
    int16_t error = err ? KERR_MESSAGE_TOO_LARGE : append(t, shard, own_epoch, batch, len);
    batch_builder_free(&builder);
    return error;
}

/* The clock of the shard's leader may be far behind ours. Readers take the time from the value. */
static int16_t append_in_time(struct tiering *t, int32_t shard, int32_t own_epoch, const struct writer *value,
                              int64_t timestamp) {
    int16_t error = append_value(t, shard, own_epoch, value, timestamp);
    for (int step = 1; error == KERR_INVALID_TIMESTAMP && step <= TIME_STEPS_BACK; step++)
        error = append_value(t, shard, own_epoch, value, timestamp - (int64_t)step * TIME_STEP_BACK_MS);
    return error;
}

/* A record may arrive twice, which changes nothing. */
static int commit(struct tiering *t, int32_t shard, int32_t own_epoch, const struct writer *value,
                  int64_t timestamp, struct strbuf *problem) {
    int16_t error = append_in_time(t, shard, own_epoch, value, timestamp);
    for (int i = 1; error && i < WRITE_ATTEMPTS && tiering_pause(t, FIRST_PAUSE_MS << (i - 1)); i++)
        error = append_in_time(t, shard, own_epoch, value, timestamp);

    if (!error) return read_shard(t, shard, clock_mono_ns(), problem);
    strbuf_addf(problem, REMOTE_METADATA_TOPIC "-%d cannot be written: %s", shard, kerr_name(error));
    return OE_AGAIN;
}

int metadata_write(struct tiering *t, const struct remote_segment *record, struct strbuf *problem) {
    return metadata_write_as_leader(t, record, -1, problem);
}

int metadata_write_as_leader(struct tiering *t, const struct remote_segment *record, int32_t epoch,
                             struct strbuf *problem) {
    struct writer value;
    writer_init(&value, BATCH_MAX);
    int err = remote_record_encode(record, &value);
    if (err) {
        strbuf_addf(problem, "a segment's metadata cannot be encoded: %s", oerr_text(err));
        goto out;
    }

    err = enter_topic(t, problem);
    if (!err)
        err = commit(t, remote_metadata_partition(&record->topic_id, record->partition, t->shards_n), epoch,
                     &value, record->event_ms, problem);
    rwlock_unlock(&t->topic_lock);

out:
    writer_free(&value);
    return err;
}
