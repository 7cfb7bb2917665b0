#include "services/connect/connectors/objects/settings.h"

#include <stdlib.h>

#include "base/mem.h"
#include "services/connect/connectors/objects/machine_keys.h"
#include "services/connect/connectors/parquet/process.h"
#include "services/connect/connectors/output/outbound.h"

enum { PREFIX_MAX = 400 }; /* leaves room in a name for the topic, twice */
enum { TYPE_JSONL, TYPE_TEXT, TYPE_PARQUET };
enum { COMPRESSED_NOT, COMPRESSED_BY_GZIP };

#define OTHER_CLASS "For this key, set connector.class=io.confluent.connect.s3.S3SinkConnector."

/* clang-format off */
const struct connect_key object_sink_keys[] = {
    OBJECT_STORE_KEYS(0),
    {"topics.dir", CONNECT_KEY_STRING, 0, "", "The folder or prefix beneath which the topics' folders are."},
    {"path.period", CONNECT_KEY_STRING, 0, "day",
     "A topic has a folder for each day or hour of its records' timestamps, in UTC.", "none,day,hour"},
    {"format.output.type", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "jsonl",
     "jsonl: a line of JSON for each record. text: strings and bytes as they are. parquet: typed columns.",
     "jsonl,text,parquet"},
    {"file.compression.type", CONNECT_KEY_STRING, 0, NULL,
     "Of jsonl and text; the default is gzip. Parquet has Snappy inside.", "none,gzip"},
    {"parquet.infer.columns", CONNECT_KEY_BOOLEAN, 0, "true",
     "JSON without a schema gets a column for each member. false: it is one column of text."},
    OUTPUT_FORMAT_KEYS,

    {"rotate.schedule.interval.ms", CONNECT_KEY_LONG, CONNECT_IMPORTANT, "60000",
     "An object is closed this long after its first record was read, even if no other follows.",
     NULL, 1, INT32_MAX},
    {"flush.size", CONNECT_KEY_LONG, 0, NULL,
     "An object is closed at this many records.", NULL, 1, INT64_MAX},
    OBJECT_MEMORY_KEYS,

    {"s3.part.size", CONNECT_KEY_INT, CONNECT_IGNORED, NULL,
     "Ignored: each object is uploaded in one request."},
    {"s3.part.retries", CONNECT_KEY_INT, CONNECT_IGNORED, NULL,
     "Ignored: tasks retry indefinitely while the store is unreachable."},
    {"s3.retry.backoff.ms", CONNECT_KEY_LONG, CONNECT_IGNORED, NULL,
     "Ignored: the backoff between attempts grows automatically."},
    {"retry.backoff.ms", CONNECT_KEY_LONG, CONNECT_IGNORED, NULL,
     "Ignored: the backoff between attempts grows automatically."},

    CONNECT_LACKING("format.class", NULL, OTHER_CLASS),
    CONNECT_LACKING("partitioner.class", NULL, OTHER_CLASS),
    CONNECT_LACKING("path.format", NULL, OTHER_CLASS),
    CONNECT_LACKING("partition.field.name", NULL, OTHER_CLASS),
    CONNECT_LACKING("s3.compression.type", NULL, OTHER_CLASS),
    CONNECT_LACKING("rotate.interval.ms", NULL, OTHER_CLASS),
    CONNECT_LACKING_PREFIX("store.kafka.", OTHER_CLASS),
    {0},
};
/* clang-format on */

/* NULL also if it is empty. */
static const char *given_text(const struct connect_config *config, const char *name) {
    const char *text = connect_config_text(config, name);
    return text && *text ? text : NULL;
}

bool object_sink_is_pinned(const struct connect_config *config) { return given_text(config, "directory"); }

bool object_sink_writes_parquet(const struct connect_config *config) {
    return connect_config_choice(config, "format.output.type") == TYPE_PARQUET;
}

static enum object_type read_type(const struct connect_config *config) {
    int type = connect_config_choice(config, "format.output.type");
    bool is_plain = connect_config_choice(config, "file.compression.type") == COMPRESSED_NOT;

    if (type == TYPE_PARQUET) return OBJECT_PARQUET;
    if (type == TYPE_TEXT) return is_plain ? OBJECT_TEXT : OBJECT_TEXT_GZIP;
    return is_plain ? OBJECT_JSONL : OBJECT_JSONL_GZIP;
}

