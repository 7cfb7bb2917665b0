#include "client/backup/restore/plan.h"

#include "base/crc32c.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/sort.h"
#include "base/time/date.h"
#include "client/backup/omissions.h"
#include "client/backup/shrinkage.h"
#include "client/backup/store/dates.h"
#include "client/state/append.h"
#include "kafka/config/topic_name.h"
#include "kafka/link/state.h"
#include "kafka/record/batch.h"

/* ---- points ---- */

static int read_point(struct backup *backup, int64_t time_ms, struct point *point) {
    if (!catalog_read_point(&backup->main, time_ms, point)) return 0;
    return backup_fail(backup,
                       "%s; `ottla backup list` shows the restore points, and --point selects another one",
                       strbuf_str(&backup->main.error));
}

static int read_named_point(struct backup *backup, const struct catalog *catalog, struct plan *plan) {
    int64_t wanted_ms = plan->options->point_ms;
    if (wanted_ms < 0) return read_point(backup, catalog->at[catalog->n - 1], &plan->point);
    if (sorted_find_value(catalog->at, catalog->n, wanted_ms))
        return read_point(backup, wanted_ms, &plan->point);

    char time[DATE_TEXT];
    return backup_fail(backup, "there is no restore point at %s: `ottla backup list` shows their times",
                       date_utc(wanted_ms, time));
}

static int read_points_around(struct backup *backup, const struct catalog *catalog, struct plan *plan) {
    int64_t until_ms = plan->options->until_ms;
    struct points_around around;
    if (dates_find_around(backup, catalog, until_ms, &around)) return BACKUP_FAILED;

    bool has_before = around.before >= 0;
    if (has_before && read_point(backup, catalog->at[around.before], &plan->point)) return BACKUP_FAILED;
    if (around.after < 0 || (has_before && plan->point.taken_ms == until_ms)) return 0;

    struct point *later = has_before ? &plan->next : &plan->point;
    if (read_point(backup, catalog->at[around.after], later)) return BACKUP_FAILED;
    if (later->taken_ms <= until_ms) later->taken_ms = until_ms + 1;
    plan->later = later;

    char time[DATE_TEXT];
    if (around.after > around.before + 1 || around.is_after_unsure)
        backup_warn(
            backup,
            "the restore point %s is not known to be from that time, because a backup ran with a wrong "
            "clock. So the logs are cut by their timestamps, and settings and committed offsets come "
            "from another point",
            date_utc(catalog->at[around.before + 1], time));
    return 0;
}

static int read_points(struct backup *backup, struct plan *plan) {
    struct catalog catalog = {0};
    int status = catalog_list_some(backup, &catalog);
    if (!status && plan->options->until_ms >= 0)
        status = read_points_around(backup, &catalog, plan);
    else if (!status)
        status = read_named_point(backup, &catalog, plan);

    vec_free(&catalog);
    return status;
}

/* ---- topics ---- */

static const char *new_name(struct plan *plan, const char *name) {
    point_each (rename, &plan->options->renames) {
        if (!strcmp(rename->name, name)) return rename->value;
    }
    return arena_printf(&plan->point.texts, "%s%s", plan->options->prefix, name);
}

static int check_names(struct backup *backup, const struct plan *plan) {
    char time[DATE_TEXT];
    if (plan->options->selection.topics && !plan->topics.n)
        return backup_fail(
            backup, "no topic in the restore point %s matches --topics, which must match whole names%s",
            date_utc(plan->point.time_ms, time),
            omissions_offer_topic(backup, plan->options->selection.topics_text, &plan->point, NULL));

    point_each (rename, &plan->options->renames) {
        if (!plan_find_topic(plan, rename->name))
            return backup_fail(backup, "--rename: '%s' is not among the topics to restore%s", rename->name,
                               omissions_offer_topic(backup, rename->name, &plan->point, NULL));
    }

    const char **names;
    BACKUP_ALLOC(&backup->main, names, plan->topics.n);
    for (int i = 0; i < plan->topics.n; i++) names[i] = plan->topics.at[i].name;
    sort_values(names, plan->topics.n);
    for (int i = 0; i < plan->topics.n; i++) {
        if (!topic_name_valid(names[i], strlen(names[i])) || !strncmp(names[i], "__", 2))
            return backup_fail(backup, "'%s' cannot be the name of a restored topic", names[i]);
        if (i && !strcmp(names[i], names[i - 1]))
            return backup_fail(backup, "two topics would be restored as '%s'", names[i]);
    }
    return 0;
}

