import unittest

from compat import help_text
from compat.surface import flag_facts

TEXT = """Runs these commands:
  prose

Usage: rowctl [OPTIONS] <COMMAND>

Set-up commands:
  cert   Make certificates

Cluster commands:
  shard  Show replicas, and
         move them [aliases: group,
         groups]
  help   Print this message

Files:
      --certs <DIR>
          Folder of the CA

          [default: certs]
          [alias: --dir]

Global options:
  -h, --help
          Print help

A remark [default: none].

Examples:
  rowctl cert
      --removed
"""


class HelpText(unittest.TestCase):
    def test_commands_under_every_heading_are_found_with_their_aliases(self):
        self.assertEqual(list(help_text.subcommands(TEXT)), ["cert", "shard", "group", "groups"])

    def test_alias_has_the_facts_of_its_flag_and_later_text_has_none(self):
        facts = {flag: list(flag_facts(description)) for flag, description in help_text.flags(TEXT)}
        self.assertEqual(facts, {"--certs": ["is certs by default"], "--dir": ["is certs by default"], "--help": []})
