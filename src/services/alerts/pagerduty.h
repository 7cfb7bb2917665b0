/* Events for PagerDuty's Events API v2. Pure. */
#ifndef OTTLA_SERVICES_ALERTS_PAGERDUTY_H
#define OTTLA_SERVICES_ALERTS_PAGERDUTY_H

#include "services/alerts/receiver.h"

enum { PAGERDUTY_KEY_LEN = 32 };

/* Triggers or resolves the message's only alert. The body contains the key, which is a secret. */
void pagerduty_body(const char *key, const struct sending *s, const struct message_alerts *m, struct json *j);

#endif
