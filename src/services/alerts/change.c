#include "services/alerts/change.h"

#include "kafka/wire/kerr.h"

int alerts_change(struct admin *admin, const struct state_record *records, int n,
                  struct state_message *warning) {
    const int32_t *ids;
    int brokers, status = admin_done(admin, client_nodes(admin->client, &ids, &brokers));
    if (status) return status;

    int16_t code =
        state_log_write(&state_topics[STATE_ALERTS], admin, records, n, admin->timeout_ms, warning);
    if (!code) return 0;

    struct kstr why = KSTR_NULL;
    if (code == KERR_NETWORK_EXCEPTION) why = kstr_of(state_log_why(admin, code));
    if (code == KERR_TOPIC_AUTHORIZATION_FAILED)
        why = KSTR("to change rules and silences, or to send a test alert, you need the right to write to "
                   "this topic, and to create it if it is missing");
    return admin_reject(admin, ALERTS_TOPIC, code, why);
}
