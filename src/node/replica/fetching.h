/* Shared by the files of the fetchers: a thread (fetcher.c), its connection to a leader
 * (leader_connection.c), and a partition that is followed over the connection (follow.c). Everything belongs
 * to the fetcher's thread. */
#ifndef OTTLA_NODE_REPLICA_FETCHING_H
#define OTTLA_NODE_REPLICA_FETCHING_H

#include "api/fetch.h"
#include "api/list_offsets.h"
#include "api/offset_for_leader_epoch.h"
#include "api/wake_fetch.h"
#include "base/arena.h"
#include "base/hashmap.h"
#include "base/io/loop.h"
#include "base/io/thread.h"
#include "base/vec.h"
#include "client/channel.h"
#include "node/replica/compare.h"
#include "node/replica/fetcher.h"
#include "node/replica/replica.h"
#include "node/replica/routes.h"

struct leader_connection;

struct follow_key {
    struct uuid topic;
    int32_t partition;
};

enum follow_state {
    FOLLOW_OPENS,      /* its log must be recovered first */
    FOLLOW_FETCHES,    /* only partitions in this state are in requests */
    FOLLOW_WAITS,      /* after an error, until its timer is due */
    FOLLOW_RESETS,     /* ask for the leader's log start and end: it lacks the offset, or checks_start */
    FOLLOW_ASKS_EPOCH, /* start_over.c */
    FOLLOW_LOADS,      /* likewise */
    FOLLOW_FLUSHES,    /* the log must be flushed before the leader may know how far it is (flush.messages) */
    FOLLOW_FAILED,     /* until there is another order */
};

struct follow {
    struct follow_key key;
    struct replica *replica; /* a reference */
    struct fetcher *fetcher;
    struct leader_connection *connection;
    uint64_t order;                             /* its number; later orders have higher ones */
    struct follow *next, *prev;                 /* links the partitions of the connection */
    struct follow *next_changed, *prev_changed; /* links those with news for the leader */
    enum follow_state state;
    bool changed;
    uint32_t session;             /* the connection's session that has it; 0: none */
    int32_t epoch;                /* the leader's */
    int64_t offset, log_start;    /* where the next fetch begins */
    int32_t last_epoch;           /* epoch of the record before offset; -1: there is none */
    uint64_t last_tag;            /* that epoch's tag */
    struct comparison comparison; /* while it runs, the fetches are for that */
    struct purge_evidence evidence;
    bool knows_rebuild_end; /* this leader has reported its end to a log that lacks files */
    int32_t backoff_ms;
    struct timer timer;
    int64_t leader_start, leader_end; /* FOLLOW_RESETS; -1: not known */
    bool is_new;                      /* STANDING_NEW, and its leader has not answered yet */
    bool out_of_sync;  /* it is neither in sync nor eligible, and no fetch has counted in this epoch */
    bool checks_start; /* it is out of sync, and has yet to compare its log start with the leader's */
    /* The leader has the offset only in remote storage. Then leader_end is from where on to copy. */
    bool moved;
    int32_t leader_start_epoch, leader_end_epoch; /* -1: the leader does not know it */
    struct uuid loads, started_after; /* remote segments: of FOLLOW_LOADS, and of the last that succeeded */
    bool start_over_failed;           /* it comes with the mail */
    struct commit_waiter flushed;
    struct mail mail;
    bool failed;  /* it is counted in followers_failed */
    bool dropped; /* freed when its mail has arrived */
};

/* One broker. At most one request is in flight: a fetch, the two questions of a reset, or one about epochs.
 * A WakeFetch does not count. */
