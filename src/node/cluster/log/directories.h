/* The log directories of a node as a start finds them. They are read before anything is changed, so that a
 * start that would lose sight of what an earlier one had can still refuse (KafkaRaftServer.initializeLogDirs,
 * MetaPropertiesEnsemble, LogManager.createAndValidateLogDirs).
 *
 * Refused, with one line that says what is wrong and what to do:
 *   - one directory under two names, or two directories with one directory.id: a copy
 *   - a directory of another node or cluster, or one without meta.properties
 *   - a cluster that still uses ZooKeeper, or whose metadata.version is unknown (takeover.h)
 *   - the metadata log in a directory where metadata.log.dir does not look, or in two of them
 *   - a new metadata log of a new cluster beside existing partitions: they belong to another cluster, or the
 *     log's disk is not mounted
 *
 * An unreadable directory is no reason to refuse, unless it has the metadata: the node starts with the
 * others.
 *
 * If the meta.properties beside the metadata log is damaged or gone, the node's promises say what it held.
 *
 * Kafka reads server.properties as ISO-8859-1, which mangles non-ASCII names. Where there is no
 * directory with the configured name, the one that Kafka has made is taken.
 *
 * Without metadata.log.dir the metadata log stays where it is, whatever the order of log.dirs; a new one
 * begins in the first of them. Any thread; calls only `fs`. */
#ifndef OTTLA_NODE_CLUSTER_LOG_DIRECTORIES_H
#define OTTLA_NODE_CLUSTER_LOG_DIRECTORIES_H

#include "node/storage/directory/logdir.h"

#include <stdbool.h>
#include <stdint.h>

#define METADATA_LOG "__cluster_metadata-0"

struct config;
struct config_node;
struct fs;

struct directory {
    char *path; /* as configured, or as Kafka calls that directory */
    /* 0; OE_NOTFOUND: it has no meta.properties; otherwise the reason why it, or meta.properties, cannot be
     * read */
    int err;
    struct meta_properties identity; /* when err is 0 */
    bool is_recalled;                /* its meta.properties is damaged: `identity` is what that had said */
    bool has_metadata_log, is_new;   /* is_new: it has never held logs of a broker */
    uint64_t device, inode;          /* identify the directory, or its nearest ancestor that exists … */
    char *rest;                      /* … and the path from there */
};

struct directories {
    struct fs *fs;
    const struct config_node *config;
    struct directory *all; /* those of log.dirs in order, then metadata.log.dir if it is a separate one */
    int32_t n;
    int32_t metadata; /* the one that has the metadata log, or gets it */
};

/* Reads them. 0, or OE_INVALID with *why (free it): they cannot be told apart, or the metadata log is not
 * where it should be. Call directories_free in either case. */
int directories_look(struct directories *d, struct fs *fs, const struct config_node *config, char **why);
void directories_free(struct directories *d);
/* Is this the first start here? The metadata's directory is not formatted, and no directory has anything of a
 * node. A first start that was cut short may have formatted the others. */
bool directories_are_new(const struct directories *d);
/* Does one of them have the log of a partition? */
bool directories_have_partitions(const struct directories *d);
/* May this node use them? 0, or OE_INVALID with *why as above. settings: the node's whole configuration,
 * for the advice on how to format them; may be NULL. */
int directories_check(const struct directories *d, const struct config *settings, char **why);
/* After that: writes a meta.properties again that was damaged. 0, or an I/O error with *why as above. */
int directories_repair(const struct directories *d, char **why);

#endif
