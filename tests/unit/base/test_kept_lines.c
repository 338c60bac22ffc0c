#include "unit.h"

#include "kept_lines.h"

static const struct {
    const char *name, *base, *changed, *next;
    bool is_kept;
} rows[] = {
    {"the same text", "port 80\n", "port 443\n", "port 443\n", true},
    {"a further line", "port 80\n", "port 443\n", "port 443\nroot /srv\n", true},
    {"the earlier text", "port 80\n", "port 443\n", "port 80\n", false},
    {"an added line is lost", "port 80\n", "port 80\ndeny all\n", "port 81\n", false},
    {"a removed line returns", "allow all\nport 80\n", "port 80\n", "allow all\nport 81\n", false},
    {"a removed line stays away", "allow all\nport 80\n", "port 80\n", "port 81\n", true},
    {"lines have only moved", "allow\ndeny\n", "deny\nallow\n", "allow\ndeny\nport 80\n", false},
};

TEST(kept_lines, a_text_keeps_a_change_with_its_lines)
{
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        const bool is_kept = lines_keep_change(
            bytes_str(rows[i].base), bytes_str(rows[i].changed), bytes_str(rows[i].next));

        if (is_kept != rows[i].is_kept) {
            fail_msg("%s", rows[i].name);
        }
    }
}

TEST_MAIN(UNIT(kept_lines, a_text_keeps_a_change_with_its_lines))
