/* See segment_list.h. The file is absent if it would have no lines:
 *
 *   CRC-32C of the rest 4 | time of the recovery points, in ms 8 | a line "log base" for each segment */
#include "node/storage/directory/segment_list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/log.h"
#include "node/storage/directory/checkpoint.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/directory/logdir_internal.h"

enum { AT_TIME = 4, HEADER = 12, FILE_LIMIT = 256 << 20 };

static const char *list_path(const struct logdir *d, char path[LOG_PATH]) {
    snprintf(path, LOG_PATH, "%s/.ottla-segments", d->path);
    return path;
}

/* -1: there are none. */
static int64_t time_of_recovery_points(struct logdir *d) {
    char path[LOG_PATH];
    struct fs_stat st;
    snprintf(path, sizeof path, "%s/" RECOVERY_POINTS, d->path);
    return fs_stat(d->fs, path, &st) ? -1 : st.mtime_ms;
}

/* ---- at a start ---- */

static bool is_absent(const struct log *l, int64_t base, const char *suffix) {
    char path[LOG_PATH];
    struct fs_stat st;
    log_file_path(l, base, suffix, path);
    return fs_stat(log_fs(l), path, &st) == OE_NOTFOUND;
}

struct names_seen {
    bool any, cut;
};

static void see_name(void *to, const char *name, bool is_dir) {
    struct names_seen *seen = to;
    seen->any = true;
    seen->cut |= !strcmp(name, CUT_FILE);
}

static bool is_cut_or_new(const struct log *l) {
    char dir[LOG_PATH];
    struct names_seen seen = {0};
    log_path(l, dir);
    fs_list(log_fs(l), dir, see_name, &seen);
    return seen.cut || (!seen.any && l->trust != TRUST_ALL);
}

/* True: somebody else has removed the segment, and it is the first such one of the log. */
static bool look_for_segment(struct log *l, int64_t base) {
    if (!is_absent(l, base, ".log")) {
        vec_push(&l->listed, base);
        return false;
    }

    /* After a clean stop the list is up to date, and a .log.deleted is what compaction has replaced. */
    bool was_deleted = !l->dir->was_clean && !is_absent(l, base, ".log.deleted");
    l->dir->segment_list.removals++;
    if (l->lacks_files || was_deleted || is_cut_or_new(l)) return false;

    LOG_WARN("storage", "%s/%s/%020lld.log is missing, and this node has not deleted it", l->dir->path,
             l->name, (long long)base);
    write_marks_keep_lack(l);
    return true;
}

int segment_list_load(struct logdir *d) {
    char path[LOG_PATH], *rest;
    uint8_t *bytes = NULL;
    size_t n = 0;
    int err = fs_read_all(d->fs, list_path(d, path), FILE_LIMIT, &bytes, &n), lacking = 0;
    d->segment_list.may_exist = err != OE_NOTFOUND;

    bool holds = !err && n > HEADER && get_u32(bytes) == crc32c(0, bytes + AT_TIME, n - AT_TIME) &&
                 get_i64(bytes + AT_TIME) == time_of_recovery_points(d);
    char *line = holds ? strtok_r((char *)bytes + HEADER, "\n", &rest) : NULL;
    for (; line; line = strtok_r(NULL, "\n", &rest)) {
        char *base = strrchr(line, ' ');
        if (base) *base++ = 0;
        struct log *l = base ? logdir_get(d, line) : NULL;
        if (l) lacking += look_for_segment(l, strtoll(base, NULL, 10));
    }

    /* One that could not be read now may be readable at the next start. */
    if (err && err != OE_NOTFOUND) d->segment_list.removals++;
    free(bytes);
    return lacking;
}

/* ---- while it runs ---- */

void segment_list_note(struct log *l) {
    l->listed.n = 0;
    if (!strcmp(l->name, METADATA_LOG)) return; /* its snapshots say where it must begin */

    for (const struct segment *s = l->open->segments; l->open->count && s < log_active(l); s++) {
        if (s[1].base <= l->start) continue;
        if (l->listed.n && !log_may_have_gap(l, s[1].base)) break;
        vec_push(&l->listed, s->base);
    }
}

void segment_list_note_removal(struct log *l) {
    l->listed.n = 0;
    l->dir->segment_list.removals++;
}

static void add_lines(struct strbuf *text, const struct logdir *d, struct log *l) {
    log_lock(l);
    if (l->open) segment_list_note(l);

    /* The name of a later segment may not outlast a power cut. */
    if (l->dir == d && l->on_disk && !l->future && !l->deleted)
        vec_each (base, &l->listed)
            if (*base < l->recovery_point) strbuf_addf(text, "%s %lld\n", l->name, (long long)*base);
    log_unlock(l);
}

/* With the list's lock. */
static int delete_file(struct logdir *d) {
    char path[LOG_PATH];
    if (!d->segment_list.may_exist) return 0;

    int err = fs_unlink(d->fs, list_path(d, path));
    if (!err || err == OE_NOTFOUND) err = fs_sync_dir(d->fs, d->path);
    d->segment_list.may_exist = err != 0;
    return err;
}

/* With the list's lock. */
static int write_file(struct logdir *d, struct strbuf *text) {
    char path[LOG_PATH];
    uint8_t *bytes = (uint8_t *)text->s;
    int64_t time = time_of_recovery_points(d);
    if (!strbuf_ok(text) || text->len == HEADER || time < 0) return delete_file(d);

    put_i64(bytes + AT_TIME, time);
    put_u32(bytes, crc32c(0, bytes + AT_TIME, text->len - AT_TIME));
    d->segment_list.may_exist = true;
    int err = fs_write_atomic(d->fs, list_path(d, path), bytes, text->len);

    /* A full disk needs the deletions that wait for this. */
    return err == OE_NOSPC || err == OE_DESCRIPTORS ? delete_file(d) : err;
}

int segment_list_write(struct logdir *d) {
    struct segment_list *list = &d->segment_list;
    int64_t removals = list->removals;
    struct strbuf text;
    strbuf_init(&text, FILE_LIMIT);
    strbuf_add(&text, (char[HEADER]){0}, HEADER);

    struct pinned p = logdir_pin_all(d);
    for (size_t i = 0; i < p.count; i++) add_lines(&text, d, p.logs[i]);
    logdir_unpin_all(&p);

    /* If a later removal has been taken into account meanwhile, these lines may name its segment. */
    mutex_lock(&list->lock);
    int err = removals < list->knows ? 0 : write_file(d, &text);
    if (!err && removals > list->knows) list->knows = removals;
    mutex_unlock(&list->lock);

    strbuf_free(&text);
    return err;
}

int segment_list_update(struct logdir *d) {
    struct segment_list *list = &d->segment_list;
    mutex_lock(&list->lock);
    bool is_outdated = list->may_exist && list->knows < list->removals;
    mutex_unlock(&list->lock);
    return is_outdated ? segment_list_write(d) : segment_list_drop_outdated(d);
}

int segment_list_drop_outdated(struct logdir *d) {
    struct segment_list *list = &d->segment_list;
    mutex_lock(&list->lock);
    int64_t removals = list->removals;
    int err = list->knows < removals ? delete_file(d) : 0;
    if (!err) list->knows = removals;
    mutex_unlock(&list->lock);
    return err;
}
