/* Private to cluster/log/: the node, and the functions that its files share.
 *
 *   node.c      its life, its readers, the calls for the owner's loop
 *   drive.c     carries out the Raft core's actions on log, quorum-state and peers
 *   apply.c     turns committed records into the image; appends for an active controller
 *   load.c      from disk to an image; reading the log
 *   serve.c     reads the log once for all nodes that fetch it
 *   order.c     the offsets and epochs of the log's batches
 *   forks.c     the epochs' tags, and a leader that lacks this node's records
 *   vouch.c     what a starting node can vouch for
 *   remember.c  writes quorum-state and the node's promises
 *   repair.c    damage to the log
 *   install.c   receives a snapshot from the leader in pieces
 *   retain.c    writes snapshots, and deletes what they replace */
#ifndef OTTLA_NODE_CLUSTER_LOG_NODE_INTERNAL_H
#define OTTLA_NODE_CLUSTER_LOG_NODE_INTERNAL_H

#include "base/io/fs/file.h"
#include "base/io/thread.h"
#include "base/vec.h"
#include "node/cluster/log/node.h"
#include "node/cluster/log/promises.h"
#include "node/cluster/log/snapshot_file.h"
#include "node/cluster/raft/raft.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/repair/damage.h"

#define METADATA_TOPIC "__cluster_metadata"

/* An append of this leader that is not known to be committed. */
struct pending_append {
    struct pending_append *next;
    struct image_delta *delta; /* finished; NULL: an empty append, which only waits */
    struct kraft_write *write;
    int64_t end, at_ns; /* at_ns: when it was appended; monotonic */
};

struct epoch_begin {
    int64_t offset;
    int32_t epoch;
};

/* Where one of the batches that serve.c keeps begins, or the last one ends. */
struct served_mark {
    int64_t offset;
    int32_t position;
};

struct served {
    VEC(uint8_t) bytes;
    VEC(struct served_mark) marks; /* one more than there are batches, or none */
    int64_t until_ms;              /* in the core's time */
};

struct kraft {
    struct kraft_options o;
    struct logdir *logdir;
    bool own_logdir;
    struct log *log;
    struct log_config config; /* borrowed by the log */
    char *dir;                /* <metadata.log.dir>/__cluster_metadata-0 */
    struct codec *codec;
    struct raft *raft;
    struct voter_history history; /* only while loading; then the core has it */
    struct record_list bootstrap;
    VEC(struct snapshot_id) snapshots; /* complete ones, oldest first; the log begins at the first, or at 0 */

    /* About the log, which may be closed while it is idle. last_epoch: the epoch of its last record, or of
     * the snapshot at which it begins, or 0. */
    int64_t start, end;
    int32_t last_epoch;
    VEC(struct epoch_begin) epochs; /* order.c */
    bool settled;                   /* quorum-state and log are durable */
    int64_t flush_wanted;           /* flush up to this offset; −1: no request */
    bool flush_asked;               /* flush_soon was called */
    int16_t saved_version;          /* version of quorum-state on disk; −1: unknown */
    struct file *piece;             /* a snapshot that is being received, or NULL */

    /* During kraft_response: the checked batches that it has appended, so that they need not be read back. */
    const uint8_t *fetched;
    size_t fetched_len;  /* 0: there are none */
    int64_t fetched_end; /* the offset after them */
    struct log_history fetched_history;
    bool is_forked; /* kraft_is_forked */

    struct served served; /* serve.c */

    /* retain.c */
    bool writes_snapshot;        /* a worker does */
    int64_t snapshot_size;       /* bytes of the snapshot that was last loaded or written */
    struct snapshot_id verified; /* the last one that was found whole, for other nodes */
    int64_t verified_until_ms;
    int64_t burst_bytes;    /* appended since burst_began_ms */
    int64_t burst_began_ms; /* monotonic, as is the next */
    int64_t busy_until_ms;  /* the log counts as busy until then */

    /* What kraft_load has found. Until kraft_cut_log, `end` is only that of the log's usable part. */
    int64_t found_end; /* the log is known to have reached this offset */
    bool starts_over;  /* it does not continue the snapshot */
    bool lacks_files;  /* storage misses some */

    /* vouch.c, remember.c */
    struct promises promises; /* as last written */
    struct promises_file promises_file;
    bool starts_alone;   /* as the only voter */
    bool needs_manifest; /* the directory's manifest does not list the log as it is now */
    bool has_loss;       /* at the start, the log lacked records that it had had */
    bool is_accepted;    /* an operator allows that */
    int64_t remind_ms;   /* when to say again that the node abstains; monotonic, or INT64_MAX */

    /* repair.c */
    bool renews;       /* a snapshot is damaged */
    int64_t repair_ms; /* no attempt before then; monotonic */

