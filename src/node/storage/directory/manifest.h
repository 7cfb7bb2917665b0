/* Private to storage/: the manifest of a log directory. It lists the logs, with their topic ids and offsets,
 * under a checksum. A start reads it instead of Kafka's checkpoints, which have none, and misses a log whose
 * folder is gone. It is written with those checkpoints, and soon after a log is created or records are
 * deleted.
 *
 * There are two copies, .ottla-manifest-0 and -1. They are overwritten in place, one after the other, so
 * that one is always whole, and a full disk does not stop them.
 *
 * The *lineage* is a random number that the manifest shares with the partitions' checksum files. When another
 * program has used the directory, the start draws a new one, and all those files cease to count at once. */
#ifndef OTTLA_NODE_STORAGE_MANIFEST_H
#define OTTLA_NODE_STORAGE_MANIFEST_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/fs/file.h"
#include "base/strbuf.h"
#include "base/uuid.h"

struct manifest_header {
    uint64_t lineage;
    int64_t generation; /* counts the writes; 0: there is no manifest */
    int64_t broker_epoch;
    bool stopped; /* a clean stop has written it */

    /* What meta.properties has said; both 0: not known. */
    struct uuid directory_id;
    uint32_t owner; /* meta_properties_owner */

    /* Kafka's checkpoints, as this node last wrote them. */
    uint32_t recovery_points_crc, log_starts_crc;
    int64_t log_starts_mtime_ms;

    int first_copy; /* to be overwritten: the other may be the only whole one. Not in the files */
};

struct manifest_entry {
    struct uuid topic_id; /* zero: not known */
    int64_t start, recovery_point, end, high_watermark;
    int64_t clean_point, oldest; /* these and the rest as in struct log */
    uint32_t checksums_written, checksums_synced;
    bool start_inside, lacks_files, replicated, had_open_txns;
    char name[256];
};

/* ---- writing ---- */

/* Begins the content, to which the entries are added. The caller frees it. */
void manifest_begin(struct strbuf *content);
void manifest_add(struct strbuf *content, const struct manifest_entry *entry);
/* Writes both copies durably. 0 or the error of the disk. */
int manifest_write(struct fs *fs, const char *dir, const struct manifest_header *header,
                   struct strbuf *content);

/* ---- reading ---- */

struct manifest {
    struct manifest_header header;
    bool needs_writing; /* a copy is missing, damaged or older */
    uint8_t *bytes;
    size_t size, at;
};

/* Reads the newest whole copy. The caller calls manifest_free. 0 or the error of the disk. */
int manifest_read(struct fs *fs, const char *dir, struct manifest *manifest);
/* False: there are no more entries. */
bool manifest_next(struct manifest *manifest, struct manifest_entry *entry);
/* Leaves it as if there were none. */
void manifest_free(struct manifest *manifest);

#endif
