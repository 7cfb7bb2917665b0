#include "client/backup/latest.h"

#include <string.h>

#include "base/io/clock.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "client/state/table.h"
#include "client/state/topic.h"
#include "kafka/wire/kerr.h"

#define FILE_SCHEME "file://"

enum { NOTE_MS = 10000, URL_MAX = 8 << 10, TREE_MAX = 1 << 20 };

/* -1: the value is a tombstone, or cannot be read. */
static int64_t time_of_note(const char *value) {
    int64_t time_ms = -1;
    struct arena tree;
    struct jvalue note;
    arena_init(&tree, TREE_MAX);
    if (value && !jvalue_parse(value, strlen(value), &tree, &note, NULL))
        jvalue_integer(jvalue_get(&note, "time_ms"), 0, INT64_MAX, &time_ms);
    arena_free(&tree);
    return time_ms;
}

/* Two spellings of one place would make one of them look old. */
static const char *key_of(struct admin *admin, const char *url) {
    struct kstr key = kstr_of(url);
    while (key.len > 1 && key.s[key.len - 1] == '/') key.len--;
    return admin_cstr(admin, key);
}

static const char *without_file_scheme(const char *url) {
    return strncmp(url, FILE_SCHEME, strlen(FILE_SCHEME)) ? url : url + strlen(FILE_SCHEME);
}

const char *latest_report_key(struct admin *admin, const char *prefix, const char *url) {
    return arena_printf(&admin->arena, "%s%s", prefix, without_file_scheme(key_of(admin, url))) ?: prefix;
}

/* ---- writing ---- */

struct note {
    const char *key;
    int64_t time_ms; /* -1: a tombstone */
    const struct backup_figures *figures;
};

static int max_wait_ms_of(const struct admin *admin) {
    return admin->timeout_ms < NOTE_MS ? admin->timeout_ms : NOTE_MS;
}

static void write_value(const struct note *note, struct json *value) {
    json_init(value);
    json_open(value, '{');
    json_int(value, "time_ms", note->time_ms);
    if (note->figures) {
        json_int(value, "topics", note->figures->topics);
        json_int(value, "bytes", note->figures->bytes);
        json_int_or_nil(value, "points", note->figures->points);
        json_int_or_nil(value, "oldest_ms", note->figures->oldest_ms);
    }
    json_close(value, '}');
}

/* Compaction keeps the last record, so that one must have the latest time. A time in the future is wrong. */
static bool decide_note(void *context, const struct state_table *table, struct state_batch *batch) {
    const struct note *note = context;
    if (note->time_ms < 0) {
        state_batch_add(batch, xstrdup(note->key), NULL, NULL);
        return true;
    }

    const struct state_entry *entry = state_table_get(table, note->key, "");
    int64_t noted_ms = entry ? time_of_note(entry->value.s) : -1;
    if (noted_ms > note->time_ms && noted_ms <= clock_wall_ms()) return true;

    /* Readers keep the latest time of a place, unless a tombstone ends it. */
    if (noted_ms > note->time_ms) state_batch_add(batch, xstrdup(note->key), NULL, NULL);

    struct json value;
    write_value(note, &value);
    state_batch_add(batch, xstrdup(note->key), &value, NULL);
    return true;
}

static int16_t write_unread(struct admin *admin, const struct note *note, int max_wait_ms) {
    struct json value;
    struct state_message ignored;
    write_value(note, &value);
    struct state_record record = {note->key, note->time_ms < 0 ? NULL : strbuf_str(&value.out)};

    int16_t code = state_log_write(&state_topics[STATE_BACKUPS], admin, &record, 1, max_wait_ms, &ignored);
    strbuf_free(&value.out);
    return code;
}

static const char *write_note(struct admin *admin, struct note note) {
    int max_wait_ms = max_wait_ms_of(admin);
    struct state_table table;
    struct state_message ignored;
    state_table_init(&table, &state_topics[STATE_BACKUPS]);
    int16_t code = state_table_change(&table, admin, decide_note, &note, max_wait_ms, &ignored);
    state_table_free(&table);

    /* A backup's user needs only Create and Write on the topic. */
    if (code == KERR_TOPIC_AUTHORIZATION_FAILED) code = write_unread(admin, &note, max_wait_ms);
    return code ? state_log_why(admin, code) : NULL;
}

const char *latest_backup_write(struct admin *admin, const char *key, const char *value) {
    struct state_message ignored;
    int16_t code = state_log_write(&state_topics[STATE_BACKUPS], admin, &(struct state_record){key, value}, 1,
                                   max_wait_ms_of(admin), &ignored);
    return code ? state_log_why(admin, code) : NULL;
}

