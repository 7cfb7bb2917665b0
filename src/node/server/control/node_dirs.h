/* The log directories of a node: opening them at the start, handling their failure, and finding the one that
 * a client names. */
#ifndef OTTLA_NODE_SERVER_CONTROL_NODE_DIRS_H
#define OTTLA_NODE_SERVER_CONTROL_NODE_DIRS_H

#include "base/kstr.h"

#include <stdbool.h>

struct directories;
struct disk_watch;
struct log_config;
struct logdir;
struct node;
struct strbuf;

struct node_dirs {
    struct open_files *open_files; /* shared by all segments */
    struct logdir **logdirs;
    int logdirs_n;
    struct uuid *directory_ids;          /* one a logdir */
    struct log_config *default_settings; /* used by logs until their topic is known */
    struct disk_watch *watch;            /* node/server/partitions/disk_watch.h */
    bool writes_failed;                  /* before this process started (struct logdir_options) */
    bool has_new_dir;                    /* logs that were lost with another directory may start over */
};

/* Fills in n->dirs and n->cluster_id; the caller uses what `found` says of the
 * metadata's directory. 0, or an error with one line: then nothing was changed in any directory, unless this
 * was the node's first start. Call directories_free(found) in either case. On the thread that starts the
 * node. */
int node_dirs_open(struct node *n, struct directories *found, struct strbuf *error);
/* Any thread: the directory that is configured with this path, or to which the path leads; NULL: none. */
struct logdir *node_dirs_find(const struct node *n, struct kstr path);
/* Any thread: do the metadata's disk and a disk of partitions hang? Then this node refuses those partitions,
 * but cannot learn who has taken them over. */
bool node_dirs_hang_with_metadata(const struct node *n);
/* Any thread: does cordoned.log.dirs name it? */
bool log_dir_is_cordoned(struct node *n, const struct logdir *d);

#endif
