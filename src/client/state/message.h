/* What has gone wrong with a state topic, for a human. Any thread. */
#ifndef OTTLA_CLIENT_STATE_MESSAGE_H
#define OTTLA_CLIENT_STATE_MESSAGE_H

#include "client/admin/admin.h"

/* One sentence that names the topic, without a capital or a full stop. Empty: there is nothing to say. */
struct state_message {
    char text[800];
    int16_t code; /* Kafka's error code behind the text; 0: none */
};

/* Both return the code. */
int16_t state_say(struct state_message *message, int16_t code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* "cannot VERB the topic NAME: …", from Kafka's error code. */
int16_t state_fail(struct state_message *message, const struct admin *admin, int16_t code, const char *verb,
                   const char *topic);

#endif
