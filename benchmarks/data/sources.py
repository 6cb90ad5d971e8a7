"""The public repositories, at pinned commits. Only their data files are read, and none of their code is run."""

import os
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field
from io import BytesIO
from pathlib import Path

from dgorl import DgorlError

HOST = "https://github.com"


@dataclass(frozen=True)
class Source:
    """One commit of a repository. The license is that of the data if it states one, or else that of the repository."""

    repository: str
    commit: str
    credit: str
    license: str

    def describe(self) -> str:
        """Return the attribution as one line."""
        return f"{self.repository} at {self.commit[:7]}: {self.credit}. License: {self.license}."


Read = Callable[[Source, str], BytesIO]
"""Returns the content of the file at a path within a source."""

WOODS = Source(
    "utiasASRL/aer1513",
    "0eaadc59cc5d04370987cddaa6ad076f35701887",
    "Lost in the Woods, by Timothy Barfoot, University of Toronto",
    "Apache-2.0",
)
RADISH = Source(
    "MOLAorg/mola_test_datasets",
    "13a2ed141116bc654e14ffca1d88fb740b3d1253",
    "Radish logs, by Cyrill Stachniss",
    "CC BY 3.0",
)
FLIRT = Source(
    "tipaldi/flirtlib",
    "f608c8c486b53320a5fc701de6d70e7e803c412c",
    "Corrected laser poses, by Gian Diego Tipaldi and Kai Arras",
    "LGPL-3.0",
)
CHEMNITZ = Source(
    "TUC-ProAut/libRSF",
    "d54801a232af02c0cda6012dabd3dea6c5fd77c5",
    "The TUC SLAM Dataset, by Peer Neubert and Stefan Schubert, TU Chemnitz",
    "CC BY-NC-SA 4.0, which forbids commercial use",
)
LABYRINTH = Source(
    "TUC-ProAut/libRSF",
    "472342e3f3383eb3728292257cd1a33e08b07d28",
    "The Labyrinth Dataset, by Tim Pfeifer, TU Chemnitz",
    "CC BY-SA 4.0",
)
OPTIODOM = Source(
    "sousarbarb/optiodom",
    "8e025fd7a30c7152132e0ae53ba23bbc909f5a81",
    "OptiOdom, by Sousa, Petry, Costa and Moreira",
    "MIT",
)
UPF = Source(
    "y2d2/UPF_RPE", "1ba55b0c427d8d42afdb65299104711eae815251", "Yuri Durodie, Vrije Universiteit Brussel", "GPL-3.0"
)
EUROC_ODOMETRY = Source(
    "uzh-rpg/rpg_trajectory_evaluation",
    "8c8ceec55c5c5094a6494208cfc5f54afe0bbc4d",
    "Robotics and Perception Group, University of Zurich",
    "MIT",
)
EUROC_TRUTH = Source(
    "rpng/open_vins",
    "69488123ed9362dd44b6f28e7f4680abbff1442b",
    "EuRoC, by ETH Zurich, as distributed with OpenVINS",
    "GPL-3.0; EuRoC may have its own terms",
)
RACE_CAR = Source("AhmadAmine998/FrictionMaps", "6a1b907d68999067960553bcec18fbf70b30bf4e", "AhmadAmine998", "MIT")
HANYANG = Source(
    "cucudasluv/UWB-dataset",
    "c12599812e556324eadc763e409ea8f51098dda6",
    "ADIP laboratory, Hanyang University",
    "Apache-2.0",
)
TIERS = Source(
    "TIERS/uwb-cooperative-mrs-localization",
    "06897d1008463a0c7eb8f499d358298fee8f53ad",
    "Xianjia Yu and others, TIERS, University of Turku",
    "MIT",
)
TIERS_TEAM = Source(
    "MarineRoboticsGroup/cora",
    "015dc43340ca3aed07226bee1727ea929536fd01",
    "Xianjia Yu and others, TIERS, University of Turku, as prepared for CORA by Alan Papalia and others",
    "MIT for the recording; CORA states none",
)


@dataclass
class Clones:
    """Partial clones in ``folder``, which download a file from ``host``/OWNER/NAME when it is first read."""

    folder: Path
    host: str
    used: list[Source] = field(default_factory=list)

    def read(self, source: Source, path: str) -> BytesIO:
        """Return a file of a source. Raises DgorlError if it cannot be downloaded."""
        if source not in self.used:
            self._fetch(source)
            self.used.append(source)
        return BytesIO(self._git(source, "cat-file", "blob", f"{source.commit}:{path}"))

    def _fetch(self, source: Source) -> None:
        (self.folder / source.repository).mkdir(parents=True, exist_ok=True)
        self._git(source, "init", "--bare")
        self._git(source, "config", "remote.origin.url", self._url(source))
        reference = f"refs/pinned/{source.commit}"
        if not self._git(source, "for-each-ref", reference):
            options = "--depth=1", "--filter=blob:none", "--no-tags"
            self._git(source, "fetch", *options, "origin", f"{source.commit}:{reference}")

    def _url(self, source: Source) -> str:
        host = Path(self.host).resolve().as_uri() if Path(self.host).is_dir() else self.host
        return f"{host.rstrip('/')}/{source.repository}"

    def _git(self, source: Source, *arguments: str) -> bytes:
        command = ["git", f"--git-dir={self.folder / source.repository}", *arguments]
        # GitHub asks for a password if a repository does not exist.
        environment = {**os.environ, "GIT_TERMINAL_PROMPT": "0"}
        try:
            return subprocess.run(command, capture_output=True, check=True, env=environment).stdout
        except FileNotFoundError:
            raise DgorlError("The program `git` is missing. Install it to download the recordings.") from None
        except subprocess.CalledProcessError as error:
            cause = " ".join(error.stderr.decode(errors="replace").split())
            raise DgorlError(
                f"{self._url(source)}: the commit {source.commit[:7]} cannot be read ({cause}). "
                "Check your connection, or name a mirror with `make data DATA_HOST=address`."
            ) from None
