/* See repair_check.h. A rebuild discards this replica's records, so another must be able to replace
 * them: it is in sync, and has just verified all of its own if it computes digests. */
#include "node/server/repair/repair_check.h"

#include "base/log.h"
#include "node/cluster/image/image.h"
#include "node/replica/brokers.h"
#include "node/replica/leader.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/repair/copies.h"
#include "node/server/repair/replica_repair.h"
#include "node/storage/cleaner/digest.h"
#include "node/storage/repair/damage.h"
#include "node/storage/repair/loss.h"

enum verdict {
    NO_VERDICT,
    SAME,
    DIFFERENT,
    SAME_AS_UNCHECKED, /* the other replica waits for a comparison too, and no other can judge */
    UNPROVEN,          /* no difference is known, but the log may lack markers (log_may_lack_markers) */
    OVERTAKEN,         /* different, but a cleaning beyond the offsets that both have may explain that */
    NO_DIGESTS         /* the other broker cannot compute any */
};

static bool digest_own(struct log *log, const struct digest_request *request,
                       const struct repair_round *round, struct log_digest *digest) {
    struct digesting *digesting = digest_begin(log, request);
    int64_t bytes = 0;
    int more = 1;
    while (more > 0 && !*round->is_interrupted) more = digest_step(digesting, &bytes, digest);
    digest_end(digesting);
    return !more;
}

/* Parts that retention has reached meanwhile are left out. */
static enum verdict compare_digests(const struct digest_request *request, const struct log_digest *own,
                                    const struct log_digest *other) {
    int64_t start = own->start > other->start ? own->start : other->start;
    for (int part = digest_first_whole_part(request->from, request->to, start); part < DIGEST_PARTS; part++) {
        if (own->parts[part] != other->parts[part])
            return own->overtaken || other->overtaken ? OVERTAKEN : DIFFERENT;
    }
    return start > request->from ? NO_VERDICT : SAME;
}

/* *is_unchecked: the other replica waits for a comparison too. */
static enum verdict compare_with(struct replica *p, int32_t broker, const struct repair_round *round,
                                 bool *is_unchecked) {
    struct copy_extent other;
    enum copy_answer answer = copies_describe(round->copies, broker, p, &other);
    *is_unchecked = answer == COPY_GIVEN && other.is_unchecked;
    if (answer != COPY_GIVEN) return answer == COPY_NONE ? NO_DIGESTS : NO_VERDICT;

    log_lock(p->log);
    struct digest_request request = {.from = log_local_start_offset(p->log),
                                     .to = log_high_watermark(p->log),
                                     .by_key = true,
                                     .map_bytes = DIGEST_MAP_BYTES};
    int64_t repaired_end = log_check_end(p->log);
    log_unlock(p->log);
    if (request.from < other.start) request.from = other.start;
    if (request.to > other.high_watermark) request.to = other.high_watermark;

    if (request.to < repaired_end) return NO_VERDICT; /* a crash has set a high watermark back */
    if (request.to <= request.from) return SAME;      /* retention has taken it all */

    struct log_digest own, others;
    answer = copies_digest(round->copies, broker, p, &request, other.bytes, round->is_interrupted, &others);
    if (answer != COPY_GIVEN || !digest_own(p->log, &request, round, &own)) return NO_VERDICT;
    return compare_digests(&request, &own, &others);
}

/* Asks the in-sync followers. One that is unchecked itself may be the one that is wrong, so a difference
 * from it proves nothing, and its agreement counts only if no other can judge. `agreeing`: an unchecked
 * replica that is already known to agree, or -1. *asked: whose verdict it is. */
static enum verdict ask_followers(struct replica *p, const struct partition *partition,
                                  const struct repair_round *round, int32_t agreeing, int32_t *asked) {
    enum verdict verdict = NO_VERDICT;
    bool may_judge_later = false;

    for (int32_t i = 0; i < partition->isr_n; i++) {
        int32_t id = partition->isr[i];
        if (id == round->node_id || id == partition->leader) continue;

        bool is_unchecked;
        enum verdict found = compare_with(p, id, round, &is_unchecked);
        if (is_unchecked) {
            if (found == SAME) agreeing = id;
            continue;
        }
        *asked = id;
        verdict = found;
        if (verdict != NO_VERDICT && verdict != NO_DIGESTS) return verdict;
        may_judge_later |= verdict == NO_VERDICT;
    }

    if (agreeing < 0 || may_judge_later) return verdict;
    *asked = agreeing;
    return SAME_AS_UNCHECKED;
}