struct s3_settings object_sink_read_s3(const struct connect_config *config) {
    return (struct s3_settings){.endpoint = given_text(config, "store.url"),
                                .region = connect_config_text(config, "s3.region"),
                                .bucket = given_text(config, "s3.bucket.name"),
                                .key_id = given_text(config, "aws.access.key.id"),
                                .secret_key = given_text(config, "aws.secret.access.key"),
                                .session_token = given_text(config, "aws.session.token"),
                                .sts_endpoint = given_text(config, "aws.sts.config.endpoint"),
                                .encryption = {given_text(config, "s3.ssea.name"),
                                               given_text(config, "s3.sse.kms.key.id"), "s3.ssea.name",
                                               "s3.sse.kms.key.id"},
                                .timeout_ms = (int)connect_config_number(config, "s3.request.timeout.ms")};
}

void object_sink_read_store(struct object_sink_settings *settings, const struct connect_config *config) {
    *settings = (struct object_sink_settings){
        .directory = given_text(config, "directory"),
        .s3 = object_sink_read_s3(config),
        .cloud = cloud_keys_read(config),
        .prefix = kstr_of(connect_config_text(config, "topics.dir")),
        .bytes_max = (size_t)connect_config_number(config, "file.max.bytes"),
        .buffer_bytes = (size_t)connect_config_number(config, "buffer.max.bytes")};

    settings->s3.role = (struct s3_role){given_text(config, "aws.sts.role.arn"),
                                         given_text(config, "aws.sts.role.session.name"),
                                         given_text(config, "aws.sts.role.external.id")};
    if (settings->prefix.len && settings->prefix.s[settings->prefix.len - 1] == '/') settings->prefix.len--;
}

void object_sink_settings_read(struct object_sink_settings *settings, const struct connect_config *config) {
    object_sink_read_store(settings, config);
    settings->layout.type = read_type(config);
    settings->layout.period = (enum object_period)connect_config_choice(config, "path.period");
    settings->infers_columns = connect_config_bool(config, "parquet.infer.columns");
    settings->records_max = connect_config_number(config, "flush.size") ?: INT64_MAX;
    settings->age_ms = connect_config_number(config, "rotate.schedule.interval.ms");
    output_format_read(&settings->format, config);
}

/* ---- validation ---- */

/* These go into headers. */
static void validate_credential(const char *text, const char *key, struct connect_problems *problems) {
    for (const char *c = text; c && *c; c++) {
        if (*c > ' ' && *c < '\x7f') continue;
        connect_problem_add(problems, key, "It may have only printable ASCII, without blanks.");
        return;
    }
}

static void validate_role(const struct s3_settings *s3, const struct connect_config *config,
                          const struct connect_guards *guards, struct connect_problems *problems) {
    validate_credential(s3->role.arn, "aws.sts.role.arn", problems);
    if (s3->sts_endpoint && !s3_is_valid_endpoint(s3->sts_endpoint)) {
        connect_problem_add(problems, "aws.sts.config.endpoint",
                            "Give http:// or https://, a host and a port, and no path.");
    } else if (s3->endpoint && !s3->sts_endpoint) {
        connect_problem_add(problems, "aws.sts.config.endpoint",
                            "With store.url, a role needs the address of the STS that knows it.");
    } else {
        char *url = s3_sts_url(s3->sts_endpoint, s3->region, s3->addressing);
        outbound_validate(config, guards, url,
                          s3->sts_endpoint ? "aws.sts.config.endpoint" : "aws.sts.role.arn", problems);
        free(url);
    }
}

static void validate_encryption(const struct object_sink_settings *settings,
                                struct connect_problems *problems) {
    const struct object_encryption *encryption = &settings->s3.encryption;
    if (!encryption->algorithm && !encryption->kms_key_id) return;

    const char *key = encryption->algorithm ? encryption->algorithm_option : encryption->key_option;
    struct strbuf why;
    strbuf_init(&why, SIZE_MAX);
    if (settings->directory)
        connect_problem_add(problems, key, "It applies only to S3: a directory is not encrypted.");
    else if (settings->cloud.bucket)
        connect_problem_add(problems, key,
                            "It applies only to S3: set up encryption in the account or the bucket.");
    else if (s3_check_encryption(encryption, &why))
        connect_problem_add(problems, key, "%s.", strbuf_str(&why));
    strbuf_free(&why);
}

