/* Private to io/: the files and directories of a simulated disk, each as it is now, and as a power cut could
 * leave it. A file has two contents, now and durable. A directory has its names now, its durable names, and
 * the changes that lead from the latter to the former; a power cut applies a prefix of them.
 *
 * Nodes are freed only with the disk, because files from before a restart may still point to them. A file
 * gives up its bytes when neither a power cut nor a snapshot can bring its name back. */
#ifndef OTTLA_BASE_IO_SIM_SIM_NODE_H
#define OTTLA_BASE_IO_SIM_SIM_NODE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/vec.h"

struct random;

struct name {
    char *s;
    uint32_t hash;
    struct node *node;
};
struct names {
    VEC_OF(struct name);
};
/* from NULL: to appears; to NULL: from disappears; both: renamed. */
struct change {
    char *from, *to;
    struct node *node;
};
struct node {
    struct node *next;
    uint64_t inode;
    int64_t mtime_ms;
    bool is_dir;
    uint8_t *now, *durable;
    size_t size, cap, durable_size, durable_cap;
    size_t dirty_from, dirty_to;    /* written since the last sync; equal: nothing */
    uint64_t writes, synced_writes; /* so far; when the newest successful sync began */
    bool lost;       /* a sync or a background write has failed, and dropped what it should have written */
    bool failed;     /* a background write has, and no sync of the file has reported that yet */
    bool rotten;     /* the disk has other bytes than the page cache (sim_disk_overwrite) */
    bool is_reached; /* during nodes_collect */
    int open;        /* files */
    struct names names, durable_names;
    VEC(struct change) changes;
    struct node_past *past; /* node_remember */
};

int node_names_find(const struct names *n, const char *s); /* -1: not found */
void node_names_set(struct names *n, const char *s, struct node *node);
void node_names_free(struct names *n);

/* from NULL: to appears; to NULL: from disappears. */
void node_change(struct node *dir, const char *from, const char *to, struct node *node);
void node_drop_changes(struct node *dir);
void node_sync_names(struct node *dir);
/* Notes that these bytes were written since the last sync. */
void node_dirty(struct node *n, size_t from, size_t to);
void node_resize(struct node *n, size_t size);
void node_set_durable(struct node *n, const uint8_t *bytes, size_t from, size_t to, size_t size);
void node_sync_bytes(struct node *n);
/* Leaves of the file what a power cut leaves. lies: the disk has kept nothing of what it reported as
 * synced. */
void node_cut_bytes(struct node *n, struct random *random, bool lies);
void node_cut_names(struct node *n, struct random *random);

/* The first saves what is durable now of a directory and everything in it, the second restores that. */
void node_remember(struct node *n);
void node_go_back(struct node *n);
/* The child of this name as it was remembered, or NULL; and the bytes of such a file. */
struct node *node_past_child(const struct node *dir, const char *name);
const uint8_t *node_past_bytes(const struct node *n, size_t *size);
/* Moves the files of the list that are closed and can never have a name again to `dead`, without their
 * bytes. */
void nodes_collect(struct node **list, struct node **dead);
void node_free(struct node *n);

#endif
