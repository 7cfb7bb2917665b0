/* Shared by the files of the copier. Everything belongs to the copier's thread, unless it says otherwise.
 *
 *     copier           copier.c     the thread, and what the metadata asks of it
 *       upstream       upstream.c   one link's source: its brokers, and who leads what
 *         session      session.c    one broker of the source: a connection and a fetch session
 *         catch_up     catch_up.c   more connections, for one partition that is far behind on a long line
 *         copied_topic              one mirror
 *           copy       copy.c       one of its partitions that this broker leads */
#ifndef OTTLA_NODE_SERVER_LINKS_COPY_COPYING_H
#define OTTLA_NODE_SERVER_LINKS_COPY_COPYING_H

#include "api/fetch.h"
#include "api/metadata.h"
#include "base/arena.h"
#include "base/hashmap.h"
#include "base/io/loop.h"
#include "base/io/thread.h"
#include "base/vec.h"
#include "client/channel.h"
#include "client/fetch/tombstones.h"
#include "kafka/link/state.h"
#include "kafka/record/log_history.h"
#include "node/quota/pace.h"
#include "node/server/links/copy/copier.h"
#include "node/server/links/copy/lag_clock.h"

struct catch_up;
struct replica;

enum {
    SOURCE_TIMEOUT_MS = 10000, /* a broker that is silent for this long is given up */
    SILENT_MS = 2000,          /* an answer that takes longer is late */
    LONG_LINE_MS = 20,         /* from this round trip on, one request in flight is not enough */
    /* One broker of the source may have old metadata. Bad news count once they have lasted this long. */
    DOUBT_MS = 3000,
};

enum copy_state {
    COPY_IDLE,       /* the link is paused, the mirror is stopped, or the source names no leader */
    COPY_WAITS,      /* after an error, until its timer is due; after a rewind, until it follows */
    COPY_ASKS,       /* where the source's log starts, and where the mirror's last epoch ends there */
    COPY_COMPARES,   /* it fetches a batch that the mirror has */
    COPY_FETCHES,    /* it continues the source's log */
    COPY_CATCHES_UP, /* the same, over the connections of catch_up.c */
};

/* What copier_progress returns. Written with the copier's lock held. */
struct copy_report {
    uint32_t turn;                   /* the mirror's turn for which this report is valid */
    bool continues;                  /* the mirror is known to be a prefix of the source */
    const _Atomic int64_t *heard_ms; /* its session's: an answer that leaves it out says "no news"; or NULL */
    int64_t source_end, seen_ms;     /* -1: never seen */
    int64_t complete_ms;             /* the mirror has all that the source had then; -1: not known */
    int64_t end, lost, bytes;
    char problem[COPY_PROBLEM_MAX];
};

struct copy {
    struct copied_topic *topic;
    int32_t index;
    struct replica *replica; /* a reference */
    int32_t epoch;           /* in which this broker leads it */
    enum copy_state state;
    struct timer timer;
    int32_t backoff_ms;

    /* The mirror's log (struct mirror_position). */
    uint32_t turn;
    int64_t start, end;
    int32_t last_epoch; /* the epoch of its last batch, even after that is deleted; -1: not known */
    uint64_t last_tag;  /* the tag of that epoch */

    /* The source's partition; -1: not known. */
    int32_t leader, leader_epoch;
    /* The metadata request that supplied them; the first one that counts. */
    int64_t located_by, must_locate_by;
    int64_t source_start, source_end;
    int64_t older_since_ms; /* since when its leader epoch is said to be lower than it was; 0: it is not */
    int32_t wanted_epoch;   /* the mirror's epoch must be raised to this one first; -1: no need */

    /* Its place in a session. */
    struct session *session;   /* NULL: idle or waiting */
    int member_at, changed_at; /* indexes there; changed_at -1: the broker knows `offset` */
    int64_t first_request;     /* answers to earlier requests are about an earlier state */
    int64_t offset;            /* to fetch from */

