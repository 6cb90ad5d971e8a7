"""Drives simulated robots among walls through their agents and their nodes' outputs, while accidents happen to them.

``script`` draws the events, and ``robot`` has one robot's body and software. ``site`` moves the team and its radios,
``people`` causes the events and rescues the robots, and ``safety`` judges what they drive on. No part needs ROS.
"""
