/* From one image to the next. A delta starts at an image, replays records, and becomes the next image,
 * together with a list of the changes for publishers. It writes to its own (copy-on-write) image, so the base
 * stays as it was, and a delta that is dropped leaves no trace. Metadata transactions (KIP-868): the loader
 * finishes no delta between Begin and End; delta_in_transaction reports whether one is open, and
 * AbortTransaction returns the delta to where the transaction began.
 *
 * One owner. Reference: org.apache.kafka.image.MetadataDelta, loader.MetadataBatchLoader. */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_DELTA_H
#define OTTLA_NODE_CLUSTER_IMAGE_DELTA_H

#include "base/vec.h"
#include "node/cluster/image/image.h"

/* A topic that was created (before NULL), deleted (after NULL) or whose partitions changed (both). A name
 * deleted and created again is two changes. */
struct topic_change {
    struct uuid id;
    const struct topic *before, *after;
    /* The partitions that are new or have changed, in order; `after` is set in each. Only those that are or
     * were local (local.h) are listed: topic_diff finds all. */
    VEC(struct changed_partition) partitions;
};

/* A resource whose configuration changed. after NULL: everything was removed. */
struct config_change {
    enum config_resource type;
    const char *resource;
    const struct config_set *before, *after;
};

struct image_delta {
    struct image *before; /* a reference */
    struct image *after;  /* the new image; a reference; immutable after delta_finish */
    struct topic_change *topics;
    struct config_change *configs;
    int32_t topics_n, configs_n;
    bool features_changed, brokers_changed, quotas_changed, acls_changed;
    /* It leads to a snapshot. So no record says why something is gone: the quorum may have lost it. */
    bool skips_records;
    struct delta_state *state; /* private */
};

struct image_delta *delta_begin(struct image *base); /* takes its own reference */
/* Replays one record at `offset` of `epoch`. 0; OE_MALFORMED (the bytes are not a record); OE_UNSUPPORTED (a
 * type or version that this release does not know: continuing would lose data); OE_CORRUPT (the record
 * contradicts the image: a change of a topic that does not exist …). After an error the delta must be
 * dropped. */
int delta_replay(struct image_delta *d, const void *record, size_t len, int64_t offset, int32_t epoch);
/* Begin to load into the processor's cache what a later record will change: first its place in the topic, and
 * some records later the partition to which that points. A replay otherwise spends much of its time waiting
 * for one after the other. */
void delta_prefetch_slot(struct image_delta *d, const void *record, size_t len);
void delta_prefetch_partition(struct image_delta *d, const void *record, size_t len);
bool delta_in_transaction(const struct image_delta *d);
/* Fills in the lists of changes; `after` is now immutable. timestamp_ms: of the last batch. */
void delta_finish(struct image_delta *d, int64_t timestamp_ms);
/* The finished change from one image to another that was not derived from it (but from a snapshot). Equal
 * objects are no change. */
struct image_delta *delta_between(struct image *before, struct image *after);
/* Frees the delta and its references; take a reference (image_ref) before that to keep an image. */
void delta_free(struct image_delta *d);

#endif
