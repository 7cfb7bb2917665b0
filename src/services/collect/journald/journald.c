/* Seeking a cursor always succeeds, and says nothing about where it has led. So the place to resume from is
 * found by looking at the entries there:
 *
 *   the last entry that was sent is there                     after it
 *   it is gone, and the one before is of the same journal     after that one
 *   it is gone, and none is before it                         at the oldest: the older ones were deleted
 *   it is gone, and the one before is of another journal      at the oldest: the journal was replaced, and
 *                                                             the clock is behind that of the old one
 *
 * This waits until the journal has an entry, because its disk may not be mounted yet. After an error it is
 * done again. Rotation needs nothing: libsystemd keeps its place when files come and go. */
#include "services/collect/journald/journald.h"

#include <errno.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/json/value.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/collect/journald/cursor.h"
#include "services/collect/journald/entry.h"

enum {
    POLL_MS = 1000, /* a network file system sends no events */
    SAME_TIME_MAX = 100000,
    STATE_MAX = 1 << 16,
};

struct journald_input {
    struct collect_input input;
    struct libsystemd sd;
    struct sd_journal *journal;
    struct journald_entry entry;
    char *name;

    char *cursor;      /* journal cursor of the last entry that was sent; NULL: none */
    bool is_saved;     /* that cursor */
    bool is_placed;    /* the journal's next entry is the next to send */
    bool may_have_gap; /* files may have been deleted since that entry */
    bool is_at_end;

    int64_t records, lost;
    char *problem; /* or NULL */
};

static struct journald_input *journald_of(struct collect_input *input) {
    return container_of(input, struct journald_input, input);
}

/* ---- finding the place; these return a negative errno, as libsystemd does ---- */

/* Takes a step, and replaces *cursor with that of the entry. 1, or 0 if there is no entry. */
static int step(struct journald_input *journal, int (*move)(struct sd_journal *), char **cursor) {
    char *found;

    int result = move(journal->journal);
    if (result <= 0) return result;
    result = journal->sd.get_cursor(journal->journal, &found);
    if (result < 0) return result;

    free(*cursor);
    *cursor = found;
    return 1;
}

/* 1: the journal stands at the last entry that was sent. Other files may have entries of the same time, which
 * come first. */
static int seek_last_sent(struct journald_input *journal, char **seen) {
    int result = journal->sd.seek_cursor(journal->journal, journal->cursor);

    for (int i = 0; result >= 0 && i < SAME_TIME_MAX; i++) {
        result = step(journal, journal->sd.next, seen);
        if (result <= 0 || cursor_is_same_entry(*seen, journal->cursor)) return result;
        if (!cursor_is_same_time(*seen, journal->cursor)) return 0;
    }
    return result < 0 ? result : 0;
}

/* 1: the journal stands at an entry that was sent before the last one. */
static int seek_earlier(struct journald_input *journal, char **seen) {
    int result = journal->sd.seek_cursor(journal->journal, journal->cursor);

    if (result >= 0) result = step(journal, journal->sd.previous, seen);
    return result > 0 ? cursor_is_same_journal(*seen, journal->cursor) : result;
}

/* 1, or 0 if the journal has no entries. */
static int find_place(struct journald_input *journal) {
    const struct libsystemd *sd = &journal->sd;
    char *seen = NULL;

    int result = sd->seek_head(journal->journal);
    if (result >= 0) result = sd->next(journal->journal);
    if (result <= 0) return result;

    result = journal->cursor ? seek_last_sent(journal, &seen) : 0;
    if (!result && journal->cursor) {
        journal->may_have_gap = true;
        result = seek_earlier(journal, &seen);
    }
    if (!result) result = sd->seek_head(journal->journal);

    free(seen);
    return result < 0 ? result : 1;
}

/* ---- reading ---- */

/* Unless files have been deleted, a gap means entries in files that the agent may not read. */
static void count_gap(struct journald_input *journal, const char *next) {
    int64_t lost = journal->may_have_gap && journal->cursor ? cursor_count_between(journal->cursor, next) : 0;

    if (lost)
        LOG_WARN("collect", "%lld entries of %s were deleted before they were read", (long long)lost,
                 journal->name);
    journal->lost += lost;
    journal->may_have_gap = false;
}

static void note_problem(struct journald_input *journal, int result, bool is_empty) {
    char *problem = NULL;

    if (result < 0) problem = xasprintf("%s cannot be read: %s", journal->name, strerror(-result));
    if (is_empty)
        problem =
            xasprintf("%s has no entries that this user may read; the group systemd-journal may read all",
                      journal->name);

    if (problem && !journal->problem) LOG_WARN("collect", "%s", problem);
    free(journal->problem);
    journal->problem = problem;
}

