/* Only the two usual forms of a crontab are read: `PROGRAM …` and `cd /DIRECTORY && PROGRAM …`. */
#include "job_shell.h"

#include <ctype.h>
#include <errno.h>

#include "buf.h"
#include "subprocess.h"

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

char *job_shell_program(const char *line)
{
    _cleanup_free_ char *directory = NULL, *program = NULL;
    const char *relative;

    if (strchr(line, ';') != NULL || strstr(line, "||") != NULL) {
        return NULL;
    }
    if (take_prefix(&line, "cd ")) {
        directory = take_plain_word(&line);
        if (directory == NULL || !take_prefix(&line, "&&")) {
            return NULL;
        }
    }
    program = take_plain_word(&line);
    if (program == NULL || take_prefix(&line, "(")) {
        return NULL;
    }
    if (program[0] == '/' || strchr(program, '/') == NULL) {
        return TAKE_PTR(program);
    }
    if (directory == NULL || directory[0] != '/') {
        return NULL;
    }
    relative = program;
    (void)take_prefix(&relative, "./");
    return xasprintf("%s%s%s", directory, strrchr(directory, '/')[1] == '\0' ? "" : "/", relative);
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
