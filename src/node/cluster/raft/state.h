/* Private to raft/: the core's state, and the functions that its files share.
 *
 *   raft.c         events, the life of the core, its readers, raft_check
 *   transition.c from state to state; what each transition persists and answers
 *   poll.c         what happens with time: elections, fetches, resignation; when the next tick is due
 *   election.c     Vote, BeginQuorumEpoch, EndQuorumEpoch: requests and responses
 *   doubt.c        a node that cannot vouch for its log or its vote
 *   leader.c       replicas, high watermark, check-quorum
 *   observers.c    the replicas that do not vote, and when their fetches are answered
 *   fetch.c        the leader's side of Fetch and FetchSnapshot
 *   follower.c     the follower's side of both
 *   reconfigure.c  AddVoter, RemoveVoter, UpdateVoter, kraft.version
 *   connection.c   whether a request may be sent to a node
 *   action.c       the list of actions */
#ifndef OTTLA_NODE_CLUSTER_RAFT_STATE_H
#define OTTLA_NODE_CLUSTER_RAFT_STATE_H

#include "base/arena.h"
#include "base/random.h"
#include "base/vec.h"
#include "node/cluster/raft/raft.h"

enum { RAFT_OBSERVERS_MAX = 16384, RAFT_WAITERS_MAX = 1024, RAFT_BOOTSTRAP_MAX = 64 };

static const int64_t RAFT_NEVER = INT64_MAX;

enum ballot_state { BALLOT_OPEN, BALLOT_GRANTED, BALLOT_REJECTED };

struct ballot {
    struct raft_key voter;
    enum ballot_state state;
};

/* What the leader knows of a replica. Times are those of now_ms, −1: never. */
struct replica {
    struct raft_key key;
    bool voter;
    bool fetched;                    /* since check-quorum last started */
    int64_t end;                     /* everything below is durable there; −1: unknown */
    int64_t fetched_ms, fetched_end; /* its last fetch, and where the log ended then */
    int64_t caught_up_ms;
};

/* A fetch that waits for news. */
struct waiter {
    uint64_t ticket;
    struct raft_key from;
    int64_t offset, due_ms, high_watermark;
    int32_t max_bytes;
};

struct observers {
    VEC(struct replica) known; /* in order of keys */
    int64_t forget_ms;         /* none is forgotten before then */
    VEC(struct waiter) parked, ready;
    int answered;          /* the first so many of `ready` */
    int64_t parked_due_ms; /* the earliest due_ms in `parked`, or before it */
    int64_t announced;     /* the high watermark at which fetches were last made ready; −1: none */
    int64_t paced_ms;      /* when the next announcement would be due if all had kept their gaps */
};

enum connection_state { CONNECTION_WAITING, CONNECTION_BACKING_OFF };

struct connection {
    int32_t id;
    enum connection_state state;
    uint64_t ticket;
    enum raft_api api;
    int64_t over_ms; /* when the request counts as lost, or the pause is over */
    bool is_aside;   /* fetches do not wait for this request */
};

/* What a node with a doubt has heard from another voter since its start. */
struct witness {
    int32_t id;
    bool has_answered;   /* and so has reported its epoch */
    int32_t asked_in;    /* the epoch of its last Vote or Fetch request; −1: none */
    struct raft_end end; /* the end of its log, according to that request */
};

enum pending_kind { PENDING_NONE, PENDING_ADD, PENDING_REMOVE };

/* The one change of voters that is under way. */
struct pending {
    enum pending_kind kind;
    uint64_t ticket;
    bool answered;
    bool ack_when_committed;
    struct voter voter; /* to be added */
    int64_t offset;     /* the offset of its record; −1: not written */
    int64_t due_ms;
};

struct raft {
    struct raft_config o; /* strings and arrays are the core's own */
    enum raft_state state;
    struct raft_election election;
    struct voter_endpoints leader_at;
    int64_t high_watermark; /* as reported to other nodes; a new leader has none for a while */
    int64_t committed;      /* the highest known since the start; −1: none */
    int64_t end, flushed;   /* the log's end offset, and the offset up to which it is flushed */
    struct voter_history history;
    struct random random;
    int64_t now_ms, due_ms;
    const struct raft_log *log; /* only during a step */
    struct raft_actions actions;
    struct arena arena; /* memory for the actions */
    bool started, stopping;
    bool fresh;                /* still in the state in which it started */
    bool current;              /* see raft_is_current */
    int64_t stop_ms, leave_ms; /* when it stops, and stops leading, at the latest */
    bool hands_over;           /* it led when it was told to stop */
    int32_t gone_n;            /* voters that EndQuorumEpoch did not reach */
    bool busy;                 /* an APPEND or INSTALL has not been reported yet */
    bool cut;                  /* a TRUNCATE is not carried out yet, so the view still shows the old end */

    int64_t election_ms; /* end of the election timeout: Unattached, Prospective, Candidate, Resigned */

    /* With a doubt */
    VEC(struct witness) witnesses;
    int32_t roll_call_epoch; /* in which it has heard from all other voters; −1: it has not */
    int64_t roll_call_ms;    /* if the loss is accepted: it waits for them only until then */

