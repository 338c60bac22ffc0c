/* Runs a program and waits for it. It blocks, so the agent's loop uses hook.h. */
#ifndef DECREE_HOOKS_SUBPROCESS_H
#define DECREE_HOOKS_SUBPROCESS_H

/* Gives each line of both outputs to on_line, without its line break. If on_line is NULL, the
 * program shares the outputs of this process. Returns the status of waitpid(2), or -errno. */
int subprocess_run(
    const char *const *argv, void (*on_line)(void *data, const char *line), void *data);

#endif
