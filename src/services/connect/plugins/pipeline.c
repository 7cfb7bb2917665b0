#include "services/connect/plugins/pipeline.h"

static bool has_class(const struct connect_plugin *plugin, const char *short_name) {
    const char *dot = strrchr(plugin->class_name, '.');
    return dot && !strcmp(dot + 1, short_name);
}

static bool leaves_fields_alone(const struct connect_plugin *transform) {
    static const char *const harmless[] = {"ExtractNewRecordState",
                                           "RegexRouter",
                                           "TimestampRouter",
                                           "ByLogicalTableRouter",
                                           "Filter",
                                           "InsertHeader",
                                           "DropHeaders",
                                           "ValueToKey",
                                           "InsertField$Value",
                                           "SetSchemaMetadata$Value"};

    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++)
        if (has_class(transform, harmless[i])) return true;
    return strstr(transform->class_name, "$Key");
}

static bool keeps_schemas(const struct connect_conversion *values) {
    const struct connect_plugin *converter = &values->converter->plugin;
    if (has_class(converter, "JsonConverter")) return connect_config_bool(&values->config, "schemas.enable");
    if (has_class(converter, "AvroConverter"))
        return connect_config_bool(&values->config, "connect.meta.data");
    return has_class(converter, "JsonSchemaConverter");
}

static bool uses_registry(const struct connect_conversion *conversion) {
    const struct connect_plugin *converter = &conversion->converter->plugin;
    return has_class(converter, "AvroConverter") || has_class(converter, "ProtobufConverter") ||
           has_class(converter, "JsonSchemaConverter");
}

struct connect_pipeline connect_pipeline_of(const struct connect_connector *connector) {
    const struct connect_conversion *values = &connector->conversions[CONVERTS_VALUES];
    const struct connect_sink *sink = connector->sink;
    struct connect_pipeline pipeline = {
        .keeps_fields = true,
        .keeps_keys = true,
        .keeps_schemas = keeps_schemas(values),
        .has_registered_keys = uses_registry(&connector->conversions[CONVERTS_KEYS]),
        .empties_arrays = has_class(&values->converter->plugin, "ProtobufConverter"),
        .keeps_nulls = sink && sink->keeps_nulls,
        .keeps_json_exact = connector->sink && connector->sink->keeps_json_exact,
        .needs_deletes = sink && sink->needs_deletes && sink->needs_deletes(&connector->config),
        .detects_json_schemas = sink && sink->detects_json_schemas,
        .has_columns = sink && sink->has_columns && sink->has_columns(&connector->config),
    };

    for (int i = 0; i < connector->stages_n; i++) {
        const struct connect_plugin *transform = &connector->stages[i].transform->plugin;
        pipeline.keeps_fields &= leaves_fields_alone(transform);
        pipeline.keeps_keys &= !strstr(transform->class_name, "$Key");
        pipeline.is_outbox |= has_class(transform, "EventRouter");
    }
    return pipeline;
}
