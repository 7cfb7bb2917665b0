/* See record.h. A value is three varints (the frame's version, the record's type, its version), then the
 * record of spec/records/remote_log. */
#include "kafka/remote/record.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/sort.h"
#include "kafka/record/log_history.h"
#include "kafka/record/murmur2.h"
#include "kafka/wire/reader.h"
#include "records/remote_log.h"

enum { FRAME_VERSION = 1, TOPIC_NAME_MAX = 249 };

typedef struct remote_log_segment_metadata_record_segment_leader_epoch_entry epoch_entry;

/* Java's Long.hashCode. */
static uint32_t hash_long(const uint8_t *bytes) { return get_u32(bytes) ^ get_u32(bytes + 4); }

int32_t remote_metadata_partition(const struct uuid *topic_id, int32_t partition, int32_t count) {
    /* Java's Objects.hash of the id's low half, its high half and the partition. */
    uint32_t hash = 31 + hash_long(topic_id->b + 8);
    hash = 31 * hash + hash_long(topic_id->b);
    hash = 31 * hash + (uint32_t)partition;

    uint8_t key[4];
    put_u32(key, hash);
    return murmur2_partition(key, sizeof key, count);
}

/* ---- writing ---- */

static int encode_start(const struct remote_segment *s, struct kstr topic, struct writer *w) {
    epoch_entry *epochs = xcalloc((size_t)s->epochs_n + 1, sizeof *epochs);
    struct log_history history;
    log_history_parse(&history, s->history);
    for (int i = 0; i < s->epochs_n; i++)
        epochs[i] = (epoch_entry){.leader_epoch = s->epochs[i].epoch,
                                  .offset = s->epochs[i].offset,
                                  .history_tag = (int64_t)log_history_tag_of(&history, s->epochs[i].epoch)};

    struct remote_log_segment_metadata_record record = {
        .remote_log_segment_id = {{topic, s->topic_id, s->partition}, s->id},
        .start_offset = s->start_offset,
        .end_offset = s->end_offset,
        .broker_id = s->broker_id,
        .max_timestamp_ms = s->max_timestamp,
        .event_timestamp_ms = s->event_ms,
        .segment_leader_epochs = epochs,
        .segment_leader_epochs_n = s->epochs_n,
        .segment_size_in_bytes = s->size,
        .custom_metadata = {.len = -1},
        .txn_index_empty = s->no_aborts};
    int err = remote_log_segment_metadata_record_encode(&record, w, 0);
    free(epochs);
    return err;
}

/* An update replaces the custom metadata. So a key is written again, or a deletion that is repeated would
 * look for the wrong objects. */
static int encode_update(const struct remote_segment *s, struct kstr topic, struct writer *w) {
    struct remote_log_segment_metadata_update_record record = {
        .remote_log_segment_id = {{topic, s->topic_id, s->partition}, s->id},
        .broker_id = s->broker_id,
        .event_timestamp_ms = s->event_ms,
        .custom_metadata = {.len = -1},
        .remote_log_segment_state = (int8_t)s->state};
    struct writer custom;
    writer_init(&custom, 2 * REMOTE_KEY_MAX);

    if (s->key) {
        uint32_t len = (uint32_t)strlen(s->key);
        write_uvarint(&custom, 1);
        write_uvarint(&custom, REMOTE_TAG_KEY);
        write_uvarint(&custom, len + (len + 1 < 128 ? 1 : 2));
        write_uvarint(&custom, len + 1);
        write_raw(&custom, s->key, len);
        record.custom_metadata = (struct kbytes){custom.buf, (int32_t)writer_len(&custom)};
    }

    int err = remote_log_segment_metadata_update_record_encode(&record, w, 0);
    writer_free(&custom);
    return err;
}

int remote_record_encode(const struct remote_segment *segment, struct writer *w) {
    struct kstr topic = {segment->topic, (int32_t)strlen(segment->topic)};
    bool starts = segment->state == REMOTE_COPY_STARTED;

    write_uvarint(w, FRAME_VERSION);
    write_uvarint(w, starts ? REMOTE_LOG_REMOTE_LOG_SEGMENT_METADATA
                            : REMOTE_LOG_REMOTE_LOG_SEGMENT_METADATA_UPDATE);
    write_uvarint(w, 0);
    return starts ? encode_start(segment, topic, w) : encode_update(segment, topic, w);
}

/* ---- reading ---- */

