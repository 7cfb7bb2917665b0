#include "client/backup/backup.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/io/pages.h"
#include "base/mem.h"
#include "client/admin/why.h"

enum { PROGRESS_NS = 200 * 1000 * 1000, LARGEST_PAGE = 64 << 10 };

int backup_fail_with(struct backup *backup, int16_t code, const char *format, ...) {
    mutex_lock(&backup->lock);
    if (!backup->failed) {
        va_list args;
        va_start(args, format);
        vsnprintf(backup->error, sizeof backup->error, format, args);
        va_end(args);
        backup->error_code = code;
    }
    backup->failed = true;
    cond_broadcast(&backup->changed);
    mutex_unlock(&backup->lock);
    return BACKUP_FAILED;
}

void backup_forget_failure(struct backup *backup) {
    backup->failed = false;
    *backup->error = 0;
}

void backup_warn(struct backup *backup, const char *format, ...) {
    char line[BACKUP_LINE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);

    mutex_lock(&backup->lock);
    if (!hashmap_get(&backup->warnings, line, strlen(line))) {
        char *copy = xstrdup(line);
        hashmap_put(&backup->warnings, copy, strlen(copy), copy);
        backup->warn(backup, line);
    }
    mutex_unlock(&backup->lock);
}

int backup_store_done(struct backup_worker *worker, int err) {
    return err ? backup_fail(worker->backup, "%s", strbuf_str(&worker->error)) : 0;
}

/* ---- workers ---- */

static void fail_from_admin(struct admin *admin, const char *line) {
    backup_fail_with(container_of(admin, struct backup_worker, admin)->backup, admin_why().code, "%s", line);
}

static int worker_init(struct backup_worker *worker, struct backup *backup) {
    *worker = (struct backup_worker){.backup = backup};
    worker->admin.fail = fail_from_admin;
    worker->admin.security = backup->cluster.security;
    worker->admin.timeout_ms = backup->cluster.timeout_ms;
    arena_init(&worker->admin.arena, SIZE_MAX / 2);
    strbuf_init(&worker->error, BACKUP_LINE_MAX);

    if (backup->cluster.bootstrap && client_create(&backup->cluster, &worker->admin.client))
        return backup_fail(backup, "%s", client_why(worker->admin.client));
    if (worker->admin.client) client_set_probing(worker->admin.client, true);
    return 0;
}

static void worker_free(struct backup_worker *worker) {
    client_destroy(worker->admin.client);
    arena_free(&worker->admin.arena);
    strbuf_free(&worker->error);
    pages_free(worker->buffer, worker->buffer_size);
}

int backup_begin(struct backup *backup) {
    mutex_init(&backup->lock);
    cond_init(&backup->changed);
    hashmap_init(&backup->warnings, clock_entropy());
    hasher_init(&backup->hasher);

    int status = worker_init(&backup->main, backup);
    for (int i = 0; i < BACKUP_WORKERS; i++) status |= worker_init(&backup->workers[i], backup);
    return status;
}

void backup_end(struct backup *backup) {
    worker_free(&backup->main);
    for (int i = 0; i < BACKUP_WORKERS; i++) worker_free(&backup->workers[i]);
    hashmap_free_with_values(&backup->warnings);
    hasher_destroy(&backup->hasher);
    cond_destroy(&backup->changed);
    mutex_destroy(&backup->lock);
}

uint8_t *backup_buffer(struct backup_worker *worker, size_t size) {
    size_t wanted = size > BACKUP_BUFFER_SIZE ? size : BACKUP_BUFFER_SIZE;
    wanted += -wanted % LARGEST_PAGE;

    if (wanted != worker->buffer_size) {
        /* Not from malloc, whose large blocks begin 16 bytes into a page: AMD's Zen 3 takes more than twice
         * as long to copy from the page cache to such an address. Huge pages let a direct write reach the
         * disk in a few large pieces. */
        pages_free(worker->buffer, worker->buffer_size);
        worker->buffer = worker->backup->is_saving ? pages_alloc_huge(wanted) : pages_alloc(wanted);
        ASSERT(worker->buffer);
        worker->buffer_size = wanted;
    }
    return worker->buffer;
}

void *backup_alloc(struct backup_worker *worker, int64_t count, size_t size) {
    void *memory = arena_calloc(&worker->admin.arena, (size_t)count + 1, size);
    ASSERT(memory);
    return memory;
}

/* ---- tasks ---- */

struct task_list {
    struct backup *backup;
    backup_task *task;
    void *arg;
    int count;
    atomic_int next_task, next_worker;
    int finished; /* workers; under the lock */
    struct cond all_finished;
};

static void *work_on_list(void *arg) {
    struct task_list *list = arg;
    struct backup *backup = list->backup;
    struct backup_worker *worker = &backup->workers[list->next_worker++];

    for (int index; !backup->failed && (index = list->next_task++) < list->count;) {
        list->task(worker, list->arg, index);
        arena_reset(&worker->admin.arena);
    }

    mutex_lock(&backup->lock);
    list->finished++;
    cond_signal(&list->all_finished);
    mutex_unlock(&backup->lock);
    return NULL;
}

int backup_run_tasks(struct backup *backup, const char *step, int64_t total, backup_task *task, void *arg,
                     int count) {
    struct task_list list = {backup, task, arg, count};
    cond_init(&list.all_finished);
    backup->done = backup->bytes = 0;
    backup->total = total;

    int started = 0;
    while (started < BACKUP_WORKERS && started < count &&
           !thread_start(&backup->workers[started].thread, "backup", 0, work_on_list, &list))
        started++;
    if (count && !started) backup_fail(backup, "no thread can be started");

    mutex_lock(&backup->lock);
    while (list.finished < started) {
        if (cond_wait_until(&list.all_finished, &backup->lock, clock_mono_ns() + PROGRESS_NS)) continue;
        double fraction = backup->total > 0 ? (double)backup->done / (double)backup->total : 0;
        backup->show_progress(backup, step, fraction < 1 ? fraction : 1, backup->bytes);
    }
    mutex_unlock(&backup->lock);

    for (int i = 0; i < started; i++) thread_join(&backup->workers[i].thread);
    cond_destroy(&list.all_finished);
    return backup->failed ? BACKUP_FAILED : 0;
}
