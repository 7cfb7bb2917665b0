/* Makes the producers' snapshot at a log's local start again, after a recovery has found it lost. Without it
 * the log would not know which transactions began in the remote part, and would show their aborted records.
 * So it is incomplete meanwhile (node/storage/repair/damage.h), and no other job runs on it.
 *
 * Each remote segment has the snapshot at its end. But every replica rolls its own segments, and that
 * snapshot may be damaged, too. So this goes back to one that is usable, and replays the batches since. */
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/memory_file.h"
#include "base/log.h"
#include "kafka/record/batch.h"
#include "node/replica/remote/cache.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/tiering/internal.h"
#include "node/storage/epochs.h"
#include "node/storage/producers/producers.h"
#include "node/storage/repair/damage.h"

struct replay {
    struct tiering *tiering;
    struct lineage log;
    struct producers producers; /* their end_offset says how far it has come */
    struct strbuf *problem;
};

/* OE_CORRUPT: the segment has no usable one. */
static int load_snapshot(struct replay *r, const struct remote_found *segment) {
    struct file *epochs, *snapshot;
    int err = load_follower_state(r->tiering->store, segment, &epochs, &snapshot, r->problem);
    if (!err && !snapshot) err = OE_CORRUPT;
    if (!err)
        err =
            producers_parse_snapshot(&r->producers, memory_file_bytes(snapshot), (size_t)file_size(snapshot));

    file_unref(epochs);
    file_unref(snapshot);
    return err;
}

/* Loads the latest usable snapshot. Without one, the replay begins with the first remote record. */
static int find_beginning(struct replay *r) {
    struct remote_found segment;

    for (int64_t offset = r->log.local_start;; offset = segment.start_offset) {
        producers_clear(&r->producers, offset > r->log.start ? offset : r->log.start);
        if (offset <= r->log.start) return 0;

        int err = remote_segments_find(r->tiering->segments, &r->log, offset - 1, &segment);
        if (err) return err == OE_NOTFOUND ? 0 : err;
        if (segment.end_offset != offset - 1) continue;

        err = load_snapshot(r, &segment);
        if (err != OE_CORRUPT) return err;
        strbuf_reset(r->problem);
    }
}

static void resume_era(struct replay *r) {
    struct epochs epochs = {0};
    vec_each (e, &r->log) epochs_assign(&epochs, e->epoch, e->offset);
    producers_resume_era(&r->producers, &epochs);
    epochs_free(&epochs);
}

static int replay_batches(void *arg, const uint8_t *batches, size_t len) {
    struct replay *r = arg;
    struct txn_end ignored;

    for (size_t at = 0, size; at < len; at += size) {
        size = (size_t)batch_peek(batches + at, len - at);
        producers_replay(&r->producers, batches + at, size, &ignored);
        r->producers.end_offset = batch_last_offset(batches + at) + 1;
    }
    return 0;
}

static int replay_segment(struct replay *r, struct remote_found *segment) {
    int64_t to = segment->valid_to < r->log.local_start ? segment->valid_to : r->log.local_start;
    int err =
        tiering_download(r->tiering, segment, r->producers.end_offset, to, replay_batches, r, r->problem);
    r->producers.end_offset = to;
    return err;
}

static int replay_remote_part(struct replay *r) {
    struct remote_found segment;
    int err = find_beginning(r);
    resume_era(r);

    while (!err && r->producers.end_offset < r->log.local_start) {
        err = remote_segments_find(r->tiering->segments, &r->log, r->producers.end_offset, &segment);
        if (!err) err = replay_segment(r, &segment);
    }
    return err;
}

static int give_to_log(struct replay *r, struct log *log) {
    size_t len;
    uint8_t *snapshot = producers_serialize(&r->producers, &len);

    log_lock(log);
    bool awaits = log_awaits_snapshot(log) && log_local_start_offset(log) == r->log.local_start;
    int err = awaits ? log_restore_snapshot(log, &r->log, r->log.local_start, snapshot, len) : 0;
    log_unlock(log);

    free(snapshot);
    return err;
}

int tier_rebuild_snapshot(struct tiering *t, struct tier *tier, struct strbuf *problem) {
    struct replica *p = tier->replica;
    struct replay r = {.tiering = t, .problem = problem};
    if (!log_needs_repair(p->log) || replica_recovers(p)) return 0;

    log_lock(p->log);
    bool awaits = !p->deleted && log_awaits_snapshot(p->log);
    bool takes_risks = log_config(p->log)->unclean_leader_election;
    bool may_list = replica_leads(p) || p->leader < 0; /* every replica may be waiting for its snapshot */
    if (awaits) log_lineage(p->log, &r.log);
    log_unlock(p->log);
    if (!awaits) return 0;

    /* A segment that the metadata has lost must not be taken for the beginning of the log. */
    int64_t start;
    r.log.topic_id = p->topic->id;
    producers_init(&r.producers, 0);
    int err = metadata_read(t, &r.log.topic_id, r.log.partition, clock_mono_ns(), problem);
    if (!err) err = tier_check_gaps(t, tier, &r.log, may_list, &start, problem);
    if (!err) strbuf_reset(problem);
    if (!err) err = replay_remote_part(&r);

    bool is_lost = err == OE_CORRUPT || err == OE_NOTFOUND || err == OE_SHORT;
    if (is_lost && takes_risks) {
        LOG_ERROR("tiering",
                  "%s: transactions that were open at offset %lld are forgotten, so consumers may get "
                  "aborted records: %s",
                  log_name(p->log), (long long)r.log.local_start, strbuf_str(problem));
        strbuf_reset(problem);
        producers_clear(&r.producers, r.log.local_start);
        err = 0;
    } else if (problem->len) {
        strbuf_addf(problem,
                    "; the log is not served until its producer snapshot is restored from the store%s",
                    is_lost ? ", or you set unclean.leader.election.enable=true for the topic, which may "
                              "expose aborted records"
                            : "");
    }

    if (!err) err = give_to_log(&r, p->log);
    producers_free(&r.producers);
    vec_free(&r.log);
    return err;
}
