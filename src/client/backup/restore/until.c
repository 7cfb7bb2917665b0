/* The last point before the time gives the settings, the log starts and the commits, and all of its records
 * are restored, whatever their timestamps. The point after the time gives the records since then, and
 * time_cut.h says how many of them were there. With no point before the time, the first one gives everything.
 *
 * What two points cannot show is of two kinds:
 *
 *   - Records of that time are in neither point, or may not be. The topic is *inexact*, and the restore is
 *     refused unless the user accepts that.
 *   - Something has changed between the points, at an unknown moment. It is restored as in the earlier one,
 *     and named. */
#include "client/backup/restore/until.h"

#include <stdio.h>

#include "base/crc32c.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/time/date.h"
#include "base/time/parse.h"
#include "client/backup/naming.h"
#include "client/backup/restore/schemas.h"
#include "client/cluster_clock.h"
#include "kafka/record/batch.h"

enum {
    FUTURE_MS = CALENDAR_DAY_MS, /* more than any time zone explains */
    DELIVERY_MS = 120 * 1000,    /* a producer's default limit for retrying a batch */
};

/* ---- the time ---- */

/* What a number stands for if its unit was not milliseconds. NULL: nothing that is likely. */
static const char *guess_other_unit(int64_t number, int64_t *meant_ms) {
    static const struct {
        const char *name;
        int64_t per_second;
    } units[] = {{"seconds", 1}, {"microseconds", 1000000}, {"nanoseconds", 1000000000}};

    /* From 2001 to 2286, seconds since 1970 have ten digits. */
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        int64_t per_second = units[i].per_second, seconds = number / per_second;
        if (seconds < INT64_C(1000000000) || seconds >= INT64_C(10000000000)) continue;
        *meant_ms = seconds * 1000 + number % per_second * 1000 / per_second;
        return units[i].name;
    }

    if (number < 20010101 || number > 22861231) return NULL;
    char date[DATE_TEXT];
    snprintf(date, sizeof date, "%d-%02d-%02dZ", (int)(number / 10000), (int)(number / 100 % 100),
             (int)(number % 100));
    return time_parse_date(date, NULL, meant_ms) ? NULL : "a date";
}

int until_check_time(struct backup *backup, const struct plan *plan) {
    int64_t until_ms = plan->options->until_ms, meant_ms;
    char time[DATE_TEXT], other[DATE_TEXT];

    const char *unit = guess_other_unit(until_ms, &meant_ms);
    if (unit)
        return backup_fail(backup,
                           "--until %lld looks like %s, but a number counts milliseconds since 1970. "
                           "You probably mean `--until %s`",
                           (long long)until_ms, unit, date_utc(meant_ms, other));

    if (until_ms - FUTURE_MS > clock_wall_ms() && until_ms - FUTURE_MS > plan->point.taken_ms && !plan->later)
        return backup_fail(backup,
                           "--until %s is in the future. Without --until, the last restore point is "
                           "restored, which is from %s",
                           date_utc(until_ms, time), date_utc(plan->point.taken_ms, other));

    if (until_ms > plan->point.taken_ms && !plan->later)
        backup_warn(backup, "the last restore point is from %s: nothing later has been backed up",
                    date_utc(plan->point.taken_ms, other));
    return 0;
}

/* ---- finding the cuts ---- */

static bool is_before_all_points(const struct plan *plan) { return plan->later == &plan->point; }

static bool is_compacted(const struct point *point, const char *name) {
    const struct point_topic *topic = point_find_topic(point, name);
    const char *policy = topic ? point_topic_config(topic, "cleanup.policy") : NULL;
    return policy && strstr(policy, "compact");
}

static struct cut_question question_for(const struct plan *plan, const struct plan_log *log) {
    const char *name = log->saved->name;
    return (struct cut_question){.until_ms = plan->options->until_ms,
                                 .earliest_ms = is_before_all_points(plan) ? 0 : plan->point.taken_ms,
                                 .latest_ms = plan->later->taken_ms,
                                 .is_compacted =
                                     is_compacted(&plan->point, name) || is_compacted(plan->later, name)};
}

