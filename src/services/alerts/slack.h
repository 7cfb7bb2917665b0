/* Messages for Slack's incoming webhooks. Pure. */
#ifndef OTTLA_SERVICES_ALERTS_SLACK_H
#define OTTLA_SERVICES_ALERTS_SLACK_H

#include "services/alerts/receiver.h"

enum {
    SLACK_ALERTS = 10,   /* in one message, which may have 50 blocks */
    SLACK_BYTES = 12000, /* limits a message's body; users report msg_blocks_too_long from about 13,000 on */
};

/* m has 1 to SLACK_ALERTS alerts. */
void slack_body(const struct sending *s, const struct message_alerts *m, struct json *j);

#endif