    /* Committed state. image ≤ replayed ≤ committed. Between the first two there is an open metadata
     * transaction, which is replayed from its beginning when it continues. */
    struct image *image;
    int64_t committed, replayed;
    bool in_transaction;
    struct image *installed; /* from a snapshot that is not published yet */

    /* An active controller's state. latest: the image after the last pending delta, or `image` if there is
     * none. */
    bool active;
    struct image *latest;
    bool must_abort; /* the next append must abort the open transaction */
    struct pending_append *pending, *last_pending;
    struct kraft_write *lost; /* writes that must be failed with OE_CLOSED, in order */

    struct mutex status_lock;
    struct kraft_status status;
    bool opening; /* kraft_open is running: no callbacks */
    bool applying;
    bool quit;  /* after kraft_quit: no more callbacks */
    bool named; /* the name of the log's directory is durable */
    int32_t reported_epoch, reported_leader, leaders;
    int64_t leader_lost_ms, elected_ms,
        election_ms;                          /* for the status; 0: a leader is known, or none was yet */
    int64_t commits, commit_ns;               /* for the status */
    bool reported_active, reported_reachable; /* reported_reachable: the leader's address was known */
    int64_t bytes_since_snapshot, last_snapshot_ms; /* monotonic */
    int64_t core_ms;                                /* the core's time */
    int64_t expected_ms, stalled_ms; /* when its next step is due, 0 before the first; kraft_stalled_ms */
    int failed;                      /* the error after which nothing may be written, or 0 */
    bool reported_failed;
    char *why; /* the reason for `failed` */
};

static inline int64_t image_end(const struct image *i) { return i->offset + 1; }