static void vote_in_piece(struct backup_worker *worker, const struct plan *plan, struct plan_piece *piece) {
    if (plan_read_piece(worker, plan, piece)) return;

    /* Offsets between two objects count as the later one's. */
    bool continues = piece->index > 0 && piece[-1].may_cut;
    struct cut_question question = question_for(plan, piece->log);
    piece->cut = xmalloc(sizeof *piece->cut);
    *piece->cut = time_cut_empty(continues ? piece[-1].object->end : piece->from);

    const uint8_t *bytes = worker->buffer + piece->at;
    for (int64_t at = 0; at < piece->len; at += batch_size(bytes + at))
        time_cut_add(piece->cut, &question, bytes + at);
}

static int find_cuts(struct backup *backup, struct plan *plan) {
    int status = plan_run_pieces(backup, plan, "finding the time", vote_in_piece, plan_piece_may_be_cut);

    for (struct plan_log *log = plan->logs; log < plan->logs + plan->logs_n; log++) {
        log->cut = time_cut_empty(log->before ? log->before->end : log->start);
        point_each (piece, &log->pieces) {
            if (!status && piece->cut) time_cut_join(&log->cut, piece->cut);
            free(piece->cut);
            piece->cut = NULL;
        }
    }
    return status;
}

static bool keeps_records(const struct plan_log *log) { return log->cut.at > log->cut.from; }

static int check_not_before_all_records(struct backup *backup, const struct plan *plan) {
    int64_t oldest_ms = INT64_MAX;
    for (const struct plan_log *log = plan->logs; log < plan->logs + plan->logs_n; log++) {
        if (keeps_records(log)) return 0;
        if (log->cut.end > log->cut.from && log->cut.first_ms < oldest_ms) oldest_ms = log->cut.first_ms;
    }
    if (oldest_ms == INT64_MAX) return 0;

    char time[DATE_TEXT], oldest[DATE_TEXT], first[DATE_TEXT];
    return backup_fail(backup,
                       "--until %s is before all records of these topics, so they would be empty. The "
                       "records begin at %s, and the first restore point is `--point %s`",
                       date_utc(plan->options->until_ms, time), date_utc(oldest_ms, oldest),
                       date_utc(plan->point.time_ms, first));
}

/* ---- topics that are inexact ---- */

enum flaw { FLAW_NONE, FLAW_DELETED, FLAW_RECREATED, FLAW_REMOVED, FLAW_BROKEN, FLAW_COMPACTED, FLAWS };

static const char *const flaw_sentences[FLAWS] = {
    [FLAW_DELETED] = "these topics were deleted before the next backup, or left out of it, so their records "
                     "since the point before are missing",
    [FLAW_RECREATED] = "these topics were deleted and created again between the two points, so only the old "
                       "topic as of the point before can be restored",
    [FLAW_REMOVED] = "retention or DeleteRecords removed records of these topics before a backup saved them",
    [FLAW_BROKEN] =
        "the next point does not continue these topics, as after a loss of records in the cluster, "
        "so their records since the point before are missing",
    [FLAW_COMPACTED] = "compaction removed values of that time before a backup saved them, so keys of these "
                       "topics may be missing or have older values",
};

/* Did the cleaner use no record from this offset on, by the time that the later point was saved? */
static bool is_later_point_exact_at(const struct plan_log *log, int64_t end) {
    const struct point_partition *next = log->next;
    if (next->may_have_deleted_keys) return false;
    return end >= (next->exact_from >= 0 ? next->exact_from : next->end);
}

/* Behind a gap, the records of the point before may have lost their tombstones. */
static bool may_revive_keys(const struct plan_log *log) {
    return log->before && log->next->since_ms != log->before->since_ms;
}

