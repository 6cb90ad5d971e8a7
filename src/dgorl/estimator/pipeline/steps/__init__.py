"""The steps of a checkpoint, each named by its verb, in the order in which ``algorithm_3`` first calls them.

A step that changes the members of a track also reports that to the life cycle, so each returns a consistent checkpoint.

- ``restrict`` limits a large team to one robot's neighborhood.
- ``track`` runs the tracker.
- ``judge_tracked`` reports what the tracker has found to the life cycle.
- ``calibrate`` gives the factor graphs the newest calibration.
- ``weigh_rivals`` tries wide offsets of the radios and distant levels, here and before each merge.
- ``verify`` compares the tracks with a fresh search.
- ``check_fixes`` finds what the fixes say about the world poses.
- ``split`` divides the components that have lost contact.
- ``restore_survey`` returns the world frame of surveyed beacons.
- ``localize_on_map`` runs Monte Carlo localization.
- ``expand`` runs stages 2 and 3, and ``judge_searched`` reports the robots that do not fit them.
- ``judge_poses`` keeps the record of each world pose, and lets the table of verdicts act on it.
- ``check_walls`` adds the findings of the site map.
"""
