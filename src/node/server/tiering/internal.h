/* Private to tiering/. Each replica of a tiered topic is a *tier*, on which four kinds of job run. A job
 * blocks, so each kind has threads of its own: a store that hangs holds up no retention.
 *
 *   job         file          where    does
 *   expire      expire.c      all      reads the metadata; the leader moves the log start. Then the rest run
 *   copy        copy.c        leader   copies segments
 *   clean       clean.c       all      deletes local segments that are copied; the leader deletes remote ones
 *   reconcile   reconcile.c   all      makes the log and the store agree, if either has gone back
 *
 * A log that has lost its producers' snapshot gets it from the expire job first (snapshot.c).
 * Two more jobs belong to no tier. sweep.c deletes the segments of topics that were deleted or are no longer
 * tiered, and reports those that the metadata has forgotten. heartbeat.c looks out for a clone of the broker.
 *
 * scheduler.c schedules them on the part's loop. metadata.c reads and writes __remote_log_metadata, and
 * calls.c lets a job wait for other threads and nodes. */
#ifndef OTTLA_NODE_SERVER_TIERING_INTERNAL_H
#define OTTLA_NODE_SERVER_TIERING_INTERNAL_H

#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/io/worker.h"
#include "base/random.h"
#include "kafka/config/remote.h"
#include "kafka/link/state.h"
#include "node/cluster/image/remote_decisions.h"
#include "node/quota/pace.h"
#include "node/remote_segments/segments.h"
#include "node/server/tiering/report.h"
#include "node/server/tiering/tiering.h"

struct peer_call;
struct replica;
struct shard;

enum job_kind { JOB_EXPIRE, JOB_COPY, JOB_CLEAN, JOB_RECONCILE, JOB_KINDS };
/* The heartbeat has a queue of its own, so that it is on time. */
enum { HEARTBEAT_QUEUE = JOB_KINDS, JOB_QUEUES };

enum { OWN_NAME_MAX = 768 };   /* bytes, with the NUL */
enum { STORE_WAIT_MS = 5000 }; /* after so long without an answer, the store counts as away */

/* What a job returns. */
enum outcome {
    JOB_DONE,
    JOB_MORE,   /* it runs again after those that wait */
    JOB_FAILED, /* it runs again after a pause */
};

struct tier_job {
    struct job job;
    struct tiering *tiering;
    struct tier *tier; /* NULL: the sweep or the heartbeat */
    enum outcome (*run)(struct tier_job *job);
    int kind; /* enum job_kind, or HEARTBEAT_QUEUE */
    enum outcome outcome;
    int64_t took_ms;
    struct strbuf problem; /* why the run has failed; empty: it only has to wait */

    /* The loop's. */
    struct tier_job *next;
    bool busy, again; /* queued or running; asked for meanwhile */
    int64_t due_ms;   /* monotonic; INT64_MAX: when it is asked for */
    int64_t pause_ms; /* after the last failure; 0: it has succeeded */
};

/* Where a limit of retention is set. */
enum limit_source { SET_IN_FILE, SET_FOR_CLUSTER, SET_FOR_TOPIC };

/* The settings with which a partition's segments are kept (stamp.c). */
struct stamp {
    int64_t number; /* counts the partition's stamps in the store; 0: it has none */
    int32_t partitions;
    struct retention_limit {
        int64_t value; /* -1: there is none */
        enum limit_source source;
    } limits[RETENTION_LIMITS];
    struct remote_decisions decided;
    bool has_start; /* a replica may still start too late, because the topic was not tiered for a while */
    int64_t start;  /* the log's true start then; otherwise 0 */
};

struct tier {
    struct replica *replica;        /* a reference */
    struct remote_partition stored; /* with the topic's name in the store */
    bool is_recovered;              /* its topic was created from the store */
    struct tier_job jobs[JOB_KINDS];
    int32_t leader_epoch; /* the loop's, like the next two */
    bool listed;          /* the last survey of the replicas has found it */
    bool damaged;         /* its log needed a repair at the last tick */
    bool is_restoring;    /* the loop's: a restore fills its topic */
    _Atomic bool dropped; /* the replica is gone, or its topic is not tiered any more */

    /* The leader epoch in which the expire job has last found the metadata whole and up to date; -1: it has
     * not. The other jobs do nothing in any other epoch. */
    _Atomic int32_t sound_in;
    _Atomic int64_t true_start; /* where that job has found the log to start; its own start may be lower */

