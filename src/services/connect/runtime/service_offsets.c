/* The offsets of service.h (KIP-875). A source's are changed in one transaction with its task's own id, which
 * fences a task that has not heard of the stop. A sink's are changed by its group's coordinator, which
 * refuses while the group has members. */
#include <inttypes.h>

#include "api/offset_delete.h"
#include "api/offset_fetch.h"
#include "base/io/clock.h"
#include "base/number.h"
#include "client/admin/groups/groups.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"
#include "services/connect/runtime/sink_reader.h"
#include "services/connect/runtime/source_task.h"
#include "services/connect/runtime/view.h"
#include "services/connect/store/offsets.h"

enum { RETRY_MS = 100 };

struct offsets_call {
    struct connect_call call;
    struct arena *arena; /* the client's */
    struct connect_definition definition;
    bool is_sink;
    bool is_deleted;   /* then the definition has only a name */
    const char *group; /* a sink's consumer group */
    int64_t until_ms;
};

static int begin_call(struct offsets_call *request, struct connect_service *service, const char *visitor,
                      const char *name, struct connect_error *error) {
    struct connect_call *call = &request->call;
    *request = (struct offsets_call){.arena = &call->admin.arena};
    int err = connect_call_begin_change(call, service, visitor, error);
    request->until_ms = clock_mono_ms() + 2 * (int64_t)CONNECT_MAX_WAIT_MS;
    if (!err) err = connect_call_find(call, name, request->arena, &request->definition);
    if (err) return err;

    request->is_sink = connect_definition_is_sink(&request->definition);
    request->group = arena_printf(request->arena, CONNECT_SINK_GROUP, name);
    return request->group ? 0 : connect_call_fail_memory(call);
}

/* false: the time is up. */
static bool pause_before_retry(const struct offsets_call *request) {
    clock_sleep_ms(RETRY_MS);
    return clock_mono_ms() < request->until_ms;
}

/* ---- reading ---- */

static int list_stored_offsets(struct offsets_call *request, struct arena *arena,
                               struct source_offset **offsets, int *n) {
    struct connect_call *call = &request->call;
    struct state_table *table = &call->worker->store.offsets;
    int err = connect_call_lock(call, table);
    if (err) return err;

    err = connect_offsets_list(table, request->definition.name, arena, offsets, n, call->error);
    state_table_unlock(table);
    return err;
}

static int list_source_offsets(struct offsets_call *request, struct arena *arena,
                               struct source_offset **offsets, int *n) {
    int err = list_stored_offsets(request, arena, offsets, n);
    if (err) return err;

    const struct kstr hidden = KSTR(SOURCE_PRIVATE_PARTITION);
    int shown = 0;
    for (int i = 0; i < *n; i++) {
        struct kstr partition = (*offsets)[i].partition;
        if (partition.len < hidden.len || memcmp(partition.s, hidden.s, (size_t)hidden.len) != 0)
            (*offsets)[shown++] = (*offsets)[i];
    }
    *n = shown;
    return 0;
}

/* A topic's name needs no escapes. false: the arena is full. */
static bool describe_position(const struct position *position, struct arena *arena,
                              struct source_offset *out) {
    out->partition = kstr_of(arena_printf(arena, "{\"kafka_partition\":%" PRId32 ",\"kafka_topic\":\"%.*s\"}",
                                          position->partition, position->topic.len, position->topic.s));
    out->offset = kstr_of(arena_printf(arena, "{\"kafka_offset\":%" PRId64 "}", position->offset));
    return out->partition.s && out->offset.s;
}

static int list_sink_offsets(struct offsets_call *request, struct arena *arena,
                             struct source_offset **offsets, int *n) {
    struct connect_call *call = &request->call;
    struct offset_fetch_response response;
    int err = connect_call_fetch_offsets(call, request->group, CONNECT_MAX_WAIT_MS, &response);
    if (err) return err;

    VEC(struct position) found = {0};
    for (int32_t t = 0; t < response.topics_n; t++) {
        for (int32_t i = 0; i < response.topics[t].partitions_n; i++) {
            const typeof(*response.topics->partitions) *partition = &response.topics[t].partitions[i];
            if (partition->error_code || partition->committed_offset < 0) continue;
            vec_push(&found, (struct position){response.topics[t].name, partition->partition_index,
                                               .offset = partition->committed_offset});
        }
    }

    *n = positions_sort(found.at, found.n);
    *offsets = arena_calloc(arena, (size_t)*n + 1, sizeof **offsets);
    bool fits = *offsets;
    for (int i = 0; i < found.n && i < *n && fits; i++)
        fits = describe_position(&found.at[i], arena, &(*offsets)[i]);
    vec_free(&found);
    return fits ? 0 : connect_call_fail_memory(call);
}

