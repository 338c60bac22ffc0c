/* The signers of a model team. A person's key follows from the first letter of the name. */
#ifndef DECREE_TESTS_MODEL_SIGNER_H
#define DECREE_TESTS_MODEL_SIGNER_H

#include "changeset.h"

/* Appends a line of the file `signers` for each of the names, which blanks separate. */
void model_signer_list(struct bytes names, struct strbuf *out);
/* As apply_sign. Its serial is 0 if the change set does not let this person sign. */
struct statement model_signer_sign(struct changeset *c, const char *name);
/* Appends a line for each question and each difference that a signer gets to see. */
void model_signer_say(const struct changeset *c, struct strbuf *out);

#endif
