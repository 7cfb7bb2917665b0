#include "services/sql/continuous/windows.h"

#include "base/io/clock.h"
#include "base/search.h"
#include "services/sql/values/time/calendar.h"
#include "services/sql/values/zone.h"

enum { SCRATCH_MAX = 1 << 20 };

static bool is_named(const struct sql_windows *windows, const char *name) {
    return !strcmp(windows->window.function->name, name);
}

/* The function has checked it. */
static int64_t length_of(struct sql_value span) { return span.interval.days * SQL_DAY_US + span.interval.us; }

/* The query's own function decides, so that the two never disagree. */
static int call_function(struct sql_windows *windows, int64_t us, struct sql_value *result,
                         struct sql_error *error) {
    struct arena scratch;
    arena_init(&scratch, SCRATCH_MAX);
    windows->call.arena = &scratch;
    windows->call.error = error;
    windows->window.arguments[windows->window.time_at] = (struct sql_value){.integer = us};

    int err = windows->window.function->code(&windows->call, windows->window.arguments, result);
    arena_free(&scratch);
    windows->call.arena = NULL;
    windows->call.error = NULL;
    return err;
}

int sql_windows_init(struct sql_windows *windows, const struct sql_window *window,
                     const struct sql_context *context, struct sql_error *error) {
    const struct sql_function *function = window->function;
    *windows = (struct sql_windows){*window,
                                    {function, function->arguments, window->arguments_n,
                                     sql_type_of(function->result), .context = context}};

    struct sql_value present = {0};
    if (call_function(windows, clock_wall_ms() * 1000, &present, error)) return OE_INVALID;

    if (is_named(windows, "hop")) {
        windows->size_us = length_of(window->arguments[1]);
        windows->slide_us = length_of(window->arguments[2]);
    } else if (is_named(windows, "date_bin")) {
        windows->size_us = length_of(window->arguments[0]);
    } else {
        windows->size_us = present.integer - sql_windows_at(windows, present.integer - 1).first_us;
    }
    return 0;
}

void sql_windows_free(struct sql_windows *windows) {
    if (windows->call.kept) windows->call.free_kept(windows->call.kept);
    windows->call.kept = NULL;
}

/* A time for which the function fails is a window of its own. The engine meets the error when that closes. */
struct sql_span sql_windows_at(struct sql_windows *windows, int64_t us) {
    struct sql_span span = {us, us};
    if (!sql_timestamp_is_finite(us)) return span;

    if (windows->slide_us) {
        int64_t slide = windows->slide_us, since_last = floor_mod(us, slide);
        int64_t since_first = since_last + (windows->size_us - since_last - 1) / slide * slide;
        if (__builtin_sub_overflow(us, since_first, &span.first_us)) return (struct sql_span){us, us};
        span.last_us = us - since_last;
        return span;
    }

    struct sql_value start = {0};
    struct sql_error ignored;
    return call_function(windows, us, &start, &ignored) ? span
                                                        : (struct sql_span){start.integer, start.integer};
}

void sql_windows_describe(const struct sql_windows *windows, struct strbuf *out) {
    const struct sql_window *window = &windows->window;
    strbuf_addf(out, "%s(", window->function->name);
    for (int i = 0; i < window->arguments_n; i++) {
        if (i) strbuf_adds(out, ", ");
        if (i == window->time_at) {
            strbuf_adds(out, window->field ?: "_timestamp");
            continue;
        }
        strbuf_adds(out, "'");
        sql_value_write(window->function->arguments[i], SQL_FORMAT_TEXT, &window->arguments[i],
                        &(struct sql_context){0}, out);
        strbuf_adds(out, "'");
    }
    strbuf_adds(out, ")");
    if (window->arguments_n == 2) strbuf_addf(out, " in %s", sql_zone_name(windows->call.context->zone));
}

bool sql_windows_match(const struct sql_windows *windows, const struct sql_window *window) {
    if (!window->function) return false;

    struct strbuf own, other;
    strbuf_init(&own, SCRATCH_MAX);
    strbuf_init(&other, SCRATCH_MAX);
    sql_windows_describe(windows, &own);
    sql_windows_describe(&(struct sql_windows){*window, windows->call}, &other);

    bool is_same = !strcmp(strbuf_str(&own), strbuf_str(&other));
    strbuf_free(&own);
    strbuf_free(&other);
    return is_same;
}

/* ---- panes ---- */

int sql_panes_find(const struct sql_panes *panes, int64_t us) {
    return lower_bound(i, panes->n, panes->at[i].span.last_us < us);
}

void sql_panes_add(struct sql_panes *panes, struct sql_span span, int64_t offset, int most) {
    int i = sql_panes_find(panes, span.last_us);
    bool is_known = i < panes->n && panes->at[i].span.last_us == span.last_us;
    if (!is_known && panes->n < most) vec_insert(panes, i, (struct sql_pane){span, {offset}});

    struct sql_pane *pane = &panes->at[i < panes->n ? i : panes->n - 1];
    if (span.first_us < pane->span.first_us) pane->span.first_us = span.first_us;
    if (span.last_us > pane->span.last_us) pane->span.last_us = span.last_us;
    if (offset < pane->offsets.from) pane->offsets.from = offset;
    if (offset < pane->offsets.to) return;

    pane->offsets.to = offset + 1;
    pane->records++;
}

struct sql_range sql_panes_between(const struct sql_panes *panes, int64_t from_us, int64_t to_us) {
    struct sql_range all = {0};
    for (int i = sql_panes_find(panes, from_us); i < panes->n; i++) {
        const struct sql_pane *pane = &panes->at[i];
        if (pane->span.first_us >= to_us && to_us != SQL_TIMESTAMP_INFINITY) continue;
        if (!all.to || pane->offsets.from < all.from) all.from = pane->offsets.from;
        if (pane->offsets.to > all.to) all.to = pane->offsets.to;
    }
    return all;
}

void sql_panes_forget(struct sql_panes *panes, int64_t us) {
    int gone = sql_panes_find(panes, us);
    if (!gone) return;

    panes->n -= gone;
    memmove(panes->at, panes->at + gone, (size_t)panes->n * sizeof *panes->at);
}

int64_t sql_panes_remove_before(struct sql_panes *panes, int64_t offset) {
    int64_t end = offset;
    int kept = 0;
    vec_each (pane, panes) {
        if (pane->offsets.from >= offset)
            panes->at[kept++] = *pane;
        else if (pane->offsets.to > end)
            end = pane->offsets.to;
    }
    panes->n = kept;
    return end;
}
