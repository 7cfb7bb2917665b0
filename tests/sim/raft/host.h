/* A node of the quorum without a world around it: the core, a log in memory with a disk under it,
 * quorum-state. It carries out the actions that concern only the node. The owner's hooks do those that
 * concern others. */
#ifndef OTTLA_TESTS_SIM_RAFT_HOST_H
#define OTTLA_TESTS_SIM_RAFT_HOST_H

#include "node/cluster/raft/raft.h"

enum { RECORD_BYTES = 320, SNAPSHOT_PIECE = 200 };

/* A record. A batch has one or more; a fetch returns an array of them. */
struct record {
    int32_t epoch;
    int16_t control; /* CONTROL_…, or −1: data */
    uint16_t len;    /* the length in bytes */
    bool first;      /* first of its batch: batches are read, kept and lost as a whole */
    uint64_t value;  /* the content of a data record; every value is different */
    uint8_t bytes[RECORD_BYTES];
};

/* A snapshot of the committed log: its digest, the voters, kraft.version. */
struct image {
    struct raft_end id;
    uint64_t digest;
    int16_t version;
    uint16_t voters_len; /* 0: none */
    uint8_t voters[RECORD_BYTES];
};

/* Bugs that are planted into a host. */
enum bug {
    BUG_NONE,
    BUG_FORGET_VOTE,      /* quorum-state loses the vote */
    BUG_ANSWER_FIRST,     /* responses and requests leave before quorum-state is durable */
    BUG_TRUNCATE_BY_HW,   /* a start truncates the log to the earlier high watermark */
    BUG_NO_DIVERGENCE,    /* the leader accepts every fetch offset */
    BUG_NO_EPOCH_CHECK,   /* requests count as if they had our own epoch */
    BUG_ACK_BEFORE_FLUSH, /* written records count as durable */
    BUG_COUNT_ABSENT,     /* the leader counts voters that have not fetched */
    BUG_NO_DOUBT,         /* a node takes part in elections after damage */
    BUGS,
};

struct host;

struct host_hooks {
    void *ctx;
    void (*sees)(void *ctx, struct host *h, const struct raft_action *a); /* called before each action */
    void (*send)(void *ctx, struct host *h, const struct raft_action *a);
    void (*answer)(void *ctx, struct host *h, const struct raft_action *a);
    void (*written)(void *ctx, struct host *h, int64_t offset); /* called for each record that is written */
    void (*committed)(void *ctx, struct host *h, int64_t end);
    void (*leader)(void *ctx, struct host *h, const struct raft_action *a);
    void (*persisted)(void *ctx, struct host *h);
    bool (*dies)(void *ctx, struct host *h); /* called before an action: should the node crash now? */
};

struct host {
    int32_t id;
    enum bug bug;
    bool remembers; /* a start knows how much was committed before */
    struct raft_config config;
    struct host_hooks hooks;
    struct raft *raft; /* NULL: down */
    int64_t now_ms;
    bool died; /* crashed within a step, so the owner must call host_crash */

    /* The log: records [start, end), durable below `flushed`. `disk` is a copy that was made at the last
     * flush, to which a power cut may return. */
    struct record *records, *disk;
    int64_t start, end, flushed, disk_start, disk_end;
    int64_t flush_wanted;                   /* FLUSH was requested up to here; −1: no request */
    struct image images[2], disk_images[2]; /* snapshots, oldest first */
    int32_t images_n, disk_images_n;
    uint8_t *piece; /* a snapshot that is being received */
    size_t piece_len;
    int64_t high_watermark; /* for planted bugs and checks */
    struct raft_election saved;
};

/* Copies config, but not what it points to. The log is empty at first. If `voters` is given, there is a
 * bootstrap snapshot (kraft.version 1). */
void host_init(struct host *h, const struct raft_config *config, const struct host_hooks *hooks,
               const struct voters *voters);
void host_free(struct host *h);
/* Starts the node with what is on its disk. */
void host_start(struct host *h, int64_t now_ms);
/* Cuts the power. Unflushed records from `keep` on are lost (keep ≥ flushed). old: the disk is as it was at
 * the last flush. */
void host_crash(struct host *h, int64_t keep, bool old);
/* The node is down, and its disk loses the records from `keep` on; keep −1: the snapshots, too. With
 * `forgets` it also loses epoch and vote, and how far its log had come. */
void host_damage(struct host *h, int64_t keep, bool forgets);
/* Gives the core an event, and carries out all actions that follow. Requested flushes must be done by
 * host_flush. */
void host_step(struct host *h, const struct raft_event *e, int64_t now_ms);
/* Does the requested flush. */
void host_flush(struct host *h, int64_t now_ms);
/* The leader's owner appends n data records. False: this node does not lead. */
bool host_append(struct host *h, uint64_t value, int32_t n, int64_t now_ms);
/* Makes a snapshot of the committed log, and deletes the log before the previous snapshot. */
void host_snapshot(struct host *h, uint64_t (*digest)(void *ctx, int64_t end), void *ctx);
const struct record *host_record(const struct host *h, int64_t offset);
/* The bytes for a response to Fetch or FetchSnapshot; free() them. */
uint8_t *host_read(const struct host *h, const struct raft_response *p, size_t *len);
struct raft_log host_view(struct host *h);

#endif
