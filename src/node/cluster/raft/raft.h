/* The pure core of KRaft (KIP-595, 630, 853, 996): elections, replication, voters. It does no I/O, reads no
 * clock, and owns no log. An event goes in; a list of actions comes out, which the driver (cluster/log/, or a
 * simulator) carries out. The numbers R-n are those of src/node/replication.md.
 *
 * The rules for a driver:
 *
 *   1. Carry out the actions in order, one after the other. Whatever follows PERSIST, APPEND, TRUNCATE or
 *      INSTALL happens after that is done (PERSIST: durable). If one of them fails, the node must end.
 *   2. APPEND, INSTALL and TRUNCATE are always last in their list. The next event reports the outcome of the
 *      first two: APPENDED, INSTALLED. After TRUNCATE a TICK is due at once.
 *   3. FLUSH is a request: everything below its offset should become durable. FLUSHED reports that, at any
 *      time; one report may answer several requests. A flush that began before a TRUNCATE or INSTALL must not
 *      be reported.
 *   4. The log changes only by actions and by the records that the leader's owner appends (when
 *      raft_can_append allows it). An APPENDED event reports those before any other event. The view shows the
 *      log as it is.
 *   5. Each SEND is answered by at most one RESPONSE with its number; if there is none, the message counts as
 *      lost. Each REQUEST is answered by one ANSWER, at once or later, even if the asking node has gone.
 *   6. A TICK comes at raft_due_ms at the latest. Time must not go back.
 *
 * After a crash the driver may have forgotten all unfinished work: the only state is the log, its snapshots,
 * quorum-state and the doubt. One owner, one thread. Source of behaviour: KafkaRaftClient, QuorumState,
 * LeaderState, FollowerState of the reference. */
#ifndef OTTLA_NODE_CLUSTER_RAFT_RAFT_H
#define OTTLA_NODE_CLUSTER_RAFT_RAFT_H

#include "base/vec.h"
#include "node/cluster/raft/voter_history.h"
#include "node/cluster/raft/message.h"

enum raft_state {
    RAFT_UNATTACHED,
    RAFT_PROSPECTIVE,
    RAFT_CANDIDATE,
    RAFT_LEADER,
    RAFT_FOLLOWER,
    RAFT_RESIGNED,
};

/* The state that must survive every crash: quorum-state. */
struct raft_election {
    int32_t epoch;
    int32_t leader; /* or RAFT_NO_NODE */
    int32_t voted;  /* the candidate that got this node's vote in the epoch, or RAFT_NO_NODE */
    struct uuid voted_directory;
};

/* What a node cannot vouch for. While it has a doubt, it abstains; doubt.c has the rules. */
enum raft_doubt_kind {
    RAFT_DOUBT_NONE,
    RAFT_DOUBT_NEW, /* it began on an empty disk, which may have replaced a lost one */
    RAFT_DOUBT_LOG, /* its log may lack records that it has acknowledged */
    RAFT_DOUBT_ALL, /* the same, and it has forgotten its epoch and its vote */
};

/* The last voters record that a log has had. */
struct raft_voter_ids {
    int64_t end; /* the offset after it; 0: there was none */
    int32_t n;   /* 0: its voters are not known */
    int32_t ids[VOTERS_MAX];
};
struct raft_voter_ids raft_voter_ids_of(const struct voter_history *h);

struct raft_doubt {
    enum raft_doubt_kind kind;
    struct raft_end reached; /* the log had come at least this far */
    struct raft_voter_ids voters;
    bool is_accepted; /* an operator has decided to continue with what is left */
};

