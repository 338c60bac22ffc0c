/* Names and keys in the commands that messages advise. An operator pastes them into a shell. */
#ifndef DECREE_BASE_SHELL_WORD_H
#define DECREE_BASE_SHELL_WORD_H

/* Returns the text as a single word of a POSIX shell, in quotes if it needs them. The caller's. */
char *shell_word(const char *text);

#endif
