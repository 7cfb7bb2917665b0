#include "client/backup/store/dates.h"

#include "base/err.h"
#include "client/cluster_clock.h"

struct date {
    int64_t ms;
    bool is_known; /* false: `ms` says nothing */
    bool is_witnessed;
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
static int check_stored_early(struct backup *backup, int64_t time_ms, bool *is_early) {
    char name[CATALOG_NAME_MAX];
    int64_t written_ms = 0;
    int err = object_store_list(backup->store, catalog_point_name(time_ms, name), OBJECT_LIST_ALL,
                                note_written_ms, &written_ms, &backup->main.error);
    *is_early = written_ms > 0 && written_ms < time_ms - CLUSTER_CLOCK_TOLERATED_MS;
    return backup_store_done(&backup->main, err);
}

static int read_date(struct backup *backup, const struct catalog *catalog, int index, struct date *date) {
    struct point point;
    point_init(&point);
    int err = catalog_read_point(&backup->main, catalog->at[index], &point);
    *date = (struct date){err ? catalog->at[index] : point.taken_ms, true, !err && point.is_witnessed};
    point_free(&point);

    /* Whoever needs such a point reports it. */
    if (err == OE_CORRUPT || err == OE_NOTFOUND) return 0;
    if (err || date->is_witnessed) return backup_store_done(&backup->main, err);

    bool is_early;
    int status = check_stored_early(backup, date->ms, &is_early);
    date->is_known = !is_early && !is_pushed(catalog, index);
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
        if (!date.is_known) continue;
        if (date.ms <= time_ms) {
            around->before = i;
            break;
        }

        bool has_pushed_next = !date.is_witnessed && !next.is_known && is_pushed(catalog, i + 1);
        if (!has_pushed_next && date.ms - CLUSTER_CLOCK_TOLERATED_MS <= ceiling_ms) around->after = i;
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
