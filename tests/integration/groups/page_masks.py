"""The status page hides what the commands hide. tests/unit/cli/test_secret_masks.c gives them the same data."""

import json
import pathlib
import shutil
import subprocess
import unittest

SOURCE = pathlib.Path(__file__).parents[3]
TABLES = json.loads((SOURCE / "tests/unit/cli/secret_masks.json").read_text("utf-8"))


@unittest.skipUnless(shutil.which("node"), "needs node")
class Masks(unittest.TestCase):
    def expect(self, table, field, expression):
        """The expression must give this field for each row."""
        script = "".join((SOURCE / f"store/api/pages/browser/{name}.js").read_text("utf-8") for name in ("store", "secrets")) + f"""
            console.log(JSON.stringify({json.dumps(TABLES[table])}.map(row => {{
              marks = ["/other/", row.mark];
              return {{...row, {field}: {expression}}};
            }})));"""
        said = subprocess.run(["node"], input=script, stdout=subprocess.PIPE, text=True, check=True).stdout
        self.assertEqual(json.loads(said), TABLES[table])

    def test_a_mark_covers_each_layer(self):
        self.expect("keys", "hidden", "isSecret(row.key)")

    def test_a_private_key_needs_no_mark(self):
        self.expect("private_keys", "hidden", "hasPrivateKey(row.text)")

    def test_a_later_mark_hides_the_lines_of_an_apply(self):
        self.expect("diffs", "masked", r"maskDiff(row.diff.join('\n'))")


if __name__ == "__main__":
    unittest.main()