    /* Prospective, Candidate */
    struct ballot ballots[VOTERS_MAX];
    int32_t ballots_n;

    /* Follower */
    int64_t fetch_ms;  /* end of the fetch timeout */
    int64_t update_ms; /* when it may check its voter record again */
    bool has_fetched, has_updated;
    bool in_snapshot; /* the snapshot that is being fetched, and how much has arrived */
    struct raft_end snapshot;
    int64_t snapshot_bytes;
    int64_t leader_high_watermark; /* to be adopted once the records that came with it are appended */
    int64_t fetch_offset;          /* the offset that the fetch in flight asks for */
    bool fetch_is_named;           /* likewise: the leader knows who has sent it */
    bool has_caught_up;            /* with the high watermark in the answer to such a request */

    /* Leader */
    int64_t epoch_start;
    VEC(struct replica) replicas; /* the voters, and this node even if it is none */
    struct observers observers;
    int64_t check_ms; /* when check-quorum ends */
    int64_t begin_ms; /* when to send the next BeginQuorumEpoch */
    bool resign;
    struct pending pending;
    struct voters *volatile_voters; /* kraft.version 0: as UpdateVoter reported them; NULL: none */
    /* The kraft.version of an upgrade whose record is already in the log; −1: none. */
    int16_t requested_version;
    VEC(struct waiter) waiters; /* the voters' requests that wait for an answer */

    /* Resigned */
    struct raft_key unacked[VOTERS_MAX], ranks[VOTERS_MAX];
    int32_t unacked_n, ranks_n;

    VEC(struct connection) connections;
    uint64_t last_ticket;
    struct raft_peer *bootstrap;
};

/* action.c */
struct raft_action *raft_do(struct raft *r, enum raft_action_kind kind);
void raft_answer(struct raft *r, uint64_t ticket, const struct raft_response *p);
/* A response with this error, and with the epoch, the leader and its endpoints as this node knows them. */
struct raft_response raft_response_of(const struct raft *r, enum raft_api api, int16_t error);
/* Writes a control batch with n values, and counts them as appended. Their voters and versions are in force
 * from now on. */
struct raft_control_value {
    int16_t type;
    const struct voters *voters; /* CONTROL_KRAFT_VOTERS */
    int16_t version;             /* CONTROL_KRAFT_VERSION */
};
void raft_write_control(struct raft *r, const struct raft_control_value *v, int32_t n);

/* raft.c */
struct raft_key raft_self(const struct raft *r);
bool raft_is_only_voter(const struct raft *r);
/* Is this node a voter? Also true while the VotersRecord that removes it may not be committed. */
bool raft_may_stand(const struct raft *r);
/* May other nodes count this node's fetches as acknowledgements? */
bool raft_is_counted(const struct raft *r);
int32_t raft_majority(int32_t n);
int64_t raft_random_election_ms(struct raft *r);
struct raft_end raft_log_end(const struct raft *r);
/* The end of the highest epoch ≤ this one, as KafkaRaftLog.endOffsetForEpoch has it. */
struct raft_end raft_end_of_epoch(const struct raft *r, int32_t epoch);

/* transition.c */
void raft_persist(struct raft *r);
void raft_become_unattached(struct raft *r, int32_t epoch, int32_t leader);
void raft_become_prospective(struct raft *r);
void raft_become_candidate(struct raft *r);
void raft_become_leader(struct raft *r);
void raft_become_resigned(struct raft *r);
void raft_add_vote(struct raft *r, struct raft_key candidate);
/* Call this after the ballots have changed: moves to the next state if a majority has voted for this node. */
void raft_count_votes(struct raft *r);
void raft_lose_pre_vote(struct raft *r);
bool raft_election_is_lost(const struct raft *r);
/* Learns the epoch and leader that a message names. False: they contradict what is known, and the
 * message must be dropped. */
bool raft_learn(struct raft *r, int32_t epoch, int32_t leader, const struct voter_endpoints *at);

/* poll.c */
void raft_poll(struct raft *r);
void raft_wake_at(struct raft *r, int64_t ms);

/* election.c */
void raft_on_vote(struct raft *r, uint64_t ticket, const struct raft_request *q);
void raft_on_begin_epoch(struct raft *r, uint64_t ticket, const struct raft_request *q);
void raft_on_end_epoch(struct raft *r, uint64_t ticket, const struct raft_request *q);
/* A request to this node could not be answered: there was no connection, or it has ended. */
void raft_is_gone(struct raft *r, int32_t peer);
/* Another node does not know a leader of the current epoch either. */
void raft_hears_of_no_leader(struct raft *r);
/* Responses. False: the connection must back off. */
bool raft_on_vote_response(struct raft *r, int32_t from, const struct raft_response *p);
bool raft_on_begin_epoch_response(struct raft *r, int32_t from, const struct raft_response *p);
bool raft_on_end_epoch_response(struct raft *r, int32_t from, const struct raft_response *p);
/* Handles the errors and epochs that all responses share. 1: all is well; 0: the connection must back off;
 * −1: the caller must handle the response itself. */