    /* The check that the source still has what the mirror has. */
    int16_t ask_error;
    int32_t source_epoch; /* the source's latest epoch up to last_epoch; -1: it cannot tell */
    int64_t source_epoch_end;
    int64_t joined_at;      /* the first offset that it fetched in this state */
    int64_t refused_offset; /* this leader has said that it is out of range; -1: none */
    int64_t diverging_end;  /* this leader has answered a fetch that last_epoch ends there; -1: it has not */
    int64_t damaged_offset; /* the batch there has arrived damaged; -1: none */
    int64_t reach;          /* it searches for the last common batch this many offsets below its end */
    bool probes_end;        /* it only wants to know whether its end is out of range */
    bool has_common;        /* the comparison has found a batch that both have */
    bool must_start_over;   /* the user has agreed to give up all its records */
    bool requested_refill;  /* it rewinds, and a cut of this rewind makes all its replicas refill */

    /* Offsets that the source has deleted first. The metadata has counted those below counted_to. */
    int64_t lost_from, lost_to, counted_to;

    /* Tombstones that it may have missed. */
    int64_t in_touch_ms; /* when it last continued the source's log; wall clock, -1: not known */
    int64_t began_ms;    /* its first in_touch_ms */
    int64_t empty_ms;    /* when the mirror last had no records; wall clock */
    int64_t absence_ms;  /* for how long it was out of touch; the next answer notes that in `watch` */
    int64_t refill_end;  /* every replica's refill reads the source at least up to here; 0: there is none */
    struct tombstone_watch watch;

    /* A tail that the source may have compacted away. */
    bool compacted;
    struct tail {
        int64_t offset;   /* at which it stood at the last check; -1: it was not behind */
        int64_t empty_to; /* the high watermark of an answer that had no record from there on; 0: none */
    } tail;

    /* A follower of the source in this node's rack (near.c). */
    struct {
        bool has_replica;       /* in sync, by the last metadata */
        struct session *leader; /* NULL, unless `session` is a follower's */
        int away_at;            /* its index there */
        int64_t confirmed_ms;   /* wall clock: the leader had no more than source_end then */
        int64_t end, moved_ms;  /* its end at the last inquiry; when that last moved, or was the source's */
        int64_t rests_until_ms;
    } near;

    struct lag_clock lag;
    struct copy_report report;
};

struct copied_topic {
    struct upstream *upstream;
    struct uuid id, source_id; /* source_id: as its brokers name it; zero: they have none */
    struct mirror_config mirror;
    VEC(struct copy *) copies; /* by index; NULL: another broker leads it. Changed with the copier's lock */
    int led_n;
    /* Bytes copied for partitions that it used to lead. Changed with the copier's lock. */
    int64_t former_bytes;
    int64_t lost;             /* offsets, of all its partitions. The same */
    int64_t doubted_since_ms; /* since when the source says that it is gone or another; 0: it does not */
    int denials;              /* such answers since then */
    /* The controller is asked to stop it, and nothing is copied meanwhile. */
    enum mirror_reason stop_reason;
    int32_t stop_partition;
    int64_t stop_offset;
    char name[];
};

struct session {
    struct upstream *upstream;
    int32_t broker;
    struct client_address address;
    struct channel *channel; /* NULL: `members` and `away` are empty */
    bool is_in_rack;         /* it shares this node's rack */
    bool greeted;            /* the broker is of the link's cluster */
    bool broken;             /* the timer will close it; answers do not count any more */
    char why[COPY_PROBLEM_MAX];
    struct timer timer;

    VEC(struct copy *) members, changed;
    VEC(struct copy *) away;  /* it leads them, and they are members of a follower's session (near.c) */
    int asking_n, fetching_n; /* members that ask; that compare or fetch */

    int32_t id, epoch; /* for the next request; epoch 0: it names all partitions */
    bool by_id;        /* topics are named by id */
    bool outdated;     /* the broker's session has a partition that must go */
    unsigned turn;     /* which member comes first in a request that names all */