/* The same topic in the point after --until, or NULL. */
static const struct point_topic *find_later_topic(const struct plan *plan, const struct point_topic *saved) {
    const struct point_topic *later = plan->later ? point_find_topic(plan->later, saved->name) : NULL;
    return later && uuid_equal(&later->id, &saved->id) ? later : NULL;
}

static void add_topic(struct plan *plan, const struct point_topic *saved) {
    if (!backup_selects(&plan->options->selection, saved->name)) return;

    const struct point_topic *later = find_later_topic(plan, saved);
    struct plan_topic topic = {
        .saved = saved, .name = new_name(plan, saved->name), .logs_n = saved->partitions.n};
    if (later && later->partitions.n > topic.logs_n) topic.logs_n = later->partitions.n;
    vec_push(&plan->topics, topic);
    plan->logs_n += topic.logs_n;
}

static int compare_topics(const void *one, const void *other) {
    return strcmp(((const struct plan_topic *)one)->saved->name,
                  ((const struct plan_topic *)other)->saved->name);
}

static int choose_topics(struct backup *backup, struct plan *plan) {
    point_each (saved, &plan->point.topics) add_topic(plan, saved);
    point_each (saved, &plan->next.topics) {
        if (!point_find_topic(&plan->point, saved->name)) add_topic(plan, saved);
    }

    if (plan->topics.n)
        qsort(plan->topics.at, (size_t)plan->topics.n, sizeof *plan->topics.at, compare_topics);
    return check_names(backup, plan);
}

static int compare_with_topic(const void *name, const void *topic) {
    return strcmp(name, ((const struct plan_topic *)topic)->saved->name);
}

const struct plan_topic *plan_find_topic(const struct plan *plan, const char *saved_name) {
    if (!plan->topics.n) return NULL;
    return bsearch(saved_name, plan->topics.at, (size_t)plan->topics.n, sizeof *plan->topics.at,
                   compare_with_topic);
}

/* ---- logs ---- */

static void add_pieces(struct plan_log *log, const struct point_partition *saved, int64_t from,
                       bool may_cut) {
    point_each (object, &saved->objects) {
        if (object->end <= from) continue;
        vec_push(&log->pieces,
                 (struct plan_piece){log, object, log->pieces.n, from, INT64_MAX, may_cut, .producer_id = -1,
                                     .first_ms = -1, .history = saved->history.bytes});
    }
    if (log->leader_epoch < saved->leader_epoch) log->leader_epoch = saved->leader_epoch;
}

static const struct point_partition *find_partition(const struct point_topic *topic, int32_t index) {
    return topic && index < topic->partitions.n ? &topic->partitions.at[index] : NULL;
}

static void plan_log(const struct plan *plan, struct plan_log *log) {
    const struct point_partition *before = NULL;
    if (plan->later != &plan->point)
        before = find_partition(point_find_topic(&plan->point, log->saved->name), log->partition);

    const struct point_partition *next = find_partition(find_later_topic(plan, log->saved), log->partition);
    if (before && next && (next->history_ms != before->history_ms || next->start > before->end)) next = NULL;
    if (before && next && tags_contradict(before->history.first_tag, next->history.first_tag)) next = NULL;
    ASSERT(before || next);

    log->before = before;
    log->next = next;
    log->start = log->fed_end = before ? before->start : next->start;
    log->end = before ? before->end : next->start;
    log->last_epoch = before ? before->last.epoch : -1;
    if (before) add_pieces(log, before, log->start, false);
    if (next) add_pieces(log, next, log->end, true);
}

void plan_take_later_point_alone(struct plan_log *log) {
    ASSERT(log->before && log->next && log->next->start <= log->before->end);
    log->start = log->fed_end = log->next->start;
    log->pieces.n = 0;
    add_pieces(log, log->next, log->start, false);
    point_each (piece, &log->pieces) piece->may_cut = piece->object->end > log->before->end;
}

