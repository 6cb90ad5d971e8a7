"""The gossip protocol, which delivers every bundle to every robot. It is a state machine without clocks or sockets.

``gossip`` is the entry point. ``ingress`` checks incoming messages, and ``epochs`` guards against replayed recordings.
``neighbors`` tracks the robots in range, ``bundle_store`` keeps the bundles, and ``missing`` requests lost ones.
``sending`` and ``push`` schedule outgoing bundles, and ``writer`` signs the messages.
"""
