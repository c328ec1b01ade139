#!/usr/bin/python3
"""What "scripts/test changed" selects, and that its table fits the files.

Usage: test_affected.py REPOSITORY BUILD
"""

import importlib
import sys
import unittest
from pathlib import Path

BUILD, REPOSITORY = Path(sys.argv.pop()), Path(sys.argv.pop())
sys.path.insert(0, str(REPOSITORY / "scripts"))
affected = importlib.import_module("affected")

FILES = [path for path in (affected.REPOSITORY / "tests").rglob("*") if path.suffix in (".c", ".py", ".sh")]
TESTS = {affected.name_of(path) for path in FILES if affected.is_test(path)}


def selected(file):
    """Leaves out this test, which has the names of pages in its strings."""
    patterns = affected.patterns_for(file)
    return {name for name in TESTS if affected.selects(patterns, name)} - {"unit/project/affected"}


class Table(unittest.TestCase):
    def test_each_path_exists(self):
        self.assertEqual([path for path in affected.table() if not (REPOSITORY / path).exists()], [])

    def test_each_pattern_selects_a_test(self):
        tests = [affected.names_of_meson_tests(BUILD, suite) for suite in ("unit", "sim")]
        names = TESTS.union(*(names for suite in tests for names in suite.values()))
        patterns = affected.ALWAYS.union(*affected.table().values())
        self.assertEqual([one for one in patterns if not any(affected.selects([one], n) for n in names)], [])

    def test_each_folder_of_the_product_has_a_row_of_its_own(self):
        folders = [f"src/{path.name}" for path in (REPOSITORY / "src").iterdir() if path.is_dir()]
        folders.remove("src/api")
        folders += [f"src/api/{path.name}" for path in (REPOSITORY / "src/api").iterdir()]
        self.assertEqual([folder for folder in folders if folder not in affected.table()], [])


class Selection(unittest.TestCase):
    def test_the_closest_row_counts(self):
        self.assertIn("cluster/keys/watches", selected("src/service/watch/new.c"))
        self.assertNotIn("cluster/keys/watches", selected("src/service/new/new.c"))
        self.assertIn("cluster/keys/writes", selected("src/service/new/new.c"))

    def test_a_test_selects_only_itself(self):
        self.assertEqual(selected("tests/cluster/keys/test_reads.py"), {"cluster/keys/reads"})
        self.assertEqual(selected("tests/unit/kv/test_kv.c"), {"unit/kv/kv"})
        named = affected.names_of_meson_tests(BUILD, "unit")
        self.assertEqual([test for test, names in named.items() if "unit/kv/kv" in names], ["kv"])

    def test_a_helper_selects_the_tests_that_use_it_through_others(self):
        tests = selected("tests/lib/administrator/model.py")
        self.assertIn("cluster/setup/random_administrator", tests)
        self.assertNotIn("cluster/keys/reads", tests)
        self.assertIn("cluster/keys/reads", selected("tests/lib/crashes.py"))  # a plugin of a plugin

    def test_a_document_selects_only_its_readers(self):
        self.assertEqual(selected("CONTRIBUTING.md"), {"cluster/docs/contributing"})
        self.assertEqual(selected("tests/vm/README.md"), set())
        self.assertEqual(selected("docs/internals/storage.md"), {"clients/site"})

    def test_a_reader_may_compose_the_path_or_leave_it_to_a_helper(self):
        self.assertIn("cluster/storage/verify_and_usage", selected("docs/guide/disk-space.md"))
        tests = selected("docs/reference/protocol.md")
        self.assertIn("etcd/rights", tests)
        self.assertNotIn("cluster/docs/readme", tests)  # it uses other functions of that helper


if __name__ == "__main__":
    unittest.main()
