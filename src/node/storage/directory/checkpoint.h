/* Private to storage/: the offset checkpoint files of a log directory (OffsetCheckpointFile): text,
 *   0 | number of entries | "topic partition offset" for each, a line each. */
#ifndef OTTLA_NODE_STORAGE_CHECKPOINT_H
#define OTTLA_NODE_STORAGE_CHECKPOINT_H

#include <stdint.h>

#include "base/io/fs/file.h"
#include "base/strbuf.h"

#define RECOVERY_POINTS "recovery-point-offset-checkpoint"
#define LOG_STARTS "log-start-offset-checkpoint"
#define HIGH_WATERMARKS "replication-offset-checkpoint"
#define CLEAN_POINTS "cleaner-offset-checkpoint"

/* Calls `each` for the entries ("topic-0" and the offset); a missing or empty file has none. OE_CORRUPT: the
 * file is malformed; `each` was called for the entries before the error. */
int checkpoint_read(struct fs *fs, const char *dir, const char *file,
                    void (*each)(void *to, const char *name, int64_t offset), void *to);
/* lines: the entries, each with its newline. */
int checkpoint_write(struct fs *fs, const char *dir, const char *file, int count, const struct strbuf *lines);
/* The same without syncing: see fs_replace. */
int checkpoint_replace(struct fs *fs, const char *dir, const char *file, int count,
                       const struct strbuf *lines);
/* Writes the same content to <file>.tmp, synced but not renamed. */
int checkpoint_prepare(struct fs *fs, const char *dir, const char *file, int count,
                       const struct strbuf *lines);
int checkpoint_commit(struct fs *fs, const char *dir, const char *file);

/* The CRC-32C of the file, 0 if it cannot be read; and its time in ms, -1 if it is missing. */
uint32_t checkpoint_crc(struct fs *fs, const char *dir, const char *file);
int64_t checkpoint_mtime(struct fs *fs, const char *dir, const char *file);
/* The CRC-32C that a file with these entries has. */
uint32_t checkpoint_crc_of(int count, const struct strbuf *lines);

#endif
