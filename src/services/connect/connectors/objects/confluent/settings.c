#include "services/connect/connectors/objects/confluent/settings.h"

#include <strings.h>

#include "base/crc32c.h"
#include "kafka/config/text.h"
#include "services/connect/config/problems.h"
#include "services/connect/connectors/output/proxy.h"
#include "services/connect/connectors/output/confluent.h"

#define PROVIDER "s3.credentials.provider."

enum { NAME_PART_MAX = 32, EXTRA_TAGS_MAX = 7 /* S3 allows ten */, GAP_COMMIT_MS = 5000 };

/* ---- the store ---- */

/* The keys count if they are given. Otherwise a provider of AWS's SDKs stands for the machine's. */
static void read_provider(struct s3_settings *s3, const struct connect_config *config,
                          struct connect_problems *problems) {
    const char *name = connect_config_text(config, PROVIDER "class");
    if (!strcmp(name, "io.confluent.connect.s3.auth.AwsAssumeRoleCredentialsProvider")) {
        const char *external_id = connect_config_text(config, PROVIDER "sts.role.external.id");
        s3->role = (struct s3_role){connect_config_text(config, PROVIDER "sts.role.arn"),
                                    connect_config_text(config, PROVIDER "sts.role.session.name"),
                                    *external_id ? external_id : NULL};
        if (!*s3->role.arn)
            connect_problem_add(problems, PROVIDER "sts.role.arn",
                                "AwsAssumeRoleCredentialsProvider needs the role's ARN.");
        return;
    }

    output_warn_unused(
        config, PROVIDER "sts.role.arn," PROVIDER "sts.role.session.name," PROVIDER "sts.role.external.id",
        "without AwsAssumeRoleCredentialsProvider", problems);
    bool is_of_sdk = connect_name_after(name, "com.amazonaws.auth.") ||
                     connect_name_after(name, "software.amazon.awssdk.auth.");
    bool names_role = *connect_config_text(config, PROVIDER "sts.role.arn");
    if (!is_of_sdk && s3->key_id && !names_role)
        output_warn_unused(config, PROVIDER "class", "when aws.access.key.id is given", problems);
    else if (*name && (!is_of_sdk || (strstr(name, "Anonymous") && !s3->key_id)))
        connect_problem_add(problems, PROVIDER "class",
                            "ottla lacks this credentials provider. Remove it, and give aws.access.key.id "
                            "and aws.secret.access.key, or use the server's own credentials.");
    else if (!s3->key_id && !strstr(name, ".Default"))
        output_warn_unused(config, PROVIDER "class",
                           "on where the server looks for its credentials: it follows AWS's default chain",
                           problems);
}

static struct kstr read_prefix(const struct connect_config *config, struct connect_problems *problems) {
    const char *given = connect_config_text(config, "topics.dir");
    struct kstr prefix = kstr_of(given + strspn(given, "/"));
    while (prefix.len && prefix.s[prefix.len - 1] == '/') prefix.len--;

    if (!kstr_is(prefix, given))
        connect_warning_add(
            problems, "topics.dir",
            "Slashes at the start and the end of topics.dir are left out of the objects' names.");
    return prefix;
}

static void read_sink(struct object_sink_settings *sink, const struct connect_config *config,
                      struct connect_problems *problems) {
    *sink = (struct object_sink_settings){
        .s3 = object_sink_read_s3(config),
        .prefix = read_prefix(config, problems),
        .requires_tags =
            !strcasecmp(connect_config_text(config, "s3.object.behavior.on.tagging.error"), "fail"),
        .layout = {OBJECT_CONFLUENT},
        .format.nulls = (enum output_nulls)connect_config_choice(config, "behavior.on.null.values"),
        .records_max = connect_config_number(config, "flush.size"),
        .age_ms = GAP_COMMIT_MS, /* the writer decides when a range with records is closed */
        .bytes_max = (size_t)connect_config_number(config, "file.max.bytes"),
        .buffer_bytes = (size_t)connect_config_number(config, "buffer.max.bytes")};

    const char *acl = connect_config_text(config, "s3.acl.canned");
    if (*acl) sink->s3.canned_acl = text_lower(problems->arena, acl);
    if (!connect_config_bool(config, "s3.path.style.access.enabled"))
        sink->s3.addressing.style = S3_STYLE_VIRTUAL;
    read_provider(&sink->s3, config, problems);
}

static const char *read_tags(const struct connect_config *config, struct connect_problems *problems) {
    static const char key[] = "s3.object.tagging.key.value.pairs";
    if (!connect_config_bool(config, "s3.object.tagging")) {
        output_warn_unused(config, key, "without s3.object.tagging=true", problems);
        return NULL;
    }

    const char **pairs;
    int n = connect_config_list(config, key, problems->arena, &pairs);
    struct strbuf tags;
    strbuf_init(&tags, SIZE_MAX);
    for (int i = 0; i < n; i++) {
        const char *colon = strchr(pairs[i], ':');
        if (!colon || colon == pairs[i] || n > EXTRA_TAGS_MAX) {
            connect_problem_add(problems, key, "Give at most %d tags, as in team:sales,stage:test.",
                                EXTRA_TAGS_MAX);
            break;
        }
        strbuf_adds(&tags, "&");
        url_add_encoded(&tags, pairs[i], (size_t)(colon - pairs[i]), "");
        strbuf_adds(&tags, "=");
        url_add_encoded(&tags, colon + 1, strlen(colon + 1), "");
    }

    const char *copy = text_copy(problems->arena, strbuf_str(&tags));
    strbuf_free(&tags);
    return copy;
}

