/* What a starting node can vouch for. It compares the usable part of its log, and
 * quorum-state, with its promises (promises.h). Nothing on the disk changes before the verdict.
 *
 *   found                                       | one of several voters          | the only voter
 *   --------------------------------------------+--------------------------------+-------------------------
 *   the log is damaged after its snapshot, or   | the log is cut there; the node | refuses to start
 *   ends before what the promises, storage or   | abstains                       |
 *   the partitions beside it show               |                                |
 *   quorum-state is damaged, old or gone        | the promises replace it        | the same
 *   the promises are damaged                    | it abstains                    | they are written again
 *   neither of them has the epoch               | it abstains, and asks for it   | the log supplies it
 *   nothing at all: a first start, a new disk   | it only founds a cluster       | it founds one
 *
 * A broker that is no controller only cuts its log. A directory of Apache Kafka or of an earlier version has
 * no promises, or old ones: they can prove a loss, but never that there was none.
 *
 * A doubt is durable before the log is cut, in two places: in the promises, and as .ottla-reached in the
 * log's folder, which earlier versions obey, too. An operator overrules it with accept-metadata-loss. */
#include "node/cluster/log/node_internal.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/cluster/raft/quorum_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define REACHED_FILE ".ottla-reached"
#define ACCEPT_FILE "accept-metadata-loss"

enum { STATE_LIMIT = 64 << 10, REACHED_LIMIT = 64, FIRST_REMINDER_MS = 15000, REMINDER_MS = 60000 };

static const struct raft_election no_election = {.leader = RAFT_NO_NODE, .voted = RAFT_NO_NODE};

static struct raft_end log_end(const struct kraft *k) { return (struct raft_end){k->end, k->last_epoch}; }

static struct raft_end newer(struct raft_end a, struct raft_end b) {
    return raft_end_compare(a, b) >= 0 ? a : b;
}

static bool is_voter(const struct kraft *k) {
    return voters_find_key(voter_history_last(&k->history), kraft_self(k)) != NULL;
}

static void remove_file(const struct kraft *k, const char *dir, const char *name) {
    char *path = xasprintf("%s/%s", dir, name);
    fs_unlink(k->o.fs, path); /* if it stays, the next start tries again */
    free(path);
}

/* ---- the evidence ---- */

struct evidence {
    int promises_err; /* 0: k->promises is what the file says; OE_NOTFOUND; OE_CORRUPT */
    int state_err;    /* likewise, of `state` */
    struct raft_election state;
    struct raft_end marked; /* what .ottla-reached says; zero: there is none */
    bool is_accepted;
    bool is_log_ahead; /* its last epoch is higher than that of both files */
};

static int read_state(const struct kraft *k, struct raft_election *e) {
    uint8_t *text = NULL;
    size_t n;
    char *path = xasprintf("%s/quorum-state", k->dir);
    int err = fs_read_all(k->o.fs, path, STATE_LIMIT, &text, &n);
    if (!err) err = quorum_state_parse((char *)text, e);
    if (err && err != OE_NOTFOUND) {
        LOG_WARN("kraft", "%s is damaged (%s), and is written again", path, oerr_text(err));
        err = OE_CORRUPT;
    }
    free(text);
    free(path);
    return err;
}

static struct raft_end read_mark(const struct kraft *k) {
    uint8_t *text = NULL;
    size_t n;
    char *path = xasprintf("%s/" REACHED_FILE, k->dir);
    int err = fs_read_all(k->o.fs, path, REACHED_LIMIT, &text, &n);
    free(path);
    if (err == OE_NOTFOUND) return (struct raft_end){0, 0};

    struct raft_end end;
    bool is_read = !err && sscanf((char *)text, "%9" SCNd32 " %18" SCNd64, &end.epoch, &end.offset) == 2;
    free(text);
    return is_read ? end : (struct raft_end){k->end + 1, k->last_epoch};
}

static int gather(struct kraft *k, struct evidence *e, char **why) {
    struct meta_properties identity = {.node_id = k->o.node_id, .directory_id = k->o.directory_id};
    snprintf(identity.cluster_id, sizeof identity.cluster_id, "%s", k->o.cluster_id ? k->o.cluster_id : "");

    k->promises = (struct promises){.election = no_election};
    int err = promises_open(&k->promises_file, k->o.fs, k->o.dir, &identity, &k->promises);
    if (err && err != OE_NOTFOUND && err != OE_CORRUPT)
        return kraft_why(why, err, "%s cannot be read: %s", k->promises_file.path, oerr_text(err));
    e->promises_err = err;
    e->state_err = read_state(k, &e->state);
    e->marked = read_mark(k);

    struct fs_stat st;
    char *path = xasprintf("%s/" ACCEPT_FILE, k->o.dir);
    e->is_accepted = !fs_stat(k->o.fs, path, &st);
    free(path);
    return 0;
}

/* ---- epoch and vote ---- */

/* Where quorum-state says more than the promises, another program has written it, or it is damaged. A higher
 * epoch, a vote, and having led only restrict the node, so they are safe to believe. Another leader is
 * not. */
