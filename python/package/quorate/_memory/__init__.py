"""What stands in for the native module behind `quorate.testing`, with the methods that _native.pyi describes.

There is no protocol here, only a table of who has which name.
"""
