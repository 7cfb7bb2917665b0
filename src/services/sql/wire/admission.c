#include "services/sql/wire/admission.h"

#include <stddef.h>

#include "base/assert.h"

/* What points to the ticket in the queue; for NULL, the queue's end. */
static struct sql_ticket **find_link(struct sql_admission *admission, const struct sql_ticket *ticket) {
    struct sql_ticket **link = &admission->queue;
    while (*link && *link != ticket) link = &(*link)->next;
    return link;
}

static void grant_places(struct sql_admission *admission) {
    while (admission->free_places && admission->queue) {
        struct sql_ticket *first = admission->queue;
        admission->queue = first->next;
        admission->free_places--;
        first->state = SQL_TICKET_GRANTED;
        first->on_granted(first);
    }
}

void sql_admission_request(struct sql_admission *admission, struct sql_ticket *ticket) {
    ASSERT(ticket->state == SQL_TICKET_UNUSED);
    ticket->state = SQL_TICKET_QUEUED;
    ticket->next = NULL;
    *find_link(admission, NULL) = ticket;
    grant_places(admission);
}

void sql_admission_release(struct sql_admission *admission, struct sql_ticket *ticket) {
    if (ticket->state == SQL_TICKET_QUEUED) *find_link(admission, ticket) = ticket->next;
    if (ticket->state == SQL_TICKET_GRANTED) admission->free_places++;
    ticket->state = SQL_TICKET_UNUSED;
    grant_places(admission);
}