/* 1, or 0 at the end. */
static int send_next_entry(struct journald_input *journal, struct collect_batch *batch) {
    const struct strbuf *json = &journal->entry.json.out;
    char *cursor = NULL;

    int result = step(journal, journal->sd.next, &cursor);
    if (result <= 0) return result;
    if (journald_entry_read(&journal->entry, &journal->sd, journal->journal)) {
        free(cursor);
        return -ENOMEM;
    }

    batch->add(batch,
               &(struct collect_record){{json->s, (int32_t)json->len}, KSTR("journal"), KSTR_NULL, -1});
    journal->records++;

    count_gap(journal, cursor);

    free(journal->cursor);
    journal->cursor = cursor;
    journal->is_saved = false;
    return 1;
}

/* An error does not end the agent, which has other inputs. */
static int journald_read(struct collect_input *input, struct collect_batch *batch, struct strbuf *error) {
    struct journald_input *journal = journald_of(input);

    /* This opens new files, and closes deleted ones. */
    int result = journal->sd.process(journal->journal);
    if (result == SD_JOURNAL_INVALIDATE) journal->may_have_gap = true;

    if (result >= 0) result = journal->is_placed ? 1 : find_place(journal);
    bool is_empty = result == 0;
    while (result > 0 && !batch->is_full) result = send_next_entry(journal, batch);

    journal->is_placed = result >= 0 && !is_empty;
    journal->is_at_end = result == 0;
    input->due_ms = result > 0 ? 0 : clock_mono_ms() + POLL_MS;

    note_problem(journal, result, is_empty);
    return 0;
}

static bool journald_save(struct collect_input *input, struct strbuf *state) {
    struct journald_input *journal = journald_of(input);
    const char *cursor = journal->cursor ? journal->cursor : "";
    bool has_changed = !journal->is_saved;

    json_quote(state, cursor, strlen(cursor), ESCAPES_DEFAULT);
    journal->is_saved = true;
    return has_changed;
}

/* journald deletes its files without asking. */
static void journald_committed(struct collect_input *input) {}

static void journald_report(struct collect_input *input,
                            void (*each)(void *context, const struct collect_progress *), void *context) {
    const struct journald_input *journal = journald_of(input);
    struct collect_progress progress = {
        .name = journal->name,
        .records = journal->records,
        .behind_bytes = journal->is_at_end ? 0 : -1,
        .lost = journal->lost,
        .problem = journal->problem,
    };

    each(context, &progress);
}

/* ---- opening ---- */

static void journald_close(struct collect_input *input) {
    struct journald_input *journal = journald_of(input);

    if (journal->journal) journal->sd.close(journal->journal);
    journald_entry_free(&journal->entry);
    free(journal->cursor);
    free(journal->problem);
    free(journal->name);
    free(journal);
}

static int open_files(struct journald_input *journal, const char *folder, struct strbuf *error) {
    const struct libsystemd *sd = &journal->sd;

    int result = folder ? sd->open_directory(&journal->journal, folder, 0)
                        : sd->open(&journal->journal, SD_JOURNAL_LOCAL_ONLY);

    /* With one byte more than is used, a field that libsystemd has cut is seen to be too long. */
    if (result >= 0) result = sd->set_data_threshold(journal->journal, JOURNALD_FIELD_MAX + 1);
    if (result >= 0) result = journal->input.wake_fd = sd->get_fd(journal->journal);
    if (result >= 0) return 0;

    strbuf_addf(error, "%s cannot be opened: %s", journal->name, strerror(-result));
    return OE_IO;
}

static int restore_cursor(struct journald_input *journal, struct kstr state, struct strbuf *error) {
    struct arena arena;

    arena_init(&arena, STATE_MAX);
    const char *cursor =
        jvalue_text(jvalue_load(state.s, (size_t)state.len, (struct jvalue_rules){0}, &arena, NULL));
    bool is_valid = cursor && (!*cursor || journal->sd.seek_cursor(journal->journal, cursor) >= 0);
    if (is_valid && *cursor) journal->cursor = xstrdup(cursor);
    arena_free(&arena);

    if (is_valid) return 0;
    strbuf_adds(error, "the saved state of the journal is not a cursor");
    return OE_MALFORMED;
}

int journald_open(const char *folder, struct kstr state, struct collect_input **input, struct strbuf *error) {
    struct journald_input *journal = xcalloc(1, sizeof *journal);

    journal->input = (struct collect_input){
        .name = JOURNALD_INPUT_NAME,
        .read = journald_read,
        .save = journald_save,
        .committed = journald_committed,
        .report = journald_report,
        .close = journald_close,
    };
    journal->name = folder ? xasprintf("the journal in %s", folder) : xstrdup("the journal");
    journal->is_saved = true;
    journald_entry_init(&journal->entry);

    int err = libsystemd_load(&journal->sd, error);
    if (!err) err = open_files(journal, folder, error);
    if (!err && state.len > 0) err = restore_cursor(journal, state, error);

    if (err)
        journald_close(&journal->input);
    else
        *input = &journal->input;
    return err;
}
