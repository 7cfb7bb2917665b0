/* The agent's folder. It has the inputs' last two states, each under a tag; the cluster knows which of them
 * counts. store.c has the layout. One owner; blocks.
 *
 * Functions that fail append one line to *error. */
#ifndef OTTLA_SERVICES_COLLECT_STORE_H
#define OTTLA_SERVICES_COLLECT_STORE_H

#include "services/collect/input.h"

#define STORE_LOCK_FILE "lock"
#define STORE_RECEIVING_FILE "receiving"
#define STORE_STATUS_FILE "status.json"
#define STORE_LOST_COMMITS "the cluster has lost commits of this agent, and their records may be gone too"

enum { STATE_NONCE_DIGITS = 16 };

/* Names one state. The number rises by one with each commit. The nonce distinguishes it from the state with
 * the same number that a copy of the folder has written. */
struct state_tag {
    int64_t number; /* -1: there is none */
    char nonce[STATE_NONCE_DIGITS + 1];
};

static inline bool state_tag_equal(const struct state_tag *a, const struct state_tag *b) {
    return a->number == b->number && !strcmp(a->nonce, b->nonce);
}

struct agent_store;

/* Creates the folder if it is missing, locks it, and reads it. 0; OE_AGAIN: another agent has it; OE_CORRUPT;
 * OE_INVALID: it is another topic's; OE_IO. Call agent_store_close in either case. */
int agent_store_open(const char *folder, const char *topic, const char *host, struct agent_store **store,
                     struct strbuf *error);
void agent_store_close(struct agent_store *s); /* NULL is allowed */

/* The agent's transactional id and group. It is created with the first state. */
const char *agent_store_id(const struct agent_store *s);
/* Has it no state yet? Then the first one that is written counts without a commit. */
bool agent_store_is_new(const struct agent_store *s);

/* ---- at the start ---- */

/* An input's part of the chosen state, which at first is the newest. Null: it has none. */
struct kstr agent_store_state_of(const struct agent_store *s, const char *input);
/* Chooses the state that the cluster has committed. 1: that is another than before; 0; OE_CORRUPT: the folder
 * does not have it; OE_IO or OE_NOSPC. */
int agent_store_choose(struct agent_store *s, const struct state_tag *committed, struct strbuf *error);

/* ---- for each commit ---- */

/* Asks the inputs for their states. Those of inputs that are not there are kept. Returns whether one has
 * changed. */
bool agent_store_save(struct agent_store *s, struct collect_input *const *inputs, int n);
/* Makes what was saved durable, as the next state. 0, OE_NOSPC, OE_IO or OE_LIMIT; it may be called again. */
int agent_store_write(struct agent_store *s, struct strbuf *error);
const struct state_tag *agent_store_committed_tag(const struct agent_store *s);
const struct state_tag *agent_store_written_tag(const struct agent_store *s);
/* The cluster has committed the state that was written. */
void agent_store_confirm(struct agent_store *s);

#endif
