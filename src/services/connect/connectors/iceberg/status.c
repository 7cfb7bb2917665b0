#include "services/connect/connectors/iceberg/status.h"

#include <inttypes.h>

#include "base/json/value.h"
#include "base/mem.h"

/* The table's name has only letters, digits, underscores and a dot. */
char *iceberg_status_print(const struct iceberg_status *status) {
    char id[UUID_TEXT];
    return xasprintf("{\"table\":\"%s\",\"rows\":%" PRId64 ",\"files\":%" PRId64 ",\"bytes\":%" PRId64
                     ",\"commit-ms\":%" PRId64 ",\"misfits\":%" PRId64 ",\"misfit-ms\":%" PRId64
                     ",\"topic-id\":\"%s\"}",
                     status->table, status->rows, status->files, status->bytes, status->commit_ms,
                     status->misfits, status->misfit_ms, uuid_format(&status->topic_id, id));
}

static bool read_count(const struct jvalue *json, const char *name, int64_t *out) {
    return jvalue_integer(jvalue_get(json, name), -1, INT64_MAX, out);
}

/* Whoever may commit for the group can write anything, and the name goes into alerts and terminals. */
static bool is_table_name(const char *name) {
    enum { NAME_BYTES = 400 };
    size_t len = strspn(name ?: "", "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.");
    return len && len <= NAME_BYTES && !name[len];
}

bool iceberg_status_parse(struct kstr text, struct arena *arena, struct iceberg_status *status) {
    /* "seen=N " may come first (writer/show.c), and the runtime's position last. */
    const char *start = text.len > 0 ? memchr(text.s, '{', (size_t)text.len) : NULL;
    const char *last = start ? memrchr(start, '}', (size_t)(text.s + text.len - start)) : NULL;
    if (!last) return false;
    text = (struct kstr){start, (int32_t)(last + 1 - start)};

    const struct jvalue *json = jvalue_load(text.s, (size_t)text.len, (struct jvalue_rules){0}, arena, NULL);
    status->table = jvalue_text(jvalue_get(json, "table"));
    if (uuid_parse(jvalue_text(jvalue_get(json, "topic-id")) ?: "", &status->topic_id))
        status->topic_id = (struct uuid){0};

    return is_table_name(status->table) && read_count(json, "rows", &status->rows) &&
           read_count(json, "files", &status->files) && read_count(json, "bytes", &status->bytes) &&
           read_count(json, "commit-ms", &status->commit_ms) &&
           read_count(json, "misfits", &status->misfits) && read_count(json, "misfit-ms", &status->misfit_ms);
}