static struct raft_election choose_election(const struct kraft *k, const struct evidence *e) {
    struct raft_election promised = k->promises.election, state = e->state;
    if (e->state_err || state.epoch < promised.epoch) return promised;

    /* Nobody hears of an observer's epoch. With one that is too high, it would never find a leader. */
    bool may_have_voted = is_voter(k) || (k->o.controller && e->promises_err);
    if (!may_have_voted) return promised;

    if (state.leader != k->o.node_id) state.leader = RAFT_NO_NODE;
    if (state.epoch > promised.epoch) return state;

    if (promised.leader == RAFT_NO_NODE) promised.leader = state.leader;
    if (promised.voted == RAFT_NO_NODE) {
        promised.voted = state.voted;
        promised.voted_directory = state.voted_directory;
    }
    return promised;
}

/* ---- the log ---- */

/* Formatting has made a new folder with only the first snapshot. What storage knows of its name is about a
 * former log. */
static void forget_former_log(struct kraft *k, const struct evidence *e) {
    bool has_never_run = e->promises_err == OE_NOTFOUND && e->state_err == OE_NOTFOUND;
    if (!has_never_run || k->end > 0 || k->snapshots.n == 0) return;

    k->starts_over |= k->found_end > 0;
    k->found_end = 0;
    k->lacks_files = false;
}

/* How far the log had come, if that is beyond its usable part; otherwise zero. */
static struct raft_end find_loss(const struct kraft *k, const struct evidence *e) {
    struct raft_end reached = newer(newer(k->promises.end, k->promises.reached), e->marked);
    if (raft_end_compare(reached, log_end(k)) > 0) return reached;

    /* These offsets have no checksum, so they only show that something is missing. */
    bool is_missing = k->found_end > k->end || (k->end == 0 && k->o.has_partitions);
    if (!is_missing) return (struct raft_end){0, 0};
    if (!e->promises_err && k->end > 0) return log_end(k);
    return (struct raft_end){k->found_end > k->end ? k->found_end : 1, k->last_epoch};
}

/* A damaged log may end before the other voters were added, and an empty one may name no voters. */
static bool has_lost_voters(const struct kraft *k, const struct evidence *e, bool has_loss) {
    const struct promises *p = &k->promises;
    if (e->promises_err) return has_loss && voter_history_last(&k->history)->n <= 1 && k->o.bootstrap_n > 0;
    if (p->alone || p->voters.end == 0) return false;
    return p->doubt >= RAFT_DOUBT_LOG || (has_loss && k->end < p->voters.end);
}

static bool is_alone(const struct kraft *k, const struct evidence *e, bool has_loss) {
    int32_t voters = voter_history_last(&k->history)->n;
    if (voters == 0) return k->o.controller && (e->promises_err ? !k->o.bootstrap_n : k->promises.alone);
    return voters == 1 && is_voter(k) && (e->is_accepted || !has_lost_voters(k, e, has_loss));
}

/* Only a batch that begins an epoch can have a wrong one and still be in order. */
static void check_last_epoch(struct kraft *k, struct evidence *e) {
    bool contradicts = k->end == k->promises.end.offset && k->last_epoch != k->promises.end.epoch;

    /* The only voter writes its log before its epoch (node.c). */
    bool knows_epoch = !e->promises_err || !e->state_err;
    bool is_above_state = e->state_err || k->last_epoch > e->state.epoch;
    e->is_log_ahead =
        knows_epoch && is_above_state && k->last_epoch > k->promises.election.epoch && !is_alone(k, e, false);
    if (contradicts || e->is_log_ahead) kraft_distrust_last_epoch(k);
}

/* ---- the verdict ---- */

static int judge_only_voter(struct kraft *k, const struct evidence *e, struct raft_end loss, char **why) {
    if (!loss.offset) return 0;

    if (!voter_history_last(&k->history)->n || (k->end == 0 && k->o.has_partitions))
        return kraft_why(why, OE_CORRUPT,
                         "%s has lost all of the metadata, and no other controller has a copy. Restore that "
                         "directory from a backup. For a new cluster, move everything in the log directories "
                         "away, and format them. If there are other controllers after all, name them in "
                         "controller.quorum.bootstrap.servers",
                         k->dir);
    if (!e->is_accepted)
        return kraft_why(why, OE_CORRUPT,
                         "%s is damaged or incomplete from offset %lld on, and no other controller has a "
                         "copy. Restore that directory from a backup. Or discard all later changes of the "
                         "metadata: `touch %s/" ACCEPT_FILE "`, and start again. Partitions of topics that "
                         "are forgotten then are kept as -stray",
                         k->dir, (long long)k->end, k->o.dir);

    LOG_ERROR("kraft", "%s: the metadata from offset %lld on is given up, as " ACCEPT_FILE " allows", k->dir,
              (long long)k->end);
    return 0;
}

