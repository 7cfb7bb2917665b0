/* The names, types and defaults are those of Kafka Connect's ConnectorConfig and its subclasses.
 *
 * The overrides of clients are a short list. It has no address, login or file: with those, whoever may create
 * a connector could read the server's files, or send its password elsewhere (CVE-2023-25194, CVE-2025-27817).
 */
#include "services/connect/plugins/common.h"

#include <stdint.h>

/* clang-format off */
#define VERSION_KEY(name) \
    {name, CONNECT_KEY_STRING, CONNECT_IGNORED, NULL, "Ignored: each plugin has only one version."}
#define TUNING_KEY(name, type) \
    {name, type, CONNECT_IGNORED, NULL, "Ignored: it tunes Kafka's Java client, which ottla does not use."}
#define REFUSED_OVERRIDES(prefix) \
    {prefix, CONNECT_KEY_STRING, CONNECT_PREFIX | CONNECT_UNSUPPORTED, NULL, \
     "A connector may not change its clients' addresses, logins or files."}

#define CONNECTOR_KEYS \
    {"name", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL, "The connector's name, unique in the cluster."}, \
    {"connector.class", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL, \
     "The connector's class. Its package, and the word Connector, may be omitted."}, \
    VERSION_KEY("connector.plugin.version"), \
    {"tasks.max", CONNECT_KEY_INT, CONNECT_IMPORTANT, "1", \
     "The maximum number of tasks. A source always has one.", NULL, 1, INT32_MAX}, \
    {"tasks.max.enforce", CONNECT_KEY_BOOLEAN, CONNECT_IGNORED, "true", \
     "Ignored: no connector has more tasks than tasks.max."}, \
    {"key.converter", CONNECT_KEY_CLASS, 0, NULL, \
     "The format of keys in topics. The default is the server's ottla.connect.key.converter."}, \
    VERSION_KEY("key.converter.plugin.version"), \
    {"value.converter", CONNECT_KEY_CLASS, 0, NULL, \
     "The format of values in topics. The default is the server's ottla.connect.value.converter."}, \
    VERSION_KEY("value.converter.plugin.version"), \
    {"header.converter", CONNECT_KEY_CLASS, 0, NULL, \
     "The format of headers in topics. The default is the server's ottla.connect.header.converter."}, \
    VERSION_KEY("header.converter.plugin.version"), \
    {"transforms", CONNECT_KEY_LIST, 0, "", \
     "Aliases of transformations, in the order in which they apply. Each has transforms.ALIAS.type."}, \
    {"predicates", CONNECT_KEY_LIST, 0, "", \
     "Aliases of predicates that transformations use. Each has predicates.ALIAS.type."}, \
    {"config.action.reload", CONNECT_KEY_STRING, CONNECT_IGNORED, "restart", \
     "Ignored: a task reads the providers' variables whenever it starts.", "none,restart"}, \
    {"errors.retry.timeout", CONNECT_KEY_LONG, CONNECT_IGNORED, "0", \
     "Ignored: tasks retry indefinitely while a server is unreachable."}, \
    {"errors.retry.delay.max.ms", CONNECT_KEY_LONG, CONNECT_IGNORED, "60000", \
     "Ignored: the backoff between attempts is fixed."}, \
    {"errors.tolerance", CONNECT_KEY_STRING, 0, "none", \
     "none: a bad record fails the task. all: it is skipped, and counted.", "none,all"}, \
    {"errors.log.enable", CONNECT_KEY_BOOLEAN, 0, "false", "Log each bad record's cause."}, \
    {"errors.log.include.messages", CONNECT_KEY_BOOLEAN, 0, "false", "Also log which record failed."}, \
    {"producer.override.compression.type", CONNECT_KEY_STRING, 0, "none", \
     "Compresses the records that the task writes.", "none,gzip,snappy,lz4,zstd"}, \
    {"producer.override.acks", CONNECT_KEY_STRING, CONNECT_IGNORED, "all", \
     "All replicas in sync acknowledge each record.", "all,-1,0,1"}, \
    {"producer.override.enable.idempotence", CONNECT_KEY_BOOLEAN, CONNECT_UNSUPPORTED, "true", \
     "No record is stored twice."}, \
    TUNING_KEY("producer.override.batch.size", CONNECT_KEY_INT), \
    TUNING_KEY("producer.override.buffer.memory", CONNECT_KEY_LONG), \
    TUNING_KEY("producer.override.linger.ms", CONNECT_KEY_LONG), \
    TUNING_KEY("producer.override.max.request.size", CONNECT_KEY_INT), \
    TUNING_KEY("producer.override.metadata.max.age.ms", CONNECT_KEY_LONG), \
    TUNING_KEY("producer.override.request.timeout.ms", CONNECT_KEY_INT), \
    TUNING_KEY("producer.override.retries", CONNECT_KEY_INT), \
    TUNING_KEY("producer.override.client.id", CONNECT_KEY_STRING), \
    TUNING_KEY("producer.override.connections.max.idle.ms", CONNECT_KEY_LONG), \
    TUNING_KEY("producer.override.delivery.timeout.ms", CONNECT_KEY_LONG), \
    TUNING_KEY("producer.override.max.block.ms", CONNECT_KEY_LONG), \
    TUNING_KEY("producer.override.max.in.flight.requests.per.connection", CONNECT_KEY_LONG), \
    TUNING_KEY("producer.override.reconnect.backoff.max.ms", CONNECT_KEY_LONG), \
    TUNING_KEY("producer.override.reconnect.backoff.ms", CONNECT_KEY_LONG), \
    TUNING_KEY("producer.override.retry.backoff.ms", CONNECT_KEY_LONG), \
    TUNING_KEY("producer.override.send.buffer.bytes", CONNECT_KEY_LONG), \
    REFUSED_OVERRIDES("producer.override."), \
    REFUSED_OVERRIDES("admin.override.")

