/* See manifest.h. The plug-in cuts a .log into chunks, which it may compress and encrypt one by one. Without
 * either, the object is the segment's file, and the chunks are only the pieces in which the plug-in reads. */
#include "kafka/remote/manifest.h"

#include <stdio.h>

#include "base/err.h"
#include "base/json/value.h"

enum { CHUNK_BYTES = 4 << 20, TREE_MAX = 16 * REMOTE_MANIFEST_MAX };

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
    if (!whole) strbuf_adds(error, "the manifest lacks the size of the segment or of an index");
    return whole ? 0 : OE_MALFORMED;
}

int remote_manifest_parse(const char *text, size_t len, struct remote_manifest *manifest,
                          struct strbuf *error) {
    struct arena arena;
    char why[JVALUE_WHY];
    *manifest = (struct remote_manifest){0};
    arena_init(&arena, TREE_MAX);

    const struct jvalue *root = jvalue_load(text, len, (struct jvalue_rules){0}, &arena, why);
    if (!root) strbuf_addf(error, "the manifest is not JSON: %s", why);
    int err = root ? read_manifest(root, manifest, error) : OE_MALFORMED;
    arena_free(&arena);
    return err;
}

int64_t remote_manifest_end_offset(const char *text, size_t len) {
    struct arena arena;
    int64_t end = INT64_MAX;
    arena_init(&arena, TREE_MAX);

    const struct jvalue *root = jvalue_load(text, len, (struct jvalue_rules){0}, &arena, NULL);
    jvalue_integer(jvalue_get(jvalue_get(root, "remoteLogSegmentMetadata"), "endOffset"), 0, INT64_MAX, &end);
    arena_free(&arena);
    return end;
}

int64_t remote_indexes_size(const struct remote_manifest *manifest) {
    int64_t size = 0;
    for (int i = 0; i < REMOTE_INDEX_KINDS; i++) {
        int64_t end = (int64_t)manifest->indexes[i].position + manifest->indexes[i].size;
        if (end > size) size = end;
    }
    return size;
}