/* node.c. The log may live longer than the node, in its directory, and then has these settings. */
extern const struct log_config kraft_standard_config;
struct raft_key kraft_self(const struct kraft *k);
int64_t kraft_mono_ms(const struct kraft *k);
int64_t kraft_wall_ms(const struct kraft *k);
/* Sets *why (if not NULL) to a formatted line; returns err. */
int kraft_why(char **why, int err, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Marks the node as failed; returns err. */
int kraft_fail(struct kraft *k, int err, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* drive.c. Gives the core an event and carries out its actions. 0, or the error that has failed the node. The
 * caller must call kraft_apply afterwards. */
int kraft_step(struct kraft *k, const struct raft_event *e);
struct raft_log kraft_log_view(struct kraft *k);
/* Appends whole batches that begin at the log end; not durable yet. The node fails if it cannot. */
int kraft_write_batches(struct kraft *k, const void *bytes, size_t len, enum append_origin origin);

/* forks.c. NO_TAG: the epoch has none, or the log lacks it. */
uint64_t kraft_tag_of(struct kraft *k, int32_t epoch);
/* The log's history from this epoch on; empty after an error. It initializes the arena: free that. */
struct log_history kraft_history_from(struct kraft *k, int32_t epoch, struct arena *arena);
/* A history with a new tag for the epoch that this leader is about to begin. */
struct log_history kraft_draw_tag(const struct kraft *k, struct arena *arena);
/* True: the response is from another history, and the core must not follow it. It may set k->is_forked. */
bool kraft_check_for_fork(struct kraft *k, const struct raft_response *p);
/* Renames the log's folder, and sets k->log to NULL. */
void kraft_put_log_aside(struct kraft *k);

/* remember.c. All return 0, or the error that has failed the node. */
int kraft_save_state(struct kraft *k, const struct raft_election *e);
/* Call once, when the log is durable and before anything is sent: writes everything. */
int kraft_remember_start(struct kraft *k);
/* The whole log is durable, and may be acknowledged after this. */
int kraft_promise_log(struct kraft *k);
/* The log is about to end there. */
int kraft_retract_log(struct kraft *k, struct raft_end end);
/* k->committed has moved. Does not wait for the disk. */
int kraft_note_committed(struct kraft *k);

/* vouch.c. After kraft_load: decides on epoch, vote and doubt, which are in k->promises then, or refuses to
 * start. May lower k->end and k->committed, and writes nothing. */
int kraft_vouch(struct kraft *k, char **why);
struct raft_doubt kraft_first_doubt(const struct kraft *k);
/* Makes the doubt durable, if there is one. */
int kraft_keep_doubt(struct kraft *k, char **why);
/* Deletes the files that belong to a doubt. */
int kraft_clear_doubt(struct kraft *k);
/* While the node abstains, tells the operator now and then what to do. Sets k->remind_ms. */
void kraft_remind_of_doubt(struct kraft *k);

/* order.c. Can this whole batch follow a log with that end? */
bool kraft_batch_continues(const uint8_t *batch, size_t size, struct raft_end end);
/* Only these three change k->end and k->last_epoch: to a snapshot's, past one more batch, and back. */
void kraft_reset_end(struct kraft *k, struct snapshot_id id);
void kraft_advance_end(struct kraft *k, const uint8_t *batch);
void kraft_lower_end(struct kraft *k, int64_t end);
/* Forgets the epochs before the log start. */
void kraft_trim_epochs(struct kraft *k);
/* The epoch of a record; −1: it lies before the snapshot that was loaded. */
int32_t kraft_epoch_at(const struct kraft *k, int64_t offset);
/* As raft_log.epoch_end. False: the epoch lies before that snapshot. */
bool kraft_find_epoch_end(const struct kraft *k, int32_t epoch, struct raft_end *end);
/* While loading: takes the last epoch off the usable part, unless it has more records than its first batch
 * can hold. A second batch confirms an epoch. */
void kraft_distrust_last_epoch(struct kraft *k);

/* apply.c. Reports to the owner everything that the last steps have changed: the image, ended writes, the
 * leader. */
void kraft_apply(struct kraft *k);
/* Leadership has ended: drops the appends that are not committed, since they may never be. */
void kraft_forget_pending(struct kraft *k);
/* The node is closing: ends all writes with OE_CLOSED. */
void kraft_end_writes(struct kraft *k);

/* load.c. Loads the newest snapshot, opens the log, and finds the history and the end of its usable part. */
int kraft_load(struct kraft *k, char **why);
/* After kraft_cut_log: replays the records that are known to be committed. */
int kraft_load_committed(struct kraft *k, char **why);
int kraft_load_bootstrap(struct kraft *k, char **why);
/* Loads one snapshot file: *image gets the image, *s the voters and kraft.version. */
int kraft_load_snapshot(struct kraft *k, const char *path, struct snapshot_id id, struct image **image,
                        struct snapshot_read *s);
/* How a control record changes the voters or kraft.version. 1: *c has the change (free() its voters); 0: not
 * at all; or an error. */
int kraft_change_of(int64_t offset, enum control_type type, const uint8_t *value, size_t len,
                    struct raft_change *c);
/* Replays the log on the image, up to *end or for a megabyte or two, and sets *end to where it has stopped.
 * The steps are small because a delta keeps both versions of all that it changes. *out: a finished delta, or
 * NULL if there is nothing new except an open transaction. */
int kraft_replay_step(struct kraft *k, int64_t *end, struct image_delta **out, char **why);
/* Reads whole batches from this offset on, below `end`, at least one, and checks their CRC. free() *bytes,
 * which is NULL if there are none. */
int kraft_read(struct kraft *k, int64_t offset, int64_t end, int32_t max_bytes, uint8_t **bytes, size_t *len);

/* serve.c. As kraft_read up to the log end, for another node's fetch. */
int kraft_serve(struct kraft *k, int64_t offset, int32_t max_bytes, uint8_t **bytes, size_t *len);
/* Frees the batches that were kept for further fetches: if their time is over, or in any case. */
void kraft_expire_served(struct kraft *k);
void kraft_drop_served(struct kraft *k);

/* install.c */
int kraft_take_piece(struct kraft *k, const struct raft_action *a);
/* Replaces the log by the snapshot that has arrived. id->offset −1: it was damaged. changes: its
 * kraft.version and voters (free() them); n: how many. */
int kraft_install(struct kraft *k, struct raft_end *id, struct raft_change changes[2], int32_t *n);

/* repair.c. At a start: verifies the log from k->end on, and lowers *end to the first damaged offset. */
int kraft_find_damage(struct kraft *k, int64_t *end, char **why);
/* After kraft_keep_doubt: truncates the log to its usable part. */
int kraft_cut_log(struct kraft *k, char **why);
/* When kraft_repair is due, in monotonic ms; INT64_MAX: nothing is damaged. */
int64_t kraft_repair_due_ms(const struct kraft *k);
void kraft_repair(struct kraft *k);

/* retain.c */
char *kraft_snapshot_path(const struct kraft *k, struct snapshot_id id);
/* Call after each append to the log. */
void kraft_count_appended(struct kraft *k, size_t bytes);
/* When the next snapshot is due, in monotonic ms; INT64_MAX: never. */
int64_t kraft_snapshot_due_ms(const struct kraft *k);
/* Writes a snapshot of the image, or has a worker write it. Deletes old snapshots, and the log that they
 * cover, as the retention settings say. */
void kraft_snapshot(struct kraft *k);
/* Writes a snapshot of the image, and deletes all others and the log below it. */
int kraft_replace_snapshots(struct kraft *k);
/* Checks a snapshot before other nodes fetch it. If it is damaged and the newest, it is replaced by a new
 * one. */
bool kraft_check_snapshot(struct kraft *k, struct snapshot_id id);
/* Forgets the first n snapshots and deletes their files. Even one whose file cannot be deleted is
 * forgotten: the log already begins at the next one, and what other nodes learn about epochs depends on
 * that. */
void kraft_drop_snapshots(struct kraft *k, int32_t n);

#endif
