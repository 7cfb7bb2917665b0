/* The operations of AlterMirrors (spec/api/alter_mirrors): everything that links and restores change in the
 * metadata. Any broker passes the request on to the controller. It needs ALTER or CLUSTER_ACTION on the
 * cluster.
 *
 * A request has one operation. `link` and `linkId` name the link; a restore has link "" and an id of its own.
 * With any operation, `nextProducerId` moves the cluster's counter of producer ids up to that value.
 *
 * Every operation can be repeated: what is already as asked for is a success. Each topic changes in one
 * atomic step. One request changes as many topics as fit a batch; the rest get THROTTLING_QUOTA_EXCEEDED and
 * the response has `more`: send the same request again until it has not.
 *
 * The response lists the request's topics in their order. Every error has a message for people.
 *
 *   of the request   RESOURCE_NOT_FOUND       no link has this name and id
 *                    DUPLICATE_RESOURCE       CREATE_LINK: the name is taken
 *                    INVALID_UPDATE_VERSION   CHANGE_LINK: it has changed meanwhile; read it again
 *                    POLICY_VIOLATION         the link's state forbids it, or an Apache Kafka node is there
 *   of a topic       UNKNOWN_TOPIC_OR_PARTITION, TOPIC_ALREADY_EXISTS, and CreateTopics' other errors
 *                    INVALID_UPDATE_VERSION   `topicId` (unless zero) or `revision` (unless -1) is not the
 *                                             topic's any more: the sender is late
 *                    POLICY_VIOLATION         it is not of this link, its state forbids it, or `freezeId`
 *                                             (unless zero) names a freeze that is over */
#ifndef OTTLA_KAFKA_LINK_OPERATIONS_H
#define OTTLA_KAFKA_LINK_OPERATIONS_H

/* In brackets: the fields of a topic that count. */
enum mirrors_operation {
    /* `value` is from link_config_print, running or paused. With `replace`, it takes the place of an ended
     * link of that name. Those of `acls` that exist count as copied by it from then on. */
    MIRRORS_CREATE_LINK = 0,
    /* `value` has the revision that the sender has read. Pauses, resumes, and changes settings or the
     * commit fence. */
    MIRRORS_CHANGE_LINK = 1,
    /* Refused while it has mirrors: end them first. Removes the key from its ended topics, too. */
    MIRRORS_DELETE_LINK = 2,

    /* [sourceTopicId, partitionCount, replicationFactor, configs, epochs] A new topic, FOLLOWING; for a
     * restore RESTORING. The link must be running. */
    MIRRORS_CREATE = 3,
    /* [partitionCount, epochs] Up to that count. */
    MIRRORS_ADD_PARTITIONS = 4,
    /* [configs] Sets these keys, or deletes those with a null value; others stay. */
    MIRRORS_SET_CONFIGS = 5,
    /* [epochs] Each is an epoch of the source. A partition whose own is lower gets era_raised_epoch of it.
     * Send the source's current leader epoch, too, even if no batch has it: the mirror then ends in an era
     * that the source has not used. */
    MIRRORS_RAISE_EPOCHS = 6,
    /* [reason, partition, offset] FOLLOWING or REWINDING → STOPPED. A stopped one keeps its first reason. */
    MIRRORS_STOP = 7,
    /* [sourceTopicId, unless zero] STOPPED → REWINDING, with a new leader epoch. */
    MIRRORS_REWIND = 8,
    /* REWINDING or STOPPED → FOLLOWING, after a rewind with a new leader epoch. Nothing may be cut now. */
    MIRRORS_FOLLOW = 9,
    /* [epochs] A mirror → ENDED, in a new era that is also above these epochs; a restored topic loses its
     * key. With null for `topics`: all of the link or restore, and the link ends. The response then lists
     * those that this request has ended. */
    MIRRORS_END = 10,
    /* Deletes a mirror with its records: one whose source was recreated, or what a restore has left. */
    MIRRORS_DELETE = 11,

    /* [freezeId] For `reverse`, sent to the source, where the link need not exist. An ordinary topic →
     * READ_ONLY, with a new leader epoch: a leader that has this epoch takes no more records. That begins a
     * freeze, whose id is in the response. A request with another `linkId` joins the freeze, which is shared
     * from then on. */
    MIRRORS_MAKE_READ_ONLY = 12,
    /* Ends the freeze. With null for `topics`: all of this link's name. A try that undoes its own work sets
     * `replace`, and is refused if a freeze is shared or another's. */
    MIRRORS_MAKE_WRITABLE = 13,
    /* [sourceTopicId, freezeId] A READ_ONLY topic → REWINDING mirror of this link, with a new epoch. */
    MIRRORS_ADOPT = 14,

    /* `acls` are all that the link copies now. Missing ones are created, and those that this link created
     * earlier and that are not listed are deleted. The cluster's own stay. An ended link needs `replace`,
     * which a driver that is late does not set. */
    MIRRORS_SET_ACLS = 15,
    /* Only `nextProducerId`. */
    MIRRORS_RESERVE_PRODUCER_IDS = 16,
    /* [losses] Counts offsets that the source has deleted before they were copied (losses.h). The mirror's
     * revision stays. */
    MIRRORS_COUNT_LOSSES = 17,
};

#endif