int connect_service_offsets(struct connect_service *service, const char *name, struct arena *arena,
                            struct source_offset **offsets, int *n, struct connect_error *error) {
    struct offsets_call request;
    int err = begin_call(&request, service, NULL, name, error);
    if (!err && request.is_sink) err = list_sink_offsets(&request, arena, offsets, n);
    if (!err && !request.is_sink) err = list_source_offsets(&request, arena, offsets, n);
    return connect_call_end(&request.call, err);
}

/* ---- changing those of a source ---- */

/* Kafka Connect reads no other. */
static bool is_flat_object(const struct jvalue *value) {
    if (!jvalue_is(value, J_OBJECT)) return false;
    for (uint32_t i = 0; i < value->len; i++)
        if (value->members[i].value.kind == J_ARRAY || value->members[i].value.kind == J_OBJECT) return false;
    return true;
}

static int check_source_offsets(struct offsets_call *request, const struct source_offset *offsets, int n) {
    struct connect_error *error = request->call.error;
    for (int i = 0; i < n; i++) {
        if (!is_flat_object(connect_store_parse(offsets[i].partition, request->arena)) ||
            (offsets[i].offset.len >= 0 &&
             !is_flat_object(connect_store_parse(offsets[i].offset, request->arena))))
            return connect_fail(
                error, OE_INVALID,
                "A partition and an offset must be objects, without nested arrays or objects");
    }

    struct connect_connector *connector;
    int err = connect_connector_open(request->call.worker->policy, request->definition.settings,
                                     request->definition.settings_n, &connector, error);
    if (err) return err;

    for (int i = 0; i < n && !err && connector->source->check_offset; i++)
        if (offsets[i].offset.len >= 0)
            err = connector->source->check_offset(&connector->config, &offsets[i], error);
    if (err) connect_connector_redact(connector, error);
    connect_connector_close(connector);
    return err ? OE_INVALID : 0;
}

/* After the fence. A connector that is created later fences the change in turn. */
static int check_still_deleted(struct offsets_call *request) {
    struct connect_definition created;
    int err = connect_call_find(&request->call, request->definition.name, request->arena, &created);
    if (err) return err == OE_NOTFOUND ? 0 : err;
    return connect_fail(request->call.error, OE_INVALID,
                        "The connector %s has been created again, so its offsets stay", created.name);
}

/* offsets NULL: deletes all. */
static int try_source_change(struct offsets_call *request, const struct source_offset *offsets, int n) {
    struct connect_call *call = &request->call;
    const struct state_table *table = &call->worker->store.offsets;
    const char *name = request->definition.name;
    struct producer *producer;
    struct source_offset *stored = NULL;
    int stored_n = 0;
    int err = connect_source_task_fence(call->worker, &call->admin, name, &producer, call->error);
    if (!err)
        err = connect_source_task_read_offsets(call->worker, &call->admin, name, request->arena, &stored,
                                               &stored_n, call->error);
    if (!err && request->is_deleted) err = check_still_deleted(request);
    if (err) {
        producer_destroy(producer);
        return err;
    }

    if (!offsets) {
        for (int i = 0; i < stored_n; i++) stored[i].offset = KSTR_NULL;
        offsets = stored;
        n = stored_n;
    }
    int16_t code = producer_begin(producer);
    if (!code) code = connect_offsets_write(table, producer, name, offsets, n, request->arena);
    if (code)
        producer_abort(producer);
    else
        code = producer_commit(producer);
    producer_destroy(producer);
    if (!code) return 0;

    connect_cluster_fail(&call->admin, code, call->error, "Cannot write to the topic %s", table->topic.name);
    return client_retriable(code) ? OE_AGAIN : OE_INVALID;
}

static int change_source_offsets(struct offsets_call *request, const struct source_offset *offsets, int n) {
    int err;
    while ((err = try_source_change(request, offsets, n)) == OE_AGAIN && pause_before_retry(request)) {}
    return err ? OE_AGAIN : 0;
}

/* ---- changing those of a sink ---- */