const struct connect_key connect_source_keys[] = {
    CONNECTOR_KEYS,
    {"topic.creation.groups", CONNECT_KEY_LIST, 0, "",
     "Groups of topics that are created with other settings than those of topic.creation.default."},
    {"topic.creation.enable", CONNECT_KEY_BOOLEAN, CONNECT_IGNORED, "true",
     "A source creates the topics that it lacks."},
    {"exactly.once.support", CONNECT_KEY_STRING, CONNECT_IGNORED, "requested",
     "A source is always exactly once.", "required,requested"},
    {"transaction.boundary", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, "poll",
     "Each batch of records is one transaction."},
    {"transaction.boundary.interval.ms", CONNECT_KEY_LONG, CONNECT_IGNORED, NULL,
     "Ignored: each batch of records is one transaction.", NULL, 0, INT64_MAX},
    {"offsets.storage.topic", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, NULL,
     "All sources share one topic of offsets."},
    REFUSED_OVERRIDES("consumer.override."),
    {0},
};

const struct connect_key connect_sink_keys[] = {
    CONNECTOR_KEYS,
    {"topics", CONNECT_KEY_LIST, CONNECT_IMPORTANT, "", "The topics to read. Set either this or "
                                                        "topics.regex."},
    {"topics.regex", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "",
     "Read the topics whose whole names match this pattern, in Java's syntax."},
    {"errors.deadletterqueue.topic.name", CONNECT_KEY_STRING, 0, "",
     "The topic for the records that errors.tolerance=all skips."},
    {"errors.deadletterqueue.topic.replication.factor", CONNECT_KEY_INT, 0, "-1",
     "For the dead-letter topic, if it must be created. -1 is the cluster's default.",
     NULL, -1, INT16_MAX},
    {"errors.deadletterqueue.context.headers.enable", CONNECT_KEY_BOOLEAN, 0, "false",
     "Give each dead letter headers that say where it came from, and why."},
    {"consumer.override.isolation.level", CONNECT_KEY_STRING, 0, "read_committed",
     "Whether records of open and aborted transactions are read.", "read_committed,read_uncommitted"},
    {"consumer.override.auto.offset.reset", CONNECT_KEY_STRING, 0, "earliest",
     "Where a partition is first read.", "earliest,latest"},
    {"consumer.override.max.poll.records", CONNECT_KEY_INT, 0, NULL,
     "The maximum number of records that the sink gets at once.", NULL, 1, INT32_MAX},
    {"consumer.override.metadata.max.age.ms", CONNECT_KEY_LONG, 0, NULL,
     "How often new topics and partitions are looked for, in milliseconds.", NULL, 0, INT64_MAX},
    TUNING_KEY("consumer.override.client.id", CONNECT_KEY_STRING),
    TUNING_KEY("consumer.override.connections.max.idle.ms", CONNECT_KEY_LONG),
    TUNING_KEY("consumer.override.default.api.timeout.ms", CONNECT_KEY_LONG),
    TUNING_KEY("consumer.override.partition.assignment.strategy", CONNECT_KEY_STRING),
    TUNING_KEY("consumer.override.receive.buffer.bytes", CONNECT_KEY_LONG),
    TUNING_KEY("consumer.override.reconnect.backoff.max.ms", CONNECT_KEY_LONG),
    TUNING_KEY("consumer.override.reconnect.backoff.ms", CONNECT_KEY_LONG),
    TUNING_KEY("consumer.override.retry.backoff.ms", CONNECT_KEY_LONG),
    CONNECT_LACKING("consumer.override.enable.auto.commit", "false", "Offsets are committed after writing."),
    CONNECT_LACKING("consumer.override.group.id", NULL, "A sink's group is always connect-NAME."),
    TUNING_KEY("consumer.override.fetch.max.bytes", CONNECT_KEY_INT),
    TUNING_KEY("consumer.override.fetch.max.wait.ms", CONNECT_KEY_INT),
    TUNING_KEY("consumer.override.fetch.min.bytes", CONNECT_KEY_INT),
    TUNING_KEY("consumer.override.heartbeat.interval.ms", CONNECT_KEY_INT),
    TUNING_KEY("consumer.override.max.partition.fetch.bytes", CONNECT_KEY_INT),
    TUNING_KEY("consumer.override.max.poll.interval.ms", CONNECT_KEY_INT),
    TUNING_KEY("consumer.override.request.timeout.ms", CONNECT_KEY_INT),
    TUNING_KEY("consumer.override.session.timeout.ms", CONNECT_KEY_INT),
    REFUSED_OVERRIDES("consumer.override."),
    {0},
};

