/* See replica_repair.h. For the first offset that a range still needs, every other replica is asked.
 * Different parts may come from different ones, so replicas that are damaged at different places repair each
 * other.
 *
 * Records are given up only when each of the others has said that it has no whole copy. One that does not
 * answer is waited for, until the operator unregisters its broker.
 *
 * a replica of a mirror may have missed a cut, and hold other records at the same offsets in the same
 * epoch. Logs that have parted stay different, so the batches next to the range decide:
 *
 *     after the range   before it    the other replica's batches are
 *     the same                       copies
 *     others                         no copies
 *     cannot tell       others       no copies
 *     cannot tell       otherwise    copies if it leads, or if the mirror was never cut back; else in doubt
 *
 * In any case, a batch is a copy if the damaged bytes still show it. */
#include "node/server/repair/replica_repair.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/repair.h"
#include "kafka/features/version.h"
#include "node/cluster/image/image.h"
#include "node/cluster/image/links.h"
#include "node/replica/compare.h"
#include "node/replica/mirror.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/repair/copies.h"
#include "node/storage/repair/loss.h"
#include "node/storage/repair/repair.h"
#include "node/storage/remote_part.h"

enum {
    FETCH_BYTES = 4 << 20,
    NEIGHBOUR_BYTES = 64 << 10,
    PROBES = 1024, /* offsets of a range at which a replica is asked whether its own damage has ended */
    TEXT = 600
};

/* What another replica's batches in the range are. */
enum kinship { KIN_COPIES, KIN_IN_DOUBT, KIN_NO_COPIES, KIN_NO_ANSWER };

struct attempt {
    const struct repair_round *round;
    struct replica *replica;
    const struct partition *partition;
    struct mirror_config mirror;
    struct repair *repair;
    enum kinship *kinships; /* one for each replica of the partition */
    /* The replica cannot lead, and its topic prefers losing records to that
     * (unclean.leader.election.enable). */
    bool accepts_loss;
    /* It follows, and has not heard yet whether its log matches the leader's: the range may be about to be
     * cut. */
    bool unmatched;
    bool has_used_peer;  /* for this range */
    char source[TEXT];   /* where the last batches came from */
    char obstacle[TEXT]; /* why nothing may be given up; "": it may */
};

/* The other replicas whose brokers are still part of the cluster. */
static bool is_peer(const struct attempt *a, int32_t id) {
    return id != a->round->node_id && image_broker(a->round->image, id);
}

static void note_unknown(struct attempt *a, int32_t id) {
    const struct broker *b = image_broker(a->round->image, id);
    if (a->accepts_loss && b->fenced) return;
    snprintf(a->obstacle, sizeof a->obstacle, "broker %d may have an intact copy, but gives no answer: %s",
             id, copies_why(a->round->copies));
}

/* ---- replicas of a mirror ---- */

/* Compares the broker's batches from this offset on with the log's. False: it gives no answer. */
static bool ask_history(struct attempt *a, int32_t id, int64_t offset, int32_t bytes, enum history *history) {
    struct log *log = a->replica->log;
    struct repair_copy copy;
    *history = HISTORY_UNKNOWN;
    if (offset < 0) return true;

    enum copy_answer answer = copies_fetch(a->round->copies, id, a->replica, offset, bytes, &copy);
    if (answer == COPY_GIVEN && !log_verify_slice(log, offset, (uint32_t)bytes)) {
        log_lock(log);
        *history = compare_history(log, copy.bytes, copy.len);
        log_unlock(log);
    }
    return answer != COPY_UNKNOWN;
}

static enum kinship find_kinship(struct attempt *a, int32_t id, bool takes_risks) {
    enum history after, before;
    if (!ask_history(a, id, repair_to(a->repair), NEIGHBOUR_BYTES, &after)) return KIN_NO_ANSWER;
    if (after != HISTORY_UNKNOWN) return after == HISTORY_SAME ? KIN_COPIES : KIN_NO_COPIES;

    if (!ask_history(a, id, repair_from(a->repair) - 1, 1, &before)) return KIN_NO_ANSWER;
    if (before == HISTORY_OTHER) return KIN_NO_COPIES;

    bool first_state = a->mirror.state == MIRROR_FOLLOWING || a->mirror.state == MIRROR_RESTORING;
    bool never_cut = first_state && a->mirror.revision == 0;
    return never_cut || id == a->partition->leader || takes_risks ? KIN_COPIES : KIN_IN_DOUBT;
}

static void find_kinships(struct attempt *a) {
    struct log *log = a->replica->log;
    log_lock(log);
    int32_t epoch = log_is_open(log) ? log_epoch_for_offset(log, repair_next(a->repair)) : -1;
    bool takes_risks = a->accepts_loss || log_config(log)->unclean_leader_election;
    log_unlock(log);

    bool mirrored =
        mirror_state_is_mirror(a->mirror.state) || era_of(epoch) < era_of(a->partition->leader_epoch);
    for (int32_t i = 0; i < a->partition->replicas_n; i++) {
        int32_t id = a->partition->replicas[i];
        bool is_asked = mirrored && is_peer(a, id) && !repair_is_full(a->repair);
        a->kinships[i] = is_asked ? find_kinship(a, id, takes_risks) : KIN_COPIES;
    }
}

