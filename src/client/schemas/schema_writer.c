/* Writes `_schemas`. Of several racing stores only one succeeds (client/state/append.h), but another kind of
 * registry knows nothing of that. So a store writes only while none is running.
 *
 * If the last batch is not a store's, a NOOP goes first, which Confluent's registry ignores. */
#include <string.h>

#include "api/describe_causes.h"
#include "api/describe_groups.h"
#include "api/list_groups.h"
#include "base/err.h"
#include "base/log.h"
#include "client/admin/groups/groups.h"
#include "client/admin/send.h"
#include "client/schemas/schema_topic.h"
#include "data/subjects/records.h"
#include "kafka/wire/kerr.h"

#define OTHER_REGISTRY "schema-registry" /* the group in which Confluent's and Karapace elect their writer */
#define OTHER_REGISTRY_PROTOCOL "sr"     /* the protocol type of that group, whatever its name */

enum { GROUP_LIST_MAX = 64 << 20 };

/* ---- other registries ---- */

/* Without that topic there is no group, and a question about one would create it. */
static bool lacks_offsets_topic(struct admin *admin) {
    struct metadata_request_metadata_request_topic name = {.name = KSTR("__consumer_offsets")};
    struct metadata_request request = {.topics = &name, .topics_n = 1};
    struct metadata_response response;
    return !admin_send(admin, API_METADATA, &request, &response) && response.topics_n == 1 &&
           response.topics->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION;
}

static int16_t group_error(const void *response) {
    const struct describe_groups_response *r = response;
    return r->groups_n == 1 ? r->groups->error_code : KERR_UNKNOWN_SERVER_ERROR;
}

int16_t schema_writer_check_alone(struct schema_client *c) {
    struct describe_groups_request q = {&KSTR(OTHER_REGISTRY), 1};
    struct describe_groups_response r;
    if (lacks_offsets_topic(&c->admin)) return 0;

    int err = client_do(c->admin.client, &(struct client_call){.key = API_DESCRIBE_GROUPS,
                                                               .target = CLIENT_GROUP,
                                                               .name = OTHER_REGISTRY,
                                                               .request = &q,
                                                               .response = &r,
                                                               .arena = &c->admin.arena,
                                                               .error = group_error});
    int16_t code = !err ? group_error(&r) : client_refusal(c->admin.client) ?: KERR_NETWORK_EXCEPTION;
    if (code == KERR_GROUP_AUTHORIZATION_FAILED || code == KERR_GROUP_ID_NOT_FOUND) return 0;
    if (code)
        return state_say(&c->why, code,
                         "the group " OTHER_REGISTRY
                         " cannot be described, so another registry may be running: %s",
                         err ? client_why(c->admin.client) : kerr_name(code));
    if (r.groups->members_n <= 0) return 0;
    return state_say(&c->why, KERR_NON_EMPTY_GROUP,
                     "Another registry still writes " SCHEMAS_TOPIC " (the group " OTHER_REGISTRY
                     " has members), so this one only "
                     "follows it. Send the change to that one, or stop it");
}

void schema_writer_warn_of_others(struct schema_client *c) {
    struct admin quiet = {
        .client = c->admin.client, .timeout_ms = c->admin.timeout_ms, .fail = admin_ignore_failure};
    arena_init(&quiet.arena, GROUP_LIST_MAX);
    struct list_groups_response_listed_group *groups;
    int32_t n;
    if (group_ask_list(&quiet, &groups, &n)) n = 0;

    for (int32_t i = 0; i < n; i++)
        if (kstr_is(groups[i].protocol_type, OTHER_REGISTRY_PROTOCOL) &&
            !kstr_is(groups[i].group_state, "Empty"))
            LOG_WARN(
                "schemas",
                "another registry runs in the group %.*s, and another program has written to " SCHEMAS_TOPIC
                ". If it is that registry, stop it: the two can give one id to different schemas",
                groups[i].group_id.len, groups[i].group_id.s);
    arena_free(&quiet.arena);
}

/* ---- ids that deleted records have given ---- */

/* The leader knows this topic, so it also knows of the deletion of an earlier one. Apache Kafka keeps no note
 * of that. */
int16_t schema_writer_find_min_id(struct schema_client *c, const struct schema_place *place, int64_t *min_id,
                                  bool *may_be_too_low) {
    struct describe_causes_request request;
    struct describe_causes_response response;
    describe_causes_request_init(&request);
    request.wants_lost_state = true;
    int err = admin_send_node(&c->admin, place->at.leader.node, 0, API_DESCRIBE_CAUSES, &request, &response);
    if (err && err != OE_UNSUPPORTED)
        return state_fail(&c->why, &c->admin, KERR_NETWORK_EXCEPTION, "check", SCHEMAS_TOPIC);

    *may_be_too_low = err == OE_UNSUPPORTED;

    /* Each deleted record may have given one id. */
    int64_t first = !err && response.min_schema_id > 0 ? response.min_schema_id : 1;
    *min_id = first + place->deleted_below;
    if (*min_id <= place->lost_id) *min_id = (int64_t)place->lost_id + 1;
    return 0;
}

/* ---- batches ---- */

static int16_t explain_write(struct schema_client *c, int16_t code, size_t size) {
    switch (code) {
    case 0: return 0;
    case KERR_MESSAGE_TOO_LARGE:
        return state_say(&c->why, code,
                         "The change is too large for the topic " SCHEMAS_TOPIC
                         ": it has %zu bytes; raise max.message.bytes",
                         size);
    case KERR_POLICY_VIOLATION:
        return state_say(&c->why, code,
                         "the topic " SCHEMAS_TOPIC
                         " is a read-only mirror; change schemas at the link's source");
    case KERR_OUT_OF_ORDER_SEQUENCE_NUMBER:
        return state_say(&c->why, code, "other web processes keep writing " SCHEMAS_TOPIC " first");
    default: return schema_explain(c, state_fail(&c->why, &c->admin, code, "write to", SCHEMAS_TOPIC));
    }
}

int16_t schema_writer_append(struct schema_client *c, const struct state_place *at,
                             const struct registry_record *records, int64_t deadline_ms, int64_t *offset) {
    struct producer_records batch = {0};
    size_t size = 0;
    for (const struct registry_record *r = records; r; r = r->next) {
        producer_records_add_text(&batch, r->key, r->value);
        size += strlen(r->key) + (r->value ? strlen(r->value) : 0);
    }

    int16_t code =
        state_append_if_unchanged(&state_topics[STATE_SCHEMAS], &c->admin, at, &batch, deadline_ms, offset);
    vec_free(&batch);
    return explain_write(c, code, size);
}

int16_t schema_writer_announce(struct schema_client *c, struct state_place at, int64_t deadline_ms,
                               int64_t *offset) {
    int16_t code = state_chain_ask(&c->admin, &at);
    if (code) return explain_write(c, code, 0);
    return schema_writer_append(c, &at, &(struct registry_record){.key = NOOP_KEY}, deadline_ms, offset);
}