/* A follower takes its leader's word, unless the leader is unchecked and so does not serve. *asked: whose
 * verdict it is. */
static enum verdict find_verdict(struct replica *p, const struct partition *partition,
                                 const struct repair_round *round, int32_t *asked) {
    if (partition->leader == NO_LEADER) return NO_VERDICT;
    if (partition->leader == round->node_id) return ask_followers(p, partition, round, -1, asked);

    bool is_unchecked;
    *asked = partition->leader;
    enum verdict verdict = compare_with(p, partition->leader, round, &is_unchecked);
    log_lock(p->log);
    bool serves_unchecked = log_config(p->log)->unclean_leader_election;
    log_unlock(p->log);
    if (!is_unchecked || serves_unchecked) return verdict;
    return ask_followers(p, partition, round, verdict == SAME ? partition->leader : -1, asked);
}

/* With the log's lock. The digests have taken time, and by now this replica may be the only one in sync. */
static bool can_take_over(const struct replica *p, int32_t broker, int32_t leader_epoch) {
    if (p->leader_epoch != leader_epoch) return false;
    if (!p->leads) return true;

    for (int32_t i = 0; p->leading && i < p->leading->n; i++) {
        const struct follower *f = &p->leading->followers[i];
        if (f->broker->id == broker) return f->in_isr && !f->leaving;
    }
    return false;
}

/* With the log's lock. */
static void act_on(struct replica *p, enum verdict verdict, int32_t broker, int32_t leader_epoch) {
    /* A replica that is behind can wait long for a clear verdict, and nobody counts on it yet. */
    if (verdict == OVERTAKEN) verdict = p->leads || p->in_isr || p->eligible ? NO_VERDICT : DIFFERENT;
    if ((verdict == SAME || verdict == NO_DIGESTS) && log_may_lack_markers(p->log)) verdict = UNPROVEN;
    bool must_rebuild = verdict == DIFFERENT || verdict == UNPROVEN;
    if (must_rebuild && !can_take_over(p, broker, leader_epoch)) verdict = NO_VERDICT;

    if (verdict == NO_DIGESTS)
        LOG_WARN(
            "replica",
            "%s: after its repair, keys may be missing or deleted ones may be back. Broker %d cannot check "
            "that, because it is Apache Kafka or an older ottla",
            log_name(p->log), broker);
    if (verdict == SAME || verdict == SAME_AS_UNCHECKED)
        LOG_INFO("replica", "%s: after its repair it has the same keys as broker %d", log_name(p->log),
                 broker);

    if (verdict == DIFFERENT)
        loss_note(p->log, "after its repair, its keys differ from another replica's");
    else if (verdict == UNPROVEN)
        loss_note(p->log, "after its repair, it may lack the markers of transactions");
    else if (verdict != NO_VERDICT)
        log_end_check(p->log);
    p->repair_failed = log_needs_check(p->log);
}

void repair_check(struct replica *p, const struct repair_round *round) {
    const struct topic *topic = image_topic_by_id(round->image, &p->topic->id);
    const struct partition *partition = topic ? topic_partition(topic, p->index) : NULL;
    if (!partition || !log_needs_check(p->log) || log_needs_repair(p->log)) return;

    int32_t broker = -1;
    enum verdict verdict = find_verdict(p, partition, round, &broker);

    log_lock(p->log);
    if (partition->replicas_n == 1) log_end_check(p->log);
    bool has_failed_before = p->repair_failed;
    if (!p->deleted && log_needs_check(p->log)) act_on(p, verdict, broker, partition->leader_epoch);
    if (p->leads && (partition->isr_n < 2 || has_failed_before) && replica_has_unchecked_keys(p))
        LOG_LIMITED(
            LOG_WARN, "replica",
            "%s cannot be read: after its repair, keys may be missing or deleted ones may be back, and "
            "no in-sync replica has confirmed them. Start all replicas. To read it unchecked, set "
            "unclean.leader.election.enable=true for the topic",
            log_name(p->log));
    log_unlock(p->log);
}