int plan_choose(struct backup *backup, const struct restore_options *options, struct plan *plan) {
    struct random random;
    random_seed(&random, clock_entropy());
    *plan = (struct plan){.options = options, .id = uuid_random(&random)};
    point_init(&plan->point);
    point_init(&plan->next);

    int status = read_points(backup, plan);
    if (!status) status = shrinkage_check_restore(backup, options, &plan->point, &plan->next);
    if (!status) status = choose_topics(backup, plan);
    struct plan_log *log = plan->logs = xcalloc((size_t)plan->logs_n + 1, sizeof *log);
    if (status) return status;

    point_each (topic, &plan->topics) {
        topic->logs = log;
        for (int32_t i = 0; i < topic->logs_n; i++, log++) {
            *log = (struct plan_log){topic->saved, i,
                                     .leader = leader_unknown(kstr_of(topic->name), topic->id, i)};
            plan_log(plan, log);
            if (era_next(log->leader_epoch) < 0)
                return backup_fail(backup, "topic '%s', partition %d: no leader epoch is left after %d",
                                   topic->saved->name, i, log->leader_epoch);
        }
    }
    return 0;
}

int plan_drop_unused_logs(struct backup *backup, struct plan *plan) {
    struct plan_log *to = plan->logs, *from = plan->logs;
    int kept = 0;

    point_each (topic, &plan->topics) {
        for (; from < topic->logs; from++) vec_free(&from->pieces);
        topic->logs = to;
        memmove(to, from, (size_t)topic->logs_n * sizeof *to);
        to += topic->logs_n;
        from += topic->logs_n;

        ASSERT(!topic->configs.n); /* they are chosen later */
        if (topic->logs_n) plan->topics.at[kept++] = *topic;
    }
    for (; from < plan->logs + plan->logs_n; from++) vec_free(&from->pieces);

    plan->topics.n = kept;
    plan->logs_n = (int)(to - plan->logs);
    for (struct plan_log *log = plan->logs; log < to; log++)
        point_each (piece, &log->pieces) piece->log = log;
    return check_names(backup, plan);
}

int64_t plan_log_bytes(const struct plan_log *log) {
    int64_t bytes = 0;
    point_each (piece, &log->pieces) {
        if (piece->object->base < log->end) bytes += piece->is_known ? piece->len : piece->object->size;
    }
    return bytes;
}

void plan_release(struct plan *plan) {
    for (int i = 0; i < plan->logs_n; i++) {
        vec_free(&plan->logs[i].pieces);
        vec_free(&plan->logs[i].markers);
    }
    point_each (topic, &plan->topics) vec_free(&topic->configs);
    free(plan->logs);
    vec_free(&plan->topics);
    vec_free(&plan->acls);
    point_free(&plan->point);
    point_free(&plan->next);
}

/* ---- pieces ---- */

static void measure_piece(struct plan_piece *piece, const uint8_t *bytes) {
    piece->at = piece->len = piece->crc = 0;
    piece->epoch = -1;

    for (int64_t at = 0; at < piece->object->size; at += batch_size(bytes + at)) {
        const uint8_t *batch = bytes + at;
        if (batch_last_offset(batch) < piece->from) {
            piece->at = at + batch_size(batch);
            continue;
        }

        if (batch_last_offset(batch) >= piece->to) return;

        int64_t producer_id = batch_producer_id(batch);
        if (!piece->len) piece->first_ms = batch_max_timestamp(batch);
        piece->last_ms = batch_max_timestamp(batch);
        piece->len += batch_size(batch);
        piece->end = batch_last_offset(batch) + 1;
        piece->crc = crc32c(piece->crc, batch, BATCH_HEADER);
        if (batch_leader_epoch(batch) > piece->epoch) piece->epoch = batch_leader_epoch(batch);
        if (producer_id > piece->producer_id && producer_id < STATE_ONE_PRODUCER_ID)
            piece->producer_id = producer_id;
    }
}

static char *name_piece(const struct plan_piece *piece, char name[REMOTE_NAME_MAX]) {
    return point_object_name(piece->log->saved, piece->log->partition, piece->object, name);
}

