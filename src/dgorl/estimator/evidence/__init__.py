"""The tests of a checkpoint. Each reports its findings to the life cycles, and decides nothing itself.

``tracked`` reads the tracker and ``searched`` the search. ``challenges`` compares the two. ``disputes`` judges fixes.
"""
