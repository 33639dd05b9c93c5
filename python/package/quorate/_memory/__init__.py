"""An in-memory replacement for the native module (see _native.pyi), used by `quorate.testing`.

It runs no protocol, and only keeps a table of each name's holder.
"""
