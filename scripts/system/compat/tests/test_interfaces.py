import unittest

from compat import interfaces

PUBLIC = {"Order", "Order.pay"}


def python(parameters):
    return set(interfaces.python_calls(f"class Order:\n    def pay(self, {parameters}): ...", PUBLIC))


def typescript(parameters):
    return set(interfaces.typescript_calls(f"export class Order {{\n  async pay({parameters}): Paid {{}}\n}}", PUBLIC))


class Interfaces(unittest.TestCase):
    def test_python_parameter_may_only_be_added_with_a_default(self):
        released = python("bank, key=None")
        self.assertLess(released, python("bank, key=None, *, wait=1"))
        for broken in ["bank", "bank, key", "provider, key=None", "bank, wait=1, key=None", "bank, key=None, *, wait"]:
            self.assertTrue(released - python(broken), broken)

    def test_typescript_parameter_may_only_be_added_as_optional(self):
        released = typescript("bank: Map<A, () => B>, key?: Key")
        self.assertLess(released, typescript("provider: P, key?: Key, options: { a: A, b: B } = {}"))
        for broken in ["bank: B", "bank: B, key: { value?: string }"]:
            self.assertTrue(released - typescript(broken), broken)

    def test_chart_defaults_have_their_whole_path(self):
        found = list(interfaces.chart_defaults("node:\n  # Note: this.\n  spread:\n    zones: required\n  ids: {}\n"))
        self.assertEqual(found, ["values.node.spread.zones is required by default", "values.node.ids is {} by default"])