/* Nothing is taken from the i-th replica. Notes it if that is no reason to give up the records. */
static void note_refused(struct attempt *a, int32_t i, const struct repair_copy *copy) {
    const struct partition *p = a->partition;
    int32_t id = p->replicas[i];
    bool may_lead = id_list_has(p->isr, p->isr_n, id) || id_list_has(partition_elr(p), p->elr_n, id);

    /* The advice is not unclean.leader.election.enable, because a link soon removes that from its mirrors. */
    if (a->kinships[i] == KIN_IN_DOUBT && repair_first_offered(a->repair, copy) >= 0)
        snprintf(a->obstacle, sizeof a->obstacle,
                 "broker %d has records there, but it may have missed a truncation of the mirror. To use "
                 "them anyway, run `ottla cluster elect --unclean %s:%d`",
                 id, a->replica->topic->name, a->replica->index);
    else if (may_lead && !a->accepts_loss)
        snprintf(a->obstacle, sizeof a->obstacle,
                 "broker %d has other records there; an election must decide", id);
}

/* ---- gathering ---- */

/* Asks each for the next records. True: one had some. */
static bool take_from_peers(struct attempt *a) {
    a->obstacle[0] = 0;
    for (int32_t i = 0; i < a->partition->replicas_n; i++) {
        int32_t id = a->partition->replicas[i];
        struct repair_copy copy;
        if (!is_peer(a, id)) continue;

        enum copy_answer answer =
            copies_fetch(a->round->copies, id, a->replica, repair_next(a->repair), FETCH_BYTES, &copy);
        if (answer == COPY_UNKNOWN || a->kinships[i] == KIN_NO_ANSWER) note_unknown(a, id);
        if (answer != COPY_GIVEN) continue;

        size_t usable = a->kinships[i] == KIN_COPIES ? copy.len : repair_recognize(a->repair, &copy);
        if (!usable) {
            note_refused(a, i, &copy);
            continue;
        }

        copy.len = usable;
        copy.in_sync = !a->unmatched && id_list_has(a->partition->isr, a->partition->isr_n, id);
        enum repair_verdict verdict = repair_offer(a->repair, &copy);
        if (verdict == REPAIR_USEFUL) {
            snprintf(a->source, sizeof a->source, "broker %d", id);
            a->has_used_peer = true;
            a->obstacle[0] = 0;
            return true;
        }
        if (verdict == REPAIR_OTHER_HISTORY && !a->accepts_loss)
            snprintf(a->obstacle, sizeof a->obstacle,
                     "broker %d has records of another leader there; an election must decide", id);
    }
    return false;
}

/* The first offset of the whole batch that the broker has at this offset; -1: it has none. */
static int64_t probe(struct attempt *a, int32_t id, int64_t offset, bool *out_of_range) {
    struct repair_copy copy;
    enum copy_answer answer = copies_fetch(a->round->copies, id, a->replica, offset, 1, &copy);
    if (answer == COPY_UNKNOWN) note_unknown(a, id);
    *out_of_range = answer == COPY_OUT_OF_RANGE;
    return answer == COPY_GIVEN ? repair_first_offered(a->repair, &copy) : -1;
}

/* The broker has no copy of the next record. Returns the lowest offset below `to` from which it has some, or
 * `to`. *deleted: that is where its log begins. */
static int64_t find_resumption(struct attempt *a, int32_t id, int64_t to, bool *deleted) {
    int64_t next = repair_next(a->repair), stride = (to - next + PROBES - 1) / PROBES, first = -1;
    int64_t without = next, with = next; /* offsets at which it has no batch, and has one */
    while (first <= next) {
        if (with == to - 1 || a->obstacle[0]) return to;
        without = with;
        with = with + stride < to ? with + stride : to - 1;
        first = probe(a, id, with, deleted);
    }

    /* Where between the two does its damage end? */
    while (with - without > 1) {
        bool out_of_range;
        int64_t middle = without + (with - without) / 2, found = probe(a, id, middle, &out_of_range);
        if (found > next) {
            with = middle;
            first = found;
        } else {
            without = middle;
        }
    }
    probe(a, id, without, deleted);
    return first > next && first < to ? first : to;
}

static enum txn_report ask_coordinator(void *ctx, int64_t producer_id, int16_t epoch) {
    struct attempt *a = ctx;

    /* With other replicas, the marker may be in a part of the log that this one has not fetched yet. */
    enum txn_report report = TXN_IN_DOUBT;
    if (a->partition->replicas_n == 1)
        report = copies_ask_coordinator(a->round->copies, a->replica, producer_id, epoch);

    if (report == TXN_NO_ANSWER && !a->accepts_loss) {
        snprintf(
            a->obstacle, sizeof a->obstacle,
            "they may have ended a transaction of producer %lld, but its coordinator gives no answer: %s",
            (long long)producer_id, copies_why(a->round->copies));
        return TXN_NO_ANSWER;
    }
    return report == TXN_ENDED ? TXN_ENDED : TXN_IN_DOUBT;
}

