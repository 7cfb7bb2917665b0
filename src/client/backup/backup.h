/* What the verbs of `ottla backup` share: a store, perhaps a cluster, threads, and one error. README.md has
 * the design.
 *
 * A function of this folder that returns a status returns 0, or BACKUP_FAILED with a line in `error`. Only
 * the first failure is kept, and it ends the work of all threads. Everything blocks. */
#ifndef OTTLA_CLIENT_BACKUP_BACKUP_H
#define OTTLA_CLIENT_BACKUP_BACKUP_H

#include <stdatomic.h>

#include "base/hashmap.h"
#include "base/io/objects/store.h"
#include "base/io/thread.h"
#include "client/admin/admin.h"
#include "client/backup/store/hasher.h"

enum {
    BACKUP_FAILED = ADMIN_FAILED,
    BACKUP_LINE_MAX = 2048,
    BACKUP_WORKERS = HASHER_LANES + 4, /* some read and write while the others fill the hasher */
    BACKUP_OBJECT_SIZE = 8 << 20,      /* bytes of one Fetch, which become one object */
    BACKUP_BUFFER_SIZE = BACKUP_OBJECT_SIZE + (64 << 10),
};

/* What a user can leave out of a backup or of a restore. */
enum backup_part {
    BACKUP_GROUPS = 1,
    BACKUP_ACLS = 2,
    BACKUP_QUOTAS = 4,
    BACKUP_SCHEMAS = 8,
    BACKUP_SERVICES = 16
};
#define BACKUP_SCHEMAS_TOPIC "_schemas"

struct backup;

/* What one thread has to itself. */
struct backup_worker {
    struct backup *backup;
    struct admin admin;  /* its failures are the backup's */
    struct strbuf error; /* for calls of the store */
    uint8_t *buffer;     /* kept from task to task, since fresh pages cost more than filling them */
    size_t buffer_size;
    struct thread thread;
};

struct backup {
    /* ---- set by the owner before backup_begin ---- */
    const char *url; /* for messages */
    struct object_store *store;
    struct client_options cluster; /* bootstrap NULL: the verb needs none */
    /* Any thread, one at a time. */
    void (*warn)(struct backup *backup, const char *line);
    /* The owner's thread, a few times a second while workers run. step: "saving", "checking", … */
    void (*show_progress)(struct backup *backup, const char *step, double fraction, int64_t bytes);
    /* The name of this process, and a check whether the process with such a name has certainly ended
     * (runs.h). */
    const char *process;
    bool (*process_has_ended)(const char *process);

    /* ---- the rest ---- */
    bool is_saving;          /* so a topic that no broker knows has been deleted, and is not waited for */
    struct hashmap warnings; /* that have been given; under the lock */
    struct backup_worker main, workers[BACKUP_WORKERS];
    struct hasher hasher;
    struct mutex lock;
    struct cond changed; /* a task is done, or there is a failure */
    atomic_bool failed;
    char error[BACKUP_LINE_MAX];
    int16_t error_code;          /* Kafka's error code behind `error`; 0: none */
    _Atomic int64_t done, total; /* progress of the current step, in a unit of its choice */
    _Atomic int64_t bytes;       /* bytes that the step has transferred */
};

/* Sends nothing yet. Call backup_end in any case; the store stays the owner's. */
int backup_begin(struct backup *backup);
void backup_end(struct backup *backup);

static inline bool backup_is_in_folder(const struct backup *backup) {
    return !object_store_url_is_bucket(backup->url);
}

/* Any thread, without the lock. The first returns BACKUP_FAILED. The same warning is given only once. */
int backup_fail_with(struct backup *backup, int16_t code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
#define backup_fail(backup, ...) backup_fail_with(backup, 0, __VA_ARGS__)
void backup_warn(struct backup *backup, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* To try again. The owner's thread, while no tasks run. */
void backup_forget_failure(struct backup *backup);
/* The status for a result of the store, whose line is in the worker's `error`. */
int backup_store_done(struct backup_worker *worker, int err);

/* The worker's buffer, with room for `size` bytes from the start of a page. Its contents are lost. */
uint8_t *backup_buffer(struct backup_worker *worker, size_t size);
/* Cleared memory for a request, in the worker's arena. */
void *backup_alloc(struct backup_worker *worker, int64_t count, size_t size);
#define BACKUP_ALLOC(worker, array, count) ((array) = backup_alloc(worker, count, sizeof *(array)))

/* Runs the task for each index below `count` on the workers, until one fails. Tasks begin in the order of
 * their indexes, so one may wait for an earlier one. The worker's arena is emptied after each. */
typedef void backup_task(struct backup_worker *worker, void *arg, int index);
int backup_run_tasks(struct backup *backup, const char *step, int64_t total, backup_task *task, void *arg,
                     int count);

#endif
