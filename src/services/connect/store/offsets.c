#include "services/connect/store/offsets.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/sort.h"
#include "kafka/wire/kerr.h"
#include "services/connect/interfaces/source.h"

/* The beginning of a connector's keys, with the comma. NULL: the arena is full. */
static const char *prefix_of(const char *connector, struct arena *arena) {
    struct json key;
    connect_json_init(&key);
    json_open(&key, '[');
    json_text(&key, NULL, connector);

    const char *prefix = strbuf_ok(&key.out) ? arena_printf(arena, "%s,", strbuf_str(&key.out)) : NULL;
    strbuf_free(&key.out);
    return prefix;
}

void connect_offsets_keep_only(struct state_table *table, const char *connector) {
    if (table->only_prefix) return;

    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* a name is short */
    table->only_prefix = xstrdup(prefix_of(connector, &arena) ?: "");
    arena_free(&arena);
}

/* Null: the key is not one of this connector's. */
static struct kstr partition_of(const struct state_entry *entry, const char *prefix) {
    struct kstr rest = kstr_of(state_entry_name(entry, prefix));
    if (rest.len < 2 || rest.s[rest.len - 1] != ']') return KSTR_NULL;
    return (struct kstr){rest.s, rest.len - 1};
}

static bool copy_text(struct kstr *text, struct arena *arena) {
    text->s = arena_strndup(arena, text->s, (size_t)text->len);
    return text->s;
}

static int fail_memory(struct connect_error *error) {
    return connect_fail(error, OE_AGAIN, "The connector's offsets take too much memory");
}

int connect_offsets_list(const struct state_table *table, const char *connector, struct arena *arena,
                         struct source_offset **offsets, int *n, struct connect_error *error) {
    if (!table->is_complete)
        return connect_fail(error, OE_AGAIN, "A task has left a transaction open in the topic %s",
                            table->topic.name);

    const char *prefix = prefix_of(connector, arena);
    if (!prefix) return fail_memory(error);

    size_t count = 0;
    hashmap_each (const struct state_entry, entry, &table->entries)
        count += partition_of(entry, prefix).len >= 0;
    *n = 0;
    *offsets = arena_calloc(arena, count + 1, sizeof **offsets);
    if (!*offsets) return fail_memory(error);

    hashmap_each (const struct state_entry, entry, &table->entries) {
        struct source_offset found = {partition_of(entry, prefix), entry->value};
        if (found.partition.len < 0) continue;
        if (!copy_text(&found.partition, arena) || !copy_text(&found.offset, arena))
            return fail_memory(error);
        (*offsets)[(*n)++] = found;
    }
    sort_by(*offsets, *n, partition);
    return 0;
}

int16_t connect_offsets_write(const struct state_table *table, struct producer *producer,
                              const char *connector, const struct source_offset *offsets, int n,
                              struct arena *arena) {
    const char *prefix = prefix_of(connector, arena);
    struct producer_record *records = arena_calloc(arena, (size_t)n + 1, sizeof *records);
    if (!prefix || !records) return KERR_RECORD_LIST_TOO_LARGE;

    for (int i = 0; i < n; i++) {
        struct kstr partition = offsets[i].partition, offset = offsets[i].offset;
        struct kstr key = kstr_of(arena_printf(arena, "%s%.*s]", prefix, partition.len, partition.s));
        if (!key.s) return KERR_RECORD_LIST_TOO_LARGE;

        records[i] = (struct producer_record){.key = {(const uint8_t *)key.s, key.len},
                                              .value = KBYTES_NULL,
                                              .partition = -1,
                                              .timestamp = clock_wall_ms()};
        if (offset.len >= 0) records[i].value = (struct kbytes){(const uint8_t *)offset.s, offset.len};
    }
    return producer_write(producer, &(struct producer_write){.topic = kstr_of(table->topic.name),
                                                             .records = records,
                                                             .records_n = n,
                                                             .arena = arena,
                                                             .request_timeout_ms = CONNECT_CALL_MS,
                                                             .retry_ms = CONNECT_CALL_MS});
}
