/* Where a cluster and its tiered storage disagree, as DescribeTiers reports it. The numbers are part of that
 * response. */
#ifndef OTTLA_KAFKA_WIRE_TIER_FINDING_H
#define OTTLA_KAFKA_WIRE_TIER_FINDING_H

/* Given to CreateTopics with a finding's folder, it makes the topic that has that folder's records. */
#define RECOVERY_KEY "ottla.remote.storage.recover"

enum tier_finding_kind {
    /* The store has records, and the metadata has forgotten: */
    FINDING_FORGOTTEN_TOPIC,
    FINDING_FORGOTTEN_PARTITION,
    FINDING_FORGOTTEN_TIERING,   /* that their topic is tiered */
    FINDING_FORGOTTEN_RETENTION, /* that its retention was raised */
    FINDING_OTHER_HISTORY,       /* the records themselves, and the log has used their offsets again */

    FINDING_AWAITS_STORE,    /* a leader that may lack records cannot ask the store, and serves nobody */
    FINDING_CLONE,           /* another process writes to the store as this broker of this cluster */
    FINDING_OTHER_OWNER,     /* the last one that did ran elsewhere; the folder is that of its heartbeat */
    FINDING_RETENTION_WAITS, /* expired records stay until the store has confirmed their retention */
    FINDING_UNPROVEN,        /* a leader serves nobody until the operator chooses its log or the store */
    FINDING_KINDS
};

#endif