    int64_t restored_at; /* the clean job's: the last local start whose snapshot it has asked the store for */

    /* For retention while the stamp is not known. */
    int64_t added_ms;                           /* monotonic */
    struct remote_decisions decided_when_added; /* later ones cannot come from a snapshot */
    _Atomic bool retention_waits;               /* expired records stay */

    /* behind.c */
    _Atomic bool needs_store; /* there is a sign that the log lacks records, so it does not lead unchecked */
    _Atomic bool has_remote_part; /* by its own note; not kept up once the store has answered */
    _Atomic bool is_behind;       /* the store has shown that it lacks records */
    _Atomic bool is_unproven;     /* nothing shows whether the store's later records continue the log */
    _Atomic bool check_failed;    /* the last attempt to check it has */
    int64_t waits_since_ms;       /* the expire job's: for that check; monotonic, 0: it does not */
    bool is_noted_empty;          /* the expire job's */

    /* The reconcile job's. */
    int64_t saved_cut;                  /* 1 + the mirror's turn in which rewind.c has put records aside */
    bool is_compared;                   /* with the store, as a leader */
    char other_history[REMOTE_KEY_MAX]; /* the key of a segment there that contradicts the log; or "" */
    _Atomic bool has_other_history;
    struct stamp last_stamp;          /* in the store */
    int32_t stamp_read_in;            /* the leader epoch in which that was read; -1: none */
    _Atomic int32_t reconciled_in;    /* the leader epoch in which it has last run, even in vain; -1: none */
    _Atomic int32_t start_is_sure_in; /* the same for the last time that it has confirmed the log start */
    _Atomic bool keeps_retention;     /* the stamp's, because the metadata has forgotten it */

    /* The copy job's. */
    bool has_failed_copy; /* its remains must go before the next attempt */
    struct remote_found failed_copy;

    struct tier_status status; /* with the part's lock, like the rest */
    bool has_stamp;            /* the store has been asked for it */
    struct stamp stamp;        /* with the changes of the metadata since */
    char problems[JOB_KINDS][TIER_PROBLEM_MAX];
};

struct job_queue {
    struct workers *workers;
    struct tier_job *first, *last;
    int running, most;
};

struct tier_findings {
    VEC_OF(struct tier_finding);
};

/* Is this the only process that uses the store as this broker of this cluster (heartbeat.c)? */
enum standing {
    STANDING_UNKNOWN,
    STANDING_ALONE,
    STANDING_CLONED,      /* another one is alive */
    STANDING_OTHER_OWNER, /* another one is silent, but ran elsewhere */
};

struct heartbeat {
    struct uuid run;               /* identifies this process */
    int64_t count;                 /* in the name of its last object */
    int64_t first_seen, last_seen; /* the counts of another process; 0: there is none */
    int64_t seen_ms;               /* when the last one appeared; monotonic */
    int64_t replaced;              /* the highest count of its predecessors, whose objects a lock may keep */
    bool is_locked;                /* the store keeps old heartbeats */
    int64_t store_check_ms;        /* monotonic: when the settings of the store are checked next */
};

struct tiering {
    struct node *node;
    struct replicas *replicas;
    struct object_store *store;
    struct remote_segments *segments;
    struct pace copy_quota;
    int64_t interval_ms;
    _Atomic bool stopping;
    _Atomic bool store_answered; /* it was the right one, and took this node's keys, once in this run */
    atomic_bool has_warned_of_versions, has_told_of_lock;
    bool is_first_use;          /* the cluster had not used the store when the part started */
    _Atomic int64_t checked_ms; /* when the store has last answered a check (behind.c); monotonic */
    _Atomic enum standing standing;
    struct heartbeat heartbeat; /* its job's */

    /* The loop's. */
    struct loop *loop; /* NULL: it has not started */
    struct thread thread;
    struct peers *peers;
    struct timer tick;
    struct mail stop_mail;
    struct job_queue queues[JOB_QUEUES];
    struct tier_job sweep, beat;
    _Atomic bool rounds_are_due;       /* applies to all tiers, and to the sweep */
    struct remote_partitions suspects; /* the sweep's: stamps in the store whose topics are not tiered */
    _Atomic int64_t scan_at_ms;        /* when it looks for them again; monotonic */
    int64_t tidy_at_ms;                /* the sweep's; monotonic */
    _Atomic bool changed;              /* the metadata */
    _Atomic bool is_publishing;        /* a change of the metadata */
    _Atomic uint64_t changes_published;

