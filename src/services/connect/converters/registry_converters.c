/* Confluent's converters for Avro, Protobuf and JSON Schema: their keys. They use the cluster's own registry,
 * so its address and login are accepted and not used. */
#include "services/connect/converters/registry_codec.h"

#define STRATEGY "io.confluent.kafka.serializers.subject."
#define STRATEGIES                                                                                           \
    STRATEGY "TopicNameStrategy," STRATEGY "RecordNameStrategy," STRATEGY "TopicRecordNameStrategy"
#define OWN_REGISTRY "The cluster's own registry is used, whatever this says."
#define OWN_CACHE "The cache has a fixed size."
#define ID_IN_DATA "The id of a schema is always in front of the data."
#define MUST_FIT "Each record must fit the schema that it is written with."
#define NULL_STAYS "A null stays null in an optional field."

/* clang-format off */
#define COMMON_KEYS \
    {"schema.registry.url", CONNECT_KEY_STRING, CONNECT_IGNORED, NULL, OWN_REGISTRY}, \
    {"schema.registry.", CONNECT_KEY_PASSWORD, CONNECT_IGNORED | CONNECT_PREFIX, NULL, OWN_REGISTRY}, \
    {"basic.auth.", CONNECT_KEY_PASSWORD, CONNECT_IGNORED | CONNECT_PREFIX, NULL, OWN_REGISTRY}, \
    {"bearer.auth.", CONNECT_KEY_PASSWORD, CONNECT_IGNORED | CONNECT_PREFIX, NULL, OWN_REGISTRY}, \
    {"auto.register.schemas", CONNECT_KEY_BOOLEAN, CONNECT_IMPORTANT, "true", \
     "A source registers the schemas of its records. Otherwise their subject must have them."}, \
    {"use.schema.id", CONNECT_KEY_INT, 0, "-1", \
     "With auto.register.schemas=false, the schema to write with.", NULL, -1, INT32_MAX}, \
    {"use.latest.version", CONNECT_KEY_BOOLEAN, 0, "false", \
     "With auto.register.schemas=false, write with the latest schema that the subject has at first."}, \
    {"normalize.schemas", CONNECT_KEY_BOOLEAN, 0, "false", "A schema is normalized for the registry."}, \
    {"key.subject.name.strategy", CONNECT_KEY_STRING, 0, STRATEGY "TopicNameStrategy", \
     "What names the subject of a key.", STRATEGIES}, \
    {"value.subject.name.strategy", CONNECT_KEY_STRING, 0, STRATEGY "TopicNameStrategy", \
     "What names the subject of a value.", STRATEGIES}, \
    {"latest.compatibility.strict", CONNECT_KEY_BOOLEAN, CONNECT_IGNORED, "true", MUST_FIT}, \
    {"id.compatibility.strict", CONNECT_KEY_BOOLEAN, CONNECT_IGNORED, "true", MUST_FIT}, \
    {"ignore.default.for.nullables", CONNECT_KEY_BOOLEAN, CONNECT_IGNORED, "true", NULL_STAYS}, \
    {"generalized.sum.type.support", CONNECT_KEY_BOOLEAN, CONNECT_UNSUPPORTED, "false", \
     "The fields of a union are named as the format names them."}, \
    CONNECT_LACKING_PREFIX("rule.", "Rules of data contracts, such as encryption, are not run."), \
    CONNECT_LACKING_PREFIX("key.schema.id.", ID_IN_DATA), \
    CONNECT_LACKING_PREFIX("value.schema.id.", ID_IN_DATA), \
    CONNECT_LACKING("context.name.strategy", NULL, "Subjects are in the default context."), \
    CONNECT_LACKING("use.latest.with.metadata", NULL, "Choose the schema with use.schema.id."), \
    CONNECT_LACKING("use.schema.guid", NULL, "Choose the schema with use.schema.id."), \
    CONNECT_LACKING("propagate.schema.tags", "false", "A new version does not inherit tags."), \
    CONNECT_UNUSED_PREFIX("latest.cache.", "The latest schema is looked up when the task starts."), \
    CONNECT_UNUSED_PREFIX("http.", OWN_REGISTRY), \
    CONNECT_UNUSED_PREFIX("proxy.", OWN_REGISTRY), \
    {"schemas.enable", CONNECT_KEY_BOOLEAN, CONNECT_IGNORED, NULL, "There is always a schema."}, \
    {"schemas.cache.", CONNECT_KEY_STRING, CONNECT_IGNORED | CONNECT_PREFIX, NULL, OWN_CACHE}, \
    {"max.schemas.per.subject", CONNECT_KEY_INT, CONNECT_IGNORED, "1000", OWN_CACHE}
