/* See disk_failover.h. The decision keeps no state, so a restart or a lost request changes nothing. */
#include "node/server/partitions/disk_failover.h"

#include "base/id_list.h"
#include "node/cluster/image/image.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/node.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/directory/reserve.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"

static int32_t others_in_sync(const struct node *n, const struct partition *p) {
    return p->isr_n - id_list_has(p->isr, p->isr_n, n->id);
}

/* Could the controller elect another replica without losing records? */
static bool has_successor(const struct node *n, const struct partition *p) {
    for (int32_t i = 0; i < p->elr_n; i++) {
        const struct broker *b = image_broker(n->image, partition_elr(p)[i]);
        if (b && b->id != n->id && !b->fenced) return true;
    }
    return others_in_sync(n, p) > 0;
}

/* Records that were acknowledged with acks=1 would be lost if the leader left before they are copied. */
static bool has_committed_all(struct log *log) {
    if (!log_try_lock_to_read(log)) return false;
    bool all = !log_is_open(log) || log_high_watermark(log) == log_end_offset(log);
    log_unlock(log);
    return all;
}

/* A replica on a full disk still serves reads, so it leaves only if the others can take writes without it.
 * Where all disks are full, that keeps a leader and enough replicas for commits and markers.
 *
 * A leader leaves when its followers have everything, and a follower when it could not take something. So
 * they do not leave at the same time. */
static bool is_needed_when_full(const struct node *n, struct replica *r, const struct partition *p,
                                bool has_made_way) {
    int32_t min_isr = r->topic->config->min_insync_replicas;
    if (min_isr > p->replicas_n) min_isr = p->replicas_n;
    if (p->leader == NO_LEADER || others_in_sync(n, p) < min_isr || r->moving) return false;

    if (has_made_way) return true;
    if (p->leader == n->id) return has_committed_all(r->log);
    return !logdir_accepts(log_dir(r->log), log_write_kind(r->log, true)) && log_lacks_room(r->log);
}

bool disk_failover_is_needed(const struct node *n, struct replica *r, const struct partition *p,
                             bool has_made_way) {
    struct logdir *dir = log_dir(r->log);
    if (logdir_hangs(dir)) return has_made_way || has_successor(n, p);

    bool is_full = !logdir_accepts(dir, log_write_kind(r->log, false));
    return is_full && is_needed_when_full(n, r, p, has_made_way);
}
