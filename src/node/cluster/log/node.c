/* See node.h. This file has the node's life, its readers, and the calls for the owner's loop.
 *
 * Start: load.c; vouch.c; the log is cut; the core. An only voter then leads at once, and writes the epoch's
 * first records and its owner's appends before it settles. The new epoch in quorum-state and the log become
 * durable afterwards, once for all of these. Until then nothing was answered, and a quorum of one has given
 * its vote to no other node. So a power cut may take the file, the log's end or both, and the next start uses
 * the larger epoch of what is left. If both are lost, the epoch is used again, but no other node has seen it.
 * Any other member is settled before its core takes the first step, because others may have counted on what
 * it has. */
#include "node/cluster/log/node_internal.h"

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "kafka/wire/kerr.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STATE_LIMIT = 64 << 10 };

static const struct uuid metadata_topic_id = {{[15] = 1}};
const struct log_config kraft_standard_config = LOG_CONFIG_DEFAULT;

void kraft_options_init(struct kraft_options *o) {
    struct raft_config c;
    raft_config_init(&c);
    *o = (struct kraft_options){.election_timeout_ms = c.election_timeout_ms,
                                .fetch_timeout_ms = c.fetch_timeout_ms,
                                .backoff_max_ms = c.backoff_max_ms,
                                .request_timeout_ms = c.request_timeout_ms,
                                .retry_backoff_ms = c.retry_backoff_ms,
                                .fetch_max_bytes = c.fetch_max_bytes,
                                .snapshot_max_bytes = c.snapshot_max_bytes,
                                .snapshot_bytes = 20 << 20,
                                .snapshot_interval_ms = 3600000,
                                .segment_bytes = 1 << 30,
                                .segment_ms = 604800000,
                                .retention_bytes = 100 << 20,
                                .retention_ms = 604800000};
}

int64_t kraft_mono_ms(const struct kraft *k) {
    return k->o.clock ? k->o.clock(k->o.ctx, false) : clock_mono_ms();
}

int64_t kraft_wall_ms(const struct kraft *k) {
    return k->o.clock ? k->o.clock(k->o.ctx, true) : clock_wall_ms();
}

/* ---- errors ---- */

static char *format_text(const char *format, va_list args) {
    char *text = NULL;
    return vasprintf(&text, format, args) < 0 ? NULL : text;
}

int kraft_why(char **why, int err, const char *format, ...) {
    if (!why) return err;
    va_list args;
    va_start(args, format);
    free(*why);
    *why = format_text(format, args);
    va_end(args);
    return err;
}

int kraft_fail(struct kraft *k, int err, const char *format, ...) {
    va_list args;
    ASSERT(err);
    if (k->failed) return k->failed;
    va_start(args, format);
    k->why = format_text(format, args);
    va_end(args);
    LOG_ERROR("kraft", "%s", k->why ? k->why : oerr_text(err));
    return k->failed = err;
}

/* ---- what is known ---- */

struct image *kraft_image(const struct kraft *k) {
    return k->image;
}
struct image *kraft_latest(const struct kraft *k) {
    return k->latest;
}
bool kraft_is_active(const struct kraft *k) { return k->active && !k->failed && raft_can_append(k->raft); }
bool kraft_in_transaction(const struct kraft *k) { return k->active ? k->must_abort : k->in_transaction; }
int32_t kraft_epoch(const struct kraft *k) { return raft_election(k->raft)->epoch; }
int64_t kraft_end_offset(const struct kraft *k) { return k->end; }
int64_t kraft_high_watermark(const struct kraft *k) { return k->committed; }
int64_t kraft_stalled_ms(const struct kraft *k) { return k->stalled_ms; }
int16_t kraft_version(const struct kraft *k) { return voter_history_version(voter_history(k->raft)); }
const struct record_list *kraft_bootstrap(const struct kraft *k) { return &k->bootstrap; }
const struct raft *kraft_core(const struct kraft *k) { return k->raft; }
struct logdir *kraft_logdir(const struct kraft *k) {
    return k->logdir;
}

int32_t kraft_leader(const struct kraft *k) {
    bool resigned = raft_state(k->raft) == RAFT_RESIGNED; /* still names itself as the leader */
    return resigned ? RAFT_NO_NODE : raft_election(k->raft)->leader;
}

void kraft_look(struct kraft *k, struct kraft_status *s) {
    mutex_lock(&k->status_lock);
    *s = k->status;
    mutex_unlock(&k->status_lock);
}

/* ---- what the owner's loop brings ---- */

/* The answer to all requests after kraft_quit. */
static void answer_not_leader(struct kraft *k, uint64_t ticket, enum raft_api api) {
    struct raft_response p = {
        .api = api, .error = KERR_NOT_LEADER_OR_FOLLOWER, .epoch = kraft_epoch(k), .leader = RAFT_NO_NODE};
    k->o.answer(k->o.ctx, ticket, &p, NULL, 0);
}