#define SCRUB_KEY \
    {"scrub.invalid.names", CONNECT_KEY_BOOLEAN, 0, "false", \
     "What the format does not allow in a name is replaced."}
/* clang-format on */

static struct registry_options read_options(const struct mapping_format *format,
                                            const struct connect_config *config, struct converter_use use) {
    bool is_for_keys = use.part == CONVERTS_KEYS;

    return (struct registry_options){
        .format = format,
        .is_for_keys = is_for_keys,
        .normalizes = connect_config_bool(config, "normalize.schemas"),
        .strategy = (enum subject_strategy)connect_config_choice(
            config, is_for_keys ? "key.subject.name.strategy" : "value.subject.name.strategy"),
        .registers = connect_config_bool(config, "auto.register.schemas"),
        .fixed_id = (int32_t)connect_config_number(config, "use.schema.id"),
        .uses_latest = connect_config_bool(config, "use.latest.version"),
    };
}

/* ---- Avro ---- */

static const struct connect_key avro_keys[] = {
    COMMON_KEYS,
    SCRUB_KEY,
    {"connect.meta.data", CONNECT_KEY_BOOLEAN, 0, "true",
     "Names, versions and parameters of Connect's schemas go into Avro's."},
    {"enhanced.avro.schema.support", CONNECT_KEY_BOOLEAN, 0, "false",
     "The fields of a union have the full names of their types."},
    CONNECT_LACKING("discard.type.doc.default", "false", "Schemas keep their documentation and defaults."),
    CONNECT_LACKING("allow.optional.map.keys", "false",
                    "Only a map with required string keys is an Avro map."),
    CONNECT_LACKING("flatten.singleton.unions", "false", "Use the transformation ExtractField or Flatten."),
    {0},
};

static int start_avro(struct connect_task *task, const struct connect_config *config,
                      struct converter_use use, void **instance, struct connect_error *error) {
    struct registry_options options = read_options(&avro_mapping, config, use);

    options.mapping = (struct mapping_options){
        .has_metadata = connect_config_bool(config, "connect.meta.data"),
        .has_full_names = connect_config_bool(config, "enhanced.avro.schema.support"),
        .scrubs_names = connect_config_bool(config, "scrub.invalid.names"),
    };
    *instance = registry_codec_start(task, &options);
    return 0;
}

const struct connect_converter avro_converter = {{CONNECT_CONVERTER,
                                                  "io.confluent.connect.avro.AvroConverter",
                                                  "Avro, by the cluster's registry", avro_keys},
                                                 false,
                                                 start_avro,
                                                 registry_codec_write,
                                                 registry_codec_read,
                                                 registry_codec_stop};

/* ---- Protobuf ---- */

static const struct connect_key protobuf_keys[] = {
    COMMON_KEYS,
    SCRUB_KEY,
    {"optional.for.nullables", CONNECT_KEY_BOOLEAN, 0, "true",
     "A field that may be null is marked optional. Otherwise readers see 0 or an empty text in place of "
     "null."},
    {"wrapper.for.nullables", CONNECT_KEY_BOOLEAN, 0, "false",
     "Such a field is one of Google's wrappers instead, and a wrapper is read as its value."},
    {"wrapper.for.raw.primitives", CONNECT_KEY_BOOLEAN, 0, "true",
     "A whole message that is a wrapper is read as its value."},
    {"enhanced.protobuf.schema.support", CONNECT_KEY_BOOLEAN, 0, "false",
     "The name of a message is read with its package. ExtractNewRecordState needs that."},
    {"int.for.enums", CONNECT_KEY_BOOLEAN, 0, "false", "An enum is read as its number, not as its name."},
    {"flatten.unions", CONNECT_KEY_BOOLEAN, 0, "false",
     "The fields of a oneof are read as fields of its message."},
    {"generate.index.for.unions", CONNECT_KEY_BOOLEAN, 0, "true",
     "The name of a oneof's struct ends with its index."},
    {"match.fields.by.number", CONNECT_KEY_BOOLEAN, 0, "true",
     "A renamed field keeps its Iceberg column. Turn it off if the producer numbers fields by their order."},
    {"generate.struct.for.nulls", CONNECT_KEY_BOOLEAN, CONNECT_UNSUPPORTED, "false",
     "A missing message is null."},
    {"optional.for.proto2", CONNECT_KEY_BOOLEAN, CONNECT_UNSUPPORTED, "true",
     "A missing optional field is null."},
    {0},
};