static enum flaw flaw_of_log(const struct plan *plan, const struct plan_log *log,
                             const struct point_topic *later) {
    /* happens in a cluster without topic ids */
    if (log->partition >= later->partitions.n) return FLAW_RECREATED;
    int64_t start = later->partitions.at[log->partition].start;

    /* Most logs have lost their oldest records by the time of the first backup. */
    bool is_start_usual = is_before_all_points(plan) && keeps_records(log);
    if (start > (log->before ? log->before->end : 0) && !is_start_usual) return FLAW_REMOVED;
    if (!log->next) return FLAW_BROKEN;
    bool lacks_values = time_cut_has_gap(&log->cut) && !is_later_point_exact_at(log, log->cut.at);
    return lacks_values ? FLAW_COMPACTED : FLAW_NONE;
}

static enum flaw flaw_of_topic(const struct plan *plan, const struct plan_topic *topic) {
    const struct point_topic *later = point_find_topic(plan->later, topic->saved->name);
    if (!later) return FLAW_DELETED;
    if (!uuid_equal(&later->id, &topic->saved->id)) return FLAW_RECREATED;

    enum flaw flaw = FLAW_NONE;
    for (int i = 0; i < topic->logs_n && !flaw; i++) flaw = flaw_of_log(plan, &topic->logs[i], later);
    return flaw;
}

/* Returns how many there are. */
static int name_inexact_topics(struct backup *backup, const struct plan *plan) {
    int count = 0;
    for (enum flaw flaw = FLAW_NONE + 1; flaw < FLAWS; flaw++) {
        struct naming naming = {backup, flaw_sentences[flaw]};
        point_each (topic, &plan->topics) {
            if (flaw_of_topic(plan, topic) == flaw) naming_add(&naming, "'%s'", topic->saved->name);
        }
        naming_flush(&naming);
        count += naming.count;
    }
    return count;
}

static int refuse_inexact(struct backup *backup, const struct plan *plan) {
    char time[DATE_TEXT], point[DATE_TEXT], before[2 * DATE_TEXT] = "";
    if (!is_before_all_points(plan))
        snprintf(before, sizeof before, "`--point %s` and ", date_utc(plan->point.time_ms, point));

    return backup_fail(backup,
                       "the backup does not have these topics as they were at %s, so nothing was restored. "
                       "The nearest exact %s %s`--point %s`. You can also leave the topics out with "
                       "--topics, or accept them as they are with --inexact",
                       date_utc(plan->options->until_ms, time), *before ? "states are" : "state is", before,
                       date_utc(plan->later->time_ms, point));
}

/* ---- topics and partitions that are newer than the point before ---- */

/* Partitions are usually added in one step, so a record in one of them dates them all. */
static int leave_out_what_came_later(struct backup *backup, struct plan *plan) {
    struct naming topics = {backup, "these topics are left out, because they were created after the point "
                                    "before, and have no record up to that time"};
    struct naming partitions = {backup, "these partitions are left out, because they were added after the "
                                        "point before, and have no record up to that time"};
    point_each (topic, &plan->topics) {
        int old = 0;
        bool is_used = false;
        for (const struct plan_log *log = topic->logs; log < topic->logs + topic->logs_n; log++) {
            old += log->before != NULL;
            is_used |= !log->before && log->end > log->start;
        }
        if (is_used || old == topic->logs_n) continue;

        if (old)
            naming_add(&partitions, "%d to %d of '%s'", old, topic->logs_n - 1, topic->saved->name);
        else
            naming_add(&topics, "'%s'", topic->saved->name);
        topic->logs_n = old;
    }

    naming_flush(&topics);
    naming_flush(&partitions);
    return plan_drop_unused_logs(backup, plan);
}

/* ---- what else may differ ---- */