int plan_read_piece(struct backup_worker *worker, const struct plan *plan, struct plan_piece *piece) {
    const struct plan_piece before = *piece;
    char name[REMOTE_NAME_MAX];
    int err = catalog_read_object(worker, name_piece(piece, name), piece->object, !before.is_known);
    if (err) return backup_store_done(worker, err);

    measure_piece(piece, worker->buffer);
    piece->is_known = true;
    if (before.is_known && piece->crc != before.crc)
        return backup_fail(worker->backup, "%s has changed since it was checked", name);
    if (piece->epoch > piece->log->leader_epoch)
        return backup_fail(worker->backup, "%s is damaged: a batch has a later leader epoch than its point",
                           name);
    return 0;
}

struct listed_piece {
    int32_t round, order;
    struct plan_piece *piece;
};

struct piece_list {
    const struct plan *plan;
    plan_task *task;
    VEC(struct listed_piece) pieces;
};

static void run_piece(struct backup_worker *worker, void *arg, int index) {
    struct piece_list *list = arg;
    struct plan_piece *piece = list->pieces.at[index].piece;
    list->task(worker, list->plan, piece);
    worker->backup->done += piece->object->size;
    worker->backup->bytes += piece->object->size;
}

int plan_run_pieces(struct backup *backup, const struct plan *plan, const char *step, plan_task *task,
                    bool (*is_wanted)(const struct plan_piece *piece)) {
    struct piece_list list = {plan, task};
    int64_t bytes = 0;
    for (int i = 0; i < plan->logs_n; i++) {
        point_each (piece, &plan->logs[i].pieces) {
            if (is_wanted && !is_wanted(piece)) continue;
            vec_push(&list.pieces, (struct listed_piece){piece->index, i, piece});
            bytes += piece->object->size;
        }
    }

    sort_by_two(list.pieces.at, list.pieces.n, round, order);
    int status = backup_run_tasks(backup, step, bytes, run_piece, &list, list.pieces.n);
    vec_free(&list.pieces);
    return status;
}

static void check_piece(struct backup_worker *worker, const struct plan *plan, struct plan_piece *piece) {
    plan_read_piece(worker, plan, piece);
}

static bool is_unknown(const struct plan_piece *piece) { return !piece->is_known; }

static bool is_unknown_end(const struct plan_piece *piece) {
    return !piece->is_known && (piece->may_cut || piece->to < piece->object->end);
}

int plan_check_inventory(struct backup *backup, const struct plan *plan) {
    /* The names of a topic's objects begin with its own, so a restore of one topic lists little else. */
    const char *topic = plan->topics.n == 1 ? plan->topics.at[0].saved->name : "";
    struct inventory inventory;
    int status = inventory_list(backup, *topic == '.' ? "" : topic, &inventory);

    for (int i = 0; i < plan->logs_n && !status; i++) {
        point_each (piece, &plan->logs[i].pieces) {
            char name[REMOTE_NAME_MAX];
            int err = inventory_check(&backup->main, &inventory, name_piece(piece, name), piece->object);
            if (err) status = backup_store_done(&backup->main, err);
        }
    }
    inventory_free(&inventory);
    return status;
}

static void cut_pieces(struct plan_log *log) {
    while (log->pieces.n) {
        struct plan_piece *last = &log->pieces.at[log->pieces.n - 1];
        if (last->from >= log->end || last->object->base >= log->end) {
            log->pieces.n--;
            continue;
        }

        last->to = log->end;
        if (last->to < last->object->end) last->is_known = false;
        return;
    }
}

int plan_check_objects(struct backup *backup, struct plan *plan) {
    for (int i = 0; i < plan->logs_n; i++) cut_pieces(&plan->logs[i]);

    /* With a later point, until.c has looked at the inventory already. */
    int status = plan->later ? 0 : plan_check_inventory(backup, plan);
    if (!status)
        status = plan_run_pieces(backup, plan, "checking", check_piece,
                                 plan->options->single_pass ? is_unknown_end : is_unknown);

    for (struct plan_log *log = plan->logs; log < plan->logs + plan->logs_n && !status; log++) {
        if (log->before && log->end == log->before->end) continue;
        const struct plan_piece *last = log->pieces.n ? &log->pieces.at[log->pieces.n - 1] : NULL;
        log->last_epoch = last ? last->epoch : -1;

        /* Compaction may have left a gap before the batch at which it was cut. */
        if (!last || last->is_known) log->end = last ? last->end : log->start;
    }
    return status;
}