struct raft_config {
    struct voter self;    /* id −1: an observer without one; directory, endpoints, kraft.version range */
    const char *listener; /* the listener of controllers, for endpoints */
    const struct voters *voters;       /* controller.quorum.voters, or NULL */
    const struct raft_peer *bootstrap; /* controller.quorum.bootstrap.servers, ids −2, −3…; n 0: the voters */
    int32_t bootstrap_n;
    bool may_vote;  /* process.roles has controller: is or may become a voter, and lead */
    bool auto_join; /* controller.quorum.auto.join.enable */
    int32_t election_timeout_ms, fetch_timeout_ms, backoff_max_ms, request_timeout_ms, retry_backoff_ms;
    int32_t fetch_max_bytes, snapshot_max_bytes;
    struct raft_doubt doubt;
    uint64_t seed;
};
/* The reference's defaults (QuorumConfig). The caller must still set the node's own identity. */
void raft_config_init(struct raft_config *c);

/* The log as it is now. Snapshot ids: of whole snapshots. */
struct raft_log {
    void *ctx;
    int64_t (*start)(void *ctx);
    int64_t (*end)(void *ctx);
    /* The epoch of the last record; if the log is empty and begins at a snapshot, the snapshot's; otherwise
     * 0. */
    int32_t (*last_epoch)(void *ctx);
    /* Where the highest known epoch ≤ this one ends. If there is none: this epoch, with the start of the
     * first known one (LeaderEpochFileCache.endOffsetFor). Called only for epochs below last_epoch. */
    struct raft_end (*epoch_end)(void *ctx, int32_t epoch);
    bool (*oldest_snapshot)(void *ctx, struct raft_end *id); /* false: none */
    bool (*newest_snapshot)(void *ctx, struct raft_end *id);
    int64_t (*snapshot_size)(void *ctx, struct raft_end id); /* bytes; −1: there is none */
};

/* ---- events ---- */

enum raft_event_kind {
    RAFT_ON_TICK,     /* time has passed */
    RAFT_ON_REQUEST,  /* a request came: ticket, request */
    RAFT_ON_RESPONSE, /* a response came, or sending failed (response.top_error): ticket as in SEND */
    RAFT_ON_APPENDED, /* records were appended up to `end`; a follower also reports the changes among them */
    RAFT_ON_FLUSHED,  /* everything below `end` is durable */
    /* the snapshot has replaced the log: its id, and its voters and kraft.version as changes */
    RAFT_ON_INSTALLED,
    RAFT_ON_TRIMMED, /* a snapshot was taken up to `end`: older voters are not needed */
    RAFT_ON_RESIGN,  /* the owner does not want to lead in `epoch` */
    RAFT_ON_UPGRADE, /* raise kraft.version to `version`; raft_can_upgrade has returned 0 */
    RAFT_ON_STOP,    /* a clean stop, at the time `end` at the latest; raft_stopped reports when it is done */
    /* the last event: requests that wait for this leader are told that it no longer leads */
    RAFT_ON_QUIT,
};

/* A VotersRecord or KRaftVersionRecord. */
struct raft_change {
    int64_t offset;
    const struct voters *voters; /* NULL: a version */
    int16_t version;
};

struct raft_event {
    enum raft_event_kind kind;
    uint64_t ticket;
    const struct raft_request *request;
    const struct raft_response *response;
    int64_t end;
    struct raft_end id;
    const struct raft_change *changes; /* in order */
    int32_t changes_n;
    int32_t epoch;
    int16_t version;
    /* Any event: for so long since the last step this node could not listen to its peers, because it was busy
     * or not scheduled. That time does not count against them. */
    int64_t stalled_ms;
};

/* ---- actions ---- */

enum raft_action_kind {
    RAFT_DO_PERSIST,       /* make durable: election, kraft.version, voters, raft_doubt */
    RAFT_DO_WRITE_CONTROL, /* append one control batch at offset `end` of this epoch */
    RAFT_DO_APPEND,        /* a follower: append these batches at offset `end` */
    RAFT_DO_TRUNCATE,      /* truncate the log to `end` */
    RAFT_DO_FLUSH,         /* make the log durable up to `end` */
    RAFT_DO_SEND,          /* ticket, peer, request */
    RAFT_DO_ANSWER,        /* ticket, response */
    RAFT_DO_COMMITTED,     /* the high watermark is `end` */
    /* election: epoch or leader have changed. If this node leads, the records of the epoch begin at `end` */
    RAFT_DO_LEADER,
    RAFT_DO_PIECE, /* write these bytes of snapshot id at `position`; position 0 starts it again */
    /* Snapshot id is complete: make it durable, empty the log to begin at its end, load it. */
    RAFT_DO_INSTALL,
};

