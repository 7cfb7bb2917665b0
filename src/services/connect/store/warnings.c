#include "services/connect/store/warnings.h"

#include "base/mem.h"

#define PREFIX "status-warnings-"

static void prepend_line(struct connect_error *warnings, const char *line, size_t len) {
    struct connect_error earlier = *warnings;
    if (memmem(earlier.message, strlen(earlier.message), line, len)) return;

    while (*earlier.message && len + 1 + strlen(earlier.message) >= sizeof earlier.message) {
        char *last_line = strrchr(earlier.message, '\n');
        *(last_line ? last_line : earlier.message) = 0;
    }
    connect_fail(warnings, 0, "%.*s%s%s", (int)len, line, *earlier.message ? "\n" : "", earlier.message);
}

void connect_warnings_merge(struct connect_error *warnings, const char *newer) {
    for (size_t end = newer ? strlen(newer) : 0; end > 0;) {
        size_t begin = end;
        while (begin > 0 && newer[begin - 1] != '\n') begin--;

        prepend_line(warnings, newer + begin, end - begin);
        end = begin ? begin - 1 : 0;
    }
}

static char *key_of(const char *connector, int task) { return xasprintf(PREFIX "%d-%s", task, connector); }

const char *connect_warnings_find(const struct state_table *table, const char *connector, int task,
                                  int64_t revision, struct arena *arena) {
    char *key = key_of(connector, task);
    const struct state_entry *entry = state_table_get(table, key, "");
    free(key);
    if (!entry) return NULL;

    const struct jvalue *value = connect_store_parse(entry->value, arena);
    int64_t stored_revision = -1;
    jvalue_integer(jvalue_get(value, "revision"), 0, INT64_MAX, &stored_revision);
    return stored_revision == revision ? jvalue_text(jvalue_get(value, "warnings")) : NULL;
}

void connect_warnings_add(struct state_batch *records, const char *connector, int task, int64_t revision,
                          const char *warnings) {
    struct json value;
    connect_json_init(&value);
    json_open(&value, '{');
    json_int(&value, "revision", revision);
    json_text(&value, "warnings", warnings);
    json_close(&value, '}');
    state_batch_add(records, key_of(connector, task), &value, NULL);
}

const char *connect_warnings_connector(const struct state_entry *entry) {
    const char *task = state_entry_name(entry, PREFIX), *dash = task ? strchr(task, '-') : NULL;
    return dash ? dash + 1 : NULL;
}

void connect_warnings_add_deletion(struct state_batch *records, const struct state_table *table,
                                   const char *connector) {
    hashmap_each (const struct state_entry, entry, &table->entries) {
        const char *owner = connect_warnings_connector(entry);
        if (owner && !strcmp(owner, connector)) state_batch_add(records, xstrdup(entry->key.s), NULL, NULL);
    }
}
