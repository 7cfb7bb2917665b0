/* The connectors as the alerts see them, made of the API's answer. One look cannot judge a slot. */
#include "cli/connector/connector.h"
#include "cli/connector/status.h"

enum { PATIENCE_MS = 5000 };

static struct seen_connector see_connector(const struct jmember *one) {
    const struct jvalue *status = jvalue_get(&one->value, "status"), *tasks = jvalue_get(status, "tasks");
    struct connector_summary whole = connector_summarize(status);
    struct seen_connector seen = {.name = one->name.text, .tasks = whole.tasks, .slot_bytes = -1};

    seen.has_failed = connector_is(&whole, "FAILED");
    for (int i = 0; i < whole.tasks; i++)
        seen.failed_tasks += !strcmp(connector_text(jvalue_item(tasks, (size_t)i), "state"), "FAILED");

    /* A task without a worker and without a cause is only starting. */
    if (!seen.has_failed && *whole.cause) seen.waits_for = whole.cause;
    return seen;
}

const char *connector_judge_all(struct cli *c, struct admin *admin, struct judge *judge, struct moment now) {
    struct connector_link link;
    connector_link_init(&link, c, admin);
    if (link.timeout_ms > PATIENCE_MS) link.timeout_ms = PATIENCE_MS;

    int err = connector_link_locate(&link);
    const struct jvalue *all = err ? NULL : connector_link_ask(&link, "GET", CONNECTORS_WITH_PROGRESS, NULL);
    const char *failure = all ? NULL : admin_cstr(admin, kstr_of(strbuf_str(&link.why)));

    struct seen_connectors seen = {0};
    if (jvalue_is(all, J_OBJECT)) seen.at = arena_calloc(&link.arena, (size_t)all->len + 1, sizeof *seen.at);
    if (seen.at) {
        for (const struct jmember *one; (one = jvalue_member_at(all, (size_t)seen.n)); seen.n++)
            seen.at[seen.n] = see_connector(one);
        judge_connectors(judge, &seen, now);
    }
    connector_link_free(&link);
    return failure;
}
