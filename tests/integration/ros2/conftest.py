import pytest

pytest.importorskip("rosless", reason="the extra ros2 is not installed")
pytest.importorskip("cyclonedds", reason="the extra test is not installed")
