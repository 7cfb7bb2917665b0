/* Bounds how many statements run at once. Those beyond the bound wait in the order of their arrival. Pure;
 * one owner. */
#ifndef OTTLA_SERVICES_SQL_WIRE_ADMISSION_H
#define OTTLA_SERVICES_SQL_WIRE_ADMISSION_H

enum sql_ticket_state { SQL_TICKET_UNUSED, SQL_TICKET_QUEUED, SQL_TICKET_GRANTED };

/* Embedded in what runs statements. */
struct sql_ticket {
    /* Called from either function below, when its turn has come. It must call neither. */
    void (*on_granted)(struct sql_ticket *ticket);
    enum sql_ticket_state state;
    struct sql_ticket *next;
};

struct sql_admission {
    int free_places;
    struct sql_ticket *queue;
};

/* The ticket is unused. */
void sql_admission_request(struct sql_admission *admission, struct sql_ticket *ticket);
/* Leaves the queue, or gives the place back. An unused ticket is allowed. */
void sql_admission_release(struct sql_admission *admission, struct sql_ticket *ticket);

#endif
