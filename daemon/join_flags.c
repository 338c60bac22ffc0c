/* The file is changed line by line, so the operator's comments stay. A line that has the wanted
 * value keeps its place: a repeated command leaves the same bytes. */
#include "join_flags.h"

#include "conf_file.h"
#include "ini_file.h"

/* As in the file. */
static const char *key_of(enum option_id id)
{
    return option_name(id) + strlen("--");
}

static bool is_flag(const char *word, enum option_id id)
{
    const char *name = word + strspn(word, "-");
    size_t n = strlen(key_of(id));

    return word[0] == '-' && strncmp(name, key_of(id), n) == 0 && strcspn(name, " \t=:") == n;
}

bool join_flags_have(const struct join_flags *f, enum option_id id)
{
    const char *origin = option_origin(f->o, id);

    for (char *const *word = f->argv; *word != NULL; word++) {
        if (is_flag(*word, id)) {
            return true;
        }
    }
    /* A shell has these variables for the command line. */
    if (id == OPT_ENDPOINTS || id == OPT_CACERT || id == OPT_CERT || id == OPT_KEY) {
        return false;
    }
    return strncmp(origin, "DECREE_", 7) == 0 || strncmp(origin, "ETCD_", 5) == 0;
}

/* Must the file have this option as the command has it? */
static bool is_wanted(const struct join_flags *f, enum option_id id)
{
    if (id == OPT_JOIN) {
        return false;
    }
    if (id == OPT_ROLE && strcmp(option_origin(f->o, id), PROMOTED_ORIGIN) == 0) {
        return true;
    }
    /* The agent had its name from its certificate. A new store would take the host name. */
    if (id == OPT_NAME && f->o->agent_key != NULL &&
        strcmp(option_string(f->o, id), address_host_name()) != 0) {
        return true;
    }
    return join_flags_have(f, id);
}

enum line_kind { LINE_OF_OTHER_OPTION, LINE_SAME, LINE_DIFFERS };

static enum line_kind compare(const struct options *o, const char *line, enum option_id id)
{
    _cleanup_ini_ struct ini ini;
    struct ini_value value;

    if (ini_init(&ini, "", bytes_str(line), NULL) < 0 || ini_next(&ini, NULL) != INI_PAIR ||
        !ini_name_is(&ini, key_of(id))) {
        return LINE_OF_OTHER_OPTION;
    }
    return ini_value(&ini, &value, NULL) == 0 && strcmp(value.text, option_string(o, id)) == 0
        ? LINE_SAME
        : LINE_DIFFERS;
}

bool join_flags_change(const struct join_flags *f, enum option_id id)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_free_ char *lines = NULL;
    /* A file without this option refuses the services too. */
    bool needs_line = id != OPT_SERVICES_FROM_STORE || option_flag(f->o, id);
    bool differs = false;

    if (!is_wanted(f, id)) {
        return false;
    }
    (void)conf_file_read(option_config_file(f->o), &text, NULL);
    lines = strbuf_take_cstr(&text);
    for (char *rest = lines; rest != NULL;) {
        enum line_kind kind = compare(f->o, strsep(&rest, "\n"), id);

        if (kind == LINE_SAME) {
            return false;
        }
        differs = differs || kind == LINE_DIFFERS;
    }
    return differs || needs_line;
}

bool join_flags_change_any(const struct join_flags *f)
{
    for (enum option_id id = 0; id < OPT_END; id++) {
        if (join_flags_change(f, id)) {
            return true;
        }
    }
    return false;
}

static bool is_overruled(const struct join_flags *f, const char *line)
{
    for (enum option_id id = 0; id < OPT_END; id++) {
        if (is_wanted(f, id) && compare(f->o, line, id) == LINE_DIFFERS) {
            return true;
        }
    }
    return compare(f->o, line, OPT_JOIN) != LINE_OF_OTHER_OPTION;
}

int join_flags_save(const struct join_flags *f, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf old = {0}, new = {0};
    _cleanup_free_ char *lines = NULL;
    int rc = conf_file_read(option_config_file(f->o), &old, reterr);

    if (rc < 0) {
        return rc;
    }
    lines = xstrdup(strbuf_cstr(&old));
    for (char *rest = lines; rest != NULL && *rest != '\0';) {
        const char *line = strsep(&rest, "\n");

        if (!is_overruled(f, line)) {
            strbuf_printf(&new, "%s\n", line);
        }
    }
    for (enum option_id id = 0; id < OPT_END; id++) {
        if (join_flags_change(f, id)) {
            ini_append_pair(&new, key_of(id), option_string(f->o, id));
        }
    }
    if (f->is_member && !option_is_set(f->o, OPT_INITIAL_CLUSTER_STATE)) {
        ini_append_pair(&new, key_of(OPT_INITIAL_CLUSTER_STATE), "existing");
    }
    return bytes_eq(strbuf_bytes(&old), strbuf_bytes(&new))
        ? 0
        : conf_file_write(option_config_file(f->o), strbuf_bytes(&new), reterr);
}