    struct mutex lock;
    struct cond wake;         /* a call has its answer, or the part stops */
    struct hashmap tiers;     /* by replica; only the loop changes it */
    VEC(struct tier *) turns; /* the loop's: the same, in an order that does not depend on addresses */
    struct hashmap counters;  /* struct topic_counters, by name */
    int64_t totals[TIER_COUNTERS];
    struct hashmap witnessed;       /* decisions.c */
    struct tier_findings forgotten; /* by the last sweep */
    struct random random;
    bool stopped; /* the loop starts no more jobs */

    /* first_use.c */
    struct mutex first_use_lock; /* held while the notes are written or removed */
    bool first_use_is_noted;

    /* metadata.c */
    struct rwlock topic_lock; /* guards the rest; held for reading while a shard is in use */
    struct uuid topic_id;
    int64_t topic_seen_at; /* the offset of the image that has supplied its id */
    struct shard *shards;
    int32_t shards_n;
    _Atomic int sampling; /* jobs that need all shards to stay in the cache */
};

/* ---- the jobs ---- */

enum outcome tier_expire(struct tier_job *job);
enum outcome tier_copy(struct tier_job *job);
enum outcome tier_clean(struct tier_job *job);
enum outcome tier_reconcile(struct tier_job *job);
enum outcome tiering_sweep(struct tier_job *job);
enum outcome tiering_beat(struct tier_job *job);

/* report.c */
struct tier_finding finding_about(enum tier_finding_kind kind, const char *topic,
                                  const struct remote_partition *p, const struct stamp *stamp);

/* ---- job_steps.c: what the jobs share ---- */

/* A replica at one moment. */
struct tier_view {
    struct lineage log; /* vec_free */
    struct log_config config;
    int32_t leader_epoch;
    enum mirror_state mirror;
    bool leads;
};
/* Is it the mirror of a link? Its source may lose records, and write others at the same offsets and epoch. */
static inline bool tier_has_source(const struct tier_view *view) {
    return mirror_state_is_mirror(view->mirror) && view->mirror != MIRROR_RESTORING;
}
/* false: its log cannot be used now, or is not tiered. */
bool tier_look(struct tier *tier, struct tier_view *view);
/* With the log's lock, and the log is open. */
void tier_fill_view(const struct tier *tier, struct tier_view *view);
/* Is it still as the view says: open, tiered, and in that leader epoch? With the log's lock. */
bool tier_is_as_seen(struct tier *tier, const struct tier_view *view);
/* The same, but it takes the lock. */
bool tier_still_leads(struct tier *tier, const struct tier_view *view);
/* The first offset from the local start on that the store does not have. */
int64_t tier_copied_to(struct tiering *t, const struct lineage *log);
/* The bytes of the local log from the segment with this offset on. With the log's lock. */
int64_t tier_bytes_from(const struct log *log, int64_t offset);
/* Do remote.copy.lag.ms and remote.copy.lag.bytes let this closed segment be copied? bytes_after: those of
 * the segments that follow it. With the log's lock. */
bool tier_copy_is_due(struct log *log, const struct tier_view *view, int64_t base, int64_t bytes_after);
/* Brings tier->status up to date. */
void tier_measure(struct tiering *t, struct tier *tier);

/* Each returns 0, or an error with a line in *problem. */

/* Is it the store that has the cluster's segments? If there are none yet, it makes the store's folder. */
int tiering_check_store(struct tiering *t, struct strbuf *problem);
/* Does the store have all objects of a segment that was found for the log, with the right sizes, and does its
 * manifest agree with the log's tags? */
int tiering_confirm_objects(struct tiering *t, const struct lineage *log, const struct remote_found *segment,
                            struct strbuf *problem);
/* OE_EXISTS, and no problem: the store has locked them for now. */
int tiering_delete_objects(struct tiering *t, const char *key, struct strbuf *problem);
/* Commits that a segment's deletion has started or finished. epoch: see metadata_write_as_leader. */
int tiering_note_deletion(struct tiering *t, const struct remote_partition *of,
                          const struct remote_found *segment, enum remote_state state, int32_t epoch,
                          struct strbuf *problem);
