#include "client/backup/store/dates.h"

#include "base/err.h"
#include "base/io/clock.h"
#include "client/cluster_clock.h"

struct date {
    int64_t ms;
    bool is_known; /* false: `ms` says nothing, unless it was stored early */
    bool is_witnessed;
    int64_t stored_early_ms; /* not 0: it was in the store then, so it is from between that time and `ms` */
};

/* Does its name only follow that of the point before? */
static bool is_pushed(const struct catalog *catalog, int index) {
    return index > 0 && index < catalog->n && catalog->at[index] == catalog->at[index - 1] + 1;
}

static int note_written_ms(void *written_ms, const struct object_entry *entry) {
    *(int64_t *)written_ms = entry->modified_ms;
    return 0;
}

/* Copying a store only makes its objects younger, so this never doubts a point for having been copied. */
static int check_stored_early(struct backup *backup, int64_t time_ms, int64_t *early_ms) {
    char name[CATALOG_NAME_MAX];
    int64_t written_ms = 0;
    int err = object_store_list(backup->store, catalog_point_name(time_ms, name), OBJECT_LIST_ALL,
                                note_written_ms, &written_ms, &backup->main.error);
    *early_ms = written_ms > 0 && written_ms < time_ms - CLUSTER_CLOCK_TOLERATED_MS ? written_ms : 0;
    return backup_store_done(&backup->main, err);
}

/* The cluster has dated this point before an earlier one, so its clock was wrong at one of the two runs. The
 * date counts only if the earlier point is shown to be the wrong one. */
static int check_witness(struct backup *backup, const struct catalog *catalog, int index, struct date *date) {
    int first = index;
    while (is_pushed(catalog, first)) first--;

    int64_t early_ms;
    int status = check_stored_early(backup, catalog->at[first], &early_ms);
    date->is_known = early_ms || catalog->at[first] > clock_wall_ms() + CLUSTER_CLOCK_TOLERATED_MS;
    date->is_witnessed = date->is_known;
    return status;
}

static int read_date(struct backup *backup, const struct catalog *catalog, int index, struct date *date) {
    struct point point;
    point_init(&point);
    int err = catalog_read_point(&backup->main, catalog->at[index], &point);
    *date = (struct date){err ? catalog->at[index] : point.taken_ms, true, !err && point.is_witnessed};
    point_free(&point);

    /* Whoever needs such a point reports it. */
    if (err == OE_CORRUPT || err == OE_NOTFOUND) return 0;
    if (err) return backup_store_done(&backup->main, err);

    bool has_gone_back =
        is_pushed(catalog, index) && date->ms < catalog->at[index] - CLUSTER_CLOCK_TOLERATED_MS;
    if (date->is_witnessed) return has_gone_back ? check_witness(backup, catalog, index, date) : 0;

    int status = is_pushed(catalog, index) ? 0 : check_stored_early(backup, date->ms, &date->stored_early_ms);
    date->is_known = !date->stored_early_ms && !is_pushed(catalog, index);
    return status;
}

/* Finds a point behind which none is from up to that time, and none contradicts an earlier one. */
static int find_search_end(struct backup *backup, const struct catalog *catalog, int64_t time_ms, int *end,
                           struct date *date) {
    *end = catalog->n - 1;
    while (*end > 0 && catalog->at[*end - 1] > time_ms && !is_pushed(catalog, *end)) --*end;

    for (;; ++*end) {
        if (read_date(backup, catalog, *end, date)) return BACKUP_FAILED;
        if (*end == catalog->n - 1 || (date->is_known && date->ms > time_ms)) return 0;
    }
}

int dates_find_around(struct backup *backup, const struct catalog *catalog, int64_t time_ms,
                      struct points_around *around) {
    ASSERT(catalog->n > 0);
    *around = (struct points_around){.before = -1, .after = -1};

    int end;
    struct date date, next = {.is_known = true};
    if (find_search_end(backup, catalog, time_ms, &end, &date)) return BACKUP_FAILED;

    int64_t ceiling_ms = INT64_MAX; /* the earliest date of the points that follow */
    for (int i = end; i >= 0; next = date, i--) {
        if (i < end && read_date(backup, catalog, i, &date)) return BACKUP_FAILED;
        if (!date.is_known && !date.stored_early_ms) continue;
        if (date.ms <= time_ms) {
            around->before = i;
            break;
        }

        bool has_pushed_next = !date.is_witnessed && !next.is_known && is_pushed(catalog, i + 1);
        bool is_surely_later = date.is_known || date.stored_early_ms > time_ms;
        if (is_surely_later && !has_pushed_next && date.ms - CLUSTER_CLOCK_TOLERATED_MS <= ceiling_ms)
            around->after = i;
        if (date.ms < ceiling_ms) ceiling_ms = date.ms;
    }

    around->is_after_unsure = around->after < 0 && around->before < catalog->n - 1;
    if (around->is_after_unsure) around->after = catalog->n - 1;
    return 0;
}

int dates_find_reached(struct backup *backup, const struct catalog *catalog, int64_t *reached_ms) {
    bool has_passed_one = false;
    *reached_ms = 0;

    /* Without a witness, the last date may be the wrong one. */
    for (int i = catalog->n - 1; i >= 0 && !*reached_ms; i--) {
        struct date date;
        if (read_date(backup, catalog, i, &date)) return BACKUP_FAILED;
        if (date.is_witnessed || (date.is_known && has_passed_one)) *reached_ms = date.ms;
        has_passed_one |= date.is_known;
    }
    return 0;
}
