/* Reads systemd's journal, as an input (services/collect/input.h). Each entry becomes JSON, and all stay in
 * order. Its state is the cursor of the last one, as a JSON string. */
#ifndef OTTLA_SERVICES_COLLECT_JOURNALD_JOURNALD_H
#define OTTLA_SERVICES_COLLECT_JOURNALD_JOURNALD_H

#include "services/collect/input.h"

#define JOURNALD_INPUT_NAME "journal"

/* folder: that of the journal's files; NULL: this machine's journal. state: what `save` has written; without
 * one it begins at the oldest entry. 0; OE_UNSUPPORTED, OE_IO, or OE_MALFORMED for the state, with one line
 * in *error. */
int journald_open(const char *folder, struct kstr state, struct collect_input **input, struct strbuf *error);

#endif
