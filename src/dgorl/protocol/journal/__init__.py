"""The journal, an SQLite file in which an agent records its bundles and updates so that they survive a crash.

``journal`` is the writer. ``schema`` and ``entries`` define the tables, ``file`` handles damage and locking, and
``pending`` buffers entries. ``companions`` finds the files. ``read`` reads a journal, and ``recompute`` reproduces an
estimate from it.

A robot stores its own bundles before it sends them, so it never uses a sequence number twice. After 5 s without any
message, it is alone, and its bundles do not wait for the disk. If the database is truncated, numbering continues from
the ``-mark`` file. If that file is lost too, a new epoch begins.
"""
