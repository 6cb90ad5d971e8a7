"""Where world poses come from.

``fixes`` measure them, ``monte_carlo`` finds them on the site map, and ``walls`` tests them against that map.
``frame_record`` holds what is recorded about the world frame, and ``enforcement`` gives world poses up.
"""