static void name_wrong_clocks(struct backup *backup, const struct plan *plan) {
    struct naming disordered = {backup, "timestamps are out of order around that time, so these logs end "
                                        "where most of them agree"};
    struct naming undated = {backup,
                             "the records at the end of these logs have timestamps at which they were "
                             "not written, so the logs may end too early or too late"};

    for (const struct plan_log *log = plan->logs; log < plan->logs + plan->logs_n; log++) {
        const struct time_cut *cut = &log->cut;
        int64_t left_out = cut->all.early - cut->kept.early;
        if (left_out || cut->kept.late)
            naming_add(&disordered,
                       "'%s' partition %d at offset %lld (%lld later records kept, %lld earlier "
                       "ones left out)",
                       log->saved->name, log->partition, (long long)cut->at, (long long)cut->kept.late,
                       (long long)left_out);

        bool is_slow = keeps_records(log) && !is_before_all_points(plan) &&
                       cut->last_kept_ms < plan->point.taken_ms - DELIVERY_MS;
        bool is_fast = cut->at < cut->end && cut->first_left_ms > plan->later->taken_ms;
        if (is_slow || is_fast)
            naming_add(&undated, "'%s' partition %d at offset %lld", log->saved->name, log->partition,
                       (long long)cut->at);
    }
    naming_flush(&disordered);
    naming_flush(&undated);
}

static void name_limits_of_first_point(struct backup *backup, const struct plan *plan) {
    char time[DATE_TEXT];
    backup_warn(backup,
                "no restore point is that old, so topics, settings, ACLs and committed offsets are those of "
                "the first one, from %s",
                date_utc(plan->point.taken_ms, time));

    struct naming empty = {backup, "these topics have no record up to that time, and are restored empty"};
    struct naming shortened = {backup, "these topics may have had older records, which no point has"};
    point_each (topic, &plan->topics) {
        bool has_records = false, keeps_some = false, starts_late = false;
        for (const struct plan_log *log = topic->logs; log < topic->logs + topic->logs_n; log++) {
            has_records |= log->cut.end > log->cut.from;
            keeps_some |= log->end > log->start;
            starts_late |= log->start > 0;
        }
        if (has_records && !keeps_some) naming_add(&empty, "'%s'", topic->saved->name);
        if (starts_late) naming_add(&shortened, "'%s'", topic->saved->name);
    }
    naming_flush(&empty);
    naming_flush(&shortened);
}

static void name_moved_starts(struct backup *backup, const struct plan *plan) {
    struct naming naming = {backup, "these topics start as in the point before, so records come back that "
                                    "may have been deleted by that time"};
    point_each (topic, &plan->topics) {
        bool has_moved = false;
        for (const struct plan_log *log = topic->logs; log < topic->logs + topic->logs_n; log++)
            has_moved |= log->next && log->next->start > log->start;
        if (has_moved) naming_add(&naming, "'%s'", topic->saved->name);
    }
    naming_flush(&naming);
}

/* A batch that the earlier limit would have refused shows that the limit had been raised by then. */
static void fit_size_limit(struct plan *plan, const struct plan_topic *topic) {
    static const char key[] = "max.message.bytes";
    const struct point_topic *later = point_find_topic(plan->later, topic->saved->name);
    const char *raised = later ? point_topic_config(later, key) : NULL;
    int64_t largest = 0, limit, later_limit;
    if (number_parse(kstr_of(point_topic_config(topic->saved, key)), 0, INT64_MAX, &limit) ||
        number_parse(kstr_of(raised), limit, INT64_MAX, &later_limit))
        return;

    for (const struct plan_log *log = topic->logs; log < topic->logs + topic->logs_n; log++)
        if (largest < log->cut.kept.largest) largest = log->cut.kept.largest;
    point_each (config, &topic->saved->configs) {
        if (largest > limit && !strcmp(config->name, key)) config->value = raised;
    }
}

