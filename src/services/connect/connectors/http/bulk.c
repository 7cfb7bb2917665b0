#include "services/connect/connectors/http/bulk.h"

#include <inttypes.h>

#include "base/json/value.h"

/* The timestamp distinguishes a record from that of an earlier topic with the same name. */
void bulk_write_action(const struct connect_record *record, struct strbuf *out) {
    strbuf_addf(out, "{\"create\":{\"_id\":\"%s+%d+%" PRId64 "+%" PRId64 "\"}}\n", record->origin.topic,
                record->origin.partition, record->origin.offset, record->timestamp);
}

int bulk_read_answer(const struct strbuf *answer, int *statuses, int n, struct connect_error *error) {
    struct arena arena;
    struct jvalue root;
    arena_init(&arena, 4 * (size_t)BULK_ANSWER_MAX);
    bool is_json = !jvalue_parse(strbuf_str(answer), answer->len, &arena, &root, NULL);
    const struct jvalue *items = is_json ? jvalue_get(&root, "items") : NULL;

    bool is_complete = jvalue_count(items) == (uint32_t)n;
    for (int i = 0; is_complete && i < n; i++) {
        const struct jvalue *result = jvalue_get(jvalue_item(items, (size_t)i), "create");
        int64_t status = 0;
        is_complete = jvalue_integer(jvalue_get(result, "status"), 200, 599, &status);
        statuses[i] = status == 409 ? 200 : (int)status;
    }
    arena_free(&arena);

    if (is_complete) return 0;
    return connect_fail(error, OE_INVALID,
                        "The server's answer lacks a status for each document. Check that http.api.url ends "
                        "with /INDEX/_bulk.");
}
