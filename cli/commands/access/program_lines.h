/* The lines that connect a foreign program to the store. */
#ifndef DECREE_CLI_PROGRAM_LINES_H
#define DECREE_CLI_PROGRAM_LINES_H

#include <jansson.h>

/* `login` has user, prefix and the array endpoints; either password or cert and key; and perhaps
 * cacert. The name of the user chooses the form. */
void program_lines_print(const json_t *login);

#endif