static void name_changed_configs(struct backup *backup, const struct plan *plan) {
    struct naming naming = {backup, "these settings were changed between the two points, perhaps before "
                                    "that time; the earlier value is restored"};
    point_each (topic, &plan->topics) {
        const struct point_topic *before = topic->saved;
        const struct point_topic *later = point_find_topic(plan->later, before->name);
        if (!later || !uuid_equal(&later->id, &before->id)) continue;

        point_each (config, &later->configs) {
            const char *value = point_topic_config(before, config->name);
            if (!value || strcmp(value, config->value) != 0)
                naming_add(&naming, "%s of '%s' (from %s to %s)", config->name, before->name,
                           value ? value : "the default", config->value);
        }
        point_each (config, &before->configs) {
            if (!point_topic_config(later, config->name))
                naming_add(&naming, "%s of '%s' (from %s to the default)", config->name, before->name,
                           config->value);
        }
    }
    naming_flush(&naming);
}

static uint32_t add_text(uint32_t crc, const char *text) {
    return text ? crc32c(crc, text, strlen(text) + 1) : ~crc;
}

/* The two sums do not depend on the order in which a broker lists things. */
static uint64_t sum_of_acls(const struct point *point) {
    uint64_t sum = 0;
    point_each (rule, &point->acls) {
        const int8_t codes[] = {rule->type, rule->pattern, rule->operation, rule->permission};
        uint32_t crc = crc32c(0, codes, sizeof codes);
        sum += add_text(add_text(add_text(crc, rule->resource), rule->principal), rule->host);
    }
    return sum;
}

static uint64_t sum_of_quotas(const struct point *point) {
    uint64_t sum = 0;
    point_each (quota, &point->quotas) {
        uint32_t crc = add_text(crc32c(0, &quota->value, sizeof quota->value), quota->key);
        point_each (part, &quota->entity) sum += add_text(add_text(crc, part->name), part->value);
    }
    return sum;
}

static void name_changed_rights(struct backup *backup, const struct plan *plan) {
    unsigned without = plan->options->selection.without;
    if (!restore_is_full(plan->options)) return;

    static const char sentence[] = "were changed between the two points, perhaps before that time; the "
                                   "earlier ones are restored";
    if (!(without & BACKUP_ACLS) && sum_of_acls(&plan->point) != sum_of_acls(plan->later))
        backup_warn(backup, "ACLs %s", sentence);
    if (!(without & BACKUP_QUOTAS) && sum_of_quotas(&plan->point) != sum_of_quotas(plan->later))
        backup_warn(backup, "quotas %s", sentence);
}

static bool has_commit(const struct point_group *group, const struct point_commit *wanted) {
    point_each (commit, &group->commits) {
        if (commit->partition == wanted->partition && !strcmp(commit->topic, wanted->topic)) return true;
    }
    return false;
}

/* The later point's commit would make the group skip what it read after that time. */
static void name_missing_commits(struct backup *backup, const struct plan *plan) {
    struct naming naming = {backup,
                            "these groups first committed to a partition after the point before, so they "
                            "start there where auto.offset.reset says; `ottla group reset` sets an offset"};
    if (plan->options->selection.without & BACKUP_GROUPS) return;

    point_each (group, &plan->later->groups) {
        const struct point_group *before = point_find_group(&plan->point, group->name);
        const struct plan_topic *named = NULL;
        point_each (commit, &group->commits) {
            const struct plan_topic *topic = plan_find_topic(plan, commit->topic);
            if (!topic || topic == named || commit->partition >= topic->logs_n) continue;
            if (before && has_commit(before, commit)) continue;

            naming_add(&naming, "'%s' in '%s'", group->name, commit->topic);
            named = topic;
        }
    }
    naming_flush(&naming);
}

/* ---- the whole ---- */

