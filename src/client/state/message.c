#include "client/state/message.h"

#include <stdarg.h>
#include <stdio.h>

#include "kafka/wire/kerr.h"

int16_t state_say(struct state_message *message, int16_t code, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(message->text, sizeof message->text, format, args);
    va_end(args);
    return message->code = code;
}

int16_t state_fail(struct state_message *message, const struct admin *admin, int16_t code, const char *verb,
                   const char *topic) {
    /* The verb begins with the operation. To check a topic, any right on it is enough. */
    if (code == KERR_TOPIC_AUTHORIZATION_FAILED) {
        const char *operation = strcmp(verb, "check") ? verb : "write";
        return state_say(message, code,
                         "cannot %s the topic %s: %s (%s); it takes a rule that names it: ottla acl add USER "
                         "%.*s topic %s",
                         verb, topic, admin_code_text(code), kerr_name(code), (int)strcspn(operation, " "),
                         operation, topic);
    }
    if (code != KERR_NETWORK_EXCEPTION)
        return state_say(message, code, "cannot %s the topic %s: %s (%s)", verb, topic, admin_code_text(code),
                         kerr_name(code));

    const char *why = client_why(admin->client);
    return state_say(message, code, "cannot %s the topic %s: %s", verb, topic,
                     *why ? why : "the cluster does not answer");
}
