#include "services/alerts/alert_history.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/number.h"

#define PREFIX "history/"

static struct history_key key_of(const struct alert *a) {
    struct history_key key;
    snprintf(key.text, sizeof key.text, PREFIX "%s/%lld", a->id, (long long)a->starts_ms);
    return key;
}

static void remove_entry(struct alert_history *h, struct past_alert *entry) {
    alert_free(&entry->alert);
    vec_swap_remove(&h->entries, (int)(entry - h->entries.at));
}

static int64_t end_of(const struct past_alert *entry) { return entry->ends_ms ? entry->ends_ms : INT64_MAX; }

/* Makes room for a copy of the alert, at the cost of the entry that ended first. */
static struct past_alert *add_entry(struct alert_history *h, const struct alert *a, bool silenced) {
    if (h->entries.n == HISTORY_MAX) {
        struct past_alert *oldest = h->entries.at;
        vec_each (entry, &h->entries)
            if (end_of(entry) < end_of(oldest)) oldest = entry;
        if (h->evicted.n < HISTORY_MAX) vec_push(&h->evicted, key_of(&oldest->alert));
        remove_entry(h, oldest);
    }

    struct past_alert entry = {.silenced = silenced};
    alert_copy(&entry.alert, a);
    vec_push(&h->entries, entry);
    return &h->entries.at[h->entries.n - 1];
}

void alert_history_free(struct alert_history *h) {
    vec_each (entry, &h->entries) alert_free(&entry->alert);
    vec_free(&h->entries);
    vec_free(&h->evicted);
}

/* ---- following the judge ---- */

static bool is_open_for(const struct past_alert *entry, const struct alert *a) {
    return !entry->ends_ms && !strcmp(entry->alert.id, a->id);
}

static void end_entry(struct past_alert *entry, int64_t wall_ms) {
    entry->ends_ms = wall_ms > entry->alert.starts_ms ? wall_ms : entry->alert.starts_ms + 1;
    entry->fires_here = false;
    entry->changes++;
}

void alert_history_begin(struct alert_history *h, const struct alert *a, bool silenced) {
    struct past_alert *open = NULL;
    vec_each (entry, &h->entries)
        if (is_open_for(entry, a)) open = entry;

    if (open) {
        alert_set_texts(&open->alert, a->summary, a->cause, a->fix);
    } else {
        open = add_entry(h, a, silenced);
        open->changes++;
    }
    open->fires_here = open->has_own_texts = true;
}

void alert_history_end(struct alert_history *h, const struct alert *a, int64_t wall_ms) {
    vec_each (entry, &h->entries)
        if (is_open_for(entry, a)) end_entry(entry, wall_ms);
}

void alert_history_update(struct alert_history *h, const struct judge *judge, int64_t wall_ms) {
    vec_each (entry, &h->entries)
        if (!entry->ends_ms && !entry->fires_here && judge_is_over(judge, &entry->alert, entry->noticed_ms))
            end_entry(entry, wall_ms);
}

/* ---- the topic ---- */

/* name: "ID/SINCE" */
static struct past_alert *find_entry(struct alert_history *h, const char *name) {
    int64_t since;
    if (strlen(name) <= ALERT_ID || number_parse(kstr_of(name + ALERT_ID), 0, TIME_MOST_MS, &since))
        return NULL;

    vec_each (entry, &h->entries)
        if (entry->alert.starts_ms == since && key_after(name, entry->alert.id)) return entry;
    return NULL;
}

void alert_history_apply(struct alert_history *h, const struct state_record *r, int64_t mono_ms) {
    const char *name = key_after(r->key, PREFIX);
    if (!name) return;

    struct past_alert *entry = find_entry(h, name);
    if (entry && entry->fires_here) return; /* this process will write its end */
    if (!r->value) {
        if (entry) remove_entry(h, entry);
        return;
    }

    struct arena arena;
    struct alert read;
    int64_t ends;
    arena_init(&arena, RECORD_TREE_MAX);
    const struct jvalue *object = json_of_record(&arena, r);

    if (jvalue_integer(jvalue_get(object, "ends"), 0, TIME_MOST_MS, &ends) && alert_read(&read, object)) {
        if (!entry && !strcmp(key_of(&read).text, r->key)) {
            entry = add_entry(h, &read, jvalue_is(jvalue_get(object, "silenced"), J_TRUE));
            entry->noticed_ms = mono_ms;
        }
        if (entry && ends > entry->ends_ms) entry->ends_ms = ends;
        alert_free(&read);
    }
    arena_free(&arena);
}