static void set_ends(struct backup *backup, struct plan *plan) {
    struct naming naming = {backup, "these compacted logs start as in the next point, so they may lack "
                                    "records that were deleted only after that time"};
    for (struct plan_log *log = plan->logs; log < plan->logs + plan->logs_n; log++) {
        log->end = log->cut.at;
        bool is_behind_gap = keeps_records(log) && time_cut_has_gap(&log->cut);
        if (!is_behind_gap || !may_revive_keys(log) || !is_later_point_exact_at(log, log->end)) continue;

        if (log->next->start > log->start)
            naming_add(&naming, "'%s' partition %d at offset %lld", log->saved->name, log->partition,
                       (long long)log->next->start);
        plan_take_later_point_alone(log);
    }
    naming_flush(&naming);
}

int until_apply(struct backup *backup, struct plan *plan, struct backup_restored *restored) {
    if (!plan->later) return 0;

    int status = plan_check_inventory(backup, plan);
    if (!status) status = find_cuts(backup, plan);
    if (!status && is_before_all_points(plan)) status = check_not_before_all_records(backup, plan);
    if (!status) status = restore_schemas_keep_needed(backup, plan);
    if (status) return status;

    restored->inexact_topics = name_inexact_topics(backup, plan);
    if (restored->inexact_topics && !plan->options->inexact) return refuse_inexact(backup, plan);

    set_ends(backup, plan);
    name_wrong_clocks(backup, plan);
    if (is_before_all_points(plan)) {
        name_limits_of_first_point(backup, plan);
        return 0;
    }

    if (leave_out_what_came_later(backup, plan)) return BACKUP_FAILED;
    name_moved_starts(backup, plan);
    point_each (topic, &plan->topics) fit_size_limit(plan, topic);
    name_changed_configs(backup, plan);
    name_changed_rights(backup, plan);
    name_missing_commits(backup, plan);
    return 0;
}

/* ---- ends that have moved since ---- */

static bool has_moved_into_gap(const struct plan_log *log) {
    if (!log->next || log->end == log->cut.at) return false;
    if (time_cut_has_gap(&log->cut)) return !is_later_point_exact_at(log, log->end);
    return log->cut.gap < log->end && (may_revive_keys(log) || !is_later_point_exact_at(log, log->end));
}

int until_check_moved_ends(struct backup *backup, const struct plan *plan, struct backup_restored *restored) {
    if (!plan->later) return 0;

    struct naming naming = {backup, flaw_sentences[FLAW_COMPACTED]};
    point_each (topic, &plan->topics) {
        bool is_inexact = false;
        for (int i = 0; i < topic->logs_n; i++) is_inexact |= has_moved_into_gap(&topic->logs[i]);
        if (is_inexact && !flaw_of_topic(plan, topic)) naming_add(&naming, "'%s'", topic->saved->name);
    }
    naming_flush(&naming);

    restored->inexact_topics += naming.count;
    return naming.count && !plan->options->inexact ? refuse_inexact(backup, plan) : 0;
}

/* ---- a point that may be later than it says ---- */

void until_warn_of_late_records(struct backup *backup, const struct plan *plan) {
    if (plan->options->until_ms < 0 || is_before_all_points(plan)) return;

    /* The cluster's clock can be wrong too, but those of producers always differ a little from it. */
    int64_t late_ms = plan->options->until_ms + (plan->point.is_witnessed ? CLUSTER_CLOCK_TOLERATED_MS : 0);
    struct naming naming = {
        backup, "the clock that dated the point before that time may have been behind, or "
                "that of a producer ahead: the point has later records, which are restored, in these logs"};
    for (const struct plan_log *log = plan->logs; log < plan->logs + plan->logs_n; log++) {
        const struct plan_piece *last = NULL;
        point_each (piece, &log->pieces) {
            if (!piece->may_cut && piece->len) last = piece;
        }
        if (last && last->last_ms > late_ms)
            naming_add(&naming, "'%s' partition %d", log->saved->name, log->partition);
    }
    naming_flush(&naming);
}