/* Announces the deletion, deletes the objects, and says that they are gone. OE_EXISTS: as above. The
 * deletion has then started, so no reader finds the segment, and a later round finishes it. */
int tiering_delete_segment(struct tiering *t, const struct remote_partition *of,
                           const struct remote_found *segment, struct strbuf *problem);

void tiering_count(struct tiering *t, const char *topic, enum tier_counter counter, int64_t amount);

/* ---- listing.c: what the store has, whatever the metadata says ---- */

/* Where a cluster keeps its heartbeats and stamps: tiering/CLUSTERID/, followed by the rest. */
char *tiering_own_name(const struct tiering *t, char name[OWN_NAME_MAX], const char *rest, ...)
    __attribute__((format(printf, 3, 4)));

struct stored_segment_id {
    int64_t start_offset;
    struct uuid id;
};
struct stored_segment_ids {
    VEC_OF(struct stored_segment_id);
};
/* Appends the partition's segments that have a manifest, and so are complete, in the order of their
 * offsets. */
int tiering_list_segments(struct tiering *t, const struct remote_partition *of,
                          struct stored_segment_ids *segments, struct strbuf *problem);
/* The ids, the topic, the partition and the start offset. It borrows `of`. */
struct remote_segment stored_segment(const struct remote_partition *of, const struct stored_segment_id *id);
/* Fills in the rest from the manifest; the epochs are in the arena. OE_NOTFOUND: it has just been deleted,
 * and there is no line. OE_MALFORMED: the line says that it cannot be read. */
int tiering_read_manifest(struct tiering *t, struct remote_segment *segment, struct arena *arena,
                          struct strbuf *problem);
/* Do the tags in its manifest show that its record at this offset is not the log's? An offset below the
 * segment stands for its first record. */
bool stored_contradicts_log(const struct remote_segment *segment, const struct lineage *log, int64_t offset);
/* Writes the records that the metadata lacks of a whole segment. */
int tiering_list_again(struct tiering *t, struct remote_segment *segment, struct strbuf *problem);

/* ---- decisions.c ---- */

/* Control thread. */
void tiering_witness(struct tiering *t, const struct image_delta *delta);
/* Those of the image, and those that this process has witnessed. */
struct remote_decisions tiering_decisions(struct tiering *t, const struct image *image,
                                          const struct uuid *topic_id);

/* ---- first_use.c; each waits for the disks ---- */

/* Sets t->is_first_use, before any job runs. */
void first_use_detect(struct tiering *t);
/* Before this broker asks for __remote_log_metadata to be created. */
void first_use_begin(struct tiering *t);
/* After the store has answered, and before anything is written to it. */
void first_use_end(struct tiering *t);

/* ---- heartbeat.c ---- */

/* The folder of this broker's heartbeats. Returns its last argument. */
char *tiering_beat_folder(const struct tiering *t, char folder[OWN_NAME_MAX]);
bool tiering_may_be_clone(const struct tiering *t);
int64_t tiering_beat_ms(const struct tiering *t);
/* May this broker add segments and stamps to the store, and delete them? 0, or OE_AGAIN. */
int tiering_check_alone(const struct tiering *t, struct strbuf *problem);

/* ---- stamp.c ---- */

int stamp_read(struct tiering *t, const struct remote_partition *of, struct stamp *stamp,
               struct strbuf *problem);
/* Those with a number below this. OE_EXISTS, and no problem: the store has locked some. */
int stamps_delete(struct tiering *t, const struct remote_partition *of, int64_t below,
                  struct strbuf *problem);
/* Appends the partitions that have one. */
int stamps_list(struct tiering *t, struct remote_partitions *partitions, struct strbuf *problem);

/* The reconcile job: follows the metadata, and on the leader brings the store's stamp up to date. */
int tier_update_stamp(struct tiering *t, struct tier *tier, const struct tier_view *view,
                      struct strbuf *problem);
/* Lengthens the retention where the metadata has forgotten that it was raised. false: the stamp is not
 * known, so it has lifted each limit that may be such a one. */
bool tier_limit_retention(struct tiering *t, struct tier *tier, struct tier_view *view);
/* Has retention or a client moved the log start to where it is? Otherwise nothing below it is deleted. */
bool tier_start_is_sure(struct tiering *t, struct tier *tier, const struct tier_view *view);

/* ---- behind.c ---- */

