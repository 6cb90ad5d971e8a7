"""Recognizes the faults that releases up to 0.11.0 pickled, stored in journals or sent, which have no code.

The phrases are part of those stored formats. They stay as they are when the wording of a fault changes.
"""

from dgorl.findings import Code

_PHRASES = {
    "has had no ranges": Code.RADIO_SILENT,
    "contradicts the team's odometry": Code.FIX_CONTRADICTED,
    "contradicts the pose that an operator": Code.FIX_OVERRULED,
    "gave a pose that the ranges contradicted": Code.FIX_MISLEADING,
    "far more than its stated sigma": Code.FIX_DEGRADED,
    "has differed from the world frame": Code.WORLD_MOVED,
    "has not taken effect": Code.POSE_IGNORED,
    "contradicts a pose that the ranges": Code.POSE_DISPUTED,
    "does not cover the robot's": Code.OUTSIDE_MAP,
    "disagree, because the robot's path": Code.MAP_DISAGREES,
    "contradicts the world pose": Code.POSE_WITHDRAWN,
    "times as far as the odometry": Code.GYRO_UNUSABLE,
    "does not follow the odometry": Code.GYRO_UNUSABLE,
    "is upside down": Code.GYRO_INVERTED,
    "reports deg/s": Code.GYRO_SCALED,
    "times the turn rate": Code.GYRO_SCALED,
    "saturates at": Code.GYRO_SATURATED,
    "freezes at": Code.GYRO_FROZEN,
    "reports no rotation": Code.GYRO_EMPTY,
    "opposite direction to the odometry": Code.TURNS_OPPOSITE,
    "times as far as the gyro": Code.ODOMETRY_SCALED,
    "opposite direction to the gyro": Code.ODOMETRY_INVERTED,
    "reports peers behind it": Code.BEARINGS_MIRRORED,
    "reports NLOS for nearly every range": Code.NLOS_FLAG_STUCK,
    "degrees instead of meters": Code.FIX_IN_DEGREES,
}


def recognize_code(symptom: str, action: str) -> Code:
    """Return the code of a fault that the team has found, or that a journal can hold. The first phrase counts."""
    code = next((code for phrase, code in _PHRASES.items() if phrase in symptom), Code.OTHER)
    return Code.MAP_DISPUTED if code is Code.MAP_DISAGREES and action == "the robot must not drive" else code