static enum raft_doubt_kind choose_doubt(const struct kraft *k, const struct evidence *e, bool has_loss) {
    bool has_past = k->end > 0 || has_loss || k->lacks_files || e->promises_err == OE_CORRUPT ||
                    e->state_err == OE_CORRUPT;
    bool has_no_election = e->promises_err && e->state_err;
    if (k->promises.doubt == RAFT_DOUBT_ALL || (has_no_election && has_past) || e->is_log_ahead)
        return RAFT_DOUBT_ALL;

    if (has_loss || e->promises_err == OE_CORRUPT || k->lacks_files) return RAFT_DOUBT_LOG;
    return e->promises_err && k->end == 0 ? RAFT_DOUBT_NEW : k->promises.doubt;
}

int kraft_vouch(struct kraft *k, char **why) {
    struct evidence e = {0};
    int err = gather(k, &e, why);
    if (err) return err;

    struct promises *p = &k->promises;
    p->election = choose_election(k, &e);
    forget_former_log(k, &e);
    check_last_epoch(k, &e);

    /* No checksum covers the high watermark in replication-offset-checkpoint. */
    if (!e.promises_err && k->committed > p->committed) k->committed = p->committed;

    struct raft_end loss = find_loss(k, &e);
    bool has_loss = loss.offset > 0;
    k->starts_alone = is_alone(k, &e, has_loss);
    k->has_loss = has_loss;
    k->is_accepted = e.is_accepted;
    k->needs_manifest = e.promises_err && k->own_logdir; /* a broker writes that of its own directories */

    bool may_doubt = !k->starts_alone && (k->o.controller || is_voter(k));
    p->doubt = may_doubt ? choose_doubt(k, &e, has_loss) : RAFT_DOUBT_NONE;
    p->reached = p->doubt >= RAFT_DOUBT_LOG ? newer(loss, p->reached) : (struct raft_end){0, 0};
    if (e.promises_err && has_lost_voters(k, &e, has_loss)) p->voters.end = k->end + 1;
    return k->starts_alone ? judge_only_voter(k, &e, loss, why) : 0;
}

struct raft_doubt kraft_first_doubt(const struct kraft *k) {
    const struct promises *p = &k->promises;
    if (p->doubt == RAFT_DOUBT_NONE) return (struct raft_doubt){.kind = RAFT_DOUBT_NONE};
    return (struct raft_doubt){p->doubt, p->reached, p->voters, k->is_accepted};
}

/* ---- the doubt's files ---- */

static int write_mark(const struct kraft *k, struct raft_end end) {
    char text[REACHED_LIMIT], *path = xasprintf("%s/" REACHED_FILE, k->dir);
    int n = snprintf(text, sizeof text, "%d %" PRId64 "\n", end.epoch, end.offset);
    int err = fs_write_atomic(k->o.fs, path, text, (size_t)n);
    free(path);
    return err;
}

int kraft_keep_doubt(struct kraft *k, char **why) {
    struct promises *p = &k->promises;
    if (p->doubt < RAFT_DOUBT_LOG) return 0;

    int err = promises_write(&k->promises_file, p, true);
    if (!err && k->has_loss) err = write_mark(k, p->reached);
    if (err) return kraft_why(why, err, "%s cannot be written: %s", k->o.dir, oerr_text(err));

    const char *reason = p->doubt == RAFT_DOUBT_ALL ? "has lost the record of its epoch and its vote"
                                                    : "may lack records that it has acknowledged";
    LOG_WARN("kraft",
             "this controller cannot lead until it has fetched the metadata from offset %lld on again, and "
             "does not vote until then: %s %s",
             (long long)k->end, k->dir, reason);
    return 0;
}

int kraft_clear_doubt(struct kraft *k) {
    remove_file(k, k->dir, REACHED_FILE);
    if (!k->is_accepted) return 0;

    /* If the file came back after a power cut, it would accept another loss. */
    k->is_accepted = false;
    remove_file(k, k->o.dir, ACCEPT_FILE);
    int err = fs_sync_dir(k->o.fs, k->dir);
    return err ? err : fs_sync_dir(k->o.fs, k->o.dir);
}

void kraft_remind_of_doubt(struct kraft *k) {
    if (!raft_abstains(k->raft)) {
        k->remind_ms = INT64_MAX;
        return;
    }

    int64_t now = kraft_mono_ms(k);
    if (k->remind_ms == INT64_MAX) k->remind_ms = now + FIRST_REMINDER_MS;
    if (now < k->remind_ms) return;

    k->remind_ms = now + REMINDER_MS;
    LOG_ERROR("kraft",
              "this controller still does not vote: it cannot vouch for its metadata log, which ends at "
              "offset %lld of epoch %d, and has not caught up with a leader. Start all other controllers. If "
              "they run and elect nobody, or are lost for good: `touch %s/" ACCEPT_FILE
              "` on each controller "
              "that says this, and restart those. Then the newest log that is left leads, and later changes "
              "of the metadata are lost",
              (long long)k->end, k->last_epoch, k->o.dir);
}