/* The expire job's first step. true: the replica leads, and still waits for the check. */
bool tier_awaits_check(struct tiering *t, struct tier *tier);
/* The reconcile job's: checks such a leader. */
int tier_check_leader(struct tiering *t, struct tier *tier, struct strbuf *problem);
/* The same for a leader that already serves; it also looks for other histories. */
int tier_compare_with_store(struct tiering *t, struct tier *tier, const struct tier_view *view,
                            struct strbuf *problem);

/* ---- gaps.c ---- */

/* Looks for records below the local start that no known segment has. *start: where the log really starts. A
 * gap that stays is reported in *problem, but is no error, unless the store may be the wrong one. OE_AGAIN:
 * lost metadata was restored, or has to be by another replica, because this one has no `may_list`. */
int tier_check_gaps(struct tiering *t, struct tier *tier, const struct lineage *log, bool may_list,
                    int64_t *start, struct strbuf *problem);

/* ---- download.c ---- */

/* Gets whole, verified batches, which are valid during the call. A result other than 0 ends the download. */
typedef int batches_visitor(void *arg, const uint8_t *batches, size_t len);
/* Visits the batches of a segment from the one that has `from` to the last that ends below `to`. OE_CORRUPT:
 * some of them are damaged. */
int tiering_download(struct tiering *t, struct remote_found *segment, int64_t from, int64_t to,
                     batches_visitor *visit, void *arg, struct strbuf *problem);

/* ---- rewind.c ---- */

/* Takes the next step for the leader of a mirror that rewinds. *more: there is another. */
int tier_rewind(struct tiering *t, struct tier *tier, const struct tier_view *view, bool *more,
                struct strbuf *problem);

/* ---- snapshot.c ---- */

/* If the log waits for the producers' snapshot at its local start, makes that from the store. */
int tier_rebuild_snapshot(struct tiering *t, struct tier *tier, struct strbuf *problem);

/* ---- metadata.c; on a job's thread. Errors as above; the line is empty if a short wait will do. ---- */

/* Any thread: does the topic exist? It comes with the first tiered topic. */
bool tiering_is_in_use(struct tiering *t);
/* Reads the shard of a partition to its end, unless a read that began at or after `since_ns` (monotonic) has.
 * It has the topic created if there is none. */
int metadata_read(struct tiering *t, const struct uuid *topic_id, int32_t partition, int64_t since_ns,
                  struct strbuf *problem);
/* Commits a record, and reads it back. After an error it may be committed or not. */
int metadata_write(struct tiering *t, const struct remote_segment *record, struct strbuf *problem);
/* The same, but only while this node leads the shard in that epoch: so the record cannot arrive after one of
 * a later leader. Epoch -1: whoever leads it. */
int metadata_write_as_leader(struct tiering *t, const struct remote_segment *record, int32_t epoch,
                             struct strbuf *problem);
/* Reads all shards to their ends, and then calls remote_segments_sample. */
int metadata_sample_all(struct tiering *t, int most, struct remote_list *copied, struct strbuf *problem);
/* Reads the shards that this node leads, and forgets those that it does not need. */
void metadata_read_led(struct tiering *t);
/* The leader epoch of the partition's shard; -1: this node does not lead it. */
int32_t metadata_led_epoch(struct tiering *t, const struct uuid *topic_id, int32_t partition);
void metadata_free(struct tiering *t);

/* ---- calls.c; on a job's thread. They end soon after the part begins to stop. ---- */

/* false: the part stops. */
bool tiering_pause(struct tiering *t, int64_t ms);
/* Has the controller raise the partition's leader epoch to at least this one, and waits for the metadata.
 * OE_UNSUPPORTED: it is Apache Kafka or an older ottla. */
int tiering_raise_epoch(struct tiering *t, const struct replica *replica, int32_t epoch,
                        struct strbuf *problem);
/* Sends the call, and waits. `take` runs on the loop if there is a response. 0, or an error of peers.h. */
int tiering_ask_peer(struct tiering *t, const struct peer_call *call,
                     void (*take)(void *arg, const void *response), void *arg);
/* Appends a batch to a replica that this node leads, and waits for the commit. Epoch -1: any. 0 or a
 * Kafka error code. */
int16_t tiering_append_here(struct tiering *t, struct replica *replica, int32_t epoch, uint8_t *batch,
                            size_t len);

#endif
