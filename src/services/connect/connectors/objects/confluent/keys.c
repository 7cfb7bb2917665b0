/* All keys of Confluent's S3 sink, and a few of ObjectSink's. */
#include "services/connect/connectors/objects/confluent/settings.h"
#include "services/connect/connectors/output/confluent.h"
#include "services/connect/connectors/output/proxy.h"

/* clang-format off */
#define FORMAT "io.confluent.connect.s3.format."
#define FORMATS FORMAT "json.JsonFormat," FORMAT "avro.AvroFormat," FORMAT "bytearray.ByteArrayFormat," \
                FORMAT "parquet.ParquetFormat"
#define PARTITIONER "io.confluent.connect.storage.partitioner."
#define EXTRACTOR(name) "," PARTITIONER "TimeBasedPartitioner$" name "TimestampExtractor"
#define STORAGE "io.confluent.connect.s3.storage.S3Storage"
#define CENTURY_MS INT64_C(3155760000000)

const struct connect_key confluent_s3_keys[] = {
    /* the store */
    {"s3.bucket.name", CONNECT_KEY_STRING, CONNECT_REQUIRED | CONNECT_TARGET | CONNECT_HOST, NULL,
     "The bucket for the objects."},
    {"s3.region", CONNECT_KEY_STRING, CONNECT_IMPORTANT | CONNECT_TARGET | CONNECT_HOST, "us-west-2",
     "The bucket's region."},
    OBJECT_S3_KEYS,
    {"s3.proxy.url", CONNECT_KEY_STRING, CONNECT_TARGET | CONNECT_HOST, "", "A proxy for all requests."},
    OUTPUT_PROXY_LOGIN_KEYS("s3.proxy."),
    {"storage.class", CONNECT_KEY_STRING, 0, STORAGE, "There is only this one.", STORAGE},
    {"s3.path.style.access.enabled", CONNECT_KEY_BOOLEAN, CONNECT_TARGET, "true",
     "false: the bucket's name goes before the host of store.url."},
    {"s3.credentials.provider.class", CONNECT_KEY_STRING, CONNECT_TARGET, "",
     "A provider of AWS's SDK, or Confluent's AwsAssumeRoleCredentialsProvider."},
    {"s3.credentials.provider.sts.role.arn", CONNECT_KEY_STRING, CONNECT_TARGET, "",
     "The role that the keys assume."},
    {"s3.credentials.provider.sts.role.external.id", CONNECT_KEY_STRING, 0, "",
     "The external ID, if the role demands one."},
    {"s3.credentials.provider.sts.role.session.name", CONNECT_KEY_STRING, 0, "ottla",
     "The name of the role's session."},
    {"s3.acl.canned", CONNECT_KEY_STRING, 0, "", "The ACL of each object.",
     "private,public-read,public-read-write,authenticated-read,log-delivery-write,bucket-owner-read,"
     "bucket-owner-full-control,aws-exec-read"},
    {"s3.object.tagging", CONNECT_KEY_BOOLEAN, 0, "false",
     "Each object gets the tags startOffset, endOffset and recordCount."},
    {"s3.object.tagging.key.value.pairs", CONNECT_KEY_LIST, 0, "", "More tags, as in team:sales."},
    {"s3.object.behavior.on.tagging.error", CONNECT_KEY_STRING, 0, "ignore",
     "If the tags are refused, the object is stored without them, or the task fails.", "ignore,fail"},

    /* names */
    {"topics.dir", CONNECT_KEY_STRING, 0, "topics", "The prefix beneath which the topics' folders are."},
    {"partitioner.class", CONNECT_KEY_STRING, CONNECT_IMPORTANT, PARTITIONER "DefaultPartitioner",
     "A topic has a folder for each partition, for each value of some fields, or for each period.",
     PARTITIONER "DefaultPartitioner," PARTITIONER "FieldPartitioner," PARTITIONER "TimeBasedPartitioner,"
     PARTITIONER "DailyPartitioner," PARTITIONER "HourlyPartitioner"},
    {"partition.field.name", CONNECT_KEY_LIST, CONNECT_VERBATIM, "", "The fields, for FieldPartitioner."},
    {"partition.duration.ms", CONNECT_KEY_LONG, 0, "-1",
     "The period of a folder, for TimeBasedPartitioner.", NULL, -1, CENTURY_MS},
    {"path.format", CONNECT_KEY_STRING, 0, "", "The name of a period's folder, as a pattern of Joda-Time."},
    {"locale", CONNECT_KEY_STRING, 0, "", "The language of the words in path.format."},
    {"timezone", CONNECT_KEY_STRING, 0, "UTC", "The zone of periods and of scheduled rotation."},
    {"timestamp.extractor", CONNECT_KEY_STRING, 0, "Wallclock",
     "A record's time is when it is read, its timestamp, or a field.",
     "Wallclock,Record,RecordField" EXTRACTOR("Wallclock") EXTRACTOR("Record") EXTRACTOR("RecordField")},
    {"timestamp.field", CONNECT_KEY_STRING, 0, "timestamp", "The field, for RecordField."},
    {"file.delim", CONNECT_KEY_STRING, 0, "+", "What stands between topic, partition and offset."},
    {"filename.offset.zero.pad.width", CONNECT_KEY_INT, 0, "10", "The digits of the offset.", NULL, 0, 32},
    {"tombstone.encoded.partition", CONNECT_KEY_STRING, 0, "tombstone", "The folder for tombstones."},

    /* contents */
    {"format.class", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL, "The format of the values.", FORMATS},
    {"store.kafka.keys", CONNECT_KEY_BOOLEAN, 0, "false", "The keys go into objects of their own."},
    {"keys.format.class", CONNECT_KEY_STRING, 0, FORMAT "avro.AvroFormat", "The keys' format.", FORMATS},
    {"store.kafka.headers", CONNECT_KEY_BOOLEAN, 0, "false", "The headers go into objects of their own."},
    {"headers.format.class", CONNECT_KEY_STRING, 0, FORMAT "avro.AvroFormat", "Their format.", FORMATS},
    {"behavior.on.null.values", CONNECT_KEY_STRING, 0, "fail",
     "A record without a value is written as its key, is left out, or is a bad record.", "write,ignore,fail"},
    {"s3.compression.type", CONNECT_KEY_STRING, 0, "none", "The compression of JSON and bytes.", "none,gzip"},
    {"s3.compression.level", CONNECT_KEY_INT, 0, "-1", "The level of gzip.", NULL, -1, 9},
    OUTPUT_DECIMAL_KEY,
    {"format.bytearray.extension", CONNECT_KEY_STRING, 0, ".bin", "The extension, for ByteArrayFormat."},
    {"format.bytearray.separator", CONNECT_KEY_STRING, CONNECT_VERBATIM, "\n", "What follows each record."},
    {"avro.codec", CONNECT_KEY_STRING, 0, "null", "Avro's compression.", "null,deflate,snappy,zstandard"},
    {"connect.meta.data", CONNECT_KEY_BOOLEAN, 0, "true",
     "Names, versions and parameters of Connect's schemas go into Avro's."},
    {"parquet.codec", CONNECT_KEY_STRING, 0, "snappy", "Parquet's compression.",
     "snappy,gzip,zstd,brotli,none,uncompressed"},

    /* rotation */
    {"flush.size", CONNECT_KEY_INT, CONNECT_REQUIRED, NULL,
     "A partition's objects are closed at this many records.", NULL, 1, INT32_MAX},
    {"rotate.schedule.interval.ms", CONNECT_KEY_LONG, CONNECT_IMPORTANT, "-1",
     "Objects are closed at each multiple of this since midnight.", NULL, -1, CENTURY_MS},
    {"rotate.interval.ms", CONNECT_KEY_LONG, 0, "-1",
     "With a partitioner by time, a record that is so much later than the first closes the objects.",
     NULL, -1, CENTURY_MS},
    {"rotate.file.on.partition.change", CONNECT_KEY_BOOLEAN, 0, "true",
     "With rotate.interval.ms, a record for another folder closes the objects too."},
    {"partitioner.max.open.files", CONNECT_KEY_INT, 0, "-1",
     "The most folders in which a partition has open objects.", NULL, -1, INT32_MAX},
    {"schema.compatibility", CONNECT_KEY_STRING, 0, "NONE",
     "Every change of schema begins a new object, as with NONE."},
    OBJECT_MEMORY_KEYS,

    CONNECT_LACKING("directory.delim", "/", "Folders are separated by slashes."),
    CONNECT_LACKING("s3.schema.partition.affix.type", "NONE", "A folder cannot be named after a schema."),
    CONNECT_LACKING("allow.optional.map.keys", "false", "Such a map is written as an array of entries."),
    {"s3.sse.customer.key", CONNECT_KEY_PASSWORD, CONNECT_UNSUPPORTED, NULL,
     "There is no SSE-C: use s3.ssea.name and s3.sse.kms.key.id."},
    CONNECT_LACKING("csfle.enabled", "false", "Encrypted fields cannot be decrypted."),

    CONNECT_UNUSED("enhanced.avro.schema.support", "Names keep their packages, and enums become strings."),
    CONNECT_UNUSED("report.null.values.to.dlq",
                   "A tombstone becomes a dead letter only with behavior.on.null.values=fail."),
    CONNECT_UNUSED("enable.conditional.writes", "No object is ever replaced."),
    CONNECT_UNUSED("s3.send.digest", "Each upload has a checksum."),
    CONNECT_UNUSED("s3.credentials.provider.sts.region", "The role is assumed in s3.region."),
    CONNECT_UNUSED("s3.path.style.access", "Path style is the default: see s3.path.style.access.enabled."),
    CONNECT_UNUSED("s3.endpoint", "A server other than Amazon's is named by store.url."),
    CONNECT_TUNING("s3.part.size"),
    CONNECT_TUNING("s3.part.retries"),
    CONNECT_TUNING("s3.retry.backoff.ms"),
    CONNECT_TUNING("s3.wan.mode"),
    CONNECT_TUNING("s3.http.send.expect.continue"),
    CONNECT_TUNING("retry.backoff.ms"),
    CONNECT_TUNING("shutdown.timeout.ms"),
    CONNECT_TUNING("max.write.duration.ms"),
    CONNECT_TUNING("max.files.scan.limit"),
    CONNECT_TUNING("schemas.cache.config"),
    CONNECT_TUNING("schema.cache.size"),
    CONNECT_TUNING_PREFIX("s3.elastic.buffer."),
    {0},
};
/* clang-format on */
