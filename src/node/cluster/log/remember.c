/* Writes what the node must remember besides its log: quorum-state, and its promises.
 *
 * The order makes the promises neither too weak nor too strong, wherever a crash comes:
 *   - they rise after the log is flushed, and before the core hears of that;
 *   - they fall before the log is truncated or replaced.
 *
 * The only voter does not wait for the disk to have them. No other node counts on its log, so a promise that
 * a power cut takes back only makes damage harder to notice. */
#include "node/cluster/log/node_internal.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/cluster/raft/quorum_state.h"

#include <stdlib.h>

enum { STATE_LIMIT = 64 << 10 };

static bool is_alone(const struct kraft *k) {
    return voter_history_last(voter_history(k->raft))->n == 1 && raft_is_voter(k->raft) &&
           raft_doubt(k->raft)->kind == RAFT_DOUBT_NONE;
}

static int write_promises(struct kraft *k, bool durable) {
    k->promises.committed = k->committed;
    int err = promises_write(&k->promises_file, &k->promises, durable && !is_alone(k));
    return err ? kraft_fail(k, err, "%s cannot be written: %s", k->promises_file.path, oerr_text(err)) : 0;
}

/* ---- the log ---- */

static void set_end(struct kraft *k, struct raft_end end) {
    struct promises *p = &k->promises;
    struct raft_voter_ids voters = raft_voter_ids_of(voter_history(k->raft));

    /* A log that is being fetched again has not reached its last voters record yet. */
    if (p->doubt == RAFT_DOUBT_NONE || voters.end >= p->voters.end) p->voters = voters;
    p->alone = is_alone(k);
    p->end = end;
}

static bool is_counted(const struct kraft *k) { return k->o.controller || raft_is_voter(k->raft); }

static struct raft_end promised_end(const struct kraft *k) {
    return is_counted(k) ? (struct raft_end){k->end, k->last_epoch} : (struct raft_end){0, 0};
}

int kraft_promise_log(struct kraft *k) {
    if (raft_end_compare(promised_end(k), k->promises.end) == 0) return 0;
    set_end(k, promised_end(k));
    return write_promises(k, true);
}

int kraft_retract_log(struct kraft *k, struct raft_end end) {
    if (raft_end_compare(end, k->promises.end) >= 0) return 0;
    set_end(k, end);
    return write_promises(k, true);
}

int kraft_note_committed(struct kraft *k) {
    return k->settled && !is_alone(k) ? write_promises(k, false) : 0;
}

/* ---- epoch and vote ---- */

static bool is_same(const struct raft_election *a, const struct raft_election *b) {
    return a->epoch == b->epoch && a->leader == b->leader && a->voted == b->voted &&
           uuid_equal(&a->voted_directory, &b->voted_directory);
}

static int write_state(struct kraft *k, const struct raft_election *e, int16_t version) {
    struct raft_voter_ids voters = raft_voter_ids_of(voter_history(k->raft));
    struct strbuf b;
    char *path = xasprintf("%s/quorum-state", k->dir);
    strbuf_init(&b, STATE_LIMIT);
    quorum_state_format(e, version, voters.ids, voters.n, &b);
    int err = strbuf_ok(&b) ? fs_write_atomic(k->o.fs, path, b.s, b.len) : OE_LIMIT;

    /* This may happen before the log's first flush, which would make the directory's name durable. */
    if (!err && !k->named) err = fs_sync_dir(k->o.fs, k->o.dir);
    k->named |= !err;
    k->saved_version = err ? -1 : version;
    if (err) kraft_fail(k, err, "%s cannot be written: %s", path, oerr_text(err));
    strbuf_free(&b);
    free(path);
    return err;
}

static int clear_doubt(struct kraft *k) {
    int err = kraft_clear_doubt(k);
    return err ? kraft_fail(k, err, "%s cannot be written: %s", k->o.dir, oerr_text(err)) : 0;
}

int kraft_save_state(struct kraft *k, const struct raft_election *e) {
    struct promises *p = &k->promises;
    int16_t version = voter_history_version(voter_history(k->raft)) >= 1 ? 1 : 0;
    bool is_news = !is_same(&p->election, e);
    bool ends_doubt = p->doubt != RAFT_DOUBT_NONE && raft_doubt(k->raft)->kind == RAFT_DOUBT_NONE;

    int err = 0;
    if (ends_doubt) {
        if (p->doubt >= RAFT_DOUBT_LOG) LOG_INFO("kraft", "this controller votes again, and can lead");
        p->doubt = RAFT_DOUBT_NONE;
        p->reached = (struct raft_end){0, 0};
        err = clear_doubt(k);
    }
    p->election = *e;
    if (!err && (is_news || ends_doubt)) err = write_promises(k, true);
    if (!err && (is_news || version != k->saved_version)) err = write_state(k, e, version);
    return err;
}

int kraft_remember_start(struct kraft *k) {
    const struct raft_election *e = raft_election(k->raft);
    k->promises.election = *e;
    set_end(k, promised_end(k));

    /* Writing quorum-state repairs it. In epoch 0 it has nothing to say. */
    int err = write_promises(k, true);
    if (!err && e->epoch > 0) err = kraft_save_state(k, e);
    if (!err && k->promises.doubt == RAFT_DOUBT_NONE) err = clear_doubt(k);
    return err;
}
