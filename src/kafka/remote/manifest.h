/* The .rsm-manifest of a remote segment, as Aiven's plug-in has it: JSON that says how large the .log is, and
 * where each index lies in the .indexes. Pure. */
#ifndef OTTLA_KAFKA_REMOTE_MANIFEST_H
#define OTTLA_KAFKA_REMOTE_MANIFEST_H

#include "base/arena.h"
#include "base/strbuf.h"
#include "kafka/remote/segment.h"

/* In the order in which they are written. Each has the bytes of its file in a partition's folder. */
enum remote_index {
    REMOTE_OFFSET_INDEX,
    REMOTE_TIME_INDEX,
    REMOTE_PRODUCER_SNAPSHOT, /* at the segment's end */
    REMOTE_LEADER_EPOCHS,     /* all of the log's, up to the segment's end */
    REMOTE_TXN_INDEX,
    REMOTE_INDEX_KINDS
};

enum { REMOTE_MANIFEST_MAX = 4 << 20, REMOTE_MANIFEST_TREE_MAX = 64 << 20 }; /* bytes, as text and parsed */

struct remote_manifest {
    int32_t log_size;
    struct remote_range {
        int32_t position, size; /* size 0: it is empty, or there is none */
    } indexes[REMOTE_INDEX_KINDS];

    /* The CRC-32C of each index. The plug-in writes none. */
    bool has_checksums;
    uint32_t checksums[REMOTE_INDEX_KINDS];
};

/* Appends the text. Check the buffer for errors. */
void remote_manifest_print(const struct remote_manifest *manifest, const struct remote_segment *segment,
                           struct strbuf *out);
/* 0; or OE_MALFORMED, or OE_UNSUPPORTED for objects that are compressed or encrypted, with a line in
 * *error. */
int remote_manifest_parse(const char *text, size_t len, struct remote_manifest *manifest,
                          struct strbuf *error);

/* Reads what a manifest repeats of its segment's metadata: the end offset, timestamp, size, epochs, no_aborts
 * and event_ms (0 if it has none); and the history. That and the epochs are in the arena. The caller has set
 * the start offset, from the object's name. 0, or OE_MALFORMED. */
int remote_manifest_read_segment(const char *text, size_t len, struct arena *arena,
                                 struct remote_segment *segment);

/* The bytes that the .indexes must have. */
int64_t remote_indexes_size(const struct remote_manifest *manifest);

#endif
