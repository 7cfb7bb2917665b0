/* Bounds how many connections are open and how many statements run, in all and for each user. Pure; one
 * owner.
 *
 * 1. A user gets a share of the places (services/host/share.h).
 * 2. Administrators get a few places beyond their share and beyond the bound, so that they can still look and
 *    cancel when all is full.
 * 3. A statement without a place waits. A free place goes to the user who runs the fewest statements, and
 *    among equals to the statement that came first. */
#ifndef OTTLA_SERVICES_SQL_WIRE_ADMISSION_H
#define OTTLA_SERVICES_SQL_WIRE_ADMISSION_H

#include <stdbool.h>
#include <stdint.h>

/* What one user has, by all logins and fronts together. */
struct sql_account {
    char *owner; /* as in struct sql_user */
    bool is_administrator;
    int connections, statements;
    int64_t bytes; /* memory in use, as last measured */
};

struct sql_places {
    int64_t max, share_percent;
    int taken;
};

enum sql_room { SQL_ROOM, SQL_ALL_TAKEN, SQL_SHARE_TAKEN };

/* May the account take one more? held: how many of them it has. */
enum sql_room sql_places_room(const struct sql_places *places, const struct sql_account *account, int held);

/* ---- statements ---- */

enum sql_ticket_state { SQL_TICKET_UNUSED, SQL_TICKET_QUEUED, SQL_TICKET_GRANTED };

/* Embedded in what runs statements. */
struct sql_ticket {
    /* Called from either function below, when its turn has come. It must call neither. */
    void (*on_granted)(struct sql_ticket *ticket);
    struct sql_account *account;
    enum sql_ticket_state state;
    struct sql_ticket *next;
};

struct sql_admission {
    struct sql_places places;
    struct sql_ticket *queue;
};

/* The ticket is unused. */
void sql_admission_request(struct sql_admission *admission, struct sql_ticket *ticket);
/* Leaves the queue, or gives the place back. An unused ticket is allowed. */
void sql_admission_release(struct sql_admission *admission, struct sql_ticket *ticket);

#endif
