"""Build the ament package. DGORL itself is installed separately, with pip."""

from setuptools import setup

setup(
    name="dgorl_ros",
    version="0.14.0",
    packages=["dgorl_ros"],
    data_files=[
        ("share/ament_index/resource_index/packages", ["resource/dgorl_ros"]),
        ("share/dgorl_ros", ["package.xml"]),
        ("share/dgorl_ros/config", ["config/nav2.yaml", "config/parameters.yaml"]),
        ("share/dgorl_ros/launch", ["launch/dgorl.launch.py", "launch/nav2.launch.py"]),
        ("share/dgorl_ros/rviz", ["rviz/dgorl.rviz"]),
    ],
    license="MIT",
    entry_points={"console_scripts": ["agent = dgorl_ros.agent:main"]},
)