/* NULL: it cannot be a part of an object's name. */
static const char *copy_name(struct arena *arena, struct kstr name, int32_t most) {
    if (name.len <= 0 || name.len > most || memchr(name.s, 0, (size_t)name.len)) return NULL;
    return arena_strndup(arena, name.s, (size_t)name.len);
}

static int read_names(struct remote_segment *s, struct kstr topic, struct kbytes custom,
                      struct arena *arena) {
    s->topic = copy_name(arena, topic, TOPIC_NAME_MAX);
    if (!s->topic || strchr(s->topic, '/') || s->partition < 0) return OE_MALFORMED;

    struct kstr key = custom.len > 0 ? remote_custom_key(custom.p, (size_t)custom.len) : KSTR_NULL;
    if (key.len < 0) return 0;
    s->key = copy_name(arena, key, REMOTE_KEY_MAX - 1);
    return s->key ? 0 : OE_MALFORMED;
}

static int decode_start(struct reader *r, struct arena *arena, struct remote_segment *s) {
    struct remote_log_segment_metadata_record record;
    if (remote_log_segment_metadata_record_decode(&record, r, 0, arena)) return OE_MALFORMED;

    int32_t count = record.segment_leader_epochs_n;
    bool sound = count > 0 && record.start_offset >= 0 && record.start_offset <= record.end_offset &&
                 record.end_offset < INT64_MAX && record.segment_size_in_bytes >= 0 &&
                 record.remote_log_segment_state == REMOTE_COPY_STARTED;
    struct remote_epoch *epochs = sound ? arena_alloc(arena, (size_t)count * sizeof *epochs) : NULL;
    if (!epochs) return OE_MALFORMED;

    sort_by(record.segment_leader_epochs, count, leader_epoch);
    for (int i = 0; i < count; i++) {
        const epoch_entry *entry = &record.segment_leader_epochs[i];
        if (i && entry->offset < epochs[i - 1].offset) return OE_MALFORMED;
        epochs[i] = (struct remote_epoch){entry->offset, entry->leader_epoch, (uint64_t)entry->history_tag};
    }

    *s = (struct remote_segment){.topic_id = record.remote_log_segment_id.topic_id_partition.id,
                                 .partition = record.remote_log_segment_id.topic_id_partition.partition,
                                 .id = record.remote_log_segment_id.id,
                                 .start_offset = record.start_offset,
                                 .end_offset = record.end_offset,
                                 .max_timestamp = record.max_timestamp_ms,
                                 .event_ms = record.event_timestamp_ms,
                                 .broker_id = record.broker_id,
                                 .size = record.segment_size_in_bytes,
                                 .epochs = epochs,
                                 .epochs_n = count,
                                 .no_aborts = record.txn_index_empty};
    return read_names(s, record.remote_log_segment_id.topic_id_partition.name, record.custom_metadata, arena);
}

static int decode_update(struct reader *r, struct arena *arena, struct remote_segment *s) {
    struct remote_log_segment_metadata_update_record record;
    if (remote_log_segment_metadata_update_record_decode(&record, r, 0, arena)) return OE_MALFORMED;

    int8_t state = record.remote_log_segment_state;
    if (state <= REMOTE_COPY_STARTED || state > REMOTE_DELETE_FINISHED) return OE_MALFORMED;

    *s = (struct remote_segment){.topic_id = record.remote_log_segment_id.topic_id_partition.id,
                                 .partition = record.remote_log_segment_id.topic_id_partition.partition,
                                 .id = record.remote_log_segment_id.id,
                                 .event_ms = record.event_timestamp_ms,
                                 .broker_id = record.broker_id,
                                 .state = (enum remote_state)state};
    return read_names(s, record.remote_log_segment_id.topic_id_partition.name, record.custom_metadata, arena);
}

int remote_record_decode(const uint8_t *value, size_t len, struct arena *arena,
                         struct remote_segment *segment) {
    struct reader r = reader_of(value, len);
    uint32_t frame = read_uvarint(&r), type = read_uvarint(&r), version = read_uvarint(&r);
    if (r.err || frame != FRAME_VERSION || version != 0) return OE_MALFORMED;

    switch (type) {
    case REMOTE_LOG_REMOTE_LOG_SEGMENT_METADATA: return decode_start(&r, arena, segment);
    case REMOTE_LOG_REMOTE_LOG_SEGMENT_METADATA_UPDATE: return decode_update(&r, arena, segment);
    case REMOTE_LOG_REMOTE_PARTITION_DELETE_METADATA: return OE_UNSUPPORTED;
    default: return OE_MALFORMED;
    }
}
