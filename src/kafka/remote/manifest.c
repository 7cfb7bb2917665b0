/* See manifest.h. The plug-in cuts a .log into chunks, which it may compress and encrypt one by one. Without
 * either, the object is the segment's file, and the chunks are only the pieces in which the plug-in reads.
 *
 * The plug-in refuses members that it does not know, but never reads remoteLogSegmentMetadata. So ottla's own
 * members are in there: the checksums of the indexes, and the log's history in base64 with its checksum. */
#include "kafka/remote/manifest.h"

#include <stdio.h>

#include "base/base64.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/json/value.h"
#include "base/number.h"
#include "base/sort.h"

#define CHECKSUMS "ottlaIndexCrc32c"
#define HISTORY "ottlaHistory"
#define HISTORY_CHECKSUM "ottlaHistoryCrc32c"

enum { CHUNK_BYTES = 4 << 20 };

static const char *const index_names[REMOTE_INDEX_KINDS] = {"offset", "timestamp", "producerSnapshot",
                                                            "leaderEpoch", "transaction"};

static void print_segment(struct json *j, const struct remote_segment *segment) {
    char text[UUID_TEXT];
    json_open_member(j, "remoteLogSegmentId", '{');
    json_open_member(j, "topicIdPartition", '{');
    json_text(j, "topicId", uuid_format(&segment->topic_id, text));
    json_open_member(j, "topicPartition", '{');
    json_text(j, "topic", segment->topic);
    json_int(j, "partition", segment->partition);
    json_close(j, '}');
    json_close(j, '}');
    json_text(j, "id", uuid_format(&segment->id, text));
    json_close(j, '}');

    json_int(j, "startOffset", segment->start_offset);
    json_int(j, "endOffset", segment->end_offset);
    json_int(j, "maxTimestampMs", segment->max_timestamp);
    json_int(j, "brokerId", segment->broker_id);
    json_int(j, "eventTimestampMs", segment->event_ms);

    json_open_member(j, "segmentLeaderEpochs", '{');
    for (int i = 0; i < segment->epochs_n; i++) {
        snprintf(text, sizeof text, "%d", segment->epochs[i].epoch);
        json_int(j, text, segment->epochs[i].offset);
    }
    json_close(j, '}');
}

/* A history that would fill the manifest is left out: a missing tag contradicts nothing. */
static void print_history(struct json *j, struct kbytes history) {
    if (history.len <= 0 || history.len > REMOTE_MANIFEST_MAX / 4) return;

    struct strbuf *out = json_begin_value(j, HISTORY);
    strbuf_adds(out, "\"");
    base64_add(out, history.p, (size_t)history.len);
    strbuf_adds(out, "\"");
    json_int(j, HISTORY_CHECKSUM, crc32c(0, history.p, (size_t)history.len));
}

void remote_manifest_print(const struct remote_manifest *manifest, const struct remote_segment *segment,
                           struct strbuf *out) {
    struct json j = {.out = *out};
    json_open(&j, '{');
    json_text(&j, "version", "1");

    json_open_member(&j, "chunkIndex", '{');
    json_text(&j, "type", "fixed");
    json_int(&j, "originalChunkSize", CHUNK_BYTES);
    json_int(&j, "originalFileSize", manifest->log_size);
    json_int(&j, "transformedChunkSize", CHUNK_BYTES);
    json_int(&j, "finalTransformedChunkSize",
             manifest->log_size ? (manifest->log_size - 1) % CHUNK_BYTES + 1 : 0);
    json_close(&j, '}');

    json_open_member(&j, "segmentIndexes", '{');
    for (int i = 0; i < REMOTE_INDEX_KINDS; i++) {
        if (i == REMOTE_TXN_INDEX && !manifest->indexes[i].size) {
            json_nil(&j, index_names[i]);
            continue;
        }
        json_open_member(&j, index_names[i], '{');
        json_int(&j, "position", manifest->indexes[i].position);
        json_int(&j, "size", manifest->indexes[i].size);
        json_close(&j, '}');
    }
    json_close(&j, '}');

    json_bool(&j, "compression", false);
    json_open_member(&j, "remoteLogSegmentMetadata", '{');
    print_segment(&j, segment);
    print_history(&j, segment->history);
    if (manifest->has_checksums) {
        json_open_member(&j, CHECKSUMS, '{');
        for (int i = 0; i < REMOTE_INDEX_KINDS; i++) json_int(&j, index_names[i], manifest->checksums[i]);
        json_close(&j, '}');
    }
    json_close(&j, '}');
    json_close(&j, '}');
    *out = j.out;
}

static bool read_size(const struct jvalue *object, const char *name, int32_t *size) {
    int64_t value;
    if (!jvalue_integer(jvalue_get(object, name), 0, INT32_MAX, &value)) return false;
    *size = (int32_t)value;
    return true;
}

/* An empty index is never loaded, so its checksum is compared here. */
static bool read_checksums(const struct jvalue *root, struct remote_manifest *manifest) {
    const struct jvalue *checksums = jvalue_get(jvalue_get(root, "remoteLogSegmentMetadata"), CHECKSUMS);
    manifest->has_checksums = !jvalue_is_absent(checksums);

    for (int i = 0; i < REMOTE_INDEX_KINDS && manifest->has_checksums; i++) {
        int64_t value, most = manifest->indexes[i].size ? UINT32_MAX : 0;
        if (!jvalue_integer(jvalue_get(checksums, index_names[i]), 0, most, &value)) return false;
        manifest->checksums[i] = (uint32_t)value;
    }
    return true;
}

