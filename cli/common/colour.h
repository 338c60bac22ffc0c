/* Colour for states and diffs. Only a terminal gets it, and none does with NO_COLOR or TERM=dumb.
 */
#ifndef DECREE_CLI_COLOUR_H
#define DECREE_CLI_COLOUR_H

#include <stdio.h>

#include "buf.h"

/* Prints escaped text. Its first word has a colour if it names a state. */
void colour_print_state(FILE *out, struct bytes text);
/* Escapes and prints lines on standard output. A line gets the colour of the state that it begins
 * with, or that follows its first colon. A line of an indented diff gets the colour of its sign. */
void colour_print_report(struct bytes lines);
/* The same for a unified diff without indentation. */
void colour_print_diff(struct bytes lines);

#endif
