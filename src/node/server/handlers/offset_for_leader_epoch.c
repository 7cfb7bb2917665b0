/* OffsetForLeaderEpoch (KIP-101, 320): where an epoch of the log ended.
 * KafkaApis.handleOffsetForLeaderEpochRequest. */
#include "node/server/handlers/handlers.h"

#include "api/offset_for_leader_epoch.h"
#include "base/io/fs/file.h"
#include "node/replica/replica.h"
#include "node/replica/role.h"
#include "node/server/network/error_map.h"
#include "node/server/network/net.h"
#include "node/server/partitions/lookup.h"
#include "node/storage/log.h"

/* Where compaction has left a gap, an epoch ends at its start, and a consumer may have
 * read what was in it. */
static int64_t end_for_consumer(struct log *log, int64_t end) {
    struct log_slice next = {0};
    if (!log_config(log)->cleanup_compact || end >= log_end_offset(log)) return end;
    int err = log_read(log, end, 0, log_end_offset(log), true, NULL, &next);
    file_unref(next.file);
    return !err && next.offset > end ? next.offset : end;
}

static void answer(struct request *r, int32_t replica, struct kstr topic,
                   const struct offset_for_leader_epoch_request_offset_for_leader_partition *asked,
                   struct offset_for_leader_epoch_response_epoch_end_offset *o) {
    offset_for_leader_epoch_response_epoch_end_offset_init(o);
    o->partition = asked->partition;
    struct replica *p = lookup_hold(r->node, topic, asked->partition, &o->error_code);
    if (!p) return;
    log_lock(p->log);
    o->error_code = replica_check_leader(p, asked->current_leader_epoch);
    if (!o->error_code) o->error_code = kerr_of_storage(replica_open(p, loop_wall(r->net->loop)));
    if (!o->error_code) replica_epoch_end(p, asked->leader_epoch, &o->leader_epoch, &o->end_offset);
    if (!o->error_code && replica < 0 && o->end_offset >= 0)
        o->end_offset = end_for_consumer(p->log, o->end_offset);
    log_unlock(p->log);
    replica_unref(p);
}

void handle_offset_for_leader_epoch(struct request *r, const struct offset_for_leader_epoch_request *in) {
    struct offset_for_leader_epoch_response *out = request_alloc(r, sizeof *out);
    offset_for_leader_epoch_response_init(out);
    out->topics = request_array(r, (size_t)in->topics_n, sizeof *out->topics);
    for (int32_t t = 0; out->topics && t < in->topics_n; t++) {
        const struct offset_for_leader_epoch_request_offset_for_leader_topic *asked = &in->topics[t];
        struct offset_for_leader_epoch_response_offset_for_leader_topic_result *o =
            &out->topics[out->topics_n++];
        offset_for_leader_epoch_response_offset_for_leader_topic_result_init(o);
        o->topic = asked->topic;
        o->partitions = request_array(r, (size_t)asked->partitions_n, sizeof *o->partitions);
        for (int32_t i = 0; o->partitions && i < asked->partitions_n; i++)
            answer(r, in->replica_id, asked->topic, &asked->partitions[i], &o->partitions[o->partitions_n++]);
    }
    request_finish(r, out);
}
