#include "services/connect/store/store.h"

#include <ctype.h>
#include <stdio.h>

#include "base/log.h"
#include "base/number.h"
#include "client/admin/configs.h"
#include "client/state/topic.h"
#include "kafka/wire/kerr.h"

enum { TEXT_MAX = 4 << 20 };

static void init_table(struct state_table *table, enum state_topic_id id, const char *name) {
    struct state_topic topic = state_topics[id];
    topic.name = name;
    state_table_init(table, &topic);
    table->reader.logs_denial = true; /* only the service's own login reads it */
}

void connect_store_init(struct connect_store *store, const char *configs, const char *offsets,
                        const char *statuses) {
    init_table(&store->configs, STATE_CONNECT_CONFIGS, configs);
    init_table(&store->offsets, STATE_CONNECT_OFFSETS, offsets);
    init_table(&store->statuses, STATE_CONNECT_STATUSES, statuses);
}

void connect_store_free(struct connect_store *store) {
    state_table_free(&store->configs);
    state_table_free(&store->offsets);
    state_table_free(&store->statuses);
}

int connect_store_fail(struct connect_error *error, const struct state_message *message) {
    return connect_fail(error, OE_AGAIN, "%c%s", toupper(*message->text), message->text + 1);
}

int connect_store_prepare(const struct connect_store *store, struct admin *admin,
                          struct connect_error *error) {
    /* The configurations come last, so that no connector is defined while its offsets have no topic. */
    const struct state_table *tables[] = {&store->statuses, &store->offsets, &store->configs};

    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        struct state_message message;
        if (state_topic_prepare(&tables[i]->topic, admin, &message))
            return connect_store_fail(error, &message);
        if (*message.text) LOG_WARN("connect", "%s", message.text);
    }
    return 0;
}

int connect_store_lock(struct state_table *table, struct admin *admin, int max_wait_ms,
                       struct connect_error *error) {
    struct state_message message;
    return state_table_lock(table, admin, max_wait_ms, &message) ? connect_store_fail(error, &message) : 0;
}

int connect_store_write(const struct state_table *table, struct admin *admin, struct state_batch *records,
                        struct connect_error *error) {
    int16_t code = KERR_MESSAGE_TOO_LARGE;
    if (!records->is_too_large)
        code = producer_write(producer_of_client(admin->client),
                              &(struct producer_write){.topic = kstr_of(table->topic.name),
                                                       .records = records->list.at,
                                                       .records_n = records->list.n,
                                                       .arena = &admin->arena,
                                                       .request_timeout_ms = CONNECT_CALL_MS,
                                                       .retry_ms = CONNECT_CALL_MS});
    if (!code) return 0;
    return connect_cluster_fail(admin, code, error, "Cannot write to the topic %s", table->topic.name);
}

void connect_json_init(struct json *json) {
    *json = (struct json){.escapes = ESCAPES_JACKSON_BYTES};
    strbuf_init(&json->out, TEXT_MAX);
}

const struct jvalue *connect_store_parse(struct kstr text, struct arena *arena) {
    return jvalue_load(text.s, (size_t)text.len, (struct jvalue_rules){.lenient = true}, arena, NULL);
}

int connect_store_ask_retention(struct admin *admin, int64_t *minutes) {
    struct metadata_response metadata;
    if (ask_topics(admin, NULL, 0, &metadata) || metadata.brokers_n < 1) return OE_AGAIN;

    char id[16];
    struct describe_configs_response response;
    snprintf(id, sizeof id, "%d", metadata.brokers->node_id);
    if (config_try(admin, CONFIG_BROKER, (struct kstr[]){kstr_of(id)}, 1, false, &response)) return OE_AGAIN;

    *minutes = 0;
    for (int32_t i = 0; response.results_n == 1 && i < response.results->configs_n; i++) {
        const typeof(*response.results->configs) *config = &response.results->configs[i];
        if (kstr_is(config->name, "offsets.retention.minutes"))
            number_parse(config->value, 1, INT32_MAX, minutes);
    }
    return 0;
}