struct raft_control {
    int16_t type; /* enum control_type of kafka/record/control.h */
    const uint8_t *value;
    size_t len;
};

enum { RAFT_CONTROL_MAX = 3 };

struct raft_action {
    enum raft_action_kind kind;
    uint64_t ticket;
    int64_t end;
    int32_t epoch;
    struct raft_election election;
    struct raft_control controls[RAFT_CONTROL_MAX];
    int32_t controls_n;
    const uint8_t *bytes;
    size_t len;
    struct raft_end id;
    int64_t position;
    struct raft_peer peer;
    struct raft_request request;
    struct raft_response response;
};

struct raft_actions {
    VEC_OF(struct raft_action);
};

/* ---- the core ---- */

struct raft; /* one owner */

/* saved: quorum-state, or epoch 0 without nodes if there is none. history: that of snapshot and log; taken
 * over and emptied. committed: a high watermark of an earlier run, at most the log end; -1: not known.
 * Everything in the log is durable. The first step returns the first list of actions. */
struct raft *raft_new(const struct raft_config *c, const struct raft_election *saved,
                      struct voter_history *history, int64_t committed, const struct raft_log *log,
                      int64_t now_ms);
void raft_free(struct raft *r);
/* The actions are borrowed until the next step. */
const struct raft_actions *raft_step(struct raft *r, const struct raft_event *e, const struct raft_log *log,
                                     int64_t now_ms);
int64_t raft_due_ms(const struct raft *r);
/* Asserts every invariant. log: the log with all actions carried out, or NULL. Called at both ends of each
 * step. */
void raft_check(const struct raft *r, const struct raft_log *log);

/* ---- what is known ---- */

enum raft_state raft_state(const struct raft *r);
const struct raft_election *raft_election(const struct raft *r);
int64_t raft_high_watermark(
    /* as reported to other nodes; -1: none, also at a new leader */
    const struct raft *r);
/* Has this node, at some time since its start, known all that was committed? */
bool raft_is_current(const struct raft *r);
/* The leader's owner may append records in raft_election()->epoch. */
bool raft_can_append(const struct raft *r);
bool raft_is_voter(const struct raft *r);
/* Borrowed. A doubt only ever ends, and a PERSIST follows that. */
const struct raft_doubt *raft_doubt(const struct raft *r);
/* Has it a doubt that keeps it out of elections? That of a new node does so only in an existing cluster. */
bool raft_abstains(const struct raft *r);
bool raft_stopped(const struct raft *r);
/* The newest voters and kraft.version, committed or not. */
const struct voter_history *voter_history(const struct raft *r);
/* Endpoints of the leader, n 0: not known. */
const struct voter_endpoints *raft_leader_at(const struct raft *r);
/* May kraft.version be raised to this? 0, or a Kafka error code with *why. If it has that version
 * already: 0, and RAFT_ON_UPGRADE does nothing. */
int16_t raft_can_upgrade(const struct raft *r, int16_t version, const char **why);

/* How many observers a leader knows of. */
int32_t raft_observers_n(const struct raft *r);
/* DescribeQuorum, of a leader: its voters by id, then its observers by id. Ages in ms, −1: never. */
struct raft_replica {
    struct raft_key key;
    bool voter;
    int64_t end; /* −1: not known */
    int64_t fetched_ms_ago, caught_up_ms_ago;
};
/* Writes at most `room` entries and returns how many there are. 0: this node does not lead. */
int32_t raft_describe(const struct raft *r, int64_t now_ms, struct raft_replica *to, int32_t room);

#endif
