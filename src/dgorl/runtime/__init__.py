"""Services of the Python process: timing, memory, signals, threads, deferred fields and old pickles."""