void kraft_request(struct kraft *k, uint64_t ticket, const struct raft_request *q) {
    ASSERT(k->settled);
    if (k->quit) {
        answer_not_leader(k, ticket, q->api);
        return;
    }

    struct raft_request judged = *q;
    judged.is_forked = q->last_tag != NO_TAG && tags_contradict(q->last_tag, kraft_tag_of(k, q->last.epoch));
    kraft_step(k, &(struct raft_event){.kind = RAFT_ON_REQUEST, .ticket = ticket, .request = &judged});
    kraft_apply(k);
}

void kraft_raise_version(struct kraft *k, int16_t version) {
    kraft_step(k, &(struct raft_event){.kind = RAFT_ON_UPGRADE, .version = version});
    kraft_apply(k);
}

static int64_t least(int64_t a, int64_t b) { return a < b ? a : b; }

int64_t kraft_due_ms(const struct kraft *k) {
    if (k->failed) return INT64_MAX;
    if (k->flush_wanted >= 0) return k->core_ms;
    int64_t own = least(k->remind_ms, least(kraft_snapshot_due_ms(k), kraft_repair_due_ms(k)));
    return least(raft_due_ms(k->raft), own);
}

void kraft_tick(struct kraft *k) {
    int64_t now = kraft_mono_ms(k);
    if (k->failed) return;
    kraft_flush(k);
    if (now >= raft_due_ms(k->raft)) kraft_step(k, &(struct raft_event){.kind = RAFT_ON_TICK});
    if (!k->failed && now >= kraft_snapshot_due_ms(k)) kraft_snapshot(k);
    if (!k->failed && now >= kraft_repair_due_ms(k)) kraft_repair(k);
    kraft_apply(k);
}

void kraft_stop(struct kraft *k, int64_t within_ms) {
    kraft_step(k, &(struct raft_event){.kind = RAFT_ON_STOP, .end = kraft_mono_ms(k) + within_ms});
    kraft_apply(k);
}

void kraft_quit(struct kraft *k) {
    if (raft_state(k->raft) == RAFT_LEADER) kraft_step(k, &(struct raft_event){.kind = RAFT_ON_QUIT});
    k->quit = true;
    kraft_forget_pending(k);
    kraft_end_writes(k);
}

bool kraft_stopped(const struct kraft *k) { return k->failed || raft_stopped(k->raft); }

/* ---- the quorum ---- */

struct raft_key kraft_self(const struct kraft *k) {
    return (struct raft_key){k->o.node_id, k->o.directory_id};
}

static bool is_only_voter(const struct kraft *k) {
    const struct voters *v = voter_history_last(&k->history);
    return v->n == 1 && voters_find_key(v, kraft_self(k));
}

static int parse_voters(struct kraft *k, char **why) {
    if (!k->o.voters || !*k->o.voters || !voters_parse(k->o.voters, k->history.configured)) return 0;
    return kraft_why(why, OE_INVALID, "controller.quorum.voters=%s is not a list of id@host:port",
                     k->o.voters);
}

/* Checks that this node may take part, with the voters of the log or the configuration. */
static int check_voters(struct kraft *k, char **why) {
    int16_t version = voter_history_version(&k->history);
    if (version > KRAFT_VERSION_MAX)
        return kraft_why(why, OE_UNSUPPORTED, "kraft.version %d of %s is not supported", version, k->dir);
    const struct voters *voters = voter_history_last(&k->history);
    const struct voter *self = voters_find(voters, k->o.node_id);
    bool awaits_leader = k->promises.doubt >= RAFT_DOUBT_LOG; /* which sends it BeginQuorumEpoch */
    if (voters->n == 0 && k->o.bootstrap_n == 0 && !awaits_leader)
        return kraft_why(why, OE_INVALID,
                         "there are no voters: set controller.quorum.voters, or format with --standalone");
    if (version == 0 && voters->n > 0 && k->o.controller && !self)
        return kraft_why(why, OE_UNSUPPORTED, "node %d is not one of the quorum's voters", k->o.node_id);
    if (voters->n == 1 && self && !is_only_voter(k))
        return kraft_why(why, OE_UNSUPPORTED, "the only voter, %d, has a different directory than %s",
                         self->id, k->o.dir);
    if (self && is_only_voter(k) && !k->o.controller)
        return kraft_why(why, OE_UNSUPPORTED,
                         "node %d is the only voter, but process.roles has no controller", self->id);
    if (!k->starts_alone && !k->o.send)
        return kraft_why(why, OE_UNSUPPORTED, "the quorum has %d voters, but there is no network", voters->n);
    return 0;
}