static int start_protobuf(struct connect_task *task, const struct connect_config *config,
                          struct converter_use use, void **instance, struct connect_error *error) {
    struct registry_options options = read_options(&protobuf_mapping, config, use);

    options.mapping = (struct mapping_options){
        .has_full_names = connect_config_bool(config, "enhanced.protobuf.schema.support"),
        .scrubs_names = connect_config_bool(config, "scrub.invalid.names"),
        .marks_optional = connect_config_bool(config, "optional.for.nullables"),
        .wraps_optional = connect_config_bool(config, "wrapper.for.nullables"),
        .unwraps_whole = connect_config_bool(config, "wrapper.for.raw.primitives"),
        .has_integer_enums = connect_config_bool(config, "int.for.enums"),
        .flattens_unions = connect_config_bool(config, "flatten.unions"),
        .numbers_unions = connect_config_bool(config, "generate.index.for.unions"),
        .matches_by_number = connect_config_bool(config, "match.fields.by.number"),
    };
    *instance = registry_codec_start(task, &options);
    return 0;
}

const struct connect_converter protobuf_converter = {{CONNECT_CONVERTER,
                                                      "io.confluent.connect.protobuf.ProtobufConverter",
                                                      "Protobuf, by the cluster's registry", protobuf_keys},
                                                     false,
                                                     start_protobuf,
                                                     registry_codec_write,
                                                     registry_codec_read,
                                                     registry_codec_stop};

/* ---- JSON Schema ---- */

static const struct connect_key json_schema_keys[] = {
    COMMON_KEYS,
    {"decimal.format", CONNECT_KEY_STRING, 0, "BASE64",
     "Whether a decimal is written as the bytes of its unscaled number, or as a number. Both are read.",
     "BASE64,NUMERIC"},
    {"object.additional.properties", CONNECT_KEY_BOOLEAN, 0, "true",
     "The schema of a struct allows other members. With false, a new version may add fields and stay "
     "compatible."},
    {"json.fail.invalid.schema", CONNECT_KEY_BOOLEAN, 0, "false",
     "Each record that is read is checked against all rules of its schema."},
    {"use.optional.for.nonrequired", CONNECT_KEY_BOOLEAN, CONNECT_IGNORED, "true",
     "A property that is not required is optional."},
    {0},
};

static int start_json_schema(struct connect_task *task, const struct connect_config *config,
                             struct converter_use use, void **instance, struct connect_error *error) {
    struct registry_options options = read_options(&json_schema_mapping, config, use);

    options.mapping = (struct mapping_options){
        .has_numeric_decimals = connect_config_choice(config, "decimal.format") == 1,
        .allows_additional = connect_config_bool(config, "object.additional.properties"),
        .validates = connect_config_bool(config, "json.fail.invalid.schema"),
        .gives_loose_json = task->pipeline.keeps_json_exact && use.may_give_json,
    };
    *instance = registry_codec_start(task, &options);
    return 0;
}

const struct connect_converter json_schema_converter = {
    {CONNECT_CONVERTER, "io.confluent.connect.json.JsonSchemaConverter",
     "JSON, with its schema in the cluster's registry", json_schema_keys},
    false,
    start_json_schema,
    registry_codec_write,
    registry_codec_read,
    registry_codec_stop};
