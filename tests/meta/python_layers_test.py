# SPDX-License-Identifier: Apache-2.0
"""check_layers.py finds each kind of bad import in the Python package and in tests."""
import unittest

from planted_tree import CI, PlantedTree
from linters import python_layers

TREE = {"__init__": "from objd.upper import Upper", "upper": "from objd import lower, _core",
        "lower": "import os", "_store": "", "_values/_encoding": "", "torch/__init__": "",
        "kv/_link": "from objd._store import Store", "vllm/_loader": "import objd.torch"}


class PythonLayers(PlantedTree):
    def setUp(self):
        super().setUp()
        self.plant("base/a.hh", "")
        self.plant("python/objd/_core.pyi", "")
        for name, source in TREE.items():
            self.plant(f"python/objd/{name}.py", source)
        self.assertEqual(self.check("check_layers.py"), (0, "layers: ok\n"))

    def expect_found(self, name, source, complaint):
        self.plant(name, source)
        code, output = self.check("check_layers.py")
        self.assertEqual(code, 1, source)
        self.assertRegex(output, complaint)

    def test_reads_the_real_package(self):
        self.assertIn("objd._store", python_layers.import_graph(CI.parent / "python")["objd"])

    def test_each_form_of_import_closes_a_circle(self):
        for source in ("if TYPE_CHECKING:\n    from objd.upper import Upper", "import objd",
                       "def late():\n    import objd.upper", "from objd import upper",
                       "from . import upper", "from .upper import Upper", "from objd import Upper"):
            self.expect_found("python/objd/lower.py", source, "circle.*objd.lower")

    def test_the_compiled_module_closes_a_circle(self):
        self.expect_found("python/core/_core.pyx", "cdef int x\nimport objd.upper", "circle.*_core")

    def test_finds_an_import_against_the_layers(self):
        for name, source, target in (("lower", "from objd.torch import Dataset", "torch"),
                                     ("kv/_link", "from ..vllm import _loader", "vllm._loader"),
                                     ("_values/_encoding", "from objd import _store", "_store")):
            self.expect_found(f"python/objd/{name}.py", source, f"may not import objd.{target}")

    def test_finds_a_crowded_top(self):
        for number in range(25):
            self.plant(f"python/objd/_more{number}.py", "")
        self.assertEqual(self.check("check_layers.py")[0], 0)
        self.expect_found("python/objd/_last.py", "", "more than 30")

    def test_finds_a_test_that_imports_another(self):
        for source in "import b_test", "from b_test import c", "from hosts import b_test":
            self.expect_found("tests/python/a_test.py", source, "a_test.py imports the test")


if __name__ == "__main__":
    unittest.main()
