/* The file is the only copy of the pin: each verdict reads it anew. */
#include "pin_file.h"

#include <errno.h>
#include <fcntl.h>

#include "file.h"

struct pin pin_file_load(struct arena *a, const char *state_dir)
{
    _cleanup_free_ char *path = xasprintf("%s/" STATE_PIN, state_dir);
    _cleanup_strbuf_ struct strbuf text = {0};

    if (file_read(path, STATEMENT_BYTES_MAX, &text, NULL) == -ENOENT) {
        return (struct pin){0};
    }
    return pin_parse(a, strbuf_bytes(&text));
}

/* Root may write it for an agent that runs as another user. */
static int replace(const char *state_dir, struct bytes text, struct err *reterr)
{
    _cleanup_close_ int fd = open(state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct file_attrs attrs = file_attrs_private;
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0) {
        return err_because(reterr, -errno, "cannot open %s", state_dir);
    }
    if (text.len == 0) {
        return unlinkat(fd, STATE_PIN, 0) < 0
            ? err_because(reterr, -errno, "cannot remove %s/" STATE_PIN, state_dir)
            : 0;
    }
    attrs.uid = geteuid() == 0 ? st.st_uid : attrs.uid;
    return file_replace_at(fd, STATE_PIN, text, &attrs, reterr);
}

int pin_file_save(const char *state_dir, const struct pin *p, struct err *reterr)
{
    _cleanup_free_ char *present = file_load(state_dir, STATE_PIN);
    _cleanup_strbuf_ struct strbuf text = {0};

    pin_format(p, &text);
    if (p->state == PIN_CORRUPT ||
        strcmp(present != NULL ? present : "", strbuf_cstr(&text)) == 0) {
        return 0;
    }
    return replace(state_dir, strbuf_bytes(&text), reterr);
}

int pin_file_take_token(
    const char *state_dir, const struct join_token *token, const char *host, struct err *reterr)
{
    _cleanup_arena_ struct arena memory = {0};
    struct pin p = pin_file_load(&memory, state_dir);
    const bool is_of_other_name = p.state == PIN_SET && strcmp(p.host, host) != 0;
    int rc;

    if (token->pin == NULL || (p.state != PIN_NONE && !is_of_other_name)) {
        return 0;
    }
    p = pin_parse(&memory, bytes_str(token->pin));
    if (p.state != PIN_SET) {
        return err_set(
            reterr, -EINVAL, "the pin in this token has an unknown format; upgrade this host");
    }
    p.host = host;
    rc = dir_make(state_dir, reterr);
    if (rc < 0) {
        return rc;
    }
    return pin_file_save(state_dir, &p, reterr);
}
