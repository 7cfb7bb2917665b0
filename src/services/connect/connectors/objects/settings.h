/* The configuration of ObjectSink. Its keys are those of Confluent's or Aiven's S3 sink, where one has such a
 * key. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_SETTINGS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_SETTINGS_H

#include "base/io/objects/s3.h"
#include "services/connect/connectors/objects/cloud_keys.h"
#include "services/connect/connectors/objects/range.h"
#include "services/connect/connectors/output/outbound.h"

/* S3SinkConnector has these keys too. */
/* clang-format off */
#define OBJECT_S3_KEYS \
    {"store.url", CONNECT_KEY_STRING, CONNECT_IMPORTANT | CONNECT_TARGET | CONNECT_HOST, NULL, \
     "The address of a server other than the cloud's own, such as http://127.0.0.1:8333."}, \
    {"aws.access.key.id", CONNECT_KEY_STRING, CONNECT_IMPORTANT, NULL, "The access key for S3."}, \
    {"aws.secret.access.key", CONNECT_KEY_PASSWORD, CONNECT_IMPORTANT, NULL, "Its secret."}, \
    {"aws.session.token", CONNECT_KEY_PASSWORD, 0, NULL, "The token, if the key is a temporary one."}, \
    {"aws.sts.config.endpoint", CONNECT_KEY_STRING, CONNECT_TARGET | CONNECT_HOST, NULL, \
     "The address of an STS other than Amazon's."}, \
    {"s3.ssea.name", CONNECT_KEY_STRING, 0, NULL, \
     "Server-side encryption: AES256, aws:kms or aws:kms:dsse. Without it, the bucket's default applies."}, \
    {"s3.sse.kms.key.id", CONNECT_KEY_STRING, 0, NULL, "The ID, alias or ARN of the key for aws:kms."}, \
    OUTBOUND_KEYS, \
    {"s3.request.timeout.ms", CONNECT_KEY_INT, 0, "30000", \
     "How long an upload may take before it is sent again. It gets 10 seconds more for each megabyte.", \
     NULL, 1, 3600000}

/* IcebergSink has these too. */
#define OBJECT_STORE_KEYS(directory_flags) \
    {"directory", CONNECT_KEY_STRING, CONNECT_IMPORTANT | (directory_flags), NULL, \
     "The folder for the objects, beneath ottla.connect.allowed.paths. Give this or a bucket."}, \
    {"s3.bucket.name", CONNECT_KEY_STRING, CONNECT_IMPORTANT | CONNECT_TARGET | CONNECT_HOST, NULL, \
     "The bucket for the objects."}, \
    {"s3.region", CONNECT_KEY_STRING, CONNECT_IMPORTANT | CONNECT_TARGET | CONNECT_HOST, "us-east-1", \
     "The bucket's region."}, \
    OBJECT_S3_KEYS, \
    OBJECT_CLOUD_KEYS, \
    {"aws.sts.role.arn", CONNECT_KEY_STRING, CONNECT_TARGET, NULL, \
     "A role that these keys assume, and that writes the objects."}, \
    {"aws.sts.role.external.id", CONNECT_KEY_STRING, 0, NULL, "The external ID, if the role demands one."}, \
    {"aws.sts.role.session.name", CONNECT_KEY_STRING, 0, "ottla", "The name of the role's session."}

#define OBJECT_MEMORY_KEYS \
    {"file.max.bytes", CONNECT_KEY_INT, 0, "67108864", \
     "An object is closed at this many bytes, before compression.", NULL, 1, 256 << 20}, \
    {"buffer.max.bytes", CONNECT_KEY_LONG, 0, "134217728", \
     "When the open objects of a task hold more bytes together, the largest is closed.", \
     NULL, 1, INT64_C(1) << 36}
/* clang-format on */

/* It borrows from the configuration. */
struct object_sink_settings {
    /* Exactly one of these three is set up. The timeout in `s3` applies to every bucket. */
    const char *directory;
    struct s3_settings s3;
    struct cloud_settings cloud;

    struct kstr prefix; /* the start of every name, without a slash at its end */
    bool requires_tags; /* false: an object whose tags are refused is stored without them */

    struct object_layout layout;
    struct output_format format;
    bool infers_columns; /* parquet_infer.h */

    /* A range is closed at any of these. */
    int64_t records_max, age_ms;
    size_t bytes_max;
    size_t buffer_bytes; /* limits the buffers of all of a task's ranges together */
};

extern const struct connect_key object_sink_keys[];

void object_sink_validate(const struct connect_config *config, const struct connect_guards *guards,
                          struct connect_problems *problems);
/* Checks only where the objects go: the folder or bucket, the login, the encryption and the prefix. */
void object_sink_validate_store(const struct object_sink_settings *settings,
                                const struct connect_config *config, const struct connect_guards *guards,
                                struct connect_problems *problems);
/* Reads the bucket, the region and OBJECT_S3_KEYS. */
struct s3_settings object_sink_read_s3(const struct connect_config *config);
/* Reads OBJECT_STORE_KEYS, OBJECT_MEMORY_KEYS and topics.dir, and zeroes the rest. */
void object_sink_read_store(struct object_sink_settings *settings, const struct connect_config *config);
void object_sink_settings_read(struct object_sink_settings *settings, const struct connect_config *config);
bool object_sink_is_pinned(const struct connect_config *config);
bool object_sink_writes_parquet(const struct connect_config *config);

#endif