static int32_t some_ms(int32_t ms) { return ms > 0 ? ms : 1; } /* the configuration allows 0 */

static void configure(const struct kraft *k, struct raft_config *c) {
    const struct voter *known = voters_find_key(voter_history_last(&k->history), kraft_self(k));
    raft_config_init(c);
    c->self = (struct voter){.id = k->o.node_id,
                             .directory = k->o.directory_id,
                             .at = k->o.at,
                             .min_version = KRAFT_VERSION_MIN,
                             .max_version = KRAFT_VERSION_MAX};
    if (c->self.at.n == 0 && known) c->self.at = known->at;
    c->listener = k->o.listener;
    c->bootstrap = k->o.bootstrap;
    c->bootstrap_n = k->o.bootstrap_n;
    c->may_vote = k->o.controller;
    c->auto_join = k->o.auto_join;
    c->election_timeout_ms = some_ms(k->o.election_timeout_ms);
    c->fetch_timeout_ms = some_ms(k->o.fetch_timeout_ms);
    c->backoff_max_ms = k->o.backoff_max_ms;
    c->request_timeout_ms = some_ms(k->o.request_timeout_ms);
    c->retry_backoff_ms = k->o.retry_backoff_ms;
    c->fetch_max_bytes = k->o.fetch_max_bytes;
    c->snapshot_max_bytes = k->o.snapshot_max_bytes;
    c->doubt = kraft_first_doubt(k);
    c->seed = k->o.seed;
}

/* Starts the core. */
static int join_quorum(struct kraft *k, char **why) {
    struct raft_config c;
    struct raft_log view = kraft_log_view(k);
    configure(k, &c);
    k->core_ms = kraft_mono_ms(k);
    k->raft = raft_new(&c, &k->promises.election, &k->history,
                       k->committed > 0 ? k->committed : RAFT_NO_OFFSET, &view, k->core_ms);
    if (!k->starts_alone) return kraft_settle(k, why);

    kraft_step(k, &(struct raft_event){.kind = RAFT_ON_TICK});
    kraft_apply(k);
    if (k->failed) return kraft_why(why, k->failed, "%s", k->why ? k->why : k->dir);
    ASSERT(kraft_is_active(k) && k->committed == k->end && image_end(k->image) <= k->end);
    return 0;
}

int kraft_settle(struct kraft *k, char **why) {
    ASSERT(!k->failed);
    if (k->settled) return 0;
    k->settled = true;
    int err = log_flush(k->log, kraft_wall_ms(k));
    if (!err && k->needs_manifest) err = logdir_checkpoint(k->logdir);
    if (err) kraft_fail(k, err, "%s cannot be written: %s", k->dir, oerr_text(err));
    if (!err) err = kraft_remember_start(k);
    return err ? kraft_why(why, err, "%s", k->why ? k->why : k->dir) : 0;
}

/* ---- life ---- */

/* Is this the file's whole content? Compares the size, too, so that damage is noticed. */
static bool file_is(struct fs *fs, const char *path, const char *text) {
    uint8_t *bytes = NULL;
    size_t n;
    bool same =
        !fs_read_all(fs, path, STATE_LIMIT, &bytes, &n) && n == strlen(text) && !memcmp(bytes, text, n);
    free(bytes);
    return same;
}

/* The log's directory with its partition.metadata; both exist before the log is first opened. They become
 * durable with the log's first flush; whatever a power cut damages before that is written again. */
static int make_directory(struct kraft *k, char **why) {
    char id[UUID_TEXT], *path = xasprintf("%s/partition.metadata", k->dir);
    char *text = xasprintf("version: 0\ntopic_id: %s", uuid_format(&metadata_topic_id, id));
    int err = fs_mkdir(k->o.fs, k->dir);
    if (err == OE_EXISTS) err = 0;
    if (!err && !file_is(k->o.fs, path, text)) err = fs_replace(k->o.fs, path, text, strlen(text));
    if (err) kraft_why(why, err, "cannot create %s: %s", k->dir, oerr_text(err));
    free(text);
    free(path);
    return err;
}

