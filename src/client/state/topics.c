#include "client/state/topics.h"

#include "data/subjects/registry.h"

/* Small segments keep the part of a topic short that is not compacted yet, and that every start reads. */
#define MIB_1 "1048576"
#define MIB_4 "4194304"
#define MIB_32 "33554432"

const struct state_topic state_topics[STATE_TOPICS] = {
    [STATE_SCHEMAS] =
        {
            .name = SCHEMAS_TOPIC,
            .guard = STATE_GUARD_ONE_PRODUCER,  /* as earlier releases, which may write at the same time */
            .partitions = STATE_PARTITION_ONLY, /* as Confluent's registry */
            .as_mirror = STATE_MIRROR_ALIKE,    /* the mirrored records need their schemas */
            .max_message_bytes = MIB_32,
            .survives_damage = true, /* consumers need the other schemas; the registry then refuses changes */
        },
    [STATE_CONNECT_CONFIGS] =
        {
            .name = "__ottla_connect_configs",
            .guard = STATE_GUARD_OFFSET,        /* as earlier releases, which may write at the same time */
            .partitions = STATE_PARTITION_ONLY, /* as Kafka Connect */
            .segment_bytes = MIB_4,
            .max_message_bytes = MIB_4,
        },
    [STATE_CONNECT_OFFSETS] =
        {
            .name = "__ottla_connect_offsets",
            .guard = STATE_GUARD_NONE,          /* a task writes only its own keys, in its transactions */
            .partitions = STATE_PARTITIONS_ALL, /* Kafka Connect makes 25 */
            .segment_bytes = MIB_4,
            .max_message_bytes = MIB_4,
            .is_never_flushed = true, /* after a power cut, offsets would be ahead of their records */
        },
    [STATE_CONNECT_STATUSES] =
        {
            .name = "__ottla_connect_status",
            .guard = STATE_GUARD_NONE,          /* a worker writes only the keys of its own tasks */
            .partitions = STATE_PARTITIONS_ALL, /* Kafka Connect makes 5 */
            .as_mirror = STATE_MIRROR_ALIKE,    /* a status counts only if its worker is in the group here */
            .segment_bytes = MIB_4,
            .max_message_bytes = MIB_4,
            .is_never_flushed = true, /* the workers write their statuses again every few seconds */
            .survives_damage = true,  /* likewise */
        },
    [STATE_QUERIES] =
        {
            .name = SQL_QUERIES_TOPIC,
            .segment_bytes = MIB_1,
        },
    [STATE_ALERTS] =
        {
            .name = ALERTS_TOPIC,
            .guard = STATE_GUARD_NONE,       /* the order of the records decides who has a lease */
            .as_mirror = STATE_MIRROR_EMPTY, /* the source's silences must not hide that a link is behind */
            .segment_bytes = MIB_1,
            .prefers_availability = true, /* alerts matter most when something is broken */
            .survives_retention = true,   /* likewise */
            .survives_damage = true,      /* likewise */
        },
    [STATE_BACKUPS] =
        {
            .name = LATEST_BACKUP_TOPIC,
            .as_mirror = STATE_MIRROR_EMPTY, /* a backup of the source is none of this cluster */
            .segment_bytes = MIB_1,
            .survives_retention = true, /* the backup exists anyway, and a note that expires beats none */
            .survives_damage = true,    /* the next backup writes its note again */
        },
    [STATE_REPLAYS] =
        {
            .name = REPLAYS_TOPIC,
            .guard = STATE_GUARD_NONE,       /* each record has a key of its own */
            .as_mirror = STATE_MIRROR_ALIKE, /* it describes the mirrored dead letters */
            .segment_bytes = MIB_1,
            .survives_retention = true, /* the replay has happened, and a note that expires beats none */
            .survives_damage = true,    /* otherwise one lost note would end all replays */
        },
    [STATE_SERVICES] =
        {
            .name = SERVICES_TOPIC,
            .as_mirror = STATE_MIRROR_EMPTY, /* it is about the other cluster's links */
            .segment_bytes = MIB_1,
            .max_message_bytes = MIB_32,
        },
    [STATE_CATALOG] =
        {
            .name = SQL_CATALOG_TOPIC,
            .as_mirror = STATE_MIRROR_ALIKE, /* a view starts nothing, and has only its reader's rights */
            .segment_bytes = MIB_4,
            .max_message_bytes = MIB_4,
        },
};

const struct state_topic *state_topic_find(struct kstr name) {
    for (const struct state_topic *topic = state_topics; topic < state_topics + STATE_TOPICS; topic++)
        if (kstr_is(name, topic->name)) return topic;
    return NULL;
}
