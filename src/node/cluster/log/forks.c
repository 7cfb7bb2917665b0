/* Notices that this node's metadata and the leader's have forked.
 *
 * Raft takes two logs with the same epoch at an offset for equal up to there. That fails when a quorum is
 * restored from older copies, because it hands its epochs out again. So the epochs of the metadata log have
 * tags, like those of any partition (kafka/record/log_history.h). A fetch names its last tag, and an answer
 * brings the tags of its records. A snapshot has no tag, so a log without a later record proves nothing.
 *
 *   the leader                            | a broker that is starting       | any other node
 *   --------------------------------------+---------------------------------+------------------------------
 *   has another tag for this node's last  | puts its log aside, and fetches | does not follow, and says why
 *   epoch, and the same first tag         | the leader's                    |
 *   lacks committed records otherwise     | does not follow, and says why   | the same
 *   is from an election that it rejects   | the same                        | the same, on a broker */
#include "node/cluster/log/node_internal.h"

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "node/storage/log_lock.h"

enum { HISTORY_MAX = 64 << 20 };

/* ---- tags ---- */

/* Takes the log's lock, and opens the log. False: it has failed the node, and the lock is not held. */
static bool lock_open_log(struct kraft *k) {
    log_lock(k->log);
    int err = log_open(k->log, kraft_wall_ms(k));
    if (!err) return true;

    log_unlock(k->log);
    kraft_fail(k, err, "%s cannot be opened: %s", k->dir, oerr_text(err));
    return false;
}

uint64_t kraft_tag_of(struct kraft *k, int32_t epoch) {
    if (epoch <= 0 || !lock_open_log(k)) return NO_TAG;

    uint64_t tag = log_find_epoch(k->log, epoch).tag;
    log_unlock(k->log);
    return tag;
}

struct log_history kraft_history_from(struct kraft *k, int32_t epoch, struct arena *arena) {
    struct log_history history = {0};
    arena_init(arena, HISTORY_MAX);
    if (!lock_open_log(k)) return history;

    log_get_history(k->log, epoch, arena, &history); /* without memory, it stays empty */
    log_unlock(k->log);
    return history;
}

struct log_history kraft_draw_tag(const struct kraft *k, struct arena *arena) {
    uint8_t *bytes = arena_alloc(arena, log_history_size(1));
    if (!bytes) return (struct log_history){0};

    struct epoch_start epoch = {k->end, kraft_epoch(k), clock_entropy()};
    return log_history_write(bytes, NO_TAG, k->end, k->end + 1, &epoch, 1);
}

/* ---- a leader without this node's records ---- */

enum fork {
    FORK_NONE,     /* or none among the committed records, so the core truncates the log */
    FORK_RESTORED, /* the logs have a common beginning */
    FORK_UNRELATED /* a quorum that was formatted again. To follow it would put every partition aside */
};

static enum fork compare_tags(struct kraft *k, struct kbytes bytes) {
    struct log_history leaders;
    bool is_committed = k->committed > 0 && k->image->epoch == k->last_epoch;
    if (!is_committed || !log_history_parse(&leaders, bytes)) return FORK_NONE;

    struct arena arena;
    struct log_history own = kraft_history_from(k, k->last_epoch, &arena);
    uint64_t own_tag = log_history_tag_of(&own, k->last_epoch), first_tag = own.first_tag;
    arena_free(&arena);

    if (!tags_contradict(own_tag, log_history_tag_of(&leaders, k->last_epoch))) return FORK_NONE;
    return first_tag == leaders.first_tag ? FORK_RESTORED : FORK_UNRELATED;
}

/* A leader that has just been replaced also has a lower epoch, for a few seconds. */
static void warn_of_other_election(const struct kraft *k, const struct raft_response *p) {
    bool is_lower = p->error == KERR_UNKNOWN_LEADER_EPOCH;
    bool has_other_leader =
        p->epoch == kraft_epoch(k) && kraft_leader(k) >= 0 && p->leader != kraft_leader(k);
    if (k->o.controller || p->leader < 0 || (!is_lower && !has_other_leader)) return;

    LOG_LIMITED(LOG_WARN, "kraft",
                "controller %d leads in epoch %d, but this node has seen another election, in epoch %d, and "
                "does not follow it. If that lasts, the controllers have lost metadata or were restored from "
                "older copies. To follow them: stop this node, move %s and %s away, and start it again",
                p->leader, p->epoch, kraft_epoch(k), k->dir, k->promises_file.path);
}

/* The core just keeps asking, so only this alerts the operator. */
bool kraft_check_for_fork(struct kraft *k, const struct raft_response *p) {
    if (p->api != RAFT_FETCH || p->top_error || k->is_forked) return k->is_forked;
    warn_of_other_election(k, p);

    int64_t common = p->diverging.epoch >= 0 ? p->diverging.offset : p->snapshot.offset;
    if (p->error || p->epoch != kraft_epoch(k) || common < 0) return false;

    enum fork fork = compare_tags(k, p->history);
    k->is_forked = fork == FORK_RESTORED && !k->o.controller && !raft_is_current(k->raft);
    if (k->is_forked)
        LOG_ERROR(
            "kraft",
            "controller %d was restored from an older copy, and lacks metadata that this node has. This "
            "node keeps %s under a name that ends in -stray, and starts again with the controller's",
            p->leader, k->dir);
    else if (fork != FORK_NONE || common < k->committed)
        LOG_LIMITED(
            LOG_ERROR, "kraft",
            "controller %d leads without metadata that was committed below offset %lld, so this node "
            "does not follow it. To discard that metadata: stop this node, move %s away, and start it "
            "again",
            p->leader, (long long)k->committed, k->dir);
    return fork != FORK_NONE;
}

bool kraft_is_forked(const struct kraft *k) { return k->is_forked; }

void kraft_put_log_aside(struct kraft *k) {
    ASSERT(k->is_forked && !k->o.controller); /* nobody counts on a broker's copy */
    log_set_config(k->log, &kraft_standard_config);

    int err = logdir_stray_log(k->log);
    if (!err) err = logdir_end_deletes(k->logdir);
    if (err) LOG_ERROR("kraft", "%s cannot be put aside: %s", k->dir, oerr_text(err));
    k->log = NULL;
}