/* Gives up the records that no replica has, up to the next one that some replica does have. */
static bool give_up_some(struct attempt *a) {
    int64_t to = repair_to(a->repair);
    bool deleted = false;
    if (a->unmatched && !a->obstacle[0])
        snprintf(a->obstacle, sizeof a->obstacle, "its leader has not answered a fetch yet");

    log_lock(a->replica->log);
    if (log_may_be_copied(a->replica->log, repair_next(a->repair)))
        snprintf(a->obstacle, sizeof a->obstacle, "remote storage may have an intact copy");
    log_unlock(a->replica->log);

    for (int32_t i = 0; i < a->partition->replicas_n && !a->obstacle[0]; i++) {
        bool begins_there = false;
        int32_t id = a->partition->replicas[i];
        bool may_have_some = is_peer(a, id) && a->kinships[i] != KIN_NO_COPIES;
        int64_t resumes = may_have_some ? find_resumption(a, id, to, &begins_there) : to;
        if (resumes == to) continue;
        to = resumes;
        deleted = begins_there;
    }
    if (a->obstacle[0]) return false;

    repair_give_up(a->repair, to, deleted, &(struct txn_inquiry){ask_coordinator, a});
    return !a->obstacle[0];
}

/* With the log's lock. */
static void explain_pause(const struct log *log) {
    int count;
    const struct damaged_range *ranges = log_damaged_ranges(log, &count);
    if (count)
        LOG_WARN("replica",
                 "%s: the damage from offset %lld on is not repaired, because " CONFIG_REPAIR_ENABLE
                 " is false",
                 log_name(log), (long long)ranges[0].from);
}

/* The operator may switch repairs off at any time, also while one gathers its batches. */
static bool is_paused(const struct attempt *a) {
    struct log *log = a->replica->log;
    log_lock(log);
    bool paused = log_config(log)->repairs_paused;
    if (paused && a->round->explains) explain_pause(log);
    log_unlock(log);
    return paused;
}

static int apply_repair(const struct attempt *a) {
    log_lock(a->replica->log);
    int err = a->has_used_peer ? mirror_prepare_repair(a->replica) : 0;
    log_unlock(a->replica->log);
    return err ? err : repair_apply(a->repair, clock_wall_ms(), a->source);
}

/* The log becomes incomplete before any record is replaced, and its high watermark stands still then. */
static void lose_uncommitted(const struct attempt *a) {
    struct replica *p = a->replica;
    log_lock(p->log);
    if (log_is_incomplete(p->log)) replica_lose_uncommitted(p);

    bool can_step_aside = a->round->image->metadata_version >= MV_3_7_IV2;
    if (p->must_resign && !can_step_aside)
        LOG_ERROR("replica",
                  "%s: its coordinator has lost records, and serves nobody until broker %d is restarted",
                  log_name(p->log), a->round->node_id);
    log_unlock(p->log);
}

/* True: the log's n-th range has become smaller, or is gone. */
static bool repair_range(struct attempt *a, int n, bool *exists) {
    struct log *log = a->replica->log;
    a->repair = is_paused(a) ? NULL : repair_begin(log, n);
    *exists = a->repair != NULL;
    if (!a->repair) return false;

    log_lock(log);
    a->accepts_loss =
        log_loss_is_accepted(log) || (log_is_incomplete(log) && log_config(log)->unclean_leader_election);
    a->unmatched = !a->replica->leads && a->replica->leader >= 0 && a->replica->lag < 0;
    log_unlock(log);
    snprintf(a->source, sizeof a->source, "its own bytes, which were read again");
    a->obstacle[0] = 0;
    a->has_used_peer = false;
    find_kinships(a);
    while (!repair_is_full(a->repair) && !*a->round->stopping && (take_from_peers(a) || give_up_some(a)))
        continue;

    if (a->obstacle[0] && a->round->explains)
        LOG_WARN("replica", "%s: offsets %lld to %lld cannot be repaired yet: %s", log_name(log),
                 (long long)repair_next(a->repair), (long long)repair_to(a->repair) - 1, a->obstacle);
    bool paused = is_paused(a);
    int err = paused ? OE_AGAIN : apply_repair(a);

    if (!paused && repair_loses_uncommitted(a->repair)) lose_uncommitted(a);
    repair_end(a->repair);
    return !err;
}

void replica_repair(struct replica *p, const struct repair_round *round) {
    const struct topic *topic = image_topic_by_id(round->image, &p->topic->id);
    struct attempt a = {
        .round = round, .replica = p, .partition = topic ? topic_partition(topic, p->index) : NULL};
    if (!a.partition || log_verify_suspect(p->log)) return;

    a.mirror = image_mirror(round->image, topic);
    a.kinships = xcalloc((size_t)a.partition->replicas_n, sizeof *a.kinships);
    bool exists = true;
    for (int n = 0; exists && !*round->stopping;)
        if (!repair_range(&a, n, &exists)) n++;
    free(a.kinships);
    log_complete(p->log, clock_wall_ms());

    log_lock(p->log);
    replica_repaired(p, clock_wall_ms());
    log_unlock(p->log);
}