static void validate_server(struct object_sink_settings settings, const struct connect_config *config,
                            const struct connect_guards *guards, struct connect_problems *problems) {
    const struct s3_settings *s3 = &settings.s3;
    struct aws_settings machine = {0};
    struct connect_error error;
    const char *key;

    if (!s3->key_id && !s3->secret_key &&
        machine_keys_admit(&settings, config, guards, &machine, &key, &error)) {
        connect_problem_add(problems, key, "%s", error.message);
    } else {
        char *url = s3_bucket_url(s3);
        outbound_validate(config, guards, url, s3->endpoint ? "store.url" : "s3.bucket.name", problems);
        free(url);
        if (s3->role.arn) validate_role(s3, config, guards, problems);
    }
    aws_settings_free(&machine);
}

static void validate_s3(const struct object_sink_settings *settings, const struct connect_config *config,
                        const struct connect_guards *guards, struct connect_problems *problems) {
    const struct s3_settings *s3 = &settings->s3;
    if (!s3->key_id != !s3->secret_key)
        connect_problem_add(
            problems, s3->key_id ? "aws.secret.access.key" : "aws.access.key.id",
            "S3 needs aws.access.key.id and aws.secret.access.key, here or by a config provider. "
            "With either of them, the server's own credentials are never used.");
    validate_credential(s3->key_id, "aws.access.key.id", problems);
    validate_credential(s3->session_token, "aws.session.token", problems);

    if (!s3_is_valid_name(s3->bucket)) {
        connect_problem_add(problems, "s3.bucket.name",
                            "Give only the bucket's name. A prefix is topics.dir.");
    } else if (!s3_is_valid_name(s3->region)) {
        connect_problem_add(problems, "s3.region", "Give a region such as eu-central-1.");
    } else if (s3->endpoint && !s3_is_valid_endpoint(s3->endpoint)) {
        connect_problem_add(problems, "store.url",
                            "Give http:// or https://, a host and a port, and no path.");
    } else {
        validate_server(*settings, config, guards, problems);
    }
}

static void validate_prefix(struct kstr prefix, struct connect_problems *problems) {
    char *text = xstrndup(prefix.s, (size_t)prefix.len);
    if (prefix.len && (prefix.len > PREFIX_MAX || !object_name_is_valid(text)))
        connect_problem_add(
            problems, "topics.dir",
            "Give a relative path of at most %d bytes, none of whose parts begins with a dot.", PREFIX_MAX);
    free(text);
}

void object_sink_validate_store(const struct object_sink_settings *settings,
                                const struct connect_config *config, const struct connect_guards *guards,
                                struct connect_problems *problems) {
    struct connect_error error;
    const struct cloud_settings *cloud = &settings->cloud;
    int stores = (settings->directory != NULL) + (settings->s3.bucket != NULL) + (cloud->bucket != NULL);

    if (stores != 1)
        connect_problem_add(
            problems, "directory",
            "Give either directory or s3.bucket.name, azblob.container.name or gcs.bucket.name.");
    else if (cloud->stray_key)
        connect_problem_add(problems, cloud->stray_key, "It is for another kind of store. Remove it.");
    else if (cloud->bucket)
        cloud_keys_validate(cloud, settings->prefix, config, guards, problems);
    else if (settings->s3.bucket)
        validate_s3(settings, config, guards, problems);
    else if (connect_guard_path(guards, settings->directory, &error))
        connect_problem_add(problems, "directory", "%s", error.message);
    validate_encryption(settings, problems);
    validate_prefix(settings->prefix, problems);
}

void object_sink_validate(const struct connect_config *config, const struct connect_guards *guards,
                          struct connect_problems *problems) {
    struct object_sink_settings settings;
    struct connect_error error;
    object_sink_settings_read(&settings, config);

    object_sink_validate_store(&settings, config, guards, problems);

    int type = connect_config_choice(config, "format.output.type");
    output_format_validate(config, type == TYPE_TEXT ? "format.output.type" : NULL, problems);
    if (type != TYPE_PARQUET) return;

    if (connect_config_choice(config, "file.compression.type") == COMPRESSED_BY_GZIP)
        connect_problem_add(problems, "file.compression.type",
                            "Parquet is compressed inside: leave this out.");
    if (parquet_process_check(&error))
        connect_problem_add(problems, "format.output.type", "%s", error.message);
}