const struct connect_key connect_stage_keys[] = {
    {"type", CONNECT_KEY_CLASS, CONNECT_REQUIRED, NULL, "The transformation's class."},
    VERSION_KEY("plugin.version"),
    {"predicate", CONNECT_KEY_STRING, 0, NULL, "Apply it only to records that this predicate matches."},
    {"negate", CONNECT_KEY_BOOLEAN, 0, "false", "Apply it to the other records instead."},
    {0},
};

const struct connect_key connect_predicate_keys[] = {
    {"type", CONNECT_KEY_CLASS, CONNECT_REQUIRED, NULL, "The predicate's class."},
    VERSION_KEY("plugin.version"),
    {0},
};

const struct connect_key connect_topic_group_keys[] = {
    {"partitions", CONNECT_KEY_INT, 0, NULL,
     "For a new topic. -1 is the cluster's default.", NULL, -1, INT32_MAX},
    {"replication.factor", CONNECT_KEY_INT, 0, NULL,
     "For a new topic. -1 is the cluster's default.", NULL, -1, INT16_MAX},
    {"include", CONNECT_KEY_LIST, 0, "", "Patterns of the group's topics. The default group has all others."},
    {"exclude", CONNECT_KEY_LIST, 0, "", "Patterns of topics that are not in the group, even if included."},
    {"", CONNECT_KEY_STRING, CONNECT_PREFIX, NULL, "A configuration of new topics, such as cleanup.policy."},
    {0},
};

/* Many configurations keep these after their converter has been changed to one that lacks them. */
const struct connect_key connect_conversion_keys[] = {
    {"converter.type", CONNECT_KEY_STRING, CONNECT_IGNORED, NULL, "The prefix says it."},
    {"schemas.enable", CONNECT_KEY_BOOLEAN, CONNECT_IGNORED, NULL, "Only JsonConverter uses it."},
    {"schema.registry.url", CONNECT_KEY_STRING, CONNECT_IGNORED, NULL, "This converter has no schemas."},
    {0},
};
/* clang-format on */

const char *connect_common_group(const char *name) {
    static const struct {
        const char *prefix, *group;
    } groups[] = {
        {"transforms", "Transforms"},
        {"predicates", "Predicates"},
        {"errors.", "Error Handling"},
        {"topic.creation.", "Topic Creation"},
        {"exactly.once.", "Exactly Once Support"},
        {"transaction.", "Exactly Once Support"},
        {"offsets.", "offsets.topic"},
        {"producer.", "Clients"},
        {"consumer.", "Clients"},
        {"admin.", "Clients"},
    };

    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++)
        if (connect_name_after(name, groups[i].prefix)) return groups[i].group;
    return "Common";
}
