#include "services/connect/runtime/chain.h"

#include "base/mem.h"
#include "services/connect/plugins/pipeline.h"

static const char *const converter_stages[] = {"KEY_CONVERTER", "VALUE_CONVERTER", "HEADER_CONVERTER"};

/* ---- starting and stopping ---- */

static int start_converters(struct connect_chain *chain, struct connect_task *task,
                            struct connect_error *error) {
    const struct connect_connector *connector = chain->connector;
    bool may_give_json = connector->sink && connector->sink->takes_json && !connector->stages_n;

    for (enum converter_part part = CONVERTS_KEYS; part <= CONVERTS_HEADERS; part++) {
        const struct connect_conversion *conversion = &connector->conversions[part];
        struct converter_use use = {part, may_give_json && part != CONVERTS_HEADERS};
        int err =
            conversion->converter->start(task, &conversion->config, use, &chain->converters[part], error);
        if (err) return err;
        chain->converters_n++;
    }
    return 0;
}

int connect_chain_start(struct connect_chain *chain, struct connect_task *task,
                        const struct connect_connector *connector, struct connect_error *error) {
    *chain = (struct connect_chain){.connector = connector,
                                    .schemas = connect_schemas_create(),
                                    .transforms = xcalloc((size_t)connector->stages_n + 1, sizeof(void *)),
                                    .predicates = xcalloc((size_t)connector->stages_n + 1, sizeof(void *))};
    task->schemas = chain->schemas;
    task->pipeline = connect_pipeline_of(connector);
    int err = start_converters(chain, task, error);

    for (int i = 0; i < connector->stages_n && !err; i++) {
        const struct connect_stage *stage = &connector->stages[i];
        err = stage->transform->start(stage->transform, task, &stage->config, &chain->transforms[i], error);
        if (err) break;
        chain->transforms_n++;

        if (stage->predicate)
            err = stage->predicate->start(&stage->predicate_config, &chain->predicates[i], error);
        if (!err) chain->predicates_n++;
    }
    if (err) connect_chain_stop(chain);
    return err;
}

void connect_chain_stop(struct connect_chain *chain) {
    const struct connect_connector *connector = chain->connector;
    for (int i = 0; i < chain->predicates_n; i++)
        if (connector->stages[i].predicate) connector->stages[i].predicate->stop(chain->predicates[i]);
    for (int i = 0; i < chain->transforms_n; i++) connector->stages[i].transform->stop(chain->transforms[i]);
    for (int i = 0; i < chain->converters_n; i++)
        connector->conversions[i].converter->stop(chain->converters[i]);

    connect_schemas_destroy(chain->schemas);
    free(chain->transforms);
    free(chain->predicates);
    *chain = (struct connect_chain){0};
}

/* ---- steps ---- */

static int apply_transforms(const struct connect_chain *chain, struct connect_record *record,
                            struct arena *arena, bool *is_dropped, struct connect_fault *fault) {
    *is_dropped = false;
    for (int i = 0; i < chain->connector->stages_n && !*is_dropped; i++) {
        const struct connect_stage *stage = &chain->connector->stages[i];
        if (stage->predicate && stage->predicate->test(chain->predicates[i], record) == stage->is_negated)
            continue;

        int err = stage->transform->apply(chain->transforms[i], record, arena, is_dropped, &fault->error);
        if (!err) continue;
        fault->stage = "TRANSFORMATION";
        fault->class_name = stage->transform->plugin.class_name;
        return err;
    }
    return 0;
}

/* Returns err. */
static int blame_converter(const struct connect_chain *chain, enum converter_part part, int err,
                           struct connect_fault *fault) {
    fault->stage = converter_stages[part];
    fault->class_name = chain->connector->conversions[part].converter->plugin.class_name;
    return err;
}

static int write_part(const struct connect_chain *chain, enum converter_part part, const char *topic,
                      const struct connect_data *data, struct arena *arena, struct kbytes *out,
                      struct connect_fault *fault) {
    const struct connect_converter *converter = chain->connector->conversions[part].converter;
    int err = converter->write(chain->converters[part], topic, data, arena, out, &fault->error);
    if (err) return blame_converter(chain, part, err, fault);

    /* The producer distinguishes null from empty by the pointer. */
    if (out->len < 0) out->p = NULL;
    if (out->len == 0) out->p = (const uint8_t *)"";
    return 0;
}

