"""`made_once` leaves no folders behind."""

import os
import subprocess
import sys
from pathlib import Path


def test_no_temporary_folder_outlives_the_process(tmp_path):
    code = "from made_once import made_once; made_once('a', print); made_once('b', print)"
    variables = os.environ | {"TMPDIR": str(tmp_path)}
    del variables["QUORUM_TESTS_SHARE"]
    helpers = Path(__file__).parent
    subprocess.run([sys.executable, "-c", code], cwd=helpers, env=variables, check=True)
    assert list(tmp_path.iterdir()) == []