    int64_t requests, last_fetch; /* requests are numbered from 1 */
    int fetches_n, questions_n;   /* in flight */
    int64_t round_trip_ms;        /* the shortest so far */
    int64_t sent_ms, answered_ms, not_before_ms;
    int64_t probe_ms;          /* when tail.c looks next */
    int64_t inquiry_ms;        /* when near.c does */
    int32_t response_bytes;    /* what the line carries in about a second */
    int64_t trickles_from_ms;  /* many records have come lately */
    int64_t trickles_until_ms; /* a few have */
    _Atomic int64_t heard_ms;  /* when a fetch was last answered; wall clock; any thread */
};

struct upstream {
    struct copier *copier;
    struct arena arena; /* memory for `link`, which contains secrets */
    struct link_config link;
    bool listed; /* while an image is applied: it has this link */
    struct client_security *security;
    uint64_t secrets;                /* a digest of those that it was read with */
    char unusable[COPY_PROBLEM_MAX]; /* why its properties cannot be used; "": they can */
    const char *rack;                /* the node's; NULL: it reads only from leaders */
    struct pace pace;

    struct hashmap by_name, by_source_id; /* struct copied_topic */
    VEC(struct session *) sessions;       /* one for each broker that was ever named */
    struct catch_up *catch_up;

    /* Metadata requests. */
    VEC(struct client_address) addresses;
    int configured_n;               /* the first addresses are the bootstrap servers */
    int address_at, next_listed_at; /* the one that is asked; the next one that its last answer has listed */
    int64_t chosen_ms;              /* since when that one is asked */
    struct channel *channel;
    struct channel_call call;
    struct metadata_request request;
    struct arena request_arena;
    int64_t requests; /* numbered from 1 */
    bool asking, failed;
    int64_t asked_ms, refresh_ms; /* when it last asked, and when it must again */
    int32_t pause_ms;             /* between two requests; grows while there is trouble */
    struct timer timer;

    struct timer controller_timer; /* controller_requests.c */
    int64_t controller_asked_ms;
};

struct copier {
    struct node *node;
    struct loop *loop; /* NULL: the thread has not been started. Set by the control thread */
    struct thread thread;
    bool loaded; /* control thread */
    _Atomic bool stopped;

    struct mutex lock;     /* for changes of `topics` and for reports, and for other threads to read them */
    struct hashmap topics; /* struct copied_topic, by id */
    VEC(struct upstream *) upstreams;
    VEC(struct client_security *) retired; /* a worker may still log in with them */
};

static inline struct loop *copy_loop(const struct copy *c) { return c->topic->upstream->copier->loop; }

/* ---- upstream.c ---- */

struct upstream *upstream_create(struct copier *copier);
/* Takes the link and its arena. True: connections were closed, so its copies must begin again. */
bool upstream_configure(struct upstream *u, const struct link_config *link, struct arena *arena);
void upstream_destroy(struct upstream *u); /* it has no topics */
/* Is it to be copied now, as far as the link and the mirror's state say? */
bool topic_is_copied(const struct copied_topic *t);
/* Asks for metadata soon. */
void upstream_refresh(struct upstream *u);
struct session *upstream_session(struct upstream *u, int32_t broker); /* NULL: not known */
struct channel *upstream_connect(struct upstream *u, const struct client_address *to, void (*lost)(void *),
                                 void *ctx);
/* Every connection begins with this request. `request` must live as long as the call. */
void upstream_greet(struct upstream *u, struct channel *channel, struct channel_call *call,
                    struct metadata_request *request,
                    void (*done)(struct channel_call *, int, struct reader *));
/* Does its answer come from the link's cluster? If not, `why` says so. */
bool upstream_is_greeted(const struct upstream *u, const struct channel *channel,
                         const struct channel_call *call, int err, struct reader *body,
                         char why[COPY_PROBLEM_MAX]);
/* The copy that an answer names, by name or else by id; or NULL. */
struct copy *upstream_copy(const struct upstream *u, struct kstr name, const struct uuid *id, int32_t index);

/* ---- session.c ---- */

struct session *session_create(struct upstream *u, int32_t broker);
void session_destroy(struct session *s); /* it has no members */
/* Closes its connection soon. Its members try again later. */
void session_break(struct session *s, const char *why);
/* Sets the state and the session of a copy; s is NULL for COPY_IDLE and COPY_WAITS. */
void session_place(struct session *s, struct copy *c, enum copy_state state);
/* The copy's offset has changed: the next request names it. */
void session_changed(struct copy *c);
/* It will soon look for requests to send. */
void session_wake(struct session *s);