static int read_part(const struct connect_chain *chain, enum converter_part part, const char *topic,
                     struct kbytes bytes, struct arena *arena, struct connect_data *out,
                     struct connect_fault *fault) {
    const struct connect_sink *sink = chain->connector->sink;
    if (part != CONVERTS_VALUES && sink && sink->takes_raw_keys) {
        *out = (struct connect_data){connect_schema_plain(CONNECT_BYTES, true)};
        if (bytes.len >= 0)
            out->value = (struct connect_value){CONNECT_BYTES, .text = {(const char *)bytes.p, bytes.len}};
        return 0;
    }

    const struct connect_converter *converter = chain->connector->conversions[part].converter;
    int err = converter->read(chain->converters[part], topic, bytes, arena, out, &fault->error);
    return err ? blame_converter(chain, part, err, fault) : 0;
}

static int write_headers(const struct connect_chain *chain, const struct connect_record *record,
                         struct arena *arena, struct producer_record *out, struct connect_fault *fault) {
    out->headers = arena_calloc(arena, (size_t)record->headers_n, sizeof *out->headers);
    if (!out->headers)
        return blame_converter(chain, CONVERTS_HEADERS, connect_fail_size(&fault->error), fault);

    for (int i = 0; i < record->headers_n; i++) {
        const struct connect_header *header = &record->headers[i];
        struct kbytes bytes;
        int err = write_part(chain, CONVERTS_HEADERS, record->topic, &header->data, arena, &bytes, fault);
        if (err) return err;
        out->headers[out->headers_n++] =
            (struct record_header){header->name.s, bytes.p, header->name.len, bytes.len};
    }
    return 0;
}

static int read_headers(const struct connect_chain *chain, const struct connect_input *input,
                        struct arena *arena, struct connect_record *out, struct connect_fault *fault) {
    const uint8_t *at = input->record.headers, *end = at + input->record.headers_len;
    int32_t left = input->record.header_count;
    struct connect_header *headers = arena_calloc(arena, (size_t)left, sizeof *headers);
    if (!headers) return blame_converter(chain, CONVERTS_HEADERS, connect_fail_size(&fault->error), fault);
    out->headers = headers;

    for (struct record_header raw; record_next_header(&at, end, &left, &raw);) {
        struct connect_header *header = &headers[out->headers_n++];
        struct kbytes bytes = raw.value ? (struct kbytes){raw.value, raw.value_len} : KBYTES_NULL;
        header->name = (struct kstr){raw.key, raw.key_len};
        int err = read_part(chain, CONVERTS_HEADERS, input->topic, bytes, arena, &header->data, fault);
        if (err) return err;
    }
    return 0;
}

/* ---- records ---- */

int connect_chain_encode(const struct connect_chain *chain, struct connect_record *record,
                         struct arena *arena, struct producer_record *out, bool *is_dropped,
                         struct connect_fault *fault) {
    int err = apply_transforms(chain, record, arena, is_dropped, fault);
    if (err || *is_dropped) return err;

    *out = (struct producer_record){.partition = record->partition, .timestamp = record->timestamp};
    if (record->headers_n) err = write_headers(chain, record, arena, out, fault);
    if (!err) err = write_part(chain, CONVERTS_KEYS, record->topic, &record->key, arena, &out->key, fault);
    if (!err)
        err = write_part(chain, CONVERTS_VALUES, record->topic, &record->value, arena, &out->value, fault);
    return err;
}

int connect_chain_decode(const struct connect_chain *chain, const struct connect_input *input,
                         struct arena *arena, struct connect_record *out, bool *is_dropped,
                         struct connect_fault *fault) {
    const struct record *raw = &input->record;
    struct kbytes key = {raw->key, raw->key_len}, value = {raw->value, raw->value_len};
    *out = (struct connect_record){.topic = input->topic,
                                   .partition = input->partition,
                                   .timestamp = raw->timestamp < 0 ? -1 : raw->timestamp,
                                   .origin = connect_input_origin(input)};
    *is_dropped = false;

    int err = read_part(chain, CONVERTS_KEYS, input->topic, key, arena, &out->key, fault);
    if (!err) err = read_part(chain, CONVERTS_VALUES, input->topic, value, arena, &out->value, fault);
    if (!err && raw->header_count > 0) err = read_headers(chain, input, arena, out, fault);
    return err ? err : apply_transforms(chain, out, arena, is_dropped, fault);
}