/* As in Kafka Connect, it may be in quotes. */
static bool read_number(const struct jvalue *object, const char *name, int64_t most, int64_t *out) {
    const struct jvalue *value = jvalue_get(object, name);
    if (jvalue_is(value, J_STRING)) return !number_parse(jvalue_kstr(value), 0, most, out);
    return jvalue_integer(value, 0, most, out);
}

/* An offset to be deleted is -1. */
static int read_position(struct offsets_call *request, const struct source_offset *given,
                         struct position *out) {
    const struct jvalue *partition = connect_store_parse(given->partition, request->arena);
    struct kstr topic = jvalue_kstr(jvalue_get(partition, "kafka_topic"));
    int64_t number, offset = -1;
    if (topic.len <= 0 || topic.len > INT16_MAX ||
        !read_number(partition, "kafka_partition", INT32_MAX, &number))
        return connect_fail(
            request->call.error, OE_INVALID,
            "A sink's partition must have the keys kafka_topic and kafka_partition, a number from 0");

    if (given->offset.len >= 0 &&
        !read_number(connect_store_parse(given->offset, request->arena), "kafka_offset", INT64_MAX, &offset))
        return connect_fail(request->call.error, OE_INVALID,
                            "A sink's offset must be null, or have the key kafka_offset, a number from 0");

    *out = (struct position){topic, (int32_t)number, .offset = offset};
    return 0;
}

/* Before any is changed, so that a wrong request changes nothing. */
static int check_partitions(struct offsets_call *request, const struct position *list, int n) {
    struct connect_call *call = &request->call;
    int32_t partitions_n = 0;

    for (int i = 0; i < n; i++) {
        struct kstr topic = list[i].topic;
        if (i == 0 || !kstr_equal(topic, list[i - 1].topic)) {
            struct metadata_response metadata;
            int16_t code = ask_topics(&call->admin, &topic, 1, &metadata);
            if (!code && metadata.topics_n != 1) code = KERR_UNKNOWN_SERVER_ERROR;
            if (!code && metadata.topics->error_code == KERR_TOPIC_AUTHORIZATION_FAILED)
                code = KERR_TOPIC_AUTHORIZATION_FAILED;
            if (code)
                return connect_cluster_fail(&call->admin, code, call->error, "Cannot find the topic %.*s",
                                            topic.len, topic.s);
            partitions_n = metadata.topics->partitions_n;
        }

        if (list[i].partition >= partitions_n)
            return connect_fail(call->error, OE_INVALID, "There is no partition %" PRId32 " of a topic %.*s",
                                list[i].partition, topic.len, topic.s);
    }
    return 0;
}

static int16_t delete_position(struct offsets_call *request, const struct position *position) {
    struct offset_delete_request_offset_delete_request_partition partition = {position->partition};
    struct offset_delete_request_offset_delete_request_topic topic = {position->topic, &partition, 1};
    struct offset_delete_request deletion = {kstr_of(request->group), &topic, 1};
    struct offset_delete_response response;
    if (admin_send_coordinator(&request->call.admin, request->group, API_OFFSET_DELETE, &deletion, &response))
        return KERR_NETWORK_EXCEPTION;

    if (response.error_code) return response.error_code == KERR_GROUP_ID_NOT_FOUND ? 0 : response.error_code;
    if (response.topics_n != 1 || response.topics->partitions_n != 1) return KERR_UNKNOWN_SERVER_ERROR;
    return response.topics->partitions->error_code;
}

/* list NULL: deletes all. */
static int16_t try_sink_change(struct offsets_call *request, const struct position *list, int n) {
    int16_t code = 0;
    if (!list) {
        if (group_try_delete(&request->call.admin, request->group, &code)) return KERR_NETWORK_EXCEPTION;
        return code == KERR_GROUP_ID_NOT_FOUND ? 0 : code;
    }

    struct committer nobody = {request->group, "", -1};
    for (int i = 0; i < n && !code; i++) {
        if (list[i].offset < 0)
            code = delete_position(request, &list[i]);
        else
            code = positions_commit_list(&request->call.admin, &nobody, &list[i], 1);
    }
    return code;
}