int raft_on_common_response(struct raft *r, const struct raft_response *p);
/* 0, or the error for a request to the leader that names this epoch. */
int16_t raft_refuse_leader_request(const struct raft *r, int32_t epoch);

/* doubt.c. Without a doubt, the first three are true and the others do nothing. */
bool raft_doubt_allows_vote(const struct raft *r, const struct raft_request *q);
bool raft_doubt_allows_standing(const struct raft *r);
/* Is its epoch at least the one that it had before any damage? */
bool raft_knows_epoch(const struct raft *r);
/* Notes a Vote or Fetch request, or the response to a Fetch that has been handled. */
void raft_doubt_hear_request(struct raft *r, const struct raft_request *q);
void raft_doubt_hear_response(struct raft *r, int32_t from, const struct raft_response *p);
void raft_poll_doubt(struct raft *r);
/* The caller must persist afterwards. */
void raft_end_doubt(struct raft *r);

/* leader.c */
void raft_lead(struct raft *r);
void raft_end_leading(struct raft *r);
struct replica raft_new_replica(struct raft_key key);
/* NULL: it is no voter. */
struct replica *raft_voter(struct raft *r, struct raft_key key);
void raft_fetched(struct raft *r, struct raft_key key, int64_t offset);
void raft_count_for_quorum(struct raft *r, struct raft_key key);
void raft_leader_appended(struct raft *r);
void raft_leader_flushed(struct raft *r);
/* The other voters, those with the longest logs first, for EndQuorumEpoch. */
int32_t raft_successors(const struct raft *r, struct raft_key to[VOTERS_MAX]);

/* observers.c. NULL: it is not known, or there is no room for it. */
struct replica *raft_observer(struct raft *r, struct raft_key key, bool make);
/* Has it been silent for so long that it is to be forgotten? */
bool raft_observer_is_gone(const struct replica *p, int64_t now_ms);
/* It has become a voter: takes it out, and returns what is known of it. */
struct replica raft_promote_observer(struct raft *r, struct raft_key key);
/* False: the fetch must be answered now. */
bool raft_park_observer(struct raft *r, const struct waiter *w);
void raft_poll_observers(struct raft *r);
void raft_refuse_observers(struct raft *r, int16_t error);
void raft_forget_observers(struct raft *r);

/* fetch.c */
void raft_on_fetch(struct raft *r, uint64_t ticket, const struct raft_request *q);
void raft_on_fetch_snapshot(struct raft *r, uint64_t ticket, const struct raft_request *q);
/* With the records and the high watermark as they are now, or with an error. */
void raft_answer_waiter(struct raft *r, const struct waiter *w, int16_t error);
void raft_answer_waiters(struct raft *r, bool all);
void raft_expire_waiters(struct raft *r);
void raft_refuse_waiters(struct raft *r, int16_t error);

/* follower.c */
bool raft_on_fetch_response(struct raft *r, int32_t from, const struct raft_response *p);
bool raft_on_fetch_snapshot_response(struct raft *r, int32_t from, const struct raft_response *p);
void raft_follower_appended(struct raft *r, const struct raft_event *e);
void raft_installed(struct raft *r, const struct raft_event *e);
void raft_reset_fetch_time(struct raft *r);

/* reconfigure.c */
void raft_on_add_voter(struct raft *r, uint64_t ticket, const struct raft_request *q);
void raft_on_remove_voter(struct raft *r, uint64_t ticket, const struct raft_request *q);
void raft_on_update_voter(struct raft *r, uint64_t ticket, const struct raft_request *q);
bool raft_on_api_versions_response(struct raft *r, int32_t from, const struct raft_response *p);
bool raft_on_update_voter_response(struct raft *r, const struct raft_response *p);
bool raft_on_change_voter_response(struct raft *r, const struct raft_response *p);
void raft_pending_committed(struct raft *r);
void raft_end_pending(struct raft *r, int16_t error, const char *why);
void raft_upgrade(struct raft *r, int16_t version);

/* connection.c */
void raft_forget_connections(struct raft *r);
bool raft_any_in_flight(struct raft *r);
/* Sends the request, unless another one is in flight or the connection backs off; then sets a wake-up. */
bool raft_send(struct raft *r, const struct raft_peer *to, const struct raft_request *q);
bool raft_send_to_voter(struct raft *r, int32_t id, const struct raft_request *q);
bool raft_connection_is_lost(const struct raft *r, int32_t id);
bool raft_connection_backs_off(const struct raft *r, int32_t id);
void raft_forget_connection(struct raft *r, int32_t id);
/* The connection that waits for this response; NULL: none. */
struct connection *raft_expected(struct raft *r, uint64_t ticket);
/* The next bootstrap server to ask; NULL: none is ready, and a wake-up is set. */
const struct raft_peer *raft_ready_bootstrap(struct raft *r);
/* pause_ms 0: all is well, and the next request may follow at once. */
void raft_responded(struct raft *r, uint64_t ticket, int32_t pause_ms);

#endif
