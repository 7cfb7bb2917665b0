/* Turns one syslog message into JSON. Any bytes are a message: what is not clearly a header stays in its
 * text. Pure. */
#ifndef OTTLA_SERVICES_COLLECT_SYSLOG_MESSAGE_H
#define OTTLA_SERVICES_COLLECT_SYSLOG_MESSAGE_H

#include "base/json/json.h"
#include "services/collect/syslog/framer.h"
#include "services/collect/syslog/timestamp.h"

/* Replaces what the writer holds. sender: the address that it came from. clock->now_ms: when it came. */
void syslog_message_write(const struct syslog_frame *frame, struct kstr sender,
                          const struct syslog_clock *clock, struct json *json);

#endif
