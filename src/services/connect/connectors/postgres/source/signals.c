#include "services/connect/connectors/postgres/source/signals.h"

#include <inttypes.h>

#include "base/java/regex.h"
#include "base/json/value.h"
#include "base/log.h"
#include "services/connect/connectors/postgres/source/catalog.h"

#define PARTITION SOURCE_PRIVATE_PARTITION "\"signals\"}"

enum { JSON_MEMORY = 16 << 20 };

struct handling {
    struct cdc_signals *signals;
    struct cdc_table_ids *due;
    struct connect_task *task;
    struct cdc_list tables;
    struct arena arena; /* for one signal */
};

static void request_table(struct cdc_signals *signals, struct cdc_table_ids *due, uint32_t id) {
    vec_each (other, &signals->requested)
        if (*other == id) return;
    vec_push(&signals->requested, id);
    vec_push(due, id);
}

/* ---- storing ---- */

/* Connect's offsets cannot nest, so the OIDs are a text with blanks between them. */
static int add_offset(struct cdc_signals *signals, struct source_batch *batch, struct connect_error *error) {
    struct strbuf ids;
    strbuf_init(&ids, JSON_MEMORY);
    vec_each (id, &signals->requested) strbuf_addf(&ids, " %" PRIu32, *id);
    const char *offset =
        strbuf_ok(&ids) ? arena_printf(batch->arena, "{\"tables\":\"%s\"}", strbuf_str(&ids)) : NULL;
    strbuf_free(&ids);
    if (!offset) return cdc_fail_size(NULL, error);

    vec_push(&batch->offsets, (struct source_offset){KSTR(PARTITION), kstr_of(offset)});
    return 0;
}

/* NULL: it is not JSON. */
static const struct jvalue *parse_json(struct kstr text, struct arena *arena) {
    char why[JVALUE_WHY];
    return text.len > 0
               ? jvalue_load(text.s, (size_t)text.len, (struct jvalue_rules){.c_strings = true}, arena, why)
               : NULL;
}

void cdc_signals_load(struct cdc_signals *signals, const struct source_offset *offsets, int offsets_n,
                      struct cdc_table_ids *due) {
    struct arena arena;
    arena_init(&arena, JSON_MEMORY);

    for (int i = 0; i < offsets_n; i++) {
        if (!kstr_is(offsets[i].partition, PARTITION)) continue;

        const char *ids = jvalue_text(jvalue_get(parse_json(offsets[i].offset, &arena), "tables"));
        for (; ids && *ids; ids = strchr(ids + 1, ' '))
            request_table(signals, due, (uint32_t)strtoul(ids, NULL, 10));
    }
    arena_free(&arena);
}

void cdc_signals_free(struct cdc_signals *signals) { vec_free(&signals->requested); }

/* ---- following ---- */

/* Returns how many tables it has found. Debezium allows quotes around the parts of a name. */
static int request_matching(struct handling *handling, const char *name) {
    char *pattern = arena_printf(&handling->arena, "(?i)%s", name);
    size_t len = 0;
    for (const char *c = pattern; c && *c; c++)
        if (*c != '"') pattern[len++] = *c;

    struct regex *regex;
    if (!pattern || regex_compile(pattern, len, &regex, NULL)) return 0;

    const struct cdc_patterns one = {&regex, 1};
    int found = 0;
    vec_each (table, &handling->tables) {
        if (!table->is_wanted || !table->is_published || !table->is_readable) continue;
        if (cdc_patterns_find(&one, table->schema, table->name, NULL) < 0) continue;
        request_table(handling->signals, handling->due, table->id);
        found++;
    }
    regex_free(regex);
    return found;
}

/* Why the signal cannot be followed, or NULL. */
static const char *find_obstacle(const struct cdc_signal *signal, const struct jvalue *data) {
    const struct jvalue *names = jvalue_get(data, "data-collections");

    if (strcmp(signal->type, "execute-snapshot") != 0)
        return "only the types execute-snapshot and log are supported";
    if (!jvalue_is(names, J_ARRAY) || !jvalue_count(names))
        return "its data must be JSON with the array data-collections";
    if (jvalue_get(data, "additional-conditions") || jvalue_get(data, "additional-condition"))
        return "additional-conditions is not supported";
    return NULL;
}

static void follow_signal(struct handling *handling, const struct cdc_signal *signal) {
    struct connect_task *task = handling->task;
    LOG_INFO("connect", "%s: signal %.100s: %.100s %.1000s", task->connector, signal->id, signal->type,
             signal->data);

    /* A Debezium that shares the table writes its watermarks there. */
    if (!strcmp(signal->type, "log") || connect_name_after(signal->type, "snapshot-window-")) return;

    const struct jvalue *data = parse_json(kstr_of(signal->data), &handling->arena);
    const char *obstacle = find_obstacle(signal, data);
    if (obstacle) {
        task->warn(task, "The signal %.100s is ignored: %s.", signal->id, obstacle);
        return;
    }

    const struct jvalue *names = jvalue_get(data, "data-collections");
    for (uint32_t i = 0; i < jvalue_count(names); i++) {
        const char *name = jvalue_text(jvalue_item(names, i)) ?: "";
        if (!request_matching(handling, name))
            task->warn(
                task,
                "In the signal %.100s, '%.200s' matches no table that the connector captures and may read.",
                signal->id, name);
    }
}

int cdc_signals_handle(struct cdc_signals *signals, struct postgres *db, struct cdc_events *events,
                       struct cdc_table_ids *due, struct source_batch *batch, struct connect_error *error) {
    bool has_finished = signals->requested.n && !due->n;
    if (has_finished) signals->requested.n = 0;
    if (!events->signals.n) return has_finished ? add_offset(signals, batch, error) : 0;

    struct handling handling = {signals, due, events->task};
    arena_init(&handling.arena, JSON_MEMORY);
    int rc = cdc_list_tables(db, events->settings, &handling.tables, error);
    for (int i = 0; i < events->signals.n && !rc; i++) {
        follow_signal(&handling, &events->signals.at[i]);
        arena_reset(&handling.arena);
    }

    cdc_events_forget_signals(events);
    cdc_list_free(db, &handling.tables);
    arena_free(&handling.arena);
    return rc ? rc : add_offset(signals, batch, error);
}