static int read_manifest(const struct jvalue *root, struct remote_manifest *manifest, struct strbuf *error) {
    const char *version = jvalue_text(jvalue_get(root, "version"));
    if (!version || strcmp(version, "1") != 0) {
        strbuf_adds(error, "the manifest is not of version 1");
        return version ? OE_UNSUPPORTED : OE_MALFORMED;
    }

    bool encrypted = !jvalue_is_absent(jvalue_get(root, "encryption"));
    if (encrypted || jvalue_is(jvalue_get(root, "compression"), J_TRUE)) {
        strbuf_addf(error, "the plug-in has %s this segment, and ottla reads only plain ones",
                    encrypted ? "encrypted" : "compressed");
        return OE_UNSUPPORTED;
    }

    bool whole = read_size(jvalue_get(root, "chunkIndex"), "originalFileSize", &manifest->log_size);
    for (int i = 0; i < REMOTE_INDEX_KINDS && whole; i++) {
        const struct jvalue *range = jvalue_get(jvalue_get(root, "segmentIndexes"), index_names[i]);
        if (i == REMOTE_TXN_INDEX && jvalue_is_absent(range)) continue;
        whole = read_size(range, "position", &manifest->indexes[i].position) &&
                read_size(range, "size", &manifest->indexes[i].size);
    }
    whole = whole && read_checksums(root, manifest);
    if (!whole)
        strbuf_adds(error, "the manifest is damaged: it lacks the size of the segment or of an index");
    return whole ? 0 : OE_MALFORMED;
}

int remote_manifest_parse(const char *text, size_t len, struct remote_manifest *manifest,
                          struct strbuf *error) {
    struct arena arena;
    char why[JVALUE_WHY];
    *manifest = (struct remote_manifest){0};
    arena_init(&arena, REMOTE_MANIFEST_TREE_MAX);

    const struct jvalue *root = jvalue_load(text, len, (struct jvalue_rules){0}, &arena, why);
    if (!root) strbuf_addf(error, "the manifest is not JSON: %s", why);
    int err = root ? read_manifest(root, manifest, error) : OE_MALFORMED;
    arena_free(&arena);
    return err;
}

/* From an object that has the first offset of each epoch. */
static bool read_epochs(const struct jvalue *object, struct arena *arena, struct remote_segment *segment) {
    uint32_t count = jvalue_is(object, J_OBJECT) ? object->len : 0;
    struct remote_epoch *epochs = count ? arena_calloc(arena, count, sizeof *epochs) : NULL;
    if (!epochs) return false;

    for (uint32_t i = 0; i < count; i++) {
        const struct jmember *member = jvalue_member_at(object, i);
        int64_t epoch;
        if (number_parse(jvalue_kstr(&member->name), 0, INT32_MAX, &epoch) ||
            !jvalue_integer(&member->value, 0, INT64_MAX, &epochs[i].offset))
            return false;
        epochs[i].epoch = (int32_t)epoch;
    }

    sort_by(epochs, count, epoch);
    for (uint32_t i = 1; i < count; i++)
        if (epochs[i].offset < epochs[i - 1].offset) return false;
    segment->epochs = epochs;
    segment->epochs_n = (int32_t)count;
    return true;
}

/* A damaged one counts as missing. */
static struct kbytes read_history(const struct jvalue *metadata, struct arena *arena) {
    struct kstr text = jvalue_kstr(jvalue_get(metadata, HISTORY));
    struct kbytes history = {NULL, 0};
    struct strbuf bytes;
    int64_t crc;
    strbuf_init(&bytes, REMOTE_MANIFEST_MAX);

    bool is_intact = text.len > 0 && !base64_decode(text.s, (size_t)text.len, &bytes) && bytes.len &&
                     jvalue_integer(jvalue_get(metadata, HISTORY_CHECKSUM), 0, UINT32_MAX, &crc) &&
                     crc == crc32c(0, bytes.s, bytes.len);
    if (is_intact && (history.p = arena_memdup(arena, bytes.s, bytes.len))) history.len = (int32_t)bytes.len;
    strbuf_free(&bytes);
    return history;
}

int remote_manifest_read_segment(const char *text, size_t len, struct arena *arena,
                                 struct remote_segment *segment) {
    const struct jvalue *root = jvalue_load(text, len, (struct jvalue_rules){0}, arena, NULL);
    const struct jvalue *metadata = jvalue_get(root, "remoteLogSegmentMetadata");
    int64_t start = segment->start_offset;
    segment->history = read_history(metadata, arena);
    segment->no_aborts =
        jvalue_is_absent(jvalue_get(jvalue_get(root, "segmentIndexes"), index_names[REMOTE_TXN_INDEX]));

    if (!jvalue_integer(jvalue_get(metadata, "eventTimestampMs"), 0, INT64_MAX - 1, &segment->event_ms))
        segment->event_ms = 0;

    bool whole =
        jvalue_integer(jvalue_get(metadata, "startOffset"), start, start, &start) &&
        jvalue_integer(jvalue_get(metadata, "endOffset"), start, INT64_MAX - 1, &segment->end_offset) &&
        jvalue_integer(jvalue_get(metadata, "maxTimestampMs"), INT64_MIN, INT64_MAX,
                       &segment->max_timestamp) &&
        read_size(jvalue_get(root, "chunkIndex"), "originalFileSize", &segment->size) &&
        read_epochs(jvalue_get(metadata, "segmentLeaderEpochs"), arena, segment);
    return whole ? 0 : OE_MALFORMED;
}

int64_t remote_indexes_size(const struct remote_manifest *manifest) {
    int64_t size = 0;
    for (int i = 0; i < REMOTE_INDEX_KINDS; i++) {
        int64_t end = (int64_t)manifest->indexes[i].position + manifest->indexes[i].size;
        if (end > size) size = end;
    }
    return size;
}