void alert_history_start_over(struct alert_history *h) {
    vec_each (entry, &h->entries) entry->changes++;
    h->evicted.n = 0;
}

static struct state_record entry_record(const struct past_alert *entry, struct arena *a) {
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    alert_write(&j, &entry->alert);
    json_int(&j, "ends", entry->ends_ms);
    json_bool(&j, "silenced", entry->silenced);
    json_close(&j, '}');
    return json_record(a, arena_printf(a, "%s", key_of(&entry->alert).text), &j);
}

int alert_history_unsaved(struct alert_history *h, struct arena *a, struct state_record *v, int most,
                          size_t room) {
    int n = 0;
    for (; n < most && n < h->evicted.n; n++) {
        v[n] = (struct state_record){arena_printf(a, "%s", h->evicted.at[n].text)};
        if (!v[n].key) break;
    }
    h->evicted_saving = n;

    size_t bytes = 0;
    vec_each (entry, &h->entries) {
        if (n == most || bytes >= room) break;
        if (entry->changes == entry->saved) continue;

        v[n] = entry_record(entry, a);
        if (!v[n].key) break;
        bytes += strlen(v[n++].value);
        entry->saving = entry->changes;
    }
    return n;
}

void alert_history_saved(struct alert_history *h, bool done) {
    vec_each (entry, &h->entries) {
        if (done) entry->saved = entry->saving;
        entry->saving = entry->saved;
    }

    while (done && h->evicted_saving > 0) vec_swap_remove(&h->evicted, --h->evicted_saving);
    h->evicted_saving = 0;
}

/* ---- showing ---- */

static int compare_starts(const struct alert *a, const struct alert *b) {
    return (a->starts_ms > b->starts_ms) - (a->starts_ms < b->starts_ms);
}

static int by_alert_and_start(const void *x, const void *y) {
    const struct past_alert *a = x, *b = y;
    int order = strcmp(a->alert.id, b->alert.id);
    return order ? order : compare_starts(&a->alert, &b->alert);
}

/* Joins sorted[*at] with the following entries that overlap it, and moves *at past them. */
static struct past_alert join_overlapping(const struct past_alert *sorted, int n, int *at) {
    struct past_alert joined = sorted[*at];
    int64_t starts_ms = joined.alert.starts_ms;

    for (++*at; *at < n; ++*at) {
        const struct past_alert *next = &sorted[*at];
        if (strcmp(next->alert.id, joined.alert.id) != 0 || next->alert.starts_ms >= end_of(&joined)) break;
        if (end_of(next) > end_of(&joined)) joined.ends_ms = next->ends_ms;
        if (next->has_own_texts) joined.alert = next->alert;
    }
    joined.alert.starts_ms = starts_ms;
    return joined;
}

bool alert_history_board(const struct alert_history *h, int64_t from_ms, int64_t to_ms, struct board *b) {
    static const struct book no_silences;
    int n = h->entries.n;
    if (!board_begin(b, n, &no_silences, 0)) return false;
    if (!n) return true;

    struct past_alert *sorted = xcalloc((size_t)n, sizeof *sorted); /* borrows the texts */
    memcpy(sorted, h->entries.at, (size_t)n * sizeof *sorted);
    qsort(sorted, (size_t)n, sizeof *sorted, by_alert_and_start);

    for (int at = 0; at < n;) {
        struct past_alert entry = join_overlapping(sorted, n, &at);
        if (end_of(&entry) < from_ms || entry.alert.starts_ms > to_ms) continue;

        board_add(b, &entry.alert, entry.ends_ms ? "resolved" : "firing", &no_silences, 0);
        b->alerts[b->alerts_n - 1].silenced = entry.silenced;
        b->alerts[b->alerts_n - 1].ends_ms = entry.ends_ms;
    }
    free(sorted);
    return true;
}

static int newest_first(const void *x, const void *y) {
    const struct board_alert *a = x, *b = y;
    int order = compare_starts(&b->alert, &a->alert);
    return order ? order : strcmp(a->alert.id, b->alert.id);
}

void board_write_history(struct json *j, struct board *b) {
    qsort(b->alerts, (size_t)b->alerts_n, sizeof *b->alerts, newest_first);

    json_open(j, '{');
    json_text(j, "notice", b->notice);
    json_open_member(j, "alerts", '[');
    for (const struct board_alert *a = b->alerts; a < b->alerts + b->alerts_n; a++) {
        json_open(j, '{');
        alert_write(j, &a->alert);
        if (a->ends_ms)
            json_int(j, "until", a->ends_ms);
        else
            json_nil(j, "until");
        json_bool(j, "silenced", a->silenced);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}
