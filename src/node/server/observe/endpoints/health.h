/* What a supervisor asks a node, which answers from its own state and waits for no other. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_ENDPOINTS_HEALTH_H
#define OTTLA_NODE_SERVER_OBSERVE_ENDPOINTS_HEALTH_H

#include <stdbool.h>

struct node;
struct strbuf;

enum health_question {
    HEALTH_READY,    /* does it serve everything that it should? */
    HEALTH_IN_SYNC,  /* is it ready, and has it caught up, so that another node may stop? */
    HEALTH_CAN_STOP, /* have the others caught up, so that this one may stop? */
};

/* Returns the answer, and appends it to json:
 * {"status":"ready"|"not ready","causes":[…],"checks":{…}}. Any thread. */
bool health_answer(struct node *n, enum health_question question, bool leaving, struct strbuf *json);

#endif
