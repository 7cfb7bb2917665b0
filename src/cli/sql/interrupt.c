#include "cli/sql/interrupt.h"

#include <signal.h>
#include <stdatomic.h>

#include "services/sql/session/session.h"

static struct {
    struct sql_session *_Atomic session;
    atomic_bool is_pending;
} interrupt;

static void on_interrupt(int number) {
    struct sql_session *session = atomic_load(&interrupt.session);
    bool is_second = atomic_exchange(&interrupt.is_pending, true);
    if (!session) return;

    sql_session_cancel(session);
    if (!is_second) return;
    signal(number, SIG_DFL);
    raise(number);
}

void interrupt_catch(void) { sigaction(SIGINT, &(struct sigaction){.sa_handler = on_interrupt}, NULL); }

void interrupt_aim(struct sql_session *session) { atomic_store(&interrupt.session, session); }

bool interrupt_is_pending(void) { return atomic_load(&interrupt.is_pending); }

void interrupt_clear(void) { atomic_store(&interrupt.is_pending, false); }
