/* Only the two usual forms of a crontab are read: `PROGRAM …` and `cd /DIRECTORY && PROGRAM …`. */
#include "job_shell.h"

#include <ctype.h>
#include <errno.h>

#include "buf.h"
#include "job_path.h"
#include "subprocess.h"

bool job_shell_is_known(const char *shell)
{
    static const char *const known[] = {
        JOB_SHELL, "/bin/dash", "/bin/bash", "/usr/bin/sh", "/usr/bin/dash", "/usr/bin/bash"};

    return shell != NULL && names_find(known, ARRAY_SIZE(known), shell) >= 0;
}

bool job_shell_is_assignment(const char *word)
{
    const char *end = word;

    while (isalnum((unsigned char)*end) || *end == '_') {
        end++;
    }
    return end > word && *end == '=' && !isdigit((unsigned char)word[0]);
}

static bool take_prefix(const char **rest, const char *prefix)
{
    *rest += strspn(*rest, " \t");
    if (strncmp(*rest, prefix, strlen(prefix)) != 0) {
        return false;
    }
    *rest += strlen(prefix);
    return true;
}

static bool is_plain(char c)
{
    return isalnum((unsigned char)c) || (c != '\0' && strchr("/._-", c) != NULL);
}

/* NULL unless the shell takes the next word as it is. */
static char *take_plain_word(const char **rest)
{
    const char *start = *rest + strspn(*rest, " \t"), *end = start;

    while (is_plain(*end)) {
        end++;
    }
    *rest = end;
    if (end == start || (*end != '\0' && !isblank((unsigned char)*end))) {
        return NULL;
    }
    return xstrndup(start, (size_t)(end - start));
}

char *job_shell_program(const char *line, const char *dir)
{
    _cleanup_free_ char *directory = NULL, *program = NULL;

    if (strchr(line, ';') != NULL || strstr(line, "||") != NULL) {
        return NULL;
    }
    if (take_prefix(&line, "cd ")) {
        directory = take_plain_word(&line);
        if (directory == NULL || !take_prefix(&line, "&&")) {
            return NULL;
        }
        dir = directory[0] == '/' ? directory : NULL;
    }
    program = take_plain_word(&line);
    if (program == NULL || take_prefix(&line, "(")) {
        return NULL;
    }
    if (!job_path_is_relative(program)) {
        return TAKE_PTR(program);
    }
    return dir != NULL ? job_path_join(dir, program) : NULL;
}

static void keep_first_line(void *data, const char *line)
{
    char **first = data;

    if (*first == NULL) {
        *first = xstrdup(line);
    }
}

int job_shell_check(const char *shell, const char *line, struct err *reterr)
{
    const char *const argv[] = {shell, "-n", "-c", "--", line, NULL};
    _cleanup_free_ char *complaint = NULL;
    const int status = subprocess_run(argv, keep_first_line, &complaint);

    if (status == 0) {
        return 0;
    }
    if (complaint == NULL) {
        return -ENOENT;
    }
    return err_set(reterr, -EINVAL, "the shell cannot read this command: %s", complaint);
}
