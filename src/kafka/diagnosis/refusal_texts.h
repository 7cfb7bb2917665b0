/* Where one error code covers several problems, a broker's events and symptoms have these texts, by which the
 * diagnosis tells the problems apart. They name no client or resource. */
#ifndef OTTLA_KAFKA_DIAGNOSIS_REFUSAL_TEXTS_H
#define OTTLA_KAFKA_DIAGNOSIS_REFUSAL_TEXTS_H

/* UNKNOWN_MEMBER_ID, for a commit that names neither a member nor a generation. */
#define REFUSAL_OF_OUTSIDER                                                                                  \
    "A commit without membership, as with assign(), needs a group without subscribers."

#endif
