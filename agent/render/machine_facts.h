/* The facts of this machine, for hostFact. */
#ifndef DECREE_AGENT_MACHINE_FACTS_H
#define DECREE_AGENT_MACHINE_FACTS_H

#include "buf.h"

/* Appends the fact. Returns false if the machine does not tell it. */
bool machine_fact(const char *name, struct strbuf *out);

#endif
