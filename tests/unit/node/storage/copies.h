/* Copies of one log, each on a simulated disk of its own: to be damaged, and repaired from one another. */
#ifndef OTTLA_TESTS_COPIES_H
#define OTTLA_TESTS_COPIES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/storage/log.h"
#include "node/storage/repair/repair.h"

enum { VALUE_BYTES = 60, BATCH_BYTES = 130 }; /* the size of each record's value, and of its batch */
#define COPY_NOW INT64_C(1700000000000)

struct copy {
    struct sim_disk *disk;
    struct logdir *d;
    struct log *l;
    struct log_config config;
    struct codec *codec;
    bool in_sync;                     /* as the source of a repair (struct repair_copy) */
    bool knows_no_commit;             /* the same: its high watermark is 0, as a power cut may leave it */
    enum txn_report coordinator_says; /* about producer 7; the others' transactions are open */
};
enum stop { STOP_CLEAN, STOP_KILL, STOP_POWER_CUT };

/* An empty log t-0 in /d, whose segments hold so many batches. */
struct copy *copy_create(int batches_per_segment);
void copy_destroy(struct copy *c);
/* Appends batches of one record each, and commits them. */
void copy_append(struct copy *c, int32_t epoch, int batches);
/* Appends the batch as a follower does, and commits it. */
void copy_append_batch(struct copy *c, const uint8_t *bytes, size_t len);
/* Before a power cut everything reaches the disk, but the recovery point stays where it is. */
void copy_stop(struct copy *c, enum stop how);
/* Opens the directory and the log. */
void copy_start(struct copy *c);
/* Begins to do that, and is killed at the n-th operation of the disk. False: it had fewer, and is killed
 * afterwards. */
bool copy_start_until_killed(struct copy *c, int n);

/* As if everything had been written and verified long ago. */
void copy_let_time_pass(struct copy *c);
/* Takes the checksums of the stopped log as a full disk does, so that its files are adopted. */
void copy_forget_checksums(struct copy *c);
/* Removes both copies of the stopped directory's manifest, so that Kafka's checkpoints count. */
void copy_forget_manifest(struct copy *c);
/* Gives a file of the stopped directory this content. */
void copy_put_text(struct copy *c, const char *path, const char *text);

/* The path of a segment's file; valid until the next call. */
const char *copy_path(int64_t base, const char *suffix);
const char *copy_checksums_path(void);
bool copy_has_file(struct copy *c, const char *path);
/* Changes a segment on the disk. bytes NULL: the file ends at `position`. */
void copy_overwrite(struct copy *c, int64_t base, const void *bytes, size_t n, int64_t position);

/* Reads as for a consumer. The offsets of the records that it gets, such as "0-9 11-19"; "!10" where it is
 * refused one. Valid until the next call. */
const char *copy_read(struct copy *c);
/* Repairs every range that is known. What `from` does not have is given up; it may be NULL. */
void copy_repair(struct copy *c, struct copy *from);
/* The losses that the directory reports, such as "10-10 14-15". Valid until the next call. */
const char *copy_losses(struct copy *c);
/* How many files in /d begin with this name; *bytes gets their size. */
int copy_count_files(struct copy *c, const char *prefix, int64_t *bytes);

#endif