const char *latest_backup_note(struct admin *admin, const char *url, int64_t time_ms,
                               const struct backup_figures *figures, struct state_message *warning) {
    /* If this fails, the write tries again, and reports why. */
    if (state_topic_prepare(&state_topics[STATE_BACKUPS], admin, warning)) *warning->text = 0;
    return write_note(admin, (struct note){key_of(admin, url), time_ms, figures});
}

static bool has_value(const struct state_news *notes, const char *key) {
    for (int i = notes->n - 1; i >= 0; i--)
        if (!strcmp(notes->records[i].key, key)) return notes->records[i].value;
    return false;
}

/* The reports go first, or a failure would leave them for a later backup at this place to inherit. */
static const char *forget_place(struct admin *admin, const struct state_news *notes, const char *key) {
    static const char *const prefixes[] = {PRUNE_REPORT_PREFIX, DRILL_REPORT_PREFIX};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
        const char *report = latest_report_key(admin, prefixes[i], key);
        const char *problem = has_value(notes, report) ? latest_backup_write(admin, report, NULL) : NULL;
        if (problem) return problem;
    }
    return write_note(admin, (struct note){key, -1});
}

const char *latest_backup_forget(struct admin *admin, const char *url) {
    struct state_news notes;
    int16_t code = state_log_read_once((struct state_log){&state_topics[STATE_BACKUPS]}, admin, 0, &notes);
    if (code)
        return arena_printf(&admin->arena, "cannot read " LATEST_BACKUP_TOPIC ": %s",
                            state_log_why(admin, code));

    struct latest_backups backups;
    latest_backups_of(&notes, &backups);

    const char *key = key_of(admin, url), *known = "none";
    for (int i = 0; i < backups.n; i++) {
        const char *noted = backups.at[i].url;
        if (!strcmp(noted, url) || !strcmp(noted, key)) return forget_place(admin, &notes, noted);
        known = i ? arena_printf(&admin->arena, "%s, %s", known, noted) : noted;
    }

    /* A full list may have left it out. */
    if (backups.n == LATEST_BACKUPS_MAX) return forget_place(admin, &notes, key);
    return arena_printf(&admin->arena, "the cluster has no record of a backup there; it knows of %s", known);
}

/* ---- reading ---- */

/* The latest time of a place counts, because an earlier release may write an older one after it. */
static void apply_note(struct latest_backups *backups, const struct state_record *record) {
    int64_t time_ms = time_of_note(record->value);
    int index = 0, oldest = 0;
    for (; index < backups->n && strcmp(record->key, backups->at[index].url) != 0; index++)
        if (backups->at[index].time_ms < backups->at[oldest].time_ms) oldest = index;

    if (index < backups->n && !record->value) {
        backups->at[index] = backups->at[--backups->n];
    } else if (index < backups->n) {
        if (time_ms > backups->at[index].time_ms) backups->at[index].time_ms = time_ms;
    } else if (time_ms >= 0) {
        index = backups->n < LATEST_BACKUPS_MAX ? backups->n++ : oldest;
        backups->at[index] = (struct latest_backup){record->key, time_ms};
    }
}

void latest_backups_of(const struct state_news *notes, struct latest_backups *backups) {
    backups->n = 0;
    for (int i = 0; i < notes->n; i++)
        if (strlen(notes->records[i].key) <= URL_MAX) apply_note(backups, &notes->records[i]);
}

int16_t latest_backups_read(struct admin *admin, bool (*is_silent)(void *ctx, int32_t broker), void *ctx,
                            struct latest_backups *backups) {
    struct state_news notes;
    struct state_log log = {&state_topics[STATE_BACKUPS], is_silent, ctx};
    int16_t code = state_log_read_once(log, admin, 0, &notes);
    latest_backups_of(&notes, backups);
    return code;
}

int16_t latest_backup_at(struct admin *admin, const char *url, int64_t *time_ms) {
    struct state_news notes;
    int16_t code = state_log_read_once((struct state_log){&state_topics[STATE_BACKUPS]}, admin, 0, &notes);
    const char *place = without_file_scheme(key_of(admin, url));

    /* One entry for each spelling, since each is forgotten by itself. */
    struct latest_backups spellings = {0};
    for (int i = 0; i < notes.n; i++)
        if (!strcmp(without_file_scheme(notes.records[i].key), place))
            apply_note(&spellings, &notes.records[i]);

    *time_ms = -1;
    for (int i = 0; i < spellings.n; i++)
        if (spellings.at[i].time_ms > *time_ms) *time_ms = spellings.at[i].time_ms;
    return code;
}