/* ---- names ---- */

/* before: what stands before the key's value in its part of a name. */
static const char *read_name_part(const struct connect_config *config, const char *key, const char *before,
                                  struct connect_problems *problems) {
    const char *text = connect_config_text(config, key);
    if (strlen(text) > NAME_PART_MAX || strchr(text, '/') ||
        !object_name_is_valid(text_format(problems->arena, "%s%s", before, text)))
        connect_problem_add(problems, key,
                            "Give a part of a file's name, with at most %d bytes and no slash.",
                            NAME_PART_MAX);
    return text;
}

static uint32_t hash_text(uint32_t hash, const char *text) { return crc32c(hash, text, strlen(text) + 1); }

/* Intents depend on this hash, so it must stay the same from version to version. */
static uint32_t hash_naming(const struct confluent_s3_settings *settings,
                            const struct connect_config *config) {
    static const char *const keys[] = {
        "partitioner.class", "partition.field.name",          "partition.duration.ms",
        "path.format",       "timestamp.extractor",           "timestamp.field",
        "file.delim",        "filename.offset.zero.pad.width"};
    uint32_t hash = 0;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        hash = hash_text(hash, connect_config_text(config, keys[i]));
    if (settings->partitioner.kind == PARTITION_BY_TIME)
        hash = hash_text(hash, connect_config_text(config, "timezone"));
    for (int part = 0; part < RECORD_PARTS; part++) hash = hash_text(hash, settings->formats[part].extension);
    return hash;
}

/* ---- all of it ---- */

static void read_rotation(struct confluent_s3_settings *settings, const struct connect_config *config) {
    settings->schedule_ms = connect_config_number(config, "rotate.schedule.interval.ms");
    if (settings->partitioner.kind == PARTITION_BY_TIME) {
        settings->interval_ms = connect_config_number(config, "rotate.interval.ms");
        settings->rotates_on_new_folder =
            settings->interval_ms > 0 && connect_config_bool(config, "rotate.file.on.partition.change");
    }

    int64_t objects = 0, folders = connect_config_number(config, "partitioner.max.open.files");
    for (int part = 0; part < RECORD_PARTS; part++)
        if (settings->formats[part].kind != S3_FORMAT_NONE) objects += folders;
    settings->objects_max =
        objects > 0 && objects < RANGE_OBJECTS_ENOUGH ? (int)objects : RANGE_OBJECTS_ENOUGH;
}

static void read_all(struct confluent_s3_settings *settings, const struct connect_config *config,
                     struct connect_problems *problems) {
    *settings = (struct confluent_s3_settings){
        .offset_digits = (int)connect_config_number(config, "filename.offset.zero.pad.width")};
    read_sink(&settings->sink, config, problems);
    partitioner_read(&settings->partitioner, config, problems);
    s3_formats_read(settings->formats, config, problems);
    read_rotation(settings, config);

    read_name_part(config, "format.bytearray.extension", "topic", problems);
    settings->delimiter = read_name_part(config, "file.delim", "topic", problems);
    settings->tombstone_folder = read_name_part(config, "tombstone.encoded.partition", "", problems);
    settings->naming_hash = hash_naming(settings, config);
    settings->extra_tags = read_tags(config, problems);
}

void confluent_s3_review(const struct connect_config *config, struct connect_problems *problems) {
    struct confluent_s3_settings settings;
    read_all(&settings, config, problems);

    if (settings.sink.format.nulls == OUTPUT_NULLS_WRITE &&
        settings.formats[PART_KEYS].kind == S3_FORMAT_NONE)
        connect_problem_add(problems, "behavior.on.null.values",
                            "A tombstone is written as its key, so this needs store.kafka.keys=true.");
    output_warn_unused(config, "schema.compatibility",
                       "here: each record keeps its own schema, and a change of schema begins a new object",
                       problems);

    output_proxy_review(config, problems);
    const char *proxy = connect_config_text(config, "s3.proxy.url");
    if (!*proxy)
        output_warn_unused(config, "s3.proxy.user,s3.proxy.password", "without s3.proxy.url", problems);
    if (url_is_https(proxy))
        connect_warning_add(
            problems, "s3.proxy.url",
            "The proxy itself is contacted without TLS. Requests to an https:// store stay encrypted.");
}

void confluent_s3_read(struct confluent_s3_settings *settings, const struct connect_config *config,
                       struct arena *arena) {
    struct connect_problems reviewed = {.arena = arena};
    read_all(settings, config, &reviewed);
    connect_problems_free(&reviewed);
}

void confluent_s3_validate(const struct connect_config *config, const struct connect_guards *guards,
                           struct connect_problems *problems) {
    struct confluent_s3_settings settings;
    confluent_s3_read(&settings, config, problems->arena);
    object_sink_validate_store(&settings.sink, config, guards, problems);
    s3_formats_validate(settings.formats, problems);
}
