import unittest
import zlib

from compat import pdf

# The glyphs 0x28, 0x5c and 0x0a are the bytes that a literal string must escape.
GLYPHS = b"<0001> <0054>\n<0028> <0031>\n<005C> <0032>\n<000A> <00A0>\n"


def document(page):
    def stream(number, content):
        return b"\n%d 0 obj\n<< /Filter /FlateDecode >>\nstream\n%s\nendstream\nendobj" % (
            number,
            zlib.compress(content),
        )

    fonts = b"%PDF-1.7\n1 0 obj\n<< /f0 2 0 R >>\nendobj\n2 0 obj\n<< /ToUnicode 3 0 R >>\nendobj"
    return fonts + stream(3, GLYPHS) + stream(4, b"BT\n/f0 12 Tf\n" + page + b"\nET")


class Text(unittest.TestCase):
    def test_hexadecimal_strings_are_joined_across_kerning(self):
        self.assertEqual(pdf.lines(document(b"[<0001> -20 <0028>] TJ\n[<005C>] TJ")), ["T1", "2"])

    def test_escapes_of_literal_strings_are_read(self):
        self.assertEqual(pdf.lines(document(rb"[(\000\001\000\n\000\(\000\\)] TJ")), ["T 12"])