/* ---- copy.c ---- */

/* Takes the reference. The copy is idle until copy_begin. */
struct copy *copy_create(struct copied_topic *t, struct replica *replica);
void copy_destroy(struct copy *c);
/* Gives up what it is doing, and begins with a check of the source, if it may copy at all. */
void copy_begin(struct copy *c);
/* The same after a pause. The text says why, to users. */
void copy_retry(struct copy *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Tells users why an idle copy is idle. */
void copy_explain(struct copy *c, const char *problem);
/* The source's metadata names its leader, or -1. */
void copy_locate(struct copy *c, int32_t leader, int32_t leader_epoch);
/* Both questions of COPY_ASKS have been answered. */
void copy_answered(struct copy *c);
/* The session's answer for it. */
void copy_take(struct copy *c, const struct fetch_response_partition_data *answer);
/* Appends what is new in an answer that begins at or below its end. False: it has left its state. */
bool copy_append(struct copy *c, const struct fetch_response_partition_data *answer);
/* Does an answer that begins below its end agree with the mirror? False: it has left its state. */
bool copy_agrees(struct copy *c, const struct fetch_response_partition_data *answer);
/* It continues the source's log, in its session. */
void copy_follow(struct copy *c);
/* The source has no record from the copy's offset to this answer's high watermark. */
void copy_pass_tail(struct copy *c, const struct fetch_response_partition_data *answer);

/* ---- tail.c ---- */

/* Now and then, looks for members whose last records the source has compacted away. */
void tail_probe(struct session *s);
/* With the log's lock held: has the mirror no batch of the source from this offset on? If its log is damaged
 * there, it may have. OE_UNVERIFIED: ask again soon. */
int tail_has_only_placeholders(const struct copy *c, int64_t offset, bool *only);

/* Adds the partition to a fetch outside the session, which has room for another topic. It asks for one
 * batch. */
void copy_add_to_probe(const struct copy *c, int64_t offset, struct fetch_request *fetch,
                       struct arena *arena);

/* ---- near.c ---- */

bool copy_reads_follower(const struct copy *c);
/* Now and then, asks a leader for followers in this node's rack, and moves its members there. */
void near_inquire(struct session *s);
/* From the source's metadata. A copy whose follower is no longer fit begins again. */
void near_take_isr(struct copy *c, const int32_t *isr, int32_t isr_n);
/* Call before the copy leaves its session. */
void near_note_leaving(struct copy *c);

/* ---- tombstones.c ---- */

/* With the log's lock held, when a copy has checked its source: was it away for too long? */
void tombstones_resume(struct copy *c, int64_t now_ms);
/* The copy has heard nothing of its source for this long. */
void tombstones_note_absence(struct copy *c, int64_t absence_ms);
/* With the log's lock held: does the answer lack a record that may have been a tombstone or a marker? */
bool tombstones_missed(struct copy *c, const struct fetch_response_partition_data *answer, int64_t now_ms);

/* ---- catch_up.c ---- */

/* The copy has just got that many bytes for that many offsets: takes it over if that is worth it. */
void catch_up_consider(struct copy *c, int64_t bytes, int64_t offsets);
/* The copy that catches up leaves that state. */
void catch_up_release(struct upstream *u);
void catch_up_destroy(struct catch_up *k); /* NULL is allowed */

/* ---- controller_requests.c: each is repeated until the metadata shows the change ---- */

void controller_request_stop(struct copied_topic *t, enum mirror_reason reason, int32_t partition,
                             int64_t offset);
void controller_request_epoch(struct copy *c, int32_t source_epoch);
/* The source's log starts at this offset, beyond the mirror's end. True: the metadata knows of that loss, so
 * the mirror may start over, which leaves no trace of it. */
bool controller_request_loss(struct copy *c, int64_t source_start);
void controller_requests_due(struct timer *t);

#endif