struct leader_connection {
    struct leader_connection *next;
    struct fetcher *fetcher;
    int32_t leader;
    struct channel *channel;
    struct follow *first, *last;
    struct follow *first_changed, *last_changed;
    int32_t n, changed_n, fetching_n, resetting_n, asking_n, flushing_n;
    /* follow_key: the leader's session has these partitions and must forget them */
    struct hashmap gone;
    int32_t session_id, session_epoch; /* for the next request; epoch 0: it names all partitions */
    uint32_t session;                  /* counts them */
    uint32_t losses;                   /* how often it has ended */
    int in_flight;
    bool waits;         /* after an error, until its timer is due */
    bool proves_epochs; /* as in its address */
    /* */
    bool announced;     /* a WakeFetch has been sent over the present connection */
    bool can_wake;      /* the leader has accepted the last one */
    bool waking;        /* one is in flight */
    bool fetch_waits;   /* a fetch is in flight, with no WakeFetch behind it */
    bool urgent_change; /* a changed partition cannot wait for the end of that fetch */
    struct channel_call wake_call;
    struct wake_fetch_request wake;
    struct timer timer;
    struct arena arena; /* holds the request */
    struct channel_call call, ask_end, ask_start;
    struct fetch_request fetch;
    struct list_offsets_request end, start;
    struct offset_for_leader_epoch_request epochs;
};

struct address {
    int32_t id;
    struct client_address at;
    bool proves_epochs; /* the broker has checksums of its logs' epochs */
};

struct fetcher {
    struct fetchers *all;
    struct loop *loop;
    struct thread thread;
    struct hashmap follows; /* follow_key */
    struct leader_connection *connections;
    struct hashmap connections_by_leader;
    struct address *addresses; /* where its leaders listen, in order of ids */
    int32_t addresses_n;
    struct orders *gathered; /* control thread: not sent yet; NULL: none */
};

struct fetchers {
    struct replicas *all;
    struct fetcher_settings settings;
    /* The rest belongs to the control thread. */
    struct routes routes;
    VEC(struct fetcher *) fetchers; /* by route.thread */
    struct address *addresses;      /* where the other brokers listen, in order of ids */
    int32_t addresses_n;
    int64_t unfenced_epoch; /* this broker's epoch in the metadata; -1: it is fenced */
    uint64_t last_order;
    bool stopped;
};

/* ---- leader_connection.c ---- */
/* all: in order of ids. NULL: the broker is not among them. */
const struct address *address_find(const struct address *all, int32_t n, int32_t id);
struct leader_connection *leader_connection_of(struct fetcher *f, int32_t leader);
void leader_connection_add(struct leader_connection *l, struct follow *f);
void leader_connection_remove(struct follow *f);
/* The address of the leader is known, or no longer known. */
void leader_connection_locate(struct leader_connection *l);
/* Sends the next request, if there is something to ask for. If a fetch is in flight, wakes it instead. */
void leader_connection_send(struct leader_connection *l);
void leader_connection_free(struct leader_connection *l);
/* The partition's fetch has changed: the next request names it. */
void leader_connection_changed(struct follow *f);
void follow_set(struct follow *f, enum follow_state state);

/* ---- follow.c ---- */
/* Finds the offset to fetch from, and begins. */
void follow_begin(struct follow *f);
void follow_take(struct follow *f, const struct fetch_response_partition_data *r);
/* The leader's log start and end are known. */
void follow_reset(struct follow *f);
void follow_timer(struct timer *t);
/* Cancels everything that it waits for. true: the mail of a flush or a load is still to come, and frees
 * it. */
bool follow_end(struct follow *f);
/* It fetches again after a pause, which grows with each failure. */
void follow_back_off(struct follow *f);
/* Any thread, with the log's lock held: does the replica still follow in the epoch of this order? */
bool follow_is_current(const struct follow *f);

/* ---- start_over.c ---- */
/* What ListOffsets is asked for a partition that has `moved`, in the place of the log end. */
int64_t start_over_question(const struct follow *f);
/* That, and the log start, are known. */
void start_over_take_offsets(struct follow *f);
/* The leader's last epoch before leader_end_epoch, and where that ends. */
void start_over_take_epoch(struct follow *f, int32_t earlier_epoch, int64_t its_end);

#endif
