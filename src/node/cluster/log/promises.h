/* What this node has promised the quorum: its epoch and vote, and how far its log is durable. Kafka's
 * files cannot say that after damage. quorum-state has no checksum, a shortened log looks like a torn write,
 * and both go when their folder does. So the file .ottla-quorum lies beside that folder, not in it.
 *
 * One owner thread, which may block on the disk. */
#ifndef OTTLA_NODE_CLUSTER_LOG_PROMISES_H
#define OTTLA_NODE_CLUSTER_LOG_PROMISES_H

#include "node/cluster/raft/raft.h"
#include "node/storage/directory/logdir.h"

#include <stdbool.h>
#include <stdint.h>

#define PROMISES_FILE ".ottla-quorum"

struct promises {
    struct raft_election election;
    struct raft_end end; /* the log is durable up to here; zero on a node whose log nobody counts on */
    int64_t committed;   /* a high watermark that the node has known */
    struct raft_voter_ids voters; /* at `end`; with a doubt, the last ones that the log has had */
    bool alone;                   /* it is the only one of them */
    enum raft_doubt_kind doubt;
    struct raft_end reached; /* with a doubt: of struct raft_doubt */
};

struct promises_file {
    struct fs *fs;
    char *dir, *path;
    struct meta_properties identity;
    uint64_t sequence; /* the sequence number in the newest slot */
    int slot;          /* the one that the next write takes; −1: the file must be created */
    bool is_durable;   /* its name and its other slot are */
};

/* Reads the file in the log directory `dir`. OE_NOTFOUND: there is none, or it was written under another
 * directory id. OE_CORRUPT: it is damaged. After these two it can be written. Call promises_close in any
 * case. */
int promises_open(struct promises_file *f, struct fs *fs, const char *dir,
                  const struct meta_properties *identity, struct promises *p);
/* Without `durable`, a power cut may go back as far as the last durable write. 0 or an I/O error. */
int promises_write(struct promises_file *f, const struct promises *p, bool durable);
void promises_close(struct promises_file *f);

/* What meta.properties said when the file was last written. 0, OE_NOTFOUND, OE_CORRUPT … Any thread. */
int promises_read_identity(struct fs *fs, const char *dir, struct meta_properties *identity);

#endif
