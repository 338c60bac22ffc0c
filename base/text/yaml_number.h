/* Numbers of YAML 1.1 as confd hands them to templates: 010 is 8, 1e3 is 1000, 1.10 is 1.1. */
#ifndef DECREE_BASE_YAML_NUMBER_H
#define DECREE_BASE_YAML_NUMBER_H

#include "buf.h"

/* Appends the number. Returns false, and appends nothing, if the word is no number. */
bool yaml_number_append(struct strbuf *out, const char *word);

#endif