static int find_log(struct kraft *k, char **why) {
    int err = make_directory(k, why);
    if (err) return err;
    k->config = LOG_CONFIG_DEFAULT;
    k->config.segment_bytes = k->o.segment_bytes > INT32_MAX ? INT32_MAX : (int32_t)k->o.segment_bytes;
    k->config.segment_ms = k->o.segment_ms;
    k->config.retention_ms = k->config.retention_bytes = -1;
    k->config.max_message_bytes = KRAFT_BATCH_MAX;
    k->logdir = k->o.logdir;
    if (!k->logdir) {
        struct logdir_options o = {
            .fs = k->o.fs, .path = k->o.dir, .config = &k->config, .now_ms = kraft_wall_ms(k)};
        err = logdir_open(&o, &k->logdir);
        if (err == OE_AGAIN) return kraft_why(why, err, "%s is in use by another process", k->o.dir);
        if (err) return kraft_why(why, err, "%s cannot be opened: %s", k->o.dir, oerr_text(err));
        k->own_logdir = true;
    }
    k->log = logdir_find(k->logdir, METADATA_TOPIC "-0");
    if (!k->log)
        err = logdir_create_log(k->logdir, METADATA_TOPIC, 0, &metadata_topic_id, &k->config, &k->log);
    if (err) return kraft_why(why, err, "cannot create %s: %s", k->dir, oerr_text(err));
    log_set_topic_id(k->log, &metadata_topic_id); /* a log whose folder was gone has none yet */
    log_set_config(k->log, &k->config);
    return 0;
}

static void free_node(struct kraft *k) {
    if (k->log) log_set_config(k->log, &kraft_standard_config);
    if (k->own_logdir) logdir_abandon(k->logdir);
    raft_free(k->raft);
    voter_history_free(&k->history);
    image_unref(k->image);
    image_unref(k->latest);
    image_unref(k->installed);
    record_list_free(&k->bootstrap);
    file_unref(k->piece);
    mutex_destroy(&k->status_lock);
    if (k->codec) codec_destroy(k->codec);
    vec_free(&k->snapshots);
    free((char *)k->o.dir);
    free((char *)k->o.voters);
    free((char *)k->o.listener);
    free((struct raft_peer *)k->o.bootstrap);
    vec_free(&k->epochs);
    kraft_drop_served(k);
    promises_close(&k->promises_file);
    free(k->dir);
    free(k->why);
    free(k);
}

static char *copy(const char *s) { return s ? xstrdup(s) : NULL; }

static bool is_self(const struct kraft_options *o, const struct raft_peer *p) {
    for (int32_t i = 0; i < o->at.n; i++)
        if (o->at.v[i].port == p->port && !strcmp(o->at.v[i].host, p->host)) return true;
    return false;
}

static void copy_options(struct kraft *k, const struct kraft_options *o) {
    struct raft_peer *peers = xcalloc((size_t)o->bootstrap_n + 1, sizeof *peers);
    k->o = *o;
    k->o.bootstrap = peers;
    k->o.bootstrap_n = 0; /* all nodes have the same list, so it may contain this one */
    for (int32_t i = 0; i < o->bootstrap_n; i++)
        if (!is_self(o, &o->bootstrap[i])) peers[k->o.bootstrap_n++] = o->bootstrap[i];
    k->o.dir = xstrdup(o->dir);
    k->o.voters = copy(o->voters);
    k->o.listener = copy(o->listener);
}

int kraft_open(const struct kraft_options *o, struct kraft **out, char **why) {
    struct kraft *k = xcalloc(1, sizeof *k);
    copy_options(k, o);
    k->dir = xasprintf("%s/" METADATA_TOPIC "-0", o->dir);
    k->codec = codec_create();
    k->flush_wanted = k->saved_version = -1;
    k->remind_ms = INT64_MAX;
    mutex_init(&k->status_lock);
    record_list_init(&k->bootstrap);
    voter_history_init(&k->history, NULL);
    k->opening = true;
    int err = find_log(k, why);
    if (!err) err = kraft_load(k, why);
    if (!err) err = parse_voters(k, why);
    if (!err) err = kraft_vouch(k, why);
    if (!err) err = check_voters(k, why);
    if (!err) err = kraft_keep_doubt(k, why);
    if (!err) err = kraft_cut_log(k, why);
    if (!err) err = kraft_load_committed(k, why);
    if (!err && o->controller && k->image->metadata_version == 0) err = kraft_load_bootstrap(k, why);
    if (!err) err = join_quorum(k, why);
    if (!err && !o->settle_later) err = kraft_settle(k, why);
    if (err) {
        free_node(k);
        return err;
    }
    k->opening = false;
    *out = k;
    return 0;
}

void kraft_close(struct kraft *k) {
    if (!k) return;
    ASSERT(!k->writes_snapshot);
    k->o.workers = NULL; /* they have ended */
    if (!k->failed && k->settled) {
        kraft_flush(k);
        if (!k->failed && kraft_mono_ms(k) >= kraft_snapshot_due_ms(k)) kraft_snapshot(k);
    }
    kraft_end_writes(k);
    if (k->is_forked && !k->failed) kraft_put_log_aside(k);
    if (k->own_logdir && k->settled && !k->failed) {
        logdir_close(k->logdir, kraft_wall_ms(k));
        k->own_logdir = false;
        k->log = NULL;
    }
    free_node(k);
}