static int change_sink_offsets(struct offsets_call *request, const struct position *list, int n) {
    struct connect_call *call = &request->call;
    for (int16_t code; (code = try_sink_change(request, list, n));) {
        /* The member of a task whose worker has died stays for a session. */
        bool has_members = code == KERR_UNKNOWN_MEMBER_ID || code == KERR_NON_EMPTY_GROUP ||
                           code == KERR_GROUP_SUBSCRIBED_TO_TOPIC || code == KERR_REBALANCE_IN_PROGRESS;
        if ((has_members || client_retriable(code)) && pause_before_retry(request)) continue;
        if (has_members)
            return connect_fail(call->error, OE_AGAIN, "The group %s still has members", request->group);
        return connect_cluster_fail(&call->admin, code, call->error,
                                    "Cannot change the offsets of the group %s", request->group);
    }
    return 0;
}

/* ---- changing ---- */

static int check_stopped(struct offsets_call *request) {
    const char *name = request->definition.name;
    int err = connect_call_check_own(&request->call, &request->definition);
    if (!err) err = connect_call_check_alone(&request->call);
    if (err) return err;

    const struct connect_plugin *plugin = connect_definition_plugin(&request->definition);
    if (plugin->kind == CONNECT_SOURCE && ((const struct connect_source *)plugin)->run_directly)
        return connect_fail(request->call.error, OE_INVALID,
                            "%s has no offsets: it keeps its position in its state topic. To read the input "
                            "again, stop the connector and delete that topic, with the records that wait",
                            name);
    if (request->definition.target == CONNECT_TARGET_STOPPED) return 0;

    return connect_fail(
        request->call.error, OE_INVALID,
        "A connector must be in the STOPPED state before its offsets can be changed: send PUT "
        "/connectors/%s/stop first",
        name);
}

static int wait_for_tasks(struct offsets_call *request) {
    do {
        struct connect_stored stored;
        int err = connect_view_build(&request->call, &request->definition, 1, CONNECT_WITH_STATUS,
                                     request->arena, &stored);
        if (err || stored.status.state == CONNECT_STOPPED) return err;
    } while (pause_before_retry(request));
    return connect_fail(request->call.error, OE_AGAIN, "The tasks of %s have not ended yet",
                        request->definition.name);
}

static int alter_offsets(struct offsets_call *request, const struct source_offset *offsets, int n) {
    if (!request->is_sink) {
        int err = check_source_offsets(request, offsets, n);
        if (!err) err = wait_for_tasks(request);
        return err ? err : change_source_offsets(request, offsets, n);
    }

    struct position *list = arena_calloc(request->arena, (size_t)n, sizeof *list);
    int err = list ? 0 : connect_call_fail_memory(&request->call);
    for (int i = 0; list && i < n && !err; i++) err = read_position(request, &offsets[i], &list[i]);
    if (list && !err) err = check_partitions(request, list, n);
    if (!err) err = wait_for_tasks(request);
    return err ? err : change_sink_offsets(request, list, n);
}

int connect_service_alter_offsets(struct connect_service *service, const char *visitor, const char *name,
                                  const struct source_offset *offsets, int n, struct connect_error *error) {
    struct offsets_call request;
    int err = begin_call(&request, service, visitor, name, error);
    if (!err) err = check_stopped(&request);
    if (!err && n > 0) err = alter_offsets(&request, offsets, n);
    return connect_call_end(&request.call, err);
}

/* A source's offsets outlive it. Those of a sink are a consumer group's, which expire. */
static int reset_offsets_of_deleted(struct offsets_call *request, const char *name) {
    struct source_offset *offsets;
    int n;
    request->definition = (struct connect_definition){.name = name};
    request->is_deleted = true;

    int err = list_stored_offsets(request, request->arena, &offsets, &n);
    if (err) return err;
    if (!n) return connect_fail(request->call.error, OE_NOTFOUND, "Connector %s not found", name);

    err = connect_call_check_alone(&request->call);
    return err ? err : change_source_offsets(request, NULL, 0);
}

int connect_service_reset_offsets(struct connect_service *service, const char *visitor, const char *name,
                                  struct connect_error *error) {
    struct offsets_call request;
    int err = begin_call(&request, service, visitor, name, error);
    if (err == OE_NOTFOUND) return connect_call_end(&request.call, reset_offsets_of_deleted(&request, name));

    if (!err) err = check_stopped(&request);
    if (!err) err = wait_for_tasks(&request);
    if (!err && request.is_sink) err = change_sink_offsets(&request, NULL, 0);
    if (!err && !request.is_sink) err = change_source_offsets(&request, NULL, 0);
    return connect_call_end(&request.call, err);
}
