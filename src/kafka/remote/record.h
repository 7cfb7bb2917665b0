/* The records of __remote_log_metadata, the topic that says which segments remote storage has
 * (TopicBasedRemoteLogMetadataManager). They have no keys; a value is framed as in the metadata log. Pure. */
#ifndef OTTLA_KAFKA_REMOTE_RECORD_H
#define OTTLA_KAFKA_REMOTE_RECORD_H

#include "base/arena.h"
#include "kafka/remote/segment.h"
#include "kafka/wire/writer.h"

#define REMOTE_METADATA_TOPIC "__remote_log_metadata"

/* Which of the topic's `count` partitions has the records of a user's partition
 * (RemoteLogMetadataTopicPartitioner). */
int32_t remote_metadata_partition(const struct uuid *topic_id, int32_t partition, int32_t count);

/* Writes the value that puts the segment into its state. Its epochs get their tags from its history. 0 or the
 * writer's error. */
int remote_record_encode(const struct remote_segment *segment, struct writer *w);

/* Reads a value into the arena. In a state other than REMOTE_COPY_STARTED only the ids, the topic, the
 * partition and the key are set. 0; OE_UNSUPPORTED: it is about no single segment; OE_MALFORMED. */
int remote_record_decode(const uint8_t *value, size_t len, struct arena *arena,
                         struct remote_segment *segment);

#endif
