/* A segment in remote storage, as Kafka describes it (RemoteLogSegmentMetadata, KIP-405), and the names of
 * its three objects as Aiven's plug-in makes them:
 *
 *     TOPIC-TOPICID/PARTITION/00000000000000001234-SEGMENTID.log            the segment as it is
 *                                                           .indexes        manifest.h
 *                                                           .rsm-manifest   manifest.h; written last
 *
 * Names are relative to the store's URL. Unlike the plug-in's, they fit a folder too: TOPIC has at most 232
 * characters, and "_" in the place of a leading dot. Pure. */
#ifndef OTTLA_KAFKA_REMOTE_SEGMENT_H
#define OTTLA_KAFKA_REMOTE_SEGMENT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/uuid.h"

enum remote_state {
    REMOTE_COPY_STARTED,
    REMOTE_COPY_FINISHED,
    REMOTE_DELETE_STARTED,
    REMOTE_DELETE_FINISHED,
};

struct remote_epoch {
    int64_t offset; /* where it begins */
    int32_t epoch;
    uint64_t tag; /* in a log's lineage, and from a decoded record (kafka/record/log_history.h) */
};

/* It borrows what it points at. */
struct remote_segment {
    const char *topic;
    struct uuid topic_id;
    int32_t partition;
    struct uuid id;                   /* new for each attempt to copy it */
    int64_t start_offset, end_offset; /* the end is its last offset */
    int64_t max_timestamp, event_ms;
    int32_t broker_id;
    int32_t size;                      /* bytes of the .log */
    const struct remote_epoch *epochs; /* ascending; the first begins at start_offset */
    int32_t epochs_n;
    bool no_aborts; /* its transaction index is known to be empty */
    enum remote_state state;
    const char *key; /* the name of its objects without a suffix, if it is not the usual one; or NULL */
    /* The log's history up to the segment's end. Only a manifest that ottla has written has it. */
    struct kbytes history;
};

enum remote_object { REMOTE_LOG, REMOTE_INDEXES, REMOTE_MANIFEST, REMOTE_OBJECTS };

enum { REMOTE_KEY_MAX = 512, REMOTE_NAME_MAX = REMOTE_KEY_MAX + 16 }; /* bytes, with the NUL */

/* Each returns its last argument. The first writes what all names of a partition begin with, up to the slash;
 * the second needs only the ids, the topic, the partition and the start offset. */
char *remote_folder(const char *topic, const struct uuid *topic_id, int32_t partition,
                    char folder[REMOTE_KEY_MAX]);
char *remote_key(const struct remote_segment *segment, char key[REMOTE_KEY_MAX]);
char *remote_name(const char *key, enum remote_object object, char name[REMOTE_NAME_MAX]);

/* The reverse, for a name of the usual form. false: it is not that of such an object. */
bool remote_name_parse(const char *name, enum remote_object object, int64_t *start_offset, struct uuid *id);

enum { REMOTE_TAG_KEY = 2 };
/* The key that the plug-in has noted in a record's customMetadata, borrowed from it; or null. */
struct kstr remote_custom_key(const uint8_t *custom, size_t len);

#endif
