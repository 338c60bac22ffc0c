/* The list has the options that are in effect. Most date from the start of the store. But each
 * backup reads its options from the file, so these are read again here. */
#include "shared_options.h"

#include "file.h"
#include "ini_file.h"
#include "member_options.h"

static void add(enum option_id id, const char *value, struct strbuf *out)
{
    static const struct options defaults;

    if (value[0] != '\0' && strcmp(value, option_string(&defaults, id)) != 0) {
        strbuf_printf(out, "%s=%s", option_name(id) + strlen("--"), value);
        strbuf_append_char(out, '\0');
    }
}

static void add_from_file(enum option_id id, struct bytes file, struct strbuf *out)
{
    _cleanup_ini_ struct ini ini = {0};
    struct ini_value value;

    (void)ini_init(&ini, "", file, NULL);
    for (int item; (item = ini_next(&ini, NULL)) != INI_END;) {
        if (item == INI_PAIR && ini_name_is(&ini, option_name(id) + strlen("--")) &&
            ini_value(&ini, &value, NULL) == 0) {
            add(id, value.text, out);
            return;
        }
    }
}

void shared_options_list(const struct options *o, struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf file = {0};
    struct stat st;
    /* A pipe would block the store. */
    const bool has_file = stat(option_config_file(o), &st) == 0 && S_ISREG(st.st_mode) &&
        file_read(option_config_file(o), INI_BYTES_MAX, &file, NULL) == 0;

    for (enum option_id id = 0; id < OPT_END; id++) {
        const char *name = option_name(id) + strlen("--");

        if (!member_option_is_shared(name)) {
            continue;
        }
        if (has_file && bytes_starts_with(bytes_str(name), BYTES_LITERAL("backup-"))) {
            add_from_file(id, strbuf_bytes(&file), out);
        } else {
            add(id, option_string(o, id), out);
        }
    }
}
