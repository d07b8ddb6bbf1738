"""Extracts the text of the PDFs that an API server writes. It does not read PDFs in general."""

import codecs
import re
import zlib

STREAM_START = b">>\nstream\n"
# A string of glyphs is hexadecimal, or literal. Parentheses in a literal one are escaped or balanced.
STRING = re.compile(rb"<([0-9A-Fa-f]*)>|\(((?:\\.|[^\\()]|\((?:\\.|[^\\()])*\))*)\)", re.S)


def lines(file: bytes) -> list[str]:
    """Returns the pieces of text in the order in which they are drawn. All blanks look alike."""
    content = inflated(file)
    found, glyphs = [], {}
    for line in content.split(b"\n"):
        if line.endswith(b" Tf"):
            glyphs = glyphs_of(content, font=line.split()[0])
        elif line.endswith(b" TJ"):
            shown = b"".join(map(decoded, STRING.finditer(line)))
            found.append("".join(glyphs[shown[at : at + 2]] for at in range(0, len(shown), 2)))
    return [text.replace("\N{NO-BREAK SPACE}", " ") for text in found]


def inflated(file: bytes) -> bytes:
    """Returns the file with its compressed streams unpacked."""
    done, rest = b"", file
    while STREAM_START in rest:
        head, _, rest = rest.partition(STREAM_START)
        done += head + STREAM_START
        if b"/FlateDecode" in head.rpartition(b" 0 obj")[2]:
            stream = zlib.decompressobj()
            done += stream.decompress(rest)
            rest = stream.unused_data
    return done + rest


def decoded(string: re.Match[bytes]) -> bytes:
    hexadecimal, literal = string.groups()
    if literal is None:
        return bytes.fromhex(hexadecimal.decode())

    # Apart from parentheses, PDF has the escapes of Python.
    unescaped = re.sub(rb"\\(.)", lambda escape: escape[1] if escape[1] in b"()" else escape[0], literal)
    return codecs.decode(unescaped, "unicode_escape").encode("latin-1")


def glyphs_of(content: bytes, font: bytes) -> dict[bytes, str]:
    """Returns the text of each glyph of a font."""

    def referenced(name: bytes, within: bytes) -> bytes:
        number = re.findall(re.escape(name) + rb" (\d+) 0 R", within)[0]
        return content.partition(b"\n" + number + b" 0 obj")[2].partition(b"endobj")[0]

    table = referenced(b"/ToUnicode", referenced(font, content)).decode("latin-1")
    pairs = re.findall(r"^<(\w+)> <(\w+)>$", table, re.M)
    return {bytes.fromhex(glyph): bytes.fromhex(text).decode("utf-16-be", "replace") for glyph, text in pairs}
