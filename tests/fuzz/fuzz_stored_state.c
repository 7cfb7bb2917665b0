/* What links, alerts, continuous queries, connectors and the quorum store as text. Each parser gets the whole
 * input; for those of records, its first line is the key. What is printed is read again. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "fuzz.h"
#include "kafka/link/losses.h"
#include "kafka/link/state.h"
#include "node/cluster/raft/quorum_state.h"
#include "services/alerts/ledger.h"
#include "services/connect/connectors/objects/range.h"
#include "services/sql/stored/queries.h"

enum { MEMORY = 16 << 20 };
#define NOW INT64_C(1700000000000)

static void check_link(const char *text, struct arena *arena, struct strbuf *printed) {
    struct link_config link, again;
    link_config_commit_fence(kstr_of(text));
    if (link_config_parse(KSTR("east"), kstr_of(text), arena, &link)) return;

    strbuf_reset(printed);
    link_config_print(&link, printed);
    ASSERT(!link_config_parse(KSTR("east"), kstr_of(printed->s), arena, &again));
    ASSERT(again.state == link.state && again.acls == link.acls && again.throttle == link.throttle);
    ASSERT(!strcmp(again.source, link.source) && !strcmp(again.properties, link.properties));
}

static void check_mirror(const char *text, struct strbuf *printed) {
    char value[MIRROR_VALUE_MAX], refusal[MIRROR_REFUSAL_MAX];
    struct mirror_config mirror = mirror_config_parse(text);
    mirror_refusal(&mirror, refusal);
    ASSERT(mirror.state != MIRROR_NONE);
    ASSERT(mirror_config_parse(mirror_config_print(&mirror, value)).state == mirror.state);

    struct losses losses, again;
    losses_parse(text, &losses);
    strbuf_reset(printed);
    losses_print(&losses, printed);
    losses_parse(strbuf_str(printed), &again);
    ASSERT(losses_total(&losses) >= 0 && losses_total(&again) == losses_total(&losses));
}

static void check_query(const char *text, struct arena *arena, struct strbuf *printed) {
    struct sql_body body, again;
    if (!sql_body_read(kstr_of(text), arena, &body)) return;

    strbuf_reset(printed);
    sql_body_write(&body, printed);
    ASSERT(sql_body_read(kstr_of(printed->s), arena, &again) && !strcmp(again.id, body.id));
}

static void check_small_texts(const char *text) {
    struct raft_election election;
    quorum_state_parse(text, &election);

    struct range range = {0};
    struct range_intent again = {0};
    if (range_intent_parse(kstr_of(text), &range.held)) {
        char *printed = range_intent_print(&range);
        ASSERT(range_intent_parse(kstr_of(printed), &again) && again.last == range.held.last);
        free(printed);
    }
    vec_free(&range.held.starts);
    vec_free(&again.starts);
}

/* Splits the text in place. */
static void check_alert_record(char *text) {
    const char *key = strsep(&text, "\n");
    struct state_record record = {key, text, NOW};
    struct book book;
    book_init(&book, 1);
    book_apply(&book, &record, NOW);
    book_free(&book);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char *text = xstrndup((const char *)data, size);
    struct arena arena;
    struct strbuf printed;
    arena_init(&arena, MEMORY);
    strbuf_init(&printed, MEMORY);

    check_link(text, &arena, &printed);
    check_mirror(text, &printed);
    check_query(text, &arena, &printed);
    check_small_texts(text);
    check_alert_record(text);

    strbuf_free(&printed);
    arena_free(&arena);
    free(text);
    return 0;
}
