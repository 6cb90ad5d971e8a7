"""Compares the native solver with g2o in C++ and with GTSAM from Python. ``comparison`` is the entry point."""
