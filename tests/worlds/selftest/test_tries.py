"""Which endings get a second try."""

import argparse
import os
import runpy
import unittest
from unittest import mock

from lab import HERE
from world import World

JUDGE = runpy.run_path(str(HERE / "run"))["judge"]


class Tries(unittest.TestCase):
    def test_only_a_failed_set_up_is_tried_again(self):
        options = argparse.Namespace(record=False, shrink=False)
        for endings, verdict in [
            (["harm", "right"], "harm"),
            (["untrue", "right"], "untrue"),
            (["stuck", "right"], "stuck"),
            (["not built", "right"], "right"),
            (["not built", "harm", "right"], "harm"),
            (["not built", "not built", "right"], "not built"),
        ]:
            run = mock.Mock(side_effect=[(ending, World()) for ending in endings])
            with mock.patch.dict(JUDGE.__globals__, run=run), mock.patch.dict(os.environ, clear=True):
                self.assertEqual(JUDGE(options, World()), verdict, endings)
