/* See stored.h. */
#include "node/replica/remote/stored.h"

#include "base/err.h"
#include "base/log.h"
#include "node/replica/internal.h"
#include "node/replica/remote/cache.h"

enum wanted { WITH_OFFSET, WITH_TIME, WITH_ABORTS };

static int look_up(struct replica *p, enum wanted wanted, int64_t offset, int64_t timestamp,
                   struct remote_found *found) {
    struct remote_segments *all = p->all->remote->segments;
    struct lineage lineage = {0};
    int err = 0;

    log_lineage(p->log, &lineage);
    switch (wanted) {
    case WITH_OFFSET:
        err = remote_segments_find(all, &lineage, offset, found);
        if (err) found->valid_to = offset;
        break;
    case WITH_TIME: err = remote_segments_find_time(all, &lineage, offset, timestamp, found); break;
    case WITH_ABORTS: err = remote_segments_find_aborts(all, &lineage, offset, found); break;
    }
    vec_free(&lineage);
    return err;
}

static int find_segment(struct replica *p, enum wanted wanted, int64_t offset, int64_t timestamp,
                        struct stored *segment) {
    int64_t local_start = log_local_start_offset(p->log);
    if (offset >= local_start) return OE_RANGE;
    if (!p->all->remote) {
        LOG_LIMITED(
            LOG_ERROR, "tier",
            "%s: offset %lld is in remote storage: set remote.log.storage.system.enable=true to read it",
            log_name(p->log), (long long)offset);
        return OE_IO;
    }

    struct remote_found found;
    int err = look_up(p, wanted, offset, timestamp, &found);
    if (err == OE_AGAIN) {
        LOG_LIMITED(LOG_INFO, "tier",
                    "%s: remote records cannot be read until __remote_log_metadata is loaded",
                    log_name(p->log));
        return OE_IO;
    }
    if (err && found.valid_to < local_start) {
        LOG_LIMITED(
            LOG_WARN, "tier",
            "%s: offset %lld lies below the local start, %lld, but __remote_log_metadata has no segment "
            "for it. If the segment is lost, delete the records up to the next one",
            log_name(p->log), (long long)found.valid_to, (long long)local_start);
        return OE_IO;
    }
    if (err || found.start_offset >= local_start) return OE_RANGE;

    /* No batch can have a later epoch than the partition has now. */
    *segment = (struct stored){
        .id = found.id,
        .bounds = {found.start_offset, found.end_offset + 1, (uint32_t)found.size, p->leader_epoch},
        .from = offset > found.start_offset ? offset : found.start_offset,
        .until = found.valid_to,
        .max_timestamp = found.max_timestamp,
        .may_have_aborts = !found.no_aborts};
    memcpy(segment->key, found.key, sizeof segment->key);
    ASSERT(segment->until > segment->from);
    return 0;
}

int stored_find(struct replica *p, int64_t offset, struct stored *segment) {
    return find_segment(p, WITH_OFFSET, offset, 0, segment);
}

int stored_find_time(struct replica *p, int64_t offset, int64_t timestamp, struct stored *segment) {
    return find_segment(p, WITH_TIME, offset, timestamp, segment);
}

int stored_find_aborts(struct replica *p, int64_t offset, struct stored *segment) {
    return find_segment(p, WITH_ABORTS, offset, 0, segment);
}

int remote_last_offset(struct replica *p, int64_t *offset) {
    struct lineage lineage = {0};
    *offset = -1;
    if (!p->all->remote) return 0;

    log_lineage(p->log, &lineage);
    int err = remote_segments_last_copied(p->all->remote->segments, &lineage, offset);
    vec_free(&lineage);
    if (err) *offset = -1;
    return err == OE_AGAIN ? OE_IO : 0;
}
